//! Tests of `milena cluster roll`, `drain` and `balance` with real processes.

use std::io::{BufRead, BufReader};
use std::process::{Child, Stdio};

use serde_json::Value;

use crate::support::cluster::{Cluster, random_id, wait_for};
use crate::support::{Run, assert_contains, milena, stderr, wait_until};

/// A running cluster: the controller 1, and the brokers 2 to 4.
fn three_brokers(name: &str) -> Cluster {
    let roles = ["controller", "broker", "broker", "broker"];
    let mut cluster = Cluster::new(name, &roles, |_, ports| {
        format!("controller.quorum.voters=1@127.0.0.1:{}", ports[0])
    });
    cluster.format_all(&["--cluster-id", &random_id()]);
    cluster.start(&[0, 1, 2, 3]);
    cluster
}

/// Runs the words of `line` at the first broker, and returns the output.
fn succeed(cluster: &Cluster, line: &str) -> String {
    cluster.succeed(1, &Vec::from_iter(line.split(' ')))
}

/// Runs `milena cluster roll`, which must fail, and returns its error.
fn refused_roll(cluster: &Cluster, options: &[&str]) -> String {
    let output = cluster.command(1, &[&["cluster", "roll"], options].concat());
    assert!(!output.status.success(), "{output:?}");
    stderr(&output)
}

fn parsed(line: &str) -> Value {
    serde_json::from_str(line).expect("each line is JSON")
}

#[test]
fn a_roll_restarts_each_node_and_stops_before_it_does_harm() {
    let mut cluster = three_brokers("roll");
    succeed(&cluster, "topic create orders -p 3 -r 3");
    succeed(&cluster, "topic alter orders --set min.insync.replicas=2");

    let said = refused_roll(&cluster, &[]);
    assert_contains(&said, "node 1 cannot be spared");

    let script = "echo $MILENA_NODE_ID@$MILENA_NODE_HOST; exit 7";
    let said = refused_roll(&cluster, &["--nodes=3,4", "--restart-command", script]);
    assert!(said.starts_with("3@127.0.0.1\n"), "{said}");
    assert!(
        said.contains("status: 7") && said.ends_with("--nodes 3,4\n"),
        "{said}"
    );

    let idle = ["--nodes=3", "--restart-command=true", "--timeout=300ms"];
    let said = refused_roll(&cluster, &idle);
    assert_contains(&said, "it has not restarted");

    cluster.stop(3);
    let said = refused_roll(&cluster, &idle);
    assert_contains(&said, "below min.insync.replicas");

    // The node that is down comes first, and the active controller last.
    let mut roll = milena(&["cluster", "roll", "--json", "--allow-downtime"])
        .args(["--nodes=1,3,4", "--timeout=60s", "-b", &cluster.address(1)])
        .stdout(Stdio::piped())
        .spawn()
        .expect("the built binary starts");
    let mut restarted = Vec::new();
    for line in BufReader::new(roll.stdout.take().expect("it is piped")).lines() {
        let event = parsed(&line.expect("it prints UTF-8"));
        if event["event"] == "restart" {
            let id = event["node"].as_u64().expect("it names a node") as usize;
            if id != 4 {
                cluster.stop(id - 1);
            }
            cluster.start(&[id - 1]);
            restarted.push(id);
        }
    }
    assert!(roll.wait().expect("it ends").success());
    assert_eq!(restarted, [4, 3, 1]);

    let described = parsed(&succeed(&cluster, "topic describe orders --json"));
    for partition in described[0]["partitions"].as_array().expect("a list") {
        assert_eq!(partition["leader"], partition["replicas"][0], "{partition}");
    }
    cluster.stop_all();
}

