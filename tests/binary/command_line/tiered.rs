//! The commands for tiered topics, on a store that is a directory.

use std::fs;
use std::path::PathBuf;

use serde_json::Value;

use crate::support::session::Session;
use crate::support::{Scratch, assert_contains, contents, stderr, stdout, wait_until};

/// A topic gets its records in this many rounds, each of which ends a segment.
const ROUNDS: usize = 3;
const RECORDS_PER_ROUND: usize = 10;
/// An id of a topic or segment that no cluster of these tests has.
const UNKNOWN_ID: &str = "q1Sh-9_ISia_zwGINzRvyQ";

struct Store(Scratch);

impl Store {
    fn url(&self) -> String {
        format!("file://{}", self.0.path().display())
    }

    /// A new cluster of one node with this store.
    fn cluster(&self) -> Session {
        self.cluster_with(&[])
    }

    fn cluster_with(&self, more: &[&str]) -> Session {
        let url = format!("--set=milena.remote.storage.url={}", self.url());
        let settings = [
            &url,
            "--set=remote.log.manager.task.interval.ms=50",
            "--set=log.retention.check.interval.ms=50",
            "--set=log.initial.task.delay.ms=0",
            "--set=rlmm.config.remote.log.metadata.topic.num.partitions=2",
        ];
        Session::with("tiered", &[&settings[..], more].concat())
    }

    /// The files of all objects with this suffix, oldest segment first.
    fn files(&self, suffix: &str) -> Vec<PathBuf> {
        let files = contents(self.0.path()).into_keys();
        files
            .filter(|file| file.extension().is_some_and(|own| own == suffix))
            .map(|file| self.0.path().join(file))
            .collect()
    }
}

/// Runs a command that must succeed, and returns its output and its messages.
fn run(session: &Session, command: &str) -> (String, String) {
    let output = session.run(&Vec::from_iter(command.split(' ')), b"");
    let messages = stderr(&output);
    assert!(output.status.success(), "{command}: {messages}");
    (stdout(&output), messages)
}

fn tiers(session: &Session, topic: &str) -> Value {
    let (json, _) = run(session, &format!("topic describe {topic} --json"));
    let described: Value = serde_json::from_str(&json).unwrap();
    described[0]["partitions"][0]["tiers"].clone()
}

/// Creates `orders`, and returns its records once only the store has them.
fn fill(session: &Session) -> String {
    let settings = "--set=remote.storage.enable=true --set=local.retention.ms=100";
    run(session, &format!("topic create orders {settings}"));

    let mut all = String::new();
    for round in 0..ROUNDS {
        let end = (round + 1) * RECORDS_PER_ROUND;
        let lines: String = (end - RECORDS_PER_ROUND..end)
            .map(|offset| format!("{offset}\n"))
            .collect();
        session.succeed(&["produce", "orders"], lines.as_bytes());
        all += &lines;

        wait_until("the records have left the disk", || {
            tiers(session, "orders")["local_start"] == end
        });
    }
    all
}

#[test]
fn a_topic_is_restored_with_its_offsets_and_leaves_its_source_alone() {
    let store = Store(Scratch::new("store"));
    let from = store.url();
    let old = store.cluster();
    let records = fill(&old);

    let before = tiers(&old, "orders");
    assert_eq!(before["last_tiered"], 29);
    assert_eq!(before["remote_segments"], store.files("log").len());
    let directory = store.files("log")[0].ancestors().nth(2).unwrap().to_owned();
    let directory = format!("file://{}", directory.display());
    let refused = old.fail(&["topic", "restore", "copy", "--from", &directory]);
    assert_contains(&refused, "still exists");
    old.server.kill();

    let new = store.cluster();
    let objects = contents(store.0.path());
    run(&new, &format!("topic restore orders --from {from}"));
    assert_eq!(tiers(&new, "orders"), before);

    new.succeed(&["produce", "orders"], b"30\n");
    let (read, _) = run(&new, "consume orders --from beginning --exit");
    assert_eq!(read, records + "30\n");

    run(&new, "topic delete-records orders --before end");
    wait_until("the restored segments are given up", || {
        tiers(&new, "orders")["remote_segments"] == 0
    });
    let (_, said) = run(&new, "topic orphans --min-age 1ms --unrecorded --delete");
    assert_contains(&said, "that a topic was restored from");
    assert!(contents(store.0.path()) == objects);
}

