//! A partition with one replica on a broker of Apache Kafka 4.4.0 and one on ours, under Kafka's
//! controller and under ours. Each broker follows the other, takes over when the other is killed,
//! and returns the leadership. No acknowledged record is lost, and both have the same bytes. Needs
//! Java, Maven and kcat, so it is not part of the default tests:
//! `cargo xtask qualify kafka-replication`, or
//! `cargo test -p milena --test beside_kafka replication::`. KAFKA_VERSION=4.2.1 selects another
//! release.

use serde_json::Value;

use crate::support::cluster::random_id;
use crate::support::metadata_log::store;
use crate::support::mixed::Mixed;
use crate::support::{Run, kcat, log_bytes, milena, wait_until};

const CONTROLLER: usize = 0;
const KAFKA: usize = 1;
const OURS: usize = 2;
const TOPIC: &str = "held-by-both";
/// Short timeouts, so that killed brokers are replaced soon, and followers join the ISR soon.
const SETTINGS: &str = "broker.session.timeout.ms=3000\nbroker.heartbeat.interval.ms=500\n\
     replica.lag.time.max.ms=5000\nreplica.fetch.backoff.ms=200\n";

struct Pair {
    mixed: Mixed,
    written: usize,
}

impl Pair {
    /// Starts two brokers with our or Kafka's controller, and creates a topic on both.
    fn start(name: &str, our_controller: bool, more: &str) -> Pair {
        let settings = format!("{SETTINGS}{more}");
        let mut mixed = Mixed::new(name, &["controller", "broker", "broker"], &settings);
        let id = random_id();

        if our_controller {
            // an older Kafka does not support newer levels
            let version = std::env::var("KAFKA_VERSION").unwrap_or_else(|_| "4.4.0".to_owned());
            let release = &version[..version.rfind('.').expect("three numbers")];
            let begin = ["-t", &id, "--standalone", "--release-version", release];
            mixed.cluster.format(CONTROLLER, &begin).succeed();
            mixed.cluster.start(&[CONTROLLER]);
        } else {
            mixed.format_kafka(CONTROLLER, &["-t", &id, "--standalone"]);
            mixed.run(CONTROLLER);
        }

        mixed.format_kafka(KAFKA, &["-t", &id]);
        mixed.cluster.format(OURS, &["-t", &id]).succeed();
        mixed.run(KAFKA);
        mixed.cluster.start(&[OURS]);

        let create = ["topic", "create", TOPIC, "-p", "1", "-r", "2"];
        mixed.cluster.insist(OURS, &create, "already exists");
        Pair { mixed, written: 0 }
    }

    /// The output of one of our commands with our broker and `input`. The command must succeed.
    fn succeed(&self, arguments: &[&str], input: &str) -> String {
        let ours = self.mixed.cluster.server(OURS);
        ours.command(arguments).succeed_with(input)
    }

    /// Whether the partition has this leader and this number of in-sync replicas, according to the
    /// broker at `via`.
    fn is_led(&self, via: usize, leader: usize, in_sync: usize) -> bool {
        let id = i64::from(self.mixed.cluster.members[leader].id);
        let address = self.mixed.address(via);
        let told = milena(&["topic", "describe", TOPIC, "--json", "-b", &address]).feed("");
        let told: Value = serde_json::from_slice(&told.stdout).unwrap_or_default();
        let partition = &told[0]["partitions"][0];
        partition["leader"] == id
            && partition["isr"]
                .as_array()
                .is_some_and(|isr| isr.len() == in_sync)
    }

    fn until_led(&self, via: usize, leader: usize, in_sync: usize) {
        let what = format!("broker {via} reports leader {leader} and {in_sync} in-sync replicas");
        wait_until(&what, || self.is_led(via, leader, in_sync));
    }

    /// Makes the broker at `index` the preferred replica, and waits until it leads.
    fn prefer(&self, index: usize) {
        let other = if index == OURS { KAFKA } else { OURS };
        let ids = [index, other]
            .map(|place| self.mixed.cluster.members[place].id.to_string())
            .join(",");
        self.succeed(&["topic", "reassign", TOPIC, "--to", &ids, "--wait"], "");

        // a Java process that has just started may lose its session and leave the ISR for a while
        wait_until("the first replica leads", || {
            self.mixed.cluster.command(OURS, &["topic", "elect", TOPIC]);
            self.is_led(OURS, index, 2)
        });
    }

