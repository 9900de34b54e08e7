//! A cluster that lived through Apache Kafka 2.8 on ZooKeeper, a migration with 3.9, and 4.3.
//! `tests/proofs/aged/age.py` made it, and `tests/proofs/aged/Clients.java` tells what is in it.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use milena_rpc::RpcClient;
use milena_wire::Str;
use milena_wire::messages::alter_replica_log_dirs_request::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest,
};

use super::{records, sorted, unpack};
use crate::support::cluster::{Cluster, free_ports, wait_for};
use crate::support::{
    Ask, NO_CONSOLE, Run, Scratch, assert_contains, contents, foreign, host, milena, stderr,
    wait_until,
};

const TOPICS: [&str; 6] = ["compacted", "mixed", "payments", "trimmed", "v0", "v1"];

const BROKER: usize = 0;
const NEW_BROKER: usize = 1;
const CONTROLLER: usize = 2;

fn stored(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../../tests/data/stored/kafka-aged")
        .join(file)
}

/// The records of `topic` as Kafka served them.
fn kafkas_records(topic: &str) -> Vec<String> {
    sorted(&fs::read_to_string(stored(&format!("dump/{topic}.txt"))).unwrap())
}

/// The aged broker and controller, and an empty broker. None of them runs yet.
fn aged_cluster(name: &str) -> Cluster {
    let cluster = Cluster::new(name, &["broker", "broker", "controller"], |_, ports| {
        format!(
            "controller.quorum.voters=100@127.0.0.1:{}\n\
             authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
             super.users=User:ANONYMOUS\nlog.retention.ms=-1\nlog.cleaner.enable=false\n\
             log.initial.task.delay.ms=0\nlog.retention.check.interval.ms=100\n\
             offsets.retention.minutes=50000000\noffsets.topic.num.partitions=1\n\
             transaction.state.log.num.partitions=1",
            ports[CONTROLLER]
        )
    });
    configure(&cluster, CONTROLLER, "node.id=100");

    let folder = cluster.members[BROKER].data.parent().unwrap();
    unpack(&stored("cluster.tar.zst"), folder);
    fs::rename(folder.join("broker"), &cluster.members[BROKER].data).unwrap();
    fs::rename(folder.join("controller"), &cluster.members[CONTROLLER].data).unwrap();
    cluster
}

fn configure(cluster: &Cluster, node: usize, lines: &str) {
    let path = &cluster.members[node].config;
    let before = fs::read_to_string(path).unwrap();
    fs::write(path, format!("{before}{lines}\n")).unwrap();
}

fn format_new_directories(cluster: &Cluster, node: usize) {
    let text = fs::read_to_string(cluster.members[BROKER].data.join("meta.properties")).unwrap();
    let id = text
        .lines()
        .find_map(|line| line.strip_prefix("cluster.id="))
        .unwrap();
    cluster
        .format(node, &[&format!("--cluster-id={id}"), "--ignore-formatted"])
        .succeed();
}

