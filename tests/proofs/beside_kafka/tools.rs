//! Tests of the tools of Apache Kafka 4.4.0 with three of our nodes: moving partitions, electing
//! leaders, and describing directories and the quorum. Needs Java and Maven, so it is not part of
//! the default tests: `cargo xtask qualify kafka-tools`, or
//! `cargo test -p milena --test beside_kafka tools::`.

use std::fs;

use crate::support::Scratch;
use crate::support::cluster::{Cluster, random_id, wait_for};
use crate::support::kafka::tool;

struct Operator {
    cluster: Cluster,
    files: Scratch,
}

impl Operator {
    /// Starts three combined nodes, and creates the topic `orders` on the first two.
    fn start() -> Operator {
        let mut cluster = Cluster::new("tools", &["broker,controller"; 3], |_, ports| {
            Cluster::bootstrap(ports)
        });
        let voters = cluster.initial_controllers();
        cluster.format_all(&[
            "--cluster-id",
            &random_id(),
            "--initial-controllers",
            &voters,
        ]);
        cluster.start(&[0, 1, 2]);

        let operator = Operator {
            cluster,
            files: Scratch::new("tools-files"),
        };

        wait_for("all brokers accept partitions", || {
            let told = operator
                .cluster
                .command(0, &["topic", "create", "on-all", "-r", "3"]);
            let said = String::from_utf8_lossy(&told.stderr).into_owned();
            (told.status.success() || said.contains("already exists")).then_some(())
        });

        operator.run(
            "kafka-topics",
            &[
                "--create",
                "--topic",
                "orders",
                "--replica-assignment",
                "1:2,2:1",
            ],
        );

        operator
    }

    fn run(&self, name: &str, arguments: &[&str]) -> String {
        let server = self.cluster.address(0);
        tool(
            name,
            &[&["--bootstrap-server", &server], arguments].concat(),
        )
    }

    /// Writes a file and returns its path.
    fn file(&self, name: &str, content: &str) -> String {
        let path = self.files.path().join(name);
        fs::write(&path, content).expect("a file can be written");
        path.to_str().expect("UTF-8").to_owned()
    }

    fn described(&self) -> String {
        self.run("kafka-topics", &["--describe", "--topic", "orders"])
    }
}

/// Checks that a throttled move leaves no settings, then changes a broker's settings.
fn configures_a_broker(operator: &Operator) {
    let configured = |kind: &str, name: &str| {
        operator.run(
            "kafka-configs",
            &["--describe", "--entity-type", kind, "--entity-name", name],
        )
    };

    for (kind, name) in [("topics", "orders"), ("brokers", "1"), ("brokers", "3")] {
        let left = configured(kind, name);
        assert!(
            !left.contains("throttled"),
            "the throttle is removed after the move: {left}"
        );
    }

    let alter = ["--alter", "--entity-type", "brokers", "--entity-name", "1"];
    operator.run(
        "kafka-configs",
        &[&alter[..], &["--add-config", "log.retention.ms=5000"]].concat(),
    );
    wait_for("the broker shows its new setting", || {
        configured("brokers", "1")
            .contains("DYNAMIC_BROKER_CONFIG:log.retention.ms=5000")
            .then_some(())
    });
    operator.run(
        "kafka-configs",
        &[&alter[..], &["--delete-config", "log.retention.ms"]].concat(),
    );
}

#[test]
fn kafkas_tools_move_partitions_elect_leaders_and_describe_the_cluster() {
    let mut operator = Operator::start();
    let topics = operator.file(
        "topics.json",
        r#"{"version":1,"topics":[{"topic":"orders"}]}"#,
    );
    let generate = [
        "--topics-to-move-json-file",
        &topics,
        "--broker-list",
        "2,3",
        "--generate",
    ];
    let proposed = operator.run("kafka-reassign-partitions", &generate);
    assert!(
        proposed.contains("Proposed partition reassignment configuration"),
        "{proposed}"
    );

    let plan = operator.file(
        "plan.json",
        r#"{"version":1,"partitions":[
            {"topic":"orders","partition":0,"replicas":[3,2]},
            {"topic":"orders","partition":1,"replicas":[2,3]}]}"#,
    );
    let named = ["--reassignment-json-file", plan.as_str()];
    let execute = ["--execute", "--throttle", "5000000"];
    let begun = operator.run(
        "kafka-reassign-partitions",
        &[&named[..], &execute].concat(),
    );
    assert!(
        begun.contains("The inter-broker throttle limit was set to 5000000 B/s"),
        "{begun}"
    );
    assert!(
        begun.contains("Successfully started partition reassignments for orders-0,orders-1"),
        "{begun}"
    );
    wait_for("both partitions have moved", || {
        let told = operator.run(
            "kafka-reassign-partitions",
            &[&named[..], &["--verify"]].concat(),
        );
        (told.matches("is completed").count() == 2).then_some(())
    });
    configures_a_broker(&operator);
    let listed = operator.run("kafka-reassign-partitions", &["--list"]);
    assert!(
        listed.contains("No partition reassignments found"),
        "{listed}"
    );
    let described = operator.described();
    assert!(
        described.contains("Replicas: 3,2") && described.contains("Replicas: 2,3"),
        "{described}"
    );
    assert!(
        described.contains("Elr: ") && !described.contains("N/A"),
        "the eligible leader replicas are listed: {described}"
    );
    assert!(
        !operator.cluster.members[0].data.join("orders-0").exists(),
        "the old replica is deleted"
    );

    operator.run(
        "kafka-leader-election",
        &["--election-type", "preferred", "--all-topic-partitions"],
    );
    wait_for("the preferred replicas lead", || {
        let described = operator.described();
        let leads = |index: u8, leader: u8| {
            described.lines().any(|line| {
                line.contains(&format!("Partition: {index}"))
                    && line.contains(&format!("Leader: {leader}"))
            })
        };
        (leads(0, 3) && leads(1, 2)).then_some(())
    });

    let directories = operator.run("kafka-log-dirs", &["--describe", "--broker-list", "2,3"]);
    assert!(
        directories.contains("\"partition\":\"orders-0\""),
        "{directories}"
    );
    let quorum = operator.run("kafka-metadata-quorum", &["describe", "--status"]);
    assert!(
        quorum.contains("LeaderId:") && quorum.contains("CurrentVoters:"),
        "{quorum}"
    );
    let replicas = operator.run("kafka-metadata-quorum", &["describe", "--replication"]);
    assert_eq!(
        replicas
            .lines()
            .filter(|line| line.contains("Follower"))
            .count(),
        2,
        "{replicas}"
    );
    let features = |change: &[&str]| operator.run("kafka-features", change);
    features(&["downgrade", "--feature", "share.version=1"]);
    wait_for("the tool shows the level that it set", || {
        let shown = features(&["describe"]);
        let line = shown.lines().find(|line| line.contains("share.version"))?;
        line.contains("FinalizedVersionLevel: 1").then_some(())
    });
    features(&["upgrade", "--feature", "share.version=2"]);

    let server = operator.cluster.address(0);
    let cluster = tool(
        "kafka-cluster",
        &["cluster-id", "--bootstrap-server", &server],
    );
    assert!(cluster.contains("Cluster ID:"), "{cluster}");
    operator.cluster.stop_all();
}
