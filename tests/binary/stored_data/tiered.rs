//! Nodes with the tiered topic `history`, and their stores. Each archive has the folders `node` and
//! `bucket`. A record of that topic is its number, with 999 digits.
//!
//! - `storage.tar.zst` is a killed node with the records 1 to 5000. Only its journal has the last
//!   of the 400 records of `small`. The share group `workers` has done 12 of 20 `jobs`.
//! - `plug-in.tar.zst` is a stopped Apache Kafka with Aiven's plug-in. It has the records 100 to
//!   5999, in two leader epochs and among aborted transactions. Earlier records were deleted, and
//!   the last 200 are only on its disk.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::{releases, unpack};
use crate::support::cluster::wait_for;
use crate::support::session::Session;
use crate::support::{Run, Scratch, Server, contents, foreign, free_port};

const STARTS: &str = "node/log-start-offset-checkpoint";
const EPOCHS: &str = "node/history-0/leader-epoch-checkpoint";
const REMOTE_PART: &str = "node/history-0/remote-part-checkpoint";

fn unpacked(release: &Path, archive: &str) -> Scratch {
    let scratch = Scratch::new(&format!("stored-{archive}"));
    unpack(&release.join(format!("{archive}.tar.zst")), scratch.path());
    scratch
}

fn store_url(data: &Scratch) -> String {
    format!("file://{}/bucket", data.path().display())
}

fn start(data: Scratch) -> Session {
    let mut properties = format!(
        "node.id=1\n\
         log.dirs={}/node\n\
         http.listeners=\n\
         milena.remote.storage.url={}\n\
         remote.log.manager.task.interval.ms=50\n\
         rlmm.config.remote.log.metadata.topic.num.partitions=3\n",
        data.path().display(),
        store_url(&data)
    );

    // Kafka ran with a static quorum, which only its settings name.
    if data.path().join("node/remote-log-index-cache").exists() {
        let controller = format!("127.0.0.1:{}", free_port());
        properties += &format!(
            "process.roles=broker,controller\n\
             controller.listener.names=CONTROLLER\n\
             controller.quorum.voters=1@{controller}\n\
             listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://{controller}\n"
        );
    } else {
        properties += "listeners=PLAINTEXT://127.0.0.1:0\n";
    }

    let file = data.path().join("server.properties");
    fs::write(&file, properties).unwrap();
    let server = Server::begin(&file).serves();
    Session { server, data }
}

fn stop(session: Session) -> Scratch {
    assert!(session.server.stop().success());
    session.data
}

fn run(session: &Session, command: &str) -> String {
    session.succeed(&Vec::from_iter(command.split(' ')), b"")
}

fn numbers(lines: &str) -> Vec<u32> {
    lines.lines().map(|line| line.parse().unwrap()).collect()
}

/// The committed records of `topic`.
fn read(session: &Session, topic: &str) -> Vec<u32> {
    let mut kcat = foreign("kcat", "kcat");
    kcat.args(["-C", "-e", "-q", "-o", "beginning", "-t", topic]);
    kcat.args(["-b", &session.server.address]);
    numbers(&kcat.succeed())
}

/// Starts the node, and writes `more` records. Returns when some of them have left the disk: by
/// then, the leader has deleted whatever it takes for garbage. That must be nothing.
fn go_on(data: Scratch, more: Range<u32>) -> Session {
    let bucket = data.path().join("bucket");
    let objects: Vec<PathBuf> = contents(&bucket).into_keys().collect();
    let session = start(data);

    let offset = |name: &str| {
        let json = run(&session, "topic describe history --json");
        let described: Value = serde_json::from_str(&json).unwrap();
        described[0]["partitions"][0]["tiers"][name].as_i64()
    };
    let end = wait_for("the partition has a leader", || offset("end"));

    let lines: String = more.map(|number| format!("{number:0999}\n")).collect();
    session.succeed(&["produce", "history"], lines.as_bytes());
    wait_for("new records leave the disk", || {
        offset("local_start").filter(|start| *start > end)
    });

    for object in objects {
        assert!(bucket.join(&object).exists(), "{object:?} was deleted");
    }
    session
}

