//! Drains and balances our brokers under a controller of Apache Kafka whose `metadata.version` has
//! no cordons. Run by `cargo xtask qualify kafka-drain`.

use serde_json::Value;

use crate::support::cluster::{random_id, wait_for};
use crate::support::mixed::Mixed;
use crate::support::{Run, assert_contains, stderr, wait_until};

const CONTROLLER: usize = 0;
const BROKERS: [usize; 2] = [1, 2];

#[test]
fn a_broker_is_drained_although_the_controller_refuses_its_cordon() {
    let mut mixed = Mixed::new("old-drain", &["controller", "broker", "broker"], "");
    let id = random_id();
    mixed.format_kafka(
        CONTROLLER,
        &["-t", &id, "--standalone", "--release-version", "4.2"],
    );
    mixed.run(CONTROLLER);
    for index in BROKERS {
        mixed.cluster.format(index, &["-t", &id]).succeed();
    }
    mixed.cluster.start(&BROKERS);

    let cluster = &mixed.cluster;
    let succeed = |line: &str| cluster.succeed(1, &Vec::from_iter(line.split(' ')));
    let until_last_broker_has = |replicas: usize| {
        wait_for("the replicas of broker 3", || {
            let plan: Value = serde_json::from_str(&succeed("cluster balance --json")).ok()?;
            (plan["brokers"][1]["before"]["replicas"] == replicas).then_some(())
        });
    };
    succeed("topic create orders -p 4 -r 1");
    until_last_broker_has(2);

    let drained = cluster.command(1, &["cluster", "drain", "3", "--wait"]);
    let warning = stderr(&drained);
    assert!(drained.status.success(), "{drained:?}");
    assert_contains(&warning, "broker 3 cannot be cordoned");
    until_last_broker_has(0);

    succeed("cluster balance --execute");
    until_last_broker_has(2);
    wait_until("the throttle is gone", || {
        !succeed("cluster settings").contains("throttle")
    });

    succeed("cluster drain 3 --wait");
    mixed.cluster.stop(2);
    wait_until("broker 3 is forgotten", || {
        let forgotten = mixed.cluster.command(1, &["cluster", "forget", "3"]);
        forgotten.status.success()
    });
}
