//! The control plane under faults: separate controllers, a change of voters, and clients that keep
//! the controller busy.

use crate::support::{passes_twice, plan};

/// One controller crashes after the other. Then two of three brokers are down, which stops no
/// election. Meanwhile a voter is removed and added again.
const PLAN: &str = "\
world seed=1 safety_ms=8000 nodes=3 controllers=3 dynamic_quorum=true last=stop
knobs broker.heartbeat.interval.ms=200 broker.session.timeout.ms=1000
topic partitions=2
producer records=30 pause_us=400000
act at_us=0 client=0 kind=admin-requests number=0 requests=30 pause_us=400000
act at_us=4000000 client=0 kind=voters which=1 away_us=500000
fault at_us=1500000 kind=kill down_us=200000 node=3
fault at_us=2000000 kind=power down_us=200000 node=4
fault at_us=2500000 kind=kill down_us=200000 node=5
fault at_us=5000000 kind=kill down_us=1500000
fault at_us=5000000 kind=kill down_us=1500000 node=1
fault at_us=7000000 kind=pause us=300000 machine=c0
";

#[test]
fn separate_controllers_pass_under_faults_and_two_runs_are_equal() {
    let steps = [
        "admin-requests: deleted a topic",
        "admin-requests: got a producer id",
        "voters: one more",
    ];
    let outcome = passes_twice(plan(PLAN), &steps);
    assert!(outcome.counts.looks["topics-agree"] > 20);
}
