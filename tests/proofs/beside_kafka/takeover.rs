//! Moves a whole node between Apache Kafka 4.4.0 and ours. `kafka-storage` formats the directory,
//! then ours, Kafka and ours again run on it, with its metadata log. Each must serve everything
//! that the other has acknowledged. Needs Java and Maven, so it is not part of the default tests:
//! `cargo xtask qualify kafka-takeover`, or `cargo test -p milena --test beside_kafka takeover::`.

use std::fs;
use std::process::Command;

use crate::support::cluster::random_id;
use crate::support::journal::{
    freeze_with_entry, has_marker, is_in_segment, oldest_entry, remove_guards, segment_of, thaw,
};
use crate::support::kafka::tool;
use crate::support::metadata_log::store;
use crate::support::mixed::Mixed;
use crate::support::{Run, assert_contains, book, entries, kcat, milena, stdout, wait_until};

struct Node {
    mixed: Mixed,
}

impl Node {
    /// Writes `lines` to a topic with acks=all.
    fn write(&self, topic: &str, lines: std::ops::Range<u32>) {
        self.send(
            &["-t", topic],
            &lines.map(|line| format!("{line}\n")).collect::<String>(),
        );
    }

    fn send(&self, arguments: &[&str], text: &str) {
        self.kcat(&["-P", "-X", "acks=all"])
            .args(arguments)
            .succeed_with(text);
    }

    /// The records of a topic with one partition, each with its key.
    fn pairs(&self, topic: &str) -> String {
        self.kcat(&["-C", "-e", "-q", "-K:", "-t", topic]).succeed()
    }

    /// All records of a topic with one partition.
    fn read(&self, topic: &str) -> Vec<u32> {
        let text = self.kcat(&["-C", "-e", "-q", "-t", topic]).succeed();
        text.lines()
            .map(|line| line.parse().expect("only numbers were written"))
            .collect()
    }

    fn kcat(&self, arguments: &[&str]) -> Command {
        kcat(&self.mixed.address(0), arguments)
    }

    /// Starts Kafka on the directory, and waits until it leads `topic`.
    fn hand_to_kafka(&mut self, topic: &str) {
        self.mixed.run(0);
        wait_until("Kafka serves the topic", || {
            let listed = self.kcat(&["-L", "-m", "2", "-t", topic]).feed("");
            stdout(&listed).contains("leader 1")
        });
    }
}

#[test]
fn a_node_moves_from_us_to_kafka_and_back_with_all_its_data() {
    let mixed = Mixed::new(
        "takeover",
        &["broker,controller"],
        "offsets.topic.replication.factor=1\n",
    );
    mixed.format_kafka(0, &["-t", &random_id(), "--standalone"]);
    let mut node = Node { mixed };

    node.mixed.cluster.start(&[0]);
    let own_settings = ["topic", "create", "ours", "--set", "retention.ms=-1"];
    node.mixed.cluster.succeed(0, &own_settings);
    node.write("ours", 0..100);
    node.mixed.cluster.stop(0);

    node.hand_to_kafka("ours");
    assert_eq!(node.read("ours"), (0..100).collect::<Vec<_>>());
    let server = node.mixed.address(0);
    let described = tool(
        "kafka-topics",
        &[
            "--bootstrap-server",
            &server,
            "--describe",
            "--topic",
            "ours",
        ],
    );
    assert_contains(&described, "retention.ms=-1");
    tool(
        "kafka-topics",
        &[
            "--bootstrap-server",
            &server,
            "--create",
            "--topic",
            "theirs",
        ],
    );
    node.write("ours", 100..200);
    node.write("theirs", 0..50);
    node.mixed.stop(0);

    node.mixed.cluster.start(&[0]);
    node.write("ours", 200..300);
    assert_eq!(node.read("ours"), (0..300).collect::<Vec<_>>());
    assert_eq!(node.read("theirs"), (0..50).collect::<Vec<_>>());
    // kill both without a clean shutdown
    node.mixed.cluster.kill(0);
    milena(&["cluster", "recover", "segments", "--config"])
        .arg(&node.mixed.cluster.members[0].config)
        .succeed();
    node.hand_to_kafka("theirs");
    node.write("theirs", 50..60);
    node.mixed.kill(0);
    node.mixed.cluster.start(&[0]);
    assert_eq!(node.read("theirs"), (0..60).collect::<Vec<_>>());
    assert_eq!(node.read("ours"), (0..300).collect::<Vec<_>>());
    node.mixed.cluster.stop(0);

    let log = node.mixed.cluster.members[0]
        .data
        .join("__cluster_metadata-0/00000000000000000000.log");
    let log = log.to_str().expect("UTF-8");
    let topics = tool(
        "kafka-metadata-shell",
        &["--snapshot", log, "ls", "/image/topics/byName"],
    );
    assert_eq!(
        topics
            .split_whitespace()
            .filter(|word| ["ours", "theirs"].contains(word))
            .count(),
        2,
        "{topics}"
    );
}

