//! Runs three `milena serve` processes under load from Java's clients and librdkafka, while
//! leaders, controllers and followers are killed, frozen, restarted, and cut off from each other if
//! the machine allows network namespaces. In the end, every consumer has read each record once and
//! in order, and all replicas have the same bytes. Needs Java, Maven, kcat and several minutes, so
//! it is not part of the default tests: `cargo xtask qualify siege`, or
//! `cargo test -p milena --test beside_kafka siege::`.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use serde_json::Value;

use crate::support::cluster::wait_for;
use crate::support::kafka::{self, script};
use crate::support::mixed::Mixed;
use crate::support::namespaces::Namespaces;
use crate::support::{kcat, log_bytes, wait_until};

const TOPIC: &str = "besieged";
/// Each partition has its own producer and consumer, alternating between librdkafka and Java.
const PARTITIONS: usize = 4;
/// How often each kind of failure is caused.
const TIMES: usize = 5;
/// The number of kinds of failures.
const BLOWS: usize = 7;
/// The number of those that need network links to cut.
const CUTS: usize = 2;
/// The time between two lines of a producer.
const PACE: Duration = Duration::from_millis(2);
/// How long a process is stopped or frozen: longer than a broker session.
const DOWN: Duration = Duration::from_secs(4);

/// A foreign producer that sends lines until it is stopped.
struct Writer {
    child: Child,
    feeder: JoinHandle<usize>,
}

/// A foreign consumer that prints its records.
struct Reader {
    child: Child,
    /// The number of printed lines.
    seen: Arc<AtomicUsize>,
    lines: JoinHandle<Vec<String>>,
}

impl Writer {
    fn start(bootstrap: &str, partition: usize, ends: &Arc<AtomicBool>) -> Writer {
        let at = partition.to_string();
        let mut command = if partition.is_multiple_of(2) {
            let mut kcat = kcat(bootstrap, &["-E", "-P", "-t", TOPIC, "-p", &at]);
            kcat.args([
                "-X",
                "enable.idempotence=true",
                "-X",
                "message.timeout.ms=120000",
            ]);
            kcat
        } else {
            let mut java = script("peer");
            java.args(["feed", bootstrap, TOPIC, &at]);
            java
        };

        let mut child = command
            .stdin(Stdio::piped())
            .spawn()
            .expect("the writer starts");

        let mut input = child.stdin.take().expect("it is piped");
        let ends = ends.clone();
        let feeder = thread::spawn(move || {
            let mut written = 0;
            while !ends.load(Ordering::Relaxed) {
                writeln!(input, "{written:08}").expect("the writer takes lines");
                written += 1;
                thread::sleep(PACE);
            }
            written
        });
        Writer { child, feeder }
    }

    /// Stops the producer. Returns the number of lines, all of which were acknowledged.
    fn end(mut self) -> usize {
        let written = self.feeder.join().expect("the feeder ends");
        let status = self.child.wait().expect("the writer ends");
        assert!(status.success(), "each line was acknowledged: {status}");
        written
    }
}

impl Reader {
    fn start(mut command: Command) -> Reader {
        let mut child = command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .spawn()
            .expect("the reader starts");

        let output = child.stdout.take().expect("it is piped");
        let seen = Arc::new(AtomicUsize::new(0));
        let counted = seen.clone();
        let lines = thread::spawn(move || {
            let lines = BufReader::new(output).lines().map_while(Result::ok);
            let count = |_: &String| {
                counted.fetch_add(1, Ordering::Relaxed);
            };
            lines.inspect(count).collect()
        });
        Reader { child, seen, lines }
    }

