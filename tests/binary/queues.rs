//! Tests share groups with our share consumer, `milena consume --share` and `milena group`.

use std::fs::File;
use std::io::Write;
use std::time::Duration;

use milena_client::{
    AcknowledgeError, Client, ErrorCode, ShareConsumer, ShareConsumerConfig, ShareRecord,
};
use serde_json::{Value, json};

use crate::support::cluster::wait_for;
use crate::support::session::Session;
use crate::support::{PATIENCE, Scratch, Server, assert_contains, free_port, host, rpc};

const SERVER: [&str; 8] = [
    "--set",
    "offsets.topic.num.partitions=1",
    "--set",
    "share.coordinator.state.topic.num.partitions=1",
    "--set",
    "group.share.assignment.interval.ms=0",
    "--set",
    "group.share.min.record.lock.duration.ms=1000",
];

const AUTHORIZER: [&str; 4] = [
    "--set",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "--set",
    "allow.everyone.if.no.acl.found=true",
];

const COPIES_LETTERS: [&str; 2] = [
    "errors.deadletterqueue.topic.name=dlq.jobs",
    "errors.deadletterqueue.copy.record.enable=true",
];

const CREATE_LETTERS: &str = "topic create dlq.jobs --set errors.deadletterqueue.group.enable=true";

const CONSUME: [&str; 5] = ["consume", "jobs", "--group", "workers", "--share"];

/// Puts `jobs` (lines of `KEY:VALUE`) into the topic `jobs`, which the group `workers` with these
/// `settings` reads from its beginning.
fn fill(session: &Session, settings: &[&str], jobs: &str) {
    let mut alter = vec!["group", "alter", "workers"];
    for setting in settings.iter().chain(&["share.auto.offset.reset=earliest"]) {
        alter.extend(["--set", setting]);
    }
    session.succeed(&alter, b"");

    session.succeed(&["topic", "create", "jobs", "-p", "1"], b"");
    session.succeed(&["produce", "jobs", "-k", ":"], jobs.as_bytes());
}

fn queue(name: &str, settings: &[&str], jobs: &str) -> Session {
    let session = Session::with(name, &SERVER);
    fill(&session, settings, jobs);
    session
}

fn with_client(session: &Session, test: impl AsyncFnOnce(&Client)) {
    let host = host();
    let client = rpc::client(&host, &session.server.address);
    let finished = host.block_on(async { host.runtime().timeout(PATIENCE, test(&client)).await });
    finished.expect("no call waits for ever");
}

/// A member that takes one record at a time.
fn worker(client: &Client) -> ShareConsumer {
    let mut config = ShareConsumerConfig::new("workers");
    config.max_records = 1;
    config.max_wait = Duration::from_millis(50);
    ShareConsumer::new(client, config, ["jobs"]).expect("it is valid")
}

/// The next record, which must have this offset and delivery count.
async fn expect(worker: &mut ShareConsumer, offset: i64, delivery_count: u16) -> ShareRecord {
    let job = worker.next().await.expect("there is a record");
    assert_eq!(
        (job.offset.get(), job.delivery_count()),
        (offset, delivery_count)
    );
    job
}

fn group_json(session: &Session, action: &str, group: &str) -> Value {
    let printed = session.succeed(&["group", action, group, "--json"], b"");
    serde_json::from_str(&printed).expect("it prints JSON")
}

fn consume(session: &Session, count: &str) -> String {
    session.succeed(&[&CONSUME[..], &["--count", count]].concat(), b"")
}

#[test]
fn dropped_records_come_back_and_failed_ones_become_dead_letters() {
    let settings = [
        "share.delivery.count.limit=2",
        "errors.deadletterqueue.topic.name=dlq.jobs",
        "errors.deadletterqueue.copy.record.enable=true",
    ];
    let session = queue(
        "queue-letters",
        &settings,
        "a:dropped\nb:rejected\nc:done\n",
    );
    let accepts_letters = "errors.deadletterqueue.group.enable=true";
    session.succeed(
        &["topic", "create", "dlq.jobs", "--set", accepts_letters],
        b"",
    );

    with_client(&session, async |client| {
        let mut worker = worker(client);
        drop(expect(&mut worker, 0, 1).await);
        let dropped = expect(&mut worker, 0, 2).await;
        dropped.release().await.expect("it is released");
        let rejected = expect(&mut worker, 1, 1).await;
        rejected.reject().await.expect("it is rejected");
        expect(&mut worker, 2, 1).await.accept();
        worker.close().await.expect("the last record is accepted");
    });

    let letters = ["consume", "dlq.jobs", "--from", "beginning", "-n", "2"];
    assert_eq!(session.succeed(&letters, b""), "dropped\nrejected\n");
}