/// The output of a command, with single spaces between its words.
fn run(cluster: &Cluster, node: usize, command: &str) -> String {
    let words: Vec<&str> = command.split_whitespace().collect();
    let said = cluster.succeed(node, &words);
    said.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn assert_serves_all(cluster: &Cluster, node: usize) {
    for topic in TOPICS {
        assert_eq!(
            records(&cluster.address(node), topic),
            kafkas_records(topic),
            "{topic}"
        );
    }

    let state = fs::read_to_string(stored("state.txt")).unwrap();
    let offsets: Vec<&str> = state
        .lines()
        .filter_map(|line| line.strip_prefix("offset "))
        .collect();
    assert_eq!(offsets.len(), 9);
    for line in offsets {
        let (group, offset) = line.split_once(' ').unwrap();
        let shown = run(cluster, node, &format!("group lag {group}"));
        assert!(
            shown.contains(&format!("{} ", offset.replace('-', " "))),
            "{line}: {shown}"
        );
    }
}

/// The bytes of all segments of `topic` in a log directory.
fn segments(directory: &Path, topic: &str) -> Vec<u8> {
    let mut files = contents(&directory.join(format!("{topic}-0")));
    files.retain(|path, _| path.extension().is_some_and(|kind| kind == "log"));
    files.into_values().flatten().collect()
}

#[test]
fn an_aged_cluster_opens_whole() {
    let mut cluster = aged_cluster("aged-opens");
    let sasl = format!("127.0.0.1:{}", free_ports(1)[0]);
    let listeners = format!(
        "listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://{sasl}\n\
         sasl.enabled.mechanisms=SCRAM-SHA-256"
    );
    configure(&cluster, BROKER, &listeners);
    cluster.start(&[CONTROLLER, BROKER]);
    assert_serves_all(&cluster, BROKER);

    // Milena's own client reads the old formats, too.
    for topic in ["compacted", "mixed", "trimmed", "v0", "v1"] {
        let expected = kafkas_records(topic);
        let values: Vec<&str> = expected
            .iter()
            .filter_map(|line| line.split(' ').nth(3))
            .collect();
        let command = format!("consume {topic} --from beginning --exit");
        assert_eq!(run(&cluster, BROKER, &command), values.join(" "));
    }

    for (command, expected) in [
        ("acl list", "User:bob Deny Read Topic ledger- Prefixed"),
        ("user list", "alice SCRAM-SHA-256 bob SCRAM-SHA-512"),
        (
            "quota list",
            "user bob, client-id reports request_percentage 50",
        ),
        (
            "quota list",
            "default client-id consumer_byte_rate 90000000",
        ),
        ("topic settings v1", "message.timestamp.type LogAppendTime"),
        // Settings that Kafka has since removed do not prevent a change.
        ("topic alter payments --set retention.bytes=-1", "altered"),
    ] {
        let shown = run(&cluster, BROKER, command);
        assert!(shown.contains(expected), "{command}: {shown}");
    }

    let mut login = foreign("kcat", "kcat");
    login.args([
        "-L",
        "-m",
        "60",
        "-b",
        &sasl,
        "-Xsecurity.protocol=SASL_PLAINTEXT",
        "-Xsasl.mechanism=SCRAM-SHA-256",
        "-Xsasl.username=alice",
        "-Xsasl.password=alice-secret",
    ]);
    assert!(
        login.succeed().contains(" 0 topics"),
        "her ACL names none of the topics"
    );
}

#[test]
fn a_new_broker_replicates_the_old_formats_and_recovers_them_after_a_kill() {
    let mut cluster = aged_cluster("aged-replicates");
    let original = segments(&cluster.members[BROKER].data, "mixed");
    format_new_directories(&cluster, NEW_BROKER);
    cluster.start(&[CONTROLLER, BROKER, NEW_BROKER]);

    for topic in TOPICS
        .into_iter()
        .chain(["__consumer_offsets", "__transaction_state"])
    {
        run(
            &cluster,
            NEW_BROKER,
            &format!("topic reassign {topic} --to 2"),
        );
    }
    wait_until("all partitions have moved", || {
        run(&cluster, NEW_BROKER, "topic moves --json") == "[]"
    });

    cluster.stop(BROKER);
    cluster.kill(NEW_BROKER);
    cluster.start(&[NEW_BROKER]);
    assert_serves_all(&cluster, NEW_BROKER);

    cluster.stop(NEW_BROKER);
    assert_eq!(
        segments(&cluster.members[NEW_BROKER].data, "mixed"),
        original
    );
}

#[test]
fn the_old_formats_move_to_another_log_directory() {
    let mut cluster = aged_cluster("aged-moves");
    let old = cluster.members[BROKER].data.clone();
    let new = old.with_file_name("new-disk");
    configure(
        &cluster,
        BROKER,
        &format!("log.dirs={},{}", old.display(), new.display()),
    );
    format_new_directories(&cluster, BROKER);
    cluster.start(&[CONTROLLER, BROKER]);

    let topics = TOPICS.map(|name| AlterReplicaLogDirTopic {
        name: Str::from(name),
        partitions: vec![0],
        ..Default::default()
    });
    let request = AlterReplicaLogDirsRequest {
        dirs: vec![AlterReplicaLogDir {
            path: Str::copy_from(new.to_str().unwrap()),
            topics: topics.to_vec(),
            ..Default::default()
        }],
        ..Default::default()
    };

    let address: std::net::SocketAddr = cluster.address(BROKER).parse().unwrap();
    let host = host();
    let runtime = host.runtime();
    host.block_on(async {
        let client = RpcClient::connect(&runtime, "127.0.0.1", address.port(), "mover")
            .await
            .unwrap();
        client.answer(&request).await;
    });

    for topic in TOPICS {
        wait_until(topic, || new.join(format!("{topic}-0")).exists());
    }
    assert_serves_all(&cluster, BROKER);
}

#[test]
fn compaction_keeps_the_newest_record_of_each_key_in_the_old_formats() {
    let mut cluster = aged_cluster("aged-compacts");
    configure(
        &cluster,
        BROKER,
        "log.cleaner.enable=true\nlog.cleaner.backoff.ms=100",
    );
    cluster.start(&[CONTROLLER, BROKER]);

    let newest_by_key = |lines: Vec<String>| -> BTreeMap<String, String> {
        let key = |line: &str| line.split(' ').nth(2).unwrap().to_owned();
        lines.into_iter().map(|line| (key(&line), line)).collect()
    };
    let compacted = wait_for("the replaced records of format v1 are gone", || {
        let lines = records(&cluster.address(BROKER), "compacted");
        let has_replaced = lines.iter().any(|line| line.contains("shared-0 0.10"));
        (!has_replaced).then_some(lines)
    });
    assert_eq!(
        newest_by_key(compacted),
        newest_by_key(kafkas_records("compacted"))
    );
}

#[test]
fn tiering_leaves_the_old_formats_on_the_disk_until_retention_deletes_them() {
    let store = Scratch::new("aged-store");
    let mut cluster = aged_cluster("aged-tiers");
    let tiering = format!(
        "milena.remote.storage.url=file://{}\nremote.log.manager.task.interval.ms=50\n\
         rlmm.config.remote.log.metadata.topic.num.partitions=1\n\
         rlmm.config.remote.log.metadata.topic.replication.factor=1",
        store.path().display()
    );
    configure(&cluster, BROKER, &tiering);
    configure(&cluster, CONTROLLER, &tiering);
    cluster.start(&[CONTROLLER, BROKER]);

    for topic in ["v0", "v1", "mixed"] {
        let settings = "--set remote.storage.enable=true --set local.retention.ms=1";
        run(&cluster, BROKER, &format!("topic alter {topic} {settings}"));
    }

    // This segment has batches of format v2 behind the old ones, and with them a leader epoch.
    let first_segment = cluster.members[BROKER]
        .data
        .join("mixed-0/00000000000000000000.log");
    wait_until("the mixed segment leaves the disk", || {
        !first_segment.exists()
    });
    assert_serves_all(&cluster, BROKER);

    for topic in ["v0", "v1"] {
        run(
            &cluster,
            BROKER,
            &format!("topic alter {topic} --set retention.ms=1"),
        );
        wait_until("retention", || {
            let offsets = run(&cluster, BROKER, &format!("topic offsets {topic}"));
            offsets.contains(&format!("{topic} 0 20 20"))
        });
    }

    let log = cluster.last_words(BROKER);
    assert_contains(&log, "formats v0 and v1");
}

#[test]
fn the_directory_of_a_broker_that_is_still_on_zookeeper_is_refused() {
    let cluster = aged_cluster("aged-unmigrated");
    let data = &cluster.members[BROKER].data;
    fs::remove_dir_all(data.join("__cluster_metadata-0")).unwrap();
    let before = contents(data);

    let mut serve = milena(&[
        "serve",
        NO_CONSOLE,
        "--listen=127.0.0.1:0",
        "--set=node.id=1",
        "--data",
    ]);
    let ended = serve.arg(data).feed("");
    let said = stderr(&ended);
    assert_contains(&said, "migrate the cluster to KRaft");
    assert_eq!(contents(data), before);
}