    /// Writes more lines with librdkafka's idempotent producer and acks=all.
    fn write(&mut self, via: usize) {
        kcat(&self.mixed.address(via), &["-P", "-t", TOPIC, "-p", "0"])
            .args(["-Xenable.idempotence=true", "-Xmessage.timeout.ms=30000"])
            .succeed_with(lines(self.written..self.written + 1_000));
        self.written += 1_000;
    }

    /// Checks that the broker at `via` returns all lines once and in order.
    fn check(&self, via: usize) {
        let read = ["-C", "-t", TOPIC, "-p", "0", "-o", "beginning", "-e", "-q"];
        let found = kcat(&self.mixed.address(via), &read).succeed();
        assert_eq!(found, lines(0..self.written));
    }

    fn until_equal(&self) {
        let folder = format!("{TOPIC}-0");
        wait_until("both brokers have the same bytes", || {
            let held = [KAFKA, OURS]
                .map(|index| log_bytes(&self.mixed.cluster.members[index].data.join(&folder)));
            held[0] == held[1] && !held[0].is_empty()
        });
    }
}

fn lines(numbers: std::ops::Range<usize>) -> String {
    numbers.map(|number| format!("{number:06}\n")).collect()
}

fn each_broker_follows_leads_and_returns_leadership(name: &str, our_controller: bool) {
    let mut pair = Pair::start(name, our_controller, "");
    pair.prefer(KAFKA);
    pair.write(KAFKA);
    pair.until_equal();

    pair.mixed.kill(KAFKA);
    pair.until_led(OURS, OURS, 1);
    pair.write(OURS);
    pair.check(OURS);
    pair.mixed.run(KAFKA);
    pair.until_led(OURS, OURS, 2);
    pair.write(OURS);
    pair.until_equal();

    pair.mixed.cluster.kill(OURS);
    pair.until_led(KAFKA, KAFKA, 1);
    pair.write(KAFKA);
    pair.mixed.cluster.start(&[OURS]);
    pair.until_led(KAFKA, KAFKA, 2);
    pair.prefer(OURS);
    pair.write(OURS);
    pair.prefer(KAFKA);
    pair.until_equal();
    pair.check(OURS);
    pair.check(KAFKA);
    pair.mixed.cluster.stop_all();
}

#[test]
fn under_kafkas_controller() {
    each_broker_follows_leads_and_returns_leadership("under-kafkas", false);
}

#[test]
fn under_our_controller() {
    each_broker_follows_leads_and_returns_leadership("under-ours", true);
}

/// Short retention for topics without their own setting.
const FORGETFUL: &str =
    "log.retention.ms=1000\nlog.retention.check.interval.ms=500\nlog.initial.task.delay.ms=100\n";

#[test]
fn a_compacted_topic_with_settings_of_earlier_releases_keeps_its_records() {
    let mut pair = Pair::start("earlier-settings", false, FORGETFUL);
    let settings = [
        "--set",
        "cleanup.policy=compact",
        "--set",
        "retention.ms=-1",
    ];
    pair.succeed(
        &[
            ["topic", "create", "compacted", "-r", "2"].as_slice(),
            &settings,
        ]
        .concat(),
        "",
    );
    pair.succeed(&["topic", "create", "inherits", "-r", "2"], "");
    let lines: String = (0..100)
        .map(|number| format!("key{number}:value{number}\n"))
        .collect();
    pair.succeed(&["produce", "compacted", "--key-separator", ":"], &lines);
    pair.mixed.stop(CONTROLLER);
    let data = &pair.mixed.cluster.members[CONTROLLER].data;
    store(data, "compacted", &[("message.format.version", "3.0-IV1")]);
    pair.mixed.run(CONTROLLER);
    wait_until("our broker has got the stored setting", || {
        let shown = pair.succeed(&["topic", "settings", "compacted"], "");
        shown.contains("message.format.version")
    });

    // leave both topics only on our broker, so that its retention applies
    let ours = pair.mixed.cluster.members[OURS].id.to_string();
    for topic in ["compacted", "inherits"] {
        pair.succeed(&["topic", "reassign", topic, "--to", &ours, "--wait"], "");
    }
    let read = |topic: &str| {
        pair.succeed(
            &[
                "consume",
                topic,
                "--from",
                "beginning",
                "--exit",
                "--key-separator",
                ":",
            ],
            "",
        )
    };
    // when the second record is deleted, retention has checked every log
    for _ in 0..2 {
        pair.succeed(&["produce", "inherits"], "soon gone\n");
        wait_until("retention deletes", || read("inherits").is_empty());
    }
    assert_eq!(read("compacted"), lines);
    pair.mixed.cluster.stop_all();
}