#[test]
fn a_single_node_writes_dead_letters_without_a_permission_of_its_own() {
    let session = Session::with("queue-acls", &[&SERVER[..], &AUTHORIZER].concat());
    let settings = ["errors.deadletterqueue.topic.name=dlq.jobs"];
    fill(&session, &settings, "a:rejected\n");
    let accepts_letters = "errors.deadletterqueue.group.enable=true";
    session.succeed(
        &["topic", "create", "dlq.jobs", "--set", accepts_letters],
        b"",
    );

    // From now on, nobody may write to the topic.
    let allow = [
        "acl",
        "allow",
        "ANONYMOUS",
        "--operation",
        "read",
        "--topic",
        "dlq.jobs",
    ];
    session.succeed(&allow, b"");

    with_client(&session, async |client| {
        let mut worker = worker(client);
        let rejected = expect(&mut worker, 0, 1).await;
        rejected.reject().await.expect("it is rejected");
    });

    let letters = [
        "consume",
        "dlq.jobs",
        "--from",
        "beginning",
        "-n",
        "1",
        "--json",
    ];
    let letter = session.succeed(&letters, b"");
    assert_contains(&letter, "Offset rejected by client.");
}

/// Rejects the first job, and leaves the group.
fn reject_first(session: &Session) {
    with_client(session, async |client| {
        let mut worker = worker(client);
        let rejected = expect(&mut worker, 0, 1).await;
        rejected.reject().await.expect("it is rejected");
        worker.close().await.expect("nothing was to be accepted");
    });
}

fn succeed(session: &Session, line: &str) -> String {
    session.succeed(&Vec::from_iter(line.split(' ')), b"")
}

/// Waits for the first dead letter, and returns it as JSON.
fn first_letter(session: &Session) -> String {
    wait_for("a dead letter", || {
        let letters = succeed(session, "consume dlq.jobs --from beginning --exit --json");
        letters.lines().next().map(str::to_owned)
    })
}

#[test]
fn dead_letters_give_no_access_that_the_acls_deny() {
    let session = Session::with("queue-access", &[&SERVER[..], &AUTHORIZER].concat());
    succeed(&session, CREATE_LETTERS);
    fill(&session, &COPIES_LETTERS, "a:secret\n");

    succeed(&session, "acl allow bob --operation write --topic dlq.bob");
    let redirect = "--set=errors.deadletterqueue.topic.name=dlq.bob";
    let said = session.fail(&["group", "alter", "workers", redirect]);
    assert_contains(&said, "needs WRITE permission");

    // All other users may still alter the group, and read its letters.
    succeed(
        &session,
        "acl allow ANONYMOUS --operation read --topic jobs",
    );
    reject_first(&session);
    let letter = first_letter(&session);
    assert!(!letter.contains("secret"), "{letter}");
}

#[test]
fn a_new_leader_writes_dead_letters_although_nobody_fetches() {
    // The letter cannot be written before the crash, because its topic is missing.
    let session = queue("queue-inherited", &COPIES_LETTERS, "a:inherited\n");
    reject_first(&session);

    let Session { server, data } = session;
    server.kill();
    let server = Server::start(data.path(), free_port(), &SERVER);
    let session = Session { server, data };

    succeed(&session, CREATE_LETTERS);
    let letter = first_letter(&session);
    assert_contains(&letter, "inherited");
}

#[test]
fn a_damaged_batch_does_not_stop_a_group_that_orders_by_key() {
    let settings = ["share.key.ordering.enable=true", COPIES_LETTERS[0]];
    let session = queue("queue-damage", &settings, "a:damaged\n");
    session.succeed(&["produce", "jobs", "-k", ":"], b"a:intact\n");
    succeed(&session, CREATE_LETTERS);

    let Session { server, data } = session;
    assert!(server.stop().success());
    let segment = data.path().join("jobs-0/00000000000000000000.log");
    let mut bytes = std::fs::read(&segment).expect("the segment exists");
    let value = bytes.windows(7).position(|window| window == b"damaged");
    bytes[value.expect("the batch is not compressed")] ^= 1;

    // The broker must not notice the damage, or it would refuse to serve the batch.
    let unscrubbed = [&SERVER[..], &["--set", "milena.log.scrub.interval.ms=-1"]].concat();
    let server = Server::start(data.path(), free_port(), &unscrubbed);
    let session = Session { server, data };
    assert_contains(
        &succeed(&session, "consume jobs --from beginning --exit"),
        "damaged",
    );

    // Unlike `fs::write`, this does not empty the file first.
    let file = File::options().write(true).open(&segment);
    let written = file.and_then(|mut file| file.write_all(&bytes));
    written.expect("the segment can be written");

    with_client(&session, async |client| {
        let mut worker = worker(client);
        let job = loop {
            if let Ok(job) = worker.next().await {
                break job;
            }
        };
        assert_eq!(job.offset.get(), 1);
    });
    let letter = first_letter(&session);
    assert_contains(&letter, "delivery count");
}