/// The log start offset and the start of the first leader epoch, as Kafka would read them.
fn starts_for_kafka(data: &Scratch) -> [i64; 2] {
    let text = |name| fs::read_to_string(data.path().join(name));
    let starts = text(STARTS).unwrap_or_default();
    let epochs = text(EPOCHS).unwrap();

    // A start that has never moved needs no entry: Kafka then takes 0.
    let log_start = starts
        .lines()
        .find_map(|line| line.strip_prefix("history 0 "))
        .or(Some("0"));
    let epoch_start = epochs.split_whitespace().nth(3);
    [log_start, epoch_start].map(|offset| offset.unwrap().parse().unwrap())
}

#[test]
fn a_journal_a_share_group_and_a_tiered_topic_go_on() {
    for release in releases("storage") {
        let session = go_on(unpacked(&release, "storage"), 5001..8000);
        assert_eq!(read(&session, "history"), Vec::from_iter(1..8000));
        assert_eq!(read(&session, "small"), Vec::from_iter(1..=400));

        let jobs = run(&session, "consume jobs --group workers --share -n 8");
        assert_eq!(numbers(&jobs), Vec::from_iter(13..=20));
        assert_eq!(starts_for_kafka(&stop(session)), [0, 0]);
    }
}

#[test]
fn a_log_without_its_checkpoints_keeps_its_objects() {
    for release in releases("storage") {
        for removed in [&[REMOTE_PART][..], &[REMOTE_PART, EPOCHS]] {
            let data = unpacked(&release, "storage");
            for name in removed {
                fs::remove_file(data.path().join(name)).unwrap();
            }

            let session = go_on(data, 5001..8000);
            assert_eq!(read(&session, "history"), Vec::from_iter(1..8000));
        }
    }
}

#[test]
fn a_start_that_is_too_high_after_a_kill_deletes_no_object() {
    for release in releases("storage") {
        let session = go_on(unpacked(&release, "storage"), 5001..8000);
        run(&session, "topic delete-records history --before 100");
        session.server.kill();

        let data = session.data;
        fs::write(data.path().join(STARTS), "0\n1\nhistory 0 7990\n").unwrap();
        let session = go_on(data, 8000..11_000);
        assert_eq!(read(&session, "history"), Vec::from_iter(101..11_000));
    }
}

#[test]
fn a_tiered_topic_of_kafka_is_taken_over_and_left_as_kafka_reads_it() {
    for release in releases("plug-in") {
        let data = unpacked(&release, "plug-in");
        let starts = starts_for_kafka(&data);

        let session = go_on(data, 6000..9000);
        assert_eq!(read(&session, "history"), Vec::from_iter(100..9000));
        assert_eq!(starts_for_kafka(&stop(session)), starts);
    }
}

#[test]
fn missing_old_and_unreadable_checkpoints_delete_no_object() {
    for release in releases("plug-in") {
        let damages = [
            [None, None],
            [Some("?"), Some("?")],
            [None, Some("0\n1\n0 0\n")],
            // the start of an earlier topic of this name
            [Some("0\n1\nhistory 0 4500\n"), Some("0\n1\n0 0\n")],
        ];
        for texts in damages {
            let data = unpacked(&release, "plug-in");
            for (name, text) in [STARTS, EPOCHS].into_iter().zip(texts) {
                let path = data.path().join(name);
                match text {
                    Some(text) => fs::write(path, text).unwrap(),
                    None => fs::remove_file(path).unwrap(),
                }
            }

            // nothing says any more that the first records were deleted
            let session = go_on(data, 6000..9000);
            assert_eq!(read(&session, "history"), Vec::from_iter(0..9000));
        }
    }
}

#[test]
fn a_topic_is_restored_from_the_objects_of_the_plug_in() {
    for release in releases("plug-in") {
        let data = unpacked(&release, "plug-in");
        fs::remove_dir_all(data.path().join("node")).unwrap();
        let from = store_url(&data);

        let session = start(data);
        run(&session, &format!("topic restore history --from {from}"));
        assert_eq!(read(&session, "history"), Vec::from_iter(100..5800));
    }
}
