//! Tests of a topic with three replicas on three `milena serve` processes. Records that were
//! acknowledged with acks=all survive the loss of any node, once and in order, and finally all
//! replicas have the same bytes. The topic is also moved to other brokers while it is written.

use std::io::Write;
use std::path::Path;
use std::process::{Child, ChildStdin, Stdio};
use std::time::Duration;

use crate::support::cluster::Cluster;
use crate::support::{assert_contains, log_bytes, milena, stderr, wait_until};

const TOPIC: &str = "held-by-three";
/// How long a node stays stopped: longer than the broker session timeout.
const DEAD: Duration = Duration::from_secs(4);

fn three(name: &str, session_ms: u32) -> Cluster {
    let mut cluster = Cluster::new(name, &["broker,controller"; 3], |_, ports| {
        let bootstrap = Cluster::bootstrap(ports);
        format!(
            "{bootstrap}\nbroker.session.timeout.ms={session_ms}\n\
             broker.heartbeat.interval.ms=300\n\
             replica.lag.time.max.ms=5000\nreplica.fetch.backoff.ms=200"
        )
    });
    cluster.start_as_voters();

    let create = [
        "topic",
        "create",
        TOPIC,
        "-p",
        "1",
        "-r",
        "3",
        "--set",
        "min.insync.replicas=2",
    ];
    cluster.insist(0, &create, "already exists");

    cluster
}

/// The batches of the topic in a node's directory.
fn log(data: &Path) -> Vec<u8> {
    log_bytes(&data.join(format!("{TOPIC}-0")))
}

/// A producer that writes lines through one node.
struct Writer {
    process: Child,
    input: ChildStdin,
}

impl Writer {
    fn start(cluster: &Cluster, index: usize) -> Writer {
        let mut command = milena(&[
            "produce",
            TOPIC,
            "--timeout",
            "100",
            "-b",
            &cluster.address(index),
        ]);

        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());

        let mut process = command.spawn().expect("it can be started");
        let input = process.stdin.take().expect("it is piped");
        Writer { process, input }
    }

    fn write(&mut self, numbers: std::ops::Range<usize>) {
        for number in numbers {
            writeln!(self.input, "{number:06}").expect("the writer reads");
            std::thread::sleep(Duration::from_millis(5));
        }
    }

    /// Closes the input, and checks that every line was acknowledged.
    fn end(self) {
        drop(self.input);
        let ended = self.process.wait_with_output().expect("it ends");
        assert!(ended.status.success(), "{}", stderr(&ended));
    }
}

fn until_equal(cluster: &Cluster) {
    wait_until("all replicas have the same bytes", || {
        let first = log(&cluster.members[0].data);
        let equal = cluster
            .members
            .iter()
            .all(|member| log(&member.data) == first);
        equal && !first.is_empty()
    });
}

#[test]
fn acknowledged_records_survive_the_loss_of_any_node() {
    let mut cluster = three("replication", 2_000);
    let mut written = 0;
    for killed in [0, 1, 2] {
        let mut writer = Writer::start(&cluster, (killed + 1) % 3);
        writer.write(written..written + 200);
        cluster.kill(killed);
        writer.write(written + 200..written + 300);
        std::thread::sleep(DEAD);
        writer.write(written + 300..written + 400);
        writer.end();
        written += 400;
        cluster.start(&[killed]);
        until_equal(&cluster);

        // kill the next node only after this one has joined the ISR
        std::thread::sleep(Duration::from_secs(1));
    }

    let count = written.to_string();
    let read = cluster.succeed(1, &["consume", TOPIC, "--from", "beginning", "-n", &count]);
    let expected: Vec<String> = (0..written).map(|number| format!("{number:06}")).collect();
    let read: Vec<&str> = read.lines().collect();
    assert_eq!(read, expected, "each once, in its order");
    until_equal(&cluster);
    cluster.stop_all();
}

#[test]
fn a_topic_can_be_moved_while_it_is_written() {
    let mut cluster = three("moves", 9_000);
    wait_until("node 2 knows the topic", || {
        cluster
            .command(1, &["topic", "describe", TOPIC])
            .status
            .success()
    });
    let mut writer = Writer::start(&cluster, 0);
    let mut written = 0;
    let holds = |cluster: &Cluster, index: usize| !log(&cluster.members[index].data).is_empty();
    for brokers in ["1,2", "3,2", "1,3"] {
        writer.write(written..written + 100);
        let told = cluster.succeed(1, &["topic", "reassign", TOPIC, "--to", brokers, "--wait"]);
        assert_contains(&told, "1 of 1 have arrived");
        writer.write(written + 100..written + 200);
        written += 200;

        for index in 0..3 {
            let is_to = brokers.contains(&(index + 1).to_string());
            wait_until("exactly the selected brokers have the partition", || {
                holds(&cluster, index) == is_to
            });
        }
    }
    writer.end();
    let count = written.to_string();
    let read = cluster.succeed(1, &["consume", TOPIC, "--from", "beginning", "-n", &count]);
    let expected: Vec<String> = (0..written).map(|number| format!("{number:06}")).collect();
    assert_eq!(
        read.lines().collect::<Vec<_>>(),
        expected,
        "each once, in its order"
    );

    let refused = cluster.command(1, &["topic", "reassign", TOPIC, "--to", "1,9"]);
    let said = stderr(&refused);
    assert!(
        !refused.status.success() && said.contains("broker 9"),
        "{said}"
    );
    cluster.succeed(0, &["cluster", "drain", "1", "--wait"]);
    wait_until("the drained broker is empty", || !holds(&cluster, 0));
    let described = cluster.succeed(1, &["topic", "describe", TOPIC]);
    assert_contains(&described, "2,3");
    // a drained broker gets no new partitions either (KIP-1066)
    cluster.succeed(1, &["topic", "create", "later", "-p", "6", "-r", "1"]);
    let described = cluster.succeed(1, &["topic", "describe", "later", "--json"]);
    let told: serde_json::Value = serde_json::from_str(&described).expect("it prints JSON");
    for partition in told[0]["partitions"].as_array().expect("it has partitions") {
        assert_ne!(partition["replicas"][0], 1, "{described}");
    }
    cluster.stop_all();
}