#[test]
fn a_balance_fills_an_empty_broker_and_keeps_the_throttle_of_a_user() {
    let mut cluster = three_brokers("balance");
    let plan = |cluster: &Cluster| parsed(&succeed(cluster, "cluster balance --json"));
    let users_list = "leader.replication.throttled.replicas=0:9";
    succeed(&cluster, "topic create orders -p 6 -r 2");
    succeed(&cluster, &format!("topic alter orders --set {users_list}"));

    // A drained broker gets nothing: neither from a new topic, nor from a balance.
    let said = succeed(&cluster, "cluster drain 4 --wait");
    assert!(said.ends_with("broker 4 holds nothing"), "{said}");
    let too_wide = cluster.command(1, &["topic", "create", "wide", "-r", "3"]);
    assert!(!too_wide.status.success(), "{too_wide:?}");
    assert_eq!(plan(&cluster)["brokers"][2]["after"]["replicas"], 0);

    succeed(
        &cluster,
        "cluster alter --broker 4 --unset cordoned.log.dirs",
    );
    wait_until("the cordon is gone", || {
        plan(&cluster)["brokers"][2]["state"] == "running"
    });
    let said = succeed(&cluster, "cluster balance --execute");
    assert_contains(&said, "4 partitions move");

    let balanced = wait_for("each broker knows the result", || {
        Some(plan(&cluster)).filter(|plan| plan["moves"] == Value::Array(Vec::new()))
    });
    for broker in balanced["brokers"].as_array().expect("a list") {
        assert_eq!(broker["before"]["replicas"], 4, "{broker}");
        assert_eq!(broker["before"]["leaders"], 2, "{broker}");
    }

    assert!(!succeed(&cluster, "cluster settings").contains("throttled"));
    let settings = succeed(&cluster, "topic settings orders");
    assert!(
        settings.contains("0:9") && !settings.contains("0:9,"),
        "{settings}"
    );
    assert!(!settings.contains("follower.replication"), "{settings}");
    cluster.stop_all();
}

#[test]
fn a_drain_keeps_racks_apart_at_an_old_metadata_version() {
    let roles = ["broker,controller", "broker", "broker", "broker"];
    let mut cluster = Cluster::new("drain-racks", &roles, |id, ports| {
        let voters = format!("controller.quorum.voters=1@127.0.0.1:{}", ports[0]);
        format!("{voters}\nbroker.rack=rack-{}", id % 2)
    });
    cluster.format_all(&["--cluster-id", &random_id(), "--release-version", "4.0"]);
    cluster.start(&[0, 1, 2, 3]);
    succeed(&cluster, "topic create orders -p 8 -r 2");

    let said = succeed(&cluster, "cluster drain 4 --wait");
    assert_contains(&said, "takes no new partitions");

    // Broker 2 is the only other one in the rack of broker 4.
    wait_until("broker 2 has each partition", || {
        let plan = parsed(&succeed(&cluster, "cluster balance --json"));
        plan["brokers"][1]["before"]["replicas"] == 8
    });
    cluster.stop_all();
}

/// Starts a drain of broker 4 that cannot end, because its throttle lets nothing pass.
fn endless_drain(cluster: &Cluster) -> Child {
    let address = cluster.address(1);
    succeed(cluster, "topic create orders -p 1 -r 1");
    succeed(cluster, "topic reassign orders --to 4 --wait");

    let records = ("x".repeat(100_000) + "\n").repeat(100);
    milena(&["produce", "orders", "-b", &address]).succeed_with(records);

    let drain = milena(&[
        "cluster",
        "drain",
        "4",
        "--wait",
        "--throttle=1",
        "-b",
        &address,
    ])
    .spawn()
    .expect("the built binary starts");
    wait_until("the throttle is set", || {
        let settings = succeed(cluster, "cluster settings");
        settings.contains("throttled.rate")
    });
    drain
}

#[test]
fn a_balance_removes_a_throttle_only_after_its_command_has_ended() {
    let mut cluster = three_brokers("throttle-owner");
    let mut drain = endless_drain(&cluster);

    let refused = cluster.command(1, &["cluster", "balance", "--execute"]);
    succeed(&cluster, "cluster balance --cancel");
    drain.kill().expect("it can be killed");
    drain.wait().expect("it ends");

    let said = stderr(&refused);
    assert_contains(&said, "another command is moving");
    assert!(succeed(&cluster, "cluster settings").contains("throttled.rate"));
    assert!(succeed(&cluster, "topic settings orders").contains("0:4"));

    // No topic tells of the throttle any more, and one of the rates becomes a user's.
    succeed(&cluster, "topic delete orders");
    succeed(
        &cluster,
        "cluster alter --set leader.replication.throttled.rate=777",
    );
    succeed(&cluster, "cluster balance --cancel");
    let settings = wait_for("the rate of the drain is gone", || {
        Some(succeed(&cluster, "cluster settings")).filter(|all| !all.contains("follower."))
    });
    assert!(
        settings.contains("777") && !settings.contains("milena."),
        "{settings}"
    );
    cluster.stop_all();
}