/// How our node ends while its journal has entries.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Ending {
    Kill,
    CleanStop,
}

#[test]
fn after_a_kill_the_journal_overwrites_nothing_that_kafka_has_written() {
    let_kafka_rewrite_journaled_bytes(Ending::Kill);
}

#[test]
fn after_a_clean_stop_the_journal_overwrites_nothing_that_kafka_has_written() {
    let_kafka_rewrite_journaled_bytes(Ending::CleanStop);
}

fn let_kafka_rewrite_journaled_bytes(ending: Ending) {
    const TOPIC: &str = "busy";
    let eager = "log.cleaner.backoff.ms=200\nlog.cleaner.min.cleanable.ratio=0.01\n";
    let mixed = Mixed::new("journal", &["broker,controller"], eager);
    mixed.format_kafka(0, &["-t", &random_id(), "--standalone"]);
    let data = mixed.cluster.members[0].data.clone();
    let mut node = Node { mixed };

    node.mixed.cluster.start(&[0]);
    let create = ["topic", "create", TOPIC, "--set", "cleanup.policy=compact"];
    node.mixed.cluster.succeed(0, &create);

    // All our records have the same key, so a compaction leaves only the last one.
    let book = book();
    let mut lines = book.lines().filter(|line| !line.is_empty());
    let mut ours = Vec::new();
    let entry = freeze_with_entry(node.mixed.cluster.server(0), &data, || {
        let record = format!("ours:{}\n", lines.next().expect("the book is long"));
        node.send(&["-t", TOPIC, "-K:"], &record);
        ours.push(record);
    });
    match ending {
        Ending::Kill => node.mixed.cluster.kill(0),
        Ending::CleanStop => {
            thaw(node.mixed.cluster.server(0));
            node.mixed.cluster.stop(0);
        }
    }
    assert_eq!(has_marker(&data, &entry), ending == Ending::Kill);
    assert!(is_in_segment(&data, &entry));

    if ending == Ending::Kill {
        remove_guards(&data);
    }
    node.hand_to_kafka(TOPIC);
    assert_eq!(node.pairs(TOPIC), ours.concat());
    assert!(!has_marker(&data, &entry));

    // Kafka's first append rolls our segment, and its cleaner writes a new one of the same name.
    milena(&["topic", "alter", TOPIC, "--set", "segment.ms=1"])
        .args(["-b", &node.mixed.address(0)])
        .succeed();
    let mut expected = ours.pop().expect("something was written");
    wait_until("Kafka compacts our segment", || {
        let line = lines.next().expect("the book is long");
        let record = format!("theirs-{}:{line}\n", expected.lines().count());
        node.send(&["-t", TOPIC, "-K:"], &record);
        expected.push_str(&record);
        node.pairs(TOPIC) == expected
    });

    // After a clean stop, Kafka's recovery point alone would keep a replay away.
    node.mixed.kill(0);
    assert!(!is_in_segment(&data, &entry));
    assert_eq!(oldest_entry(&data).is_some(), ending == Ending::Kill);

    node.mixed.cluster.start(&[0]);
    assert_eq!(node.pairs(TOPIC), expected);
    node.mixed.cluster.stop(0);
}

