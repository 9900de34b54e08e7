//! Tests of consumer groups with kcat (librdkafka): members read, commit, leave and come back, also
//! while the broker or another member is killed.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::ops::Range;
use std::process::{Child, Stdio};
use std::sync::mpsc;
use std::thread;

use crate::support::cluster::{Cluster, wait_for};
use crate::support::{
    ANY_PORT, PATIENCE, Run, Scratch, Server, free_port, kcat, milena, signal, wait_until,
};

const TOPIC: &str = "numbers";
const NO_DELAY: [&str; 2] = ["--set", "group.initial.rebalance.delay.ms=0"];

/// Writes `numbers` to all partitions.
fn produce(address: &str, numbers: Range<u32>) {
    for partition in 0..4 {
        let own = numbers.clone().filter(|number| number % 4 == partition);
        let lines: String = own.map(|number| format!("{number}\n")).collect();
        kcat(address, &["-P", "-t", TOPIC, "-p", &partition.to_string()]).succeed_with(lines);
    }
}

fn create_topic(address: &str, replicas: &str) {
    milena(&[
        "topic", "create", TOPIC, "-p", "4", "-r", replicas, "-b", address,
    ])
    .succeed();
}

/// Starts a member of the group, which prints what it reads to `numbers`.
fn join(address: &str, more: &[&str], numbers: &mpsc::Sender<u32>) -> Child {
    let mut command = kcat(address, &[]);
    command.args(["-u", "-q", "-E", "-G", "readers"]).args(more);
    command.args([
        "-X",
        "auto.offset.reset=earliest",
        "-X",
        "session.timeout.ms=6000",
    ]);

    command.args([
        "-X",
        "auto.commit.interval.ms=100",
        "-X",
        "heartbeat.interval.ms=500",
        TOPIC,
    ]);

    let mut member = command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .spawn()
        .expect("kcat runs");
    let output = member.stdout.take().expect("stdout is piped");
    let numbers = numbers.clone();
    thread::spawn(move || {
        for line in BufReader::new(output).lines().map_while(Result::ok) {
            let _ = numbers.send(line.parse().expect("the topic has numbers"));
        }
    });
    member
}

/// Waits until all `expected` numbers were read.
fn read_all(numbers: &mpsc::Receiver<u32>, expected: Range<u32>) {
    let mut missing: BTreeSet<u32> = expected.collect();
    while !missing.is_empty() {
        match numbers.recv_timeout(PATIENCE) {
            Ok(number) => drop(missing.remove(&number)),
            Err(error) => {
                panic!(
                    "{error}: {} numbers are missing, such as {:?}",
                    missing.len(),
                    missing.first()
                )
            }
        }
    }
}

#[test]
fn a_group_goes_on_where_its_last_member_committed() {
    let data = Scratch::new("group-leaves");
    let server = Server::start(data.path(), ANY_PORT, &NO_DELAY);
    create_topic(&server.address, "1");
    produce(&server.address, 0..2000);

    let mut read = Vec::new();
    for end in [["-c", "500"], ["-c", "700"], ["-e", "-e"]] {
        let (sender, numbers) = mpsc::channel();
        let mut member = join(&server.address, &end, &sender);
        drop(sender);
        read.extend(numbers);
        assert!(member.wait().expect("kcat ends").success());
    }

    assert_eq!(read.len(), 2000, "no record is read twice");
    assert_eq!(read.into_iter().collect::<BTreeSet<_>>().len(), 2000);
    assert!(server.stop().success(), "a clean shutdown has exit code 0");
}

#[test]
fn a_group_survives_the_death_of_its_broker_and_of_a_member() {
    let data = Scratch::new("group-killed");
    let port = free_port();
    let server = Server::start(data.path(), port, &NO_DELAY);
    create_topic(&server.address, "1");

    let (sender, numbers) = mpsc::channel();
    let mut first = join(&server.address, &[], &sender);
    let mut second = join(&server.address, &[], &sender);
    produce(&server.address, 0..1000);
    assert!(numbers.recv_timeout(PATIENCE).is_ok());
    server.kill();

    let server = Server::start(data.path(), port, &NO_DELAY);
    produce(&server.address, 1000..2000);
    read_all(&numbers, 1000..2000);
    first.kill().expect("it runs");
    first.wait().expect("a killed child ends");

    // the second member gets all partitions when the session of the first one is over
    produce(&server.address, 2000..3000);
    read_all(&numbers, 2000..3000);
    second.kill().expect("it runs");
    second.wait().expect("a killed child ends");
    assert!(server.stop().success(), "a clean shutdown has exit code 0");
}

/// Three nodes that replicate the committed offsets.
fn three() -> Cluster {
    let mut cluster = Cluster::new("group-failover", &["broker,controller"; 3], |id, ports| {
        let bootstrap = Cluster::bootstrap(ports);

        // librdkafka 2.0 does not follow a coordinator that restarts at another port
        let port = ports[usize::try_from(id - 1).expect("ids count from 1")];
        let listeners = format!(
            "PLAINTEXT://127.0.0.1:{},CONTROLLER://127.0.0.1:{port}",
            port + 1
        );
        format!(
            "{bootstrap}\nbroker.session.timeout.ms=2000\nbroker.heartbeat.interval.ms=300\n\
             listeners={listeners}\nmin.insync.replicas=2\ngroup.initial.rebalance.delay.ms=0"
        )
    });
    cluster.start_as_voters();
    cluster
}

/// The sum of the group's committed offsets.
fn committed(cluster: &Cluster) -> Option<i64> {
    let printed = cluster
        .command(0, &["group", "lag", "readers", "--json"])
        .stdout;
    let lag: serde_json::Value = serde_json::from_slice(&printed).ok()?;
    lag[0]["partitions"]
        .as_array()?
        .iter()
        .map(|partition| partition["committed"].as_i64())
        .sum()
}

#[test]
fn a_group_moves_to_another_coordinator_with_its_offsets() {
    let mut cluster = three();
    wait_until("all brokers", || {
        let described = cluster.command(0, &["topic", "create", TOPIC, "-p", "4", "-r", "3"]);
        described.status.success()
    });

    let all = |cluster: &Cluster| {
        (0..3)
            .map(|index| cluster.address(index))
            .collect::<Vec<_>>()
            .join(",")
    };
    let (sender, numbers) = mpsc::channel();
    let mut member = join(&all(&cluster), &[], &sender);
    produce(&all(&cluster), 0..100);
    read_all(&numbers, 0..100);

    // one of them is the coordinator
    for (killed, first) in [(0, 100), (1, 200), (2, 300)] {
        cluster.kill(killed);
        produce(&cluster.address((killed + 1) % 3), first..first + 100);
        read_all(&numbers, first..first + 100);
        cluster.start(&[killed]);
        cluster.until_caught_up(i32::try_from(killed).expect("few") + 1);
    }

    wait_for("the member has committed everything", || {
        (committed(&cluster)? == 400).then_some(())
    });
    signal(member.id(), "-TERM");
    assert!(member.wait().expect("kcat ends").success());

    for killed in 0..3 {
        cluster.kill(killed);
        let (sender, numbers) = mpsc::channel();
        let mut next = join(&cluster.address((killed + 1) % 3), &["-e"], &sender);
        drop(sender);
        assert_eq!(numbers.iter().count(), 0, "everything was committed");
        assert!(next.wait().expect("kcat ends").success());
        cluster.start(&[killed]);
        cluster.until_caught_up(i32::try_from(killed).expect("few") + 1);
    }

    cluster.stop_all();
}