#[test]
fn a_restore_reports_a_gap_and_refuses_another_store() {
    let store = Store(Scratch::new("store"));
    let from = store.url();
    fill(&store.cluster());

    let manifests = store.files("rsm-manifest");
    let before_last_round = manifests.iter().rfind(|file| {
        let name = file.file_name().unwrap().to_str().unwrap();
        name < "00000000000000000020"
    });
    fs::remove_file(before_last_round.unwrap()).unwrap();

    let elsewhere = Store(Scratch::new("store"));
    let refused = elsewhere
        .cluster()
        .run(&["topic", "restore", "--from", &from], b"");
    assert!(stderr(&refused).contains("only from their own store"));

    let new = store.cluster();
    let mistyped = new.fail(&["topic", "restore", "--from", &format!("{from}/none")]);
    assert_contains(&mistyped, "has no directory");

    let (_, said) = run(&new, &format!("topic restore --from {from}"));
    assert_contains(&said, "gap before offset 20");
    let restored = tiers(&new, "orders");
    assert_eq!(restored["start"], 20);
    assert_eq!(restored["end"], 30);
}

#[test]
fn a_restore_names_missing_and_short_objects_and_what_does_not_come_back() {
    let store = Store(Scratch::new("store"));
    let command = format!("topic restore --from {}", store.url());
    let arguments = Vec::from_iter(command.split(' '));
    fill(&store.cluster());

    let new = store.cluster();
    let newest = store.files("log").pop().unwrap();
    fs::write(&newest, "short").unwrap();
    assert!(new.fail(&arguments).contains("it has 5 bytes instead of"));
    fs::remove_file(&newest).unwrap();
    assert!(new.fail(&arguments).contains("it is missing"));

    fs::remove_file(newest.with_extension("rsm-manifest")).unwrap();
    let (_, said) = run(&new, &command);
    let end = &tiers(&new, "orders")["end"];
    assert_contains(&said, &format!("ends at offset {end};"));
    assert_contains(&said, "the store has no schemas");
}

#[test]
fn a_restore_needs_no_right_to_read_the_settings_of_brokers() {
    let store = Store(Scratch::new("store"));
    let from = store.url();
    let records = fill(&store.cluster());

    let new = store.cluster_with(&[
        "--set=authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "--set=allow.everyone.if.no.acl.found=true",
    ]);
    run(&new, "acl allow ANONYMOUS --cluster --operation alter");

    let (_, said) = run(&new, &format!("topic restore --from {from}"));
    assert_contains(&said, "cannot check");
    assert_eq!(
        run(&new, "consume orders --from beginning --exit").0,
        records
    );
}

#[test]
fn only_old_objects_of_deleted_segments_are_removed_and_only_on_command() {
    let store = Store(Scratch::new("store"));
    let session = store.cluster();
    fill(&session);

    let late = store.files("log")[0].clone();
    run(&session, "topic delete-records orders --before 10");
    wait_until("the first segment is deleted", || !late.exists());

    let unrecorded = late.with_file_name(format!("{:020}-{UNKNOWN_ID}.log", 0));
    let of_other_cluster = store
        .0
        .path()
        .join(format!("orders-{UNKNOWN_ID}/0/{:020}-{UNKNOWN_ID}.log", 0));
    let stray = store.0.path().join("notes.txt");
    for file in [&late, &unrecorded, &of_other_cluster, &stray] {
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, "x").unwrap();
    }

    let late_name = late.file_name().unwrap().to_str().unwrap();
    wait_until("the preview lists the late upload", || {
        let (listed, _) = run(&session, "topic orphans --min-age 1ms");
        listed.contains(late_name)
    });
    run(&session, "topic orphans --delete");
    assert!(late.exists(), "it is younger than a day");

    run(&session, "topic orphans --min-age 1ms --delete");
    assert!(!late.exists() && unrecorded.exists());
    run(
        &session,
        "topic orphans --min-age 1ms --delete --unrecorded --abandoned",
    );
    assert!(!unrecorded.exists() && of_other_cluster.exists() && stray.exists());

    let (read, _) = run(&session, "consume orders --from beginning --exit");
    assert_eq!(read.lines().count(), 20);
}

#[test]
fn a_topic_that_the_user_may_not_describe_is_not_abandoned() {
    let store = Store(Scratch::new("store"));
    let session = store.cluster_with(&[
        "--set=authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "--set=allow.everyone.if.no.acl.found=true",
    ]);
    fill(&session);
    let segments = store.files("log");

    run(
        &session,
        "acl deny ANONYMOUS --topic orders --operation all",
    );
    wait_until("the topic is hidden", || {
        !run(&session, "topic list").0.contains("orders")
    });

    let (_, said) = run(&session, "topic orphans --min-age 1ms --delete --abandoned");
    assert_contains(&said, "that are in use");
    assert!(segments.iter().all(|segment| segment.exists()));
}
