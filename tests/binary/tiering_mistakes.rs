//! Tiered topics, and what their operators may get wrong.

use std::fs::{self};
use std::os::unix::fs::symlink;

use serde_json::Value;

use crate::support::cluster::{Cluster, random_id, wait_for};
use crate::support::session::Session;
use crate::support::{Run, Scratch, contents, milena, wait_until};

const CREATE: &str = "topic create orders -p 1 --set=remote.storage.enable=true \
                      --set=local.retention.ms=1";
const DESCRIBE: &str = "topic describe orders --json";
const READ: &str = "consume orders --from beginning --exit";
const METADATA_PARTITIONS: &str = "rlmm.config.remote.log.metadata.topic.num.partitions=1";

fn words(command: &str) -> Vec<&str> {
    command.split_whitespace().collect()
}

fn url(store: &Scratch) -> String {
    format!("file://{}", store.path().display())
}

/// A node with `store`, and so many milliseconds between its rounds.
fn start(data: Scratch, store: Option<&Scratch>, interval_ms: u32) -> Session {
    let mut settings = format!(
        "--set=remote.log.manager.task.interval.ms={interval_ms} --set={METADATA_PARTITIONS} \
         --set=log.retention.check.interval.ms=50 --set=log.initial.task.delay.ms=0"
    );
    if let Some(store) = store {
        settings += &format!(" --set=milena.remote.storage.url={}", url(store));
    }

    Session::on(data, &words(&settings))
}

fn until_local_start(offset: i64, describe: impl Fn() -> Vec<u8>) {
    wait_for("the records leave the leader's disk", || {
        let topics: Value = serde_json::from_slice(&describe()).ok()?;
        (topics[0]["partitions"][0]["tiers"]["local_start"] == offset).then_some(())
    });
}

/// The data directory of a node that has put the record `old` into `store`, and was killed.
fn tier_a_record(store: &Scratch) -> Scratch {
    let session = start(Scratch::new("mistakes"), Some(store), 50);
    session.succeed(&words(CREATE), b"");
    session.succeed(&["produce", "orders"], b"old\n");
    until_local_start(1, || session.run(&words(DESCRIBE), b"").stdout);

    session.server.kill();
    session.data
}

#[test]
fn a_topic_that_is_switched_off_after_its_store_was_removed_can_be_read() {
    let store = Scratch::new("mistakes-store");
    let session = start(tier_a_record(&store), None, 50);
    session.succeed(&["produce", "orders"], b"new\n");

    let off = "topic alter orders --set=remote.storage.enable=false \
               --set=remote.log.delete.on.disable=true";
    session.succeed(&words(off), b"");
    wait_for("the log starts on the disk", || {
        let offsets = session.succeed(&words("topic offsets orders"), b"");
        let row = words(offsets.lines().nth(1)?);
        (row[..3] == ["orders", "0", "1"]).then_some(())
    });
    assert_eq!(session.succeed(&words(READ), b""), "new\n");
}

#[test]
fn a_restored_topic_takes_records_right_after_it_was_emptied() {
    const AN_HOUR: u32 = 3_600_000;

    let store = Scratch::new("mistakes-store");
    tier_a_record(&store);

    let session = start(Scratch::new("mistakes"), Some(&store), AN_HOUR);
    session.succeed(&["topic", "restore", "--from", &url(&store)], b"");
    session.succeed(&["produce", "orders"], b"deleted\n");
    session.succeed(&words("topic delete-records orders --before end"), b"");
    session.succeed(&["produce", "orders"], b"new\n");
    assert_eq!(session.succeed(&words(READ), b""), "new\n");
}

#[test]
fn a_follower_with_another_store_keeps_its_segments() {
    let stores = [Scratch::new("first-store"), Scratch::new("second-store")];
    let mut cluster = Cluster::new("stores", &["broker,controller", "broker"], |id, ports| {
        format!(
            "controller.quorum.voters=1@127.0.0.1:{}\nmilena.remote.storage.url={}\n\
             remote.log.manager.task.interval.ms=50\n{METADATA_PARTITIONS}",
            ports[0],
            url(&stores[id as usize - 1])
        )
    });
    cluster.format_all(&["--cluster-id", &random_id()]);
    cluster.start(&[0, 1]);
    cluster.succeed(0, &words(&format!("{CREATE} -r 2")));

    for end in 1..=3 {
        let mut produce = milena(&["produce", "orders", "-b", &cluster.address(0)]);
        produce.succeed_with("a record\n");
        until_local_start(end, || cluster.command(0, &words(DESCRIBE)).stdout);
    }

    let leader = usize::from(contents(stores[0].path()).is_empty());
    let follower = 1 - leader;
    let log = cluster.members[follower].data.join("orders-0");
    let first_segment = log.join("00000000000000000000.log");
    assert!(first_segment.exists());

    // The follower's store becomes the leader's.
    fs::remove_dir(stores[follower].path()).unwrap();
    symlink(stores[leader].path(), stores[follower].path()).unwrap();
    wait_until("the follower deletes what it now finds", || {
        !first_segment.exists()
    });
}