    /// A consumer that follows a partition during all failures. Unlike librdkafka's, Java's uses
    /// fetch sessions.
    fn follow(bootstrap: &str, partition: usize) -> Reader {
        if partition % 2 == 1 {
            return Reader::read(bootstrap, partition, i32::MAX as usize);
        }

        let mut kcat = kcat(bootstrap, &["-E", "-C", "-t", TOPIC, "-o", "beginning"]);
        kcat.args(["-p", &partition.to_string()]);

        // this consumer does not end by itself; the test kills it when it has read everything
        kcat.args(["-q", "-u"]);
        Reader::start(kcat)
    }

    /// A Java consumer that reads `count` records from the beginning.
    fn read(bootstrap: &str, partition: usize, count: usize) -> Reader {
        let mut java = script("peer");
        java.args([
            "follow",
            bootstrap,
            TOPIC,
            &partition.to_string(),
            &count.to_string(),
        ]);

        Reader::start(java)
    }

    fn until_seen(&self, count: usize) {
        wait_until("a consumer has read that many records", || {
            self.seen.load(Ordering::Relaxed) >= count
        });
    }

    fn end(mut self, is_killed: bool) -> Vec<String> {
        if is_killed {
            self.child.kill().expect("a running child can be killed");
        }
        self.child.wait().expect("the reader ends");
        self.lines.join().expect("its output is read to the end")
    }
}

struct Siege {
    mixed: Mixed,
}

impl Siege {
    fn start() -> Siege {
        kafka::bring();
        let namespaces = Namespaces::new(3);
        let mut mixed = Mixed::on(
            namespaces,
            "siege",
            &["broker,controller"; 3],
            "min.insync.replicas=2",
        );
        mixed.cluster.start_as_voters();

        let partitions = PARTITIONS.to_string();
        let create = ["topic", "create", TOPIC, "-p", &partitions, "-r", "3"];
        mixed.cluster.insist(0, &create, "already exists");
        Siege { mixed }
    }

    fn bootstrap(&self) -> String {
        (0..3)
            .map(|index| self.mixed.address(index))
            .collect::<Vec<_>>()
            .join(",")
    }

    /// The node index of a partition's leader, after all replicas of all partitions have joined the
    /// ISR.
    fn leader_when_whole(&self, partition: usize) -> usize {
        wait_for("all replicas are in sync", || {
            let told = self
                .mixed
                .cluster
                .command(0, &["topic", "describe", TOPIC, "--json"]);
            let told: Value = serde_json::from_slice(&told.stdout).ok()?;
            let partitions = told[0]["partitions"].as_array()?;
            let is_whole = |partition: &Value| {
                partition["isr"]
                    .as_array()
                    .is_some_and(|isr| isr.len() == 3)
            };
            let leader = partitions.get(partition)?["leader"]
                .as_u64()
                .filter(|leader| *leader > 0)?;
            partitions
                .iter()
                .all(is_whole)
                .then_some(leader as usize - 1)
        })
    }

    fn kill(&mut self, places: &[usize]) {
        places
            .iter()
            .for_each(|place| self.mixed.cluster.kill(*place));
        thread::sleep(DOWN);
        self.mixed.cluster.start(places);
    }

    fn freeze(&mut self, place: usize) {
        self.mixed.cluster.signal(place, "-STOP");
        thread::sleep(DOWN);
        self.mixed.cluster.signal(place, "-CONT");
    }

    /// Cuts the links between `place` and the other nodes, in both directions or only the incoming
    /// one. Clients can still reach it.
    fn cut_off(&self, place: usize, is_heard: bool) {
        let namespaces = self
            .mixed
            .cluster
            .namespaces
            .as_ref()
            .expect("links are cut only if they exist");
        let others = || (0..3).filter(|other| *other != place);
        let mut cuts: Vec<(usize, usize)> = others().map(|other| (other, place)).collect();
        if !is_heard {
            cuts.extend(others().map(|other| (place, other)));
        }

        cuts.iter()
            .for_each(|(from, to)| namespaces.cut(*from, *to));
        thread::sleep(2 * DOWN);
        cuts.iter()
            .for_each(|(from, to)| namespaces.mend(*from, *to));
    }

