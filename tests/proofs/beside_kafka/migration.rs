//! Follows `docs/operate/moving-in.md` from a node of Apache Kafka to a cluster without it. Run by
//! `cargo xtask qualify kafka-migration`.

use serde_json::Value;

use crate::support::cluster::{random_id, wait_for};
use crate::support::mixed::Mixed;
use crate::support::{Run, milena, stderr, stdout};

const KAFKA: usize = 0;
const OURS: usize = 1;

const SETTINGS: &str = "offsets.topic.replication.factor=1\noffsets.topic.num.partitions=3\n\
                        group.initial.rebalance.delay.ms=0\n";

#[test]
fn a_node_that_joins_takes_over_partitions_groups_and_the_quorum() {
    let mut mixed = Mixed::new("migration", &["broker,controller"; 2], SETTINGS);
    let id = random_id();
    mixed.format_kafka(KAFKA, &["-t", &id, "--standalone"]);
    mixed.run(KAFKA);
    let kafka = mixed.address(KAFKA);
    let ours = mixed.address(OURS);

    run(&kafka, "topic create orders");
    milena(&["produce", "orders", "-b", &kafka]).succeed_with("first\nsecond\n");
    let consume = "consume orders --group billing --from beginning --count 1";
    assert_eq!(run(&kafka, consume), "first\n");

    let report: Value = serde_json::from_str(&run(&kafka, "migrate check --json")).unwrap();
    assert_eq!(report["ways"][1]["way"], "joining");
    assert_eq!(report["ways"][1]["fits"], "yes", "{report}");

    mixed
        .cluster
        .format(OURS, &["-t", &id, "--no-initial-controllers"])
        .succeed();
    mixed.cluster.start(&[OURS]);
    let controller_port = mixed.cluster.members[OURS].controller.unwrap();
    run(&ours, &format!("cluster add 2@127.0.0.1:{controller_port}"));

    run(&ours, "cluster drain 1 --wait");
    run(&ours, "cluster remove 1");
    mixed.stop(KAFKA);
    run(&ours, "cluster forget 1");

    assert_eq!(run(&ours, consume), "second\n");
    run(&ours, "topic create after-the-move");
}

/// Repeats a command until it succeeds: the step before it may not have reached every node.
fn run(address: &str, line: &str) -> String {
    let arguments: Vec<&str> = line.split(' ').chain(["-b", address]).collect();
    wait_for(line, || {
        let output = milena(&arguments).feed("");
        eprint!("{}", stderr(&output));
        let printed = stdout(&output);
        output.status.success().then_some(printed)
    })
}