#[test]
fn a_key_waits_for_its_unfinished_record_and_other_keys_do_not() {
    let settings = ["share.key.ordering.enable=true"];
    let session = queue("queue-keys", &settings, "a:1\na:2\nb:1\n");

    with_client(&session, async |client| {
        let mut slow = worker(client);
        let mut quick = worker(client);
        let first = expect(&mut slow, 0, 1).await;
        expect(&mut quick, 2, 1).await.accept();

        // Closing releases the record, although the application still has it.
        slow.close().await.expect("nothing was to be accepted");
        assert!(matches!(
            first.accept().await,
            Err(AcknowledgeError::LockLost)
        ));
        expect(&mut quick, 0, 2).await.accept();
        expect(&mut quick, 1, 1).await.accept();
        quick.close().await.expect("the last record is accepted");
    });
}

#[test]
fn a_record_whose_lock_expires_goes_to_another_member() {
    let settings = ["share.record.lock.duration.ms=2000"];
    let session = queue("queue-locks", &settings, "a:1\n");

    with_client(&session, async |client| {
        let mut slow = worker(client);
        let late = expect(&mut slow, 0, 1).await;
        let first_lock = late.locked_until();
        late.renew().await.expect("the lock is renewed");
        assert!(late.locked_until() > first_lock);

        let mut other = worker(client);
        let again = expect(&mut other, 0, 2).await;
        let refused = late.accept().await;
        let Err(AcknowledgeError::Refused(error)) = refused else {
            panic!("the lock has expired: {refused:?}");
        };
        assert_eq!(error.code(), Some(ErrorCode::InvalidRecordState));
        again.accept().await.expect("it is accepted");
    });
}

#[test]
fn a_consumer_goes_on_after_a_crash_of_the_broker() {
    let port = free_port();
    let data = Scratch::new("queue-crash");
    let server = Server::start(data.path(), port, &SERVER);
    let session = Session { server, data };
    fill(&session, &[], "a:1\nb:2\nc:3\n");

    let host = host();
    let client = rpc::client(&host, &session.server.address);
    let mut worker = worker(&client);
    let unfinished = host.block_on(async {
        let unfinished = expect(&mut worker, 0, 1).await;
        let finished = expect(&mut worker, 1, 1).await;
        finished.accept().await.expect("it is accepted");
        unfinished
    });

    session.server.kill();
    let _server = Server::start(session.data.path(), port, &SERVER);
    host.block_on(async {
        assert!(unfinished.accept().await.is_err());
        for offset in [0, 2] {
            let job = worker.next().await.expect("there is a record");
            assert_eq!(job.offset.get(), offset);
            job.accept().await.expect("it is accepted");
        }
    });
}

#[test]
fn the_commands_read_show_reset_and_delete_a_share_group() {
    let session = queue("queue-commands", &[], "a:1\nb:2\nc:3\nd:4\n");
    let own = json!({ "share.auto.offset.reset": { "value": "earliest", "own": true } });
    assert_eq!(group_json(&session, "settings", "workers"), own);

    assert_eq!(consume(&session, "2"), "1\n2\n");
    let printed = session.succeed(&[&CONSUME[..], &["-n", "1", "--json"]].concat(), b"");
    let record: Value = serde_json::from_str(&printed).expect("it prints JSON");
    assert_eq!(
        (&record["offset"], &record["delivery_count"]),
        (&json!(2), &json!(1))
    );

    let group = &group_json(&session, "describe", "workers")[0];
    assert_eq!(
        (&group["type"], &group["state"]),
        (&json!("Share"), &json!("Empty"))
    );
    let partition = &group_json(&session, "lag", "workers")[0]["partitions"][0];
    assert_eq!(
        (&partition["committed"], &partition["lag"]),
        (&json!(3), &json!(1))
    );

    let reset = [
        "group",
        "reset",
        "workers",
        "--all-topics",
        "--shift-by",
        "-2",
        "--execute",
    ];
    session.succeed(&reset, b"");
    assert_eq!(consume(&session, "1"), "2\n");

    let create = [
        "group",
        "reset",
        "new",
        "--share",
        "--from-file",
        "-",
        "--execute",
    ];
    session.succeed(&create, b"jobs,0,3\n");
    let read = ["consume", "jobs", "--group", "new", "--share", "-n", "1"];
    assert_eq!(session.succeed(&read, b""), "4\n");

    let said = session.fail(&[&CONSUME[..], &["--from", "beginning"]].concat());
    assert_contains(&said, "share.auto.offset.reset");
    let said = session.fail(&["group", "delete", "workers", "--topic", "jobs:0"]);
    assert_contains(&said, "only whole topics");

    session.succeed(&["group", "delete", "workers", "--topic", "jobs"], b"");
    assert_eq!(
        group_json(&session, "lag", "workers")[0]["partitions"],
        json!([])
    );
    session.succeed(&["group", "delete", "workers"], b"");
    let said = session.fail(&["group", "describe", "workers"]);
    assert_contains(&said, "there is no group");
}