    fn rounds(&self) -> usize {
        let is_cut = self.mixed.cluster.namespaces.is_some();
        TIMES * (BLOWS + if is_cut { CUTS } else { 0 })
    }

    /// Causes one failure, and returns its description.
    fn strike(&mut self, round: usize) -> &'static str {
        let leader = self.leader_when_whole(round % PARTITIONS);
        let controller = self.mixed.cluster.quorum().0;
        let follower = (leader + 1 + round % 2) % 3;

        match round % (self.rounds() / TIMES) {
            0 => {
                self.kill(&[leader]);
                "a leader was killed"
            }
            1 => {
                self.kill(&[controller]);
                "the active controller was killed"
            }
            2 => {
                self.kill(&[follower]);
                "a follower was killed"
            }
            3 => {
                self.freeze(leader);
                "a leader was frozen"
            }
            4 => {
                self.freeze(controller);
                "the active controller was frozen"
            }
            5 => {
                self.kill(&[leader, follower]);
                "a leader and a follower were killed at once"
            }
            7 => {
                self.cut_off(leader, false);
                "a leader was cut off from the others"
            }
            8 => {
                self.cut_off(controller, true);
                "the active controller received nothing"
            }
            _ => {
                for place in 0..3 {
                    self.leader_when_whole(0);
                    self.mixed.cluster.stop(place);
                    self.mixed.cluster.start(&[place]);
                }
                "all nodes were restarted one by one"
            }
        }
    }

    /// The batches of a partition in a node's directory.
    fn log(&self, place: usize, partition: usize) -> Vec<u8> {
        let data = &self.mixed.cluster.members[place].data;
        log_bytes(&data.join(format!("{TOPIC}-{partition}")))
    }
}

#[test]
#[allow(
    clippy::disallowed_macros,
    reason = "it reports its progress, because it takes several minutes"
)]
fn each_record_is_read_once_and_in_order_despite_all_failures() {
    let mut siege = Siege::start();
    let bootstrap = siege.bootstrap();
    let ends = Arc::new(AtomicBool::new(false));
    let writers: Vec<Writer> = (0..PARTITIONS)
        .map(|partition| Writer::start(&bootstrap, partition, &ends))
        .collect();
    let followers: Vec<Reader> = (0..PARTITIONS)
        .map(|partition| Reader::follow(&bootstrap, partition))
        .collect();

    // kcat ends if the topic is unknown at first
    followers.iter().for_each(|follower| follower.until_seen(1));
    let rounds = siege.rounds();
    if siege.mixed.cluster.namespaces.is_none() {
        println!("skipped: no links are cut, since this machine does not allow network namespaces");
    }

    for round in 0..rounds {
        let what = siege.strike(round);
        eprintln!("round {} of {rounds}: {what}", round + 1);
    }

    siege.leader_when_whole(0);
    ends.store(true, Ordering::Relaxed);
    let written: Vec<usize> = writers.into_iter().map(Writer::end).collect();
    let expected = |count: usize| (0..count).map(|number| format!("{number:08}"));

    for (partition, count) in written.iter().enumerate() {
        eprintln!("partition {partition}: {count} records");
        let read = Reader::read(&bootstrap, partition, *count).end(false);
        assert!(
            read.into_iter().eq(expected(*count)),
            "Java reads each record of partition {partition} once and in order"
        );
    }

    for (partition, follower) in followers.into_iter().enumerate() {
        follower.until_seen(written[partition]);
        let read = follower.end(true);
        assert!(
            read.into_iter().eq(expected(written[partition])),
            "partition {partition}: each record once and in order"
        );
    }

    for partition in 0..PARTITIONS {
        wait_until("all replicas have the same bytes", || {
            let first = siege.log(0, partition);
            !first.is_empty() && (1..3).all(|place| siege.log(place, partition) == first)
        });
    }

    siege.mixed.cluster.stop_all();
}