#[test]
fn kafka_refuses_an_unreplayed_journal_and_forcing_it_destroys_no_record() {
    const TOPIC: &str = "busy";
    let mixed = Mixed::new("unreplayed", &["broker,controller"], "");
    mixed.format_kafka(0, &["-t", &random_id(), "--standalone"]);
    let data = mixed.cluster.members[0].data.clone();
    let mut node = Node { mixed };
    node.mixed.cluster.start(&[0]);
    node.mixed.cluster.succeed(0, &["topic", "create", TOPIC]);

    // Each record is its own offset. Returns the offsets that only the journal has.
    let mut count = 0;
    let mut write_and_lose_power = |node: &mut Node| {
        let entry = freeze_with_entry(node.mixed.cluster.server(0), &data, || {
            node.write(TOPIC, count..count + 1);
            count += 1;
        });
        node.mixed.cluster.kill(0);

        let segment = fs::File::options()
            .write(true)
            .open(segment_of(&data, &entry));
        segment
            .unwrap()
            .set_len(entry.place.position.into())
            .unwrap();
        entry.place.end.get() as u32 - 1..count
    };

    let journaled = write_and_lose_power(&mut node);
    node.mixed.run(0);
    wait_until("Kafka refuses the directory", || node.mixed.has_ended(0));
    node.mixed.cluster.start(&[0]);
    assert_eq!(node.read(TOPIC), Vec::from_iter(0..journaled.end));

    let journaled = write_and_lose_power(&mut node);
    remove_guards(&data);
    node.hand_to_kafka(TOPIC);
    node.write(TOPIC, 1000..1100);
    node.mixed.stop(0);
    node.mixed.cluster.start(&[0]);
    assert_eq!(
        node.read(TOPIC),
        Vec::from_iter((0..journaled.start).chain(1000..1100))
    );
    node.mixed.cluster.stop(0);

    let mut paths = entries(data.join("busy-0")).into_iter();
    let kept = paths.find(|path| path.to_string_lossy().ends_with(".aside"));
    let segment = data.join("0.log");
    fs::copy(kept.expect("the records are kept"), &segment).unwrap();

    let dump = tool(
        "kafka-dump-log",
        &["--print-data-log", "--files", segment.to_str().unwrap()],
    );
    let payloads = dump.lines().filter_map(|line| line.split_once("payload: "));
    let values: Vec<u32> = payloads.map(|(_, value)| value.parse().unwrap()).collect();
    assert_eq!(values, Vec::from_iter(journaled));
}

/// Short retention for topics without their own setting.
const FORGETFUL: &str = "offsets.topic.replication.factor=1\nlog.retention.ms=1000\n\
     log.retention.check.interval.ms=500\nlog.initial.task.delay.ms=100\n";

#[test]
fn a_compacted_topic_with_settings_of_earlier_releases_keeps_its_records() {
    let mixed = Mixed::new("earlier-settings", &["broker,controller"], FORGETFUL);
    mixed.format_kafka(0, &["-t", &random_id(), "--standalone"]);
    let mut node = Node { mixed };
    node.mixed.run(0);
    let server = node.mixed.address(0);
    wait_until("Kafka answers", || {
        node.kcat(&["-L", "-m", "2"]).feed("").status.success()
    });
    let create = ["--bootstrap-server", &server, "--create", "--topic"];
    let settings = [
        "--config",
        "cleanup.policy=compact",
        "--config",
        "retention.ms=-1",
    ];
    tool(
        "kafka-topics",
        &[create.as_slice(), &["compacted"], &settings].concat(),
    );
    tool("kafka-topics", &[create.as_slice(), &["inherits"]].concat());
    let lines: String = (0..100)
        .map(|number| format!("key{number}:value{number}\n"))
        .collect();
    node.send(&["-t", "compacted", "-K:"], &lines);
    node.mixed.stop(0);
    let earlier = [
        ("message.format.version", "3.0-IV1"),
        ("message.downconversion.enable", "true"),
    ];
    store(&node.mixed.cluster.members[0].data, "compacted", &earlier);

    node.mixed.cluster.start(&[0]);
    // when the second record is deleted, retention has checked every log
    for number in 0..2 {
        node.write("inherits", number..number + 1);
        wait_until("retention deletes", || node.read("inherits").is_empty());
    }
    assert_eq!(node.pairs("compacted"), lines);
    // Kafka's tools can list the stored setting, change others, and delete it
    let of = [
        "--bootstrap-server",
        &server,
        "--entity-type",
        "topics",
        "--entity-name",
        "compacted",
    ];
    let configs = |more: &[&str]| tool("kafka-configs", &[of.as_slice(), more].concat());
    let shown = configs(&["--describe"]);
    assert_contains(&shown, "message.format.version=null sensitive=true");
    configs(&["--alter", "--add-config", "max.message.bytes=5000"]);
    configs(&[
        "--alter",
        "--delete-config",
        "message.format.version,message.downconversion.enable",
    ]);
    let shown = configs(&["--describe"]);
    assert!(
        shown.contains("max.message.bytes=5000") && !shown.contains("message.format"),
        "{shown}"
    );
    node.mixed.cluster.stop(0);
}
