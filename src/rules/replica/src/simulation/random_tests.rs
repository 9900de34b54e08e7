//! Seeded runs. All faults end at the end of each run, and then all replicas must become equal and
//! in sync again.

use std::time::Duration;

use proptest::prelude::*;

use super::Simulation;
use super::node::Node;

const SEEDS: u64 = 1300;
const STEPS: usize = 1000;
const ROUNDS: usize = 120;

impl Simulation {
    fn is_recovered(&self) -> bool {
        let now = self.controller.now();
        let Some(leader) = now.leader else {
            return false;
        };

        let leader = &self.nodes[self.index_of(leader)];
        let same = |node: &Node| {
            node.disk.records == leader.disk.records
                && node.replica.high_watermark().offset().get() == leader.disk.end()
        };
        now.isr.len() == self.nodes.len() && self.nodes.iter().all(same)
    }

    /// Ends all faults: every node runs, and all messages arrive in order.
    fn heal(&mut self) -> bool {
        for _ in 0..ROUNDS {
            for index in 0..self.nodes.len() {
                self.restart(index);
                self.catch_up(index);
                self.heartbeat(index);
                self.sync(index);
                self.sync(index);
                self.fetch(index);
            }

            for message in std::mem::take(&mut self.messages) {
                self.receive(message);
                self.check_invariants();
            }

            self.now = self.now.after(Duration::from_millis(100));
            (0..self.nodes.len()).for_each(|index| self.check_follower_lag(index));
            if self.is_recovered() {
                return true;
            }
        }

        false
    }
}

/// Counts what happened, so that a test can require that its runs were eventful.
#[derive(Default, Debug)]
struct Seen {
    committed: usize,
    acknowledged: usize,
    epochs: i32,
    truncations: u64,
    lost: i64,
    wiped: usize,
    stuck: usize,
    wiped_while_joining: usize,
}

fn run_one(seed: u64, durable_acks: bool, seen: &mut Seen) {
    let mut simulation = Simulation::new(seed, durable_acks);
    for _ in 0..STEPS {
        simulation.step();
    }

    let recovered = simulation.heal();

    // After a lost disk, perhaps no remaining replica is known to have every record. Then the
    // partition stays without a leader instead of losing records.
    assert!(
        recovered || simulation.invariants.wiped.is_some(),
        "seed {seed}: the replicas did not recover: {:?}",
        simulation.controller.now()
    );
    if recovered {
        simulation.check_final_state();
    }

    seen.committed += simulation.invariants.committed();
    seen.acknowledged += simulation.invariants.acknowledged.len();
    seen.epochs += simulation.controller.now().leader_epoch.get();
    seen.truncations += simulation.invariants.truncations;
    seen.lost += simulation.invariants.lost;
    seen.wiped += usize::from(simulation.invariants.wiped.is_some());
    seen.stuck += usize::from(!recovered);
    seen.wiped_while_joining += simulation.invariants.wiped_while_joining;
}

#[test]
fn committed_records_survive_and_replicas_recover() {
    let mut seen = Seen::default();
    for seed in 0..SEEDS {
        run_one(seed, true, &mut seen);
    }

    assert!(
        seen.committed > 10_000 && seen.acknowledged > 5_000,
        "{seen:?}"
    );
    assert!(
        seen.epochs > 5_000 && seen.truncations > 300 && seen.lost > 1_000,
        "{seen:?}"
    );
    // A replica that syncs stays eligible after a crash, so one lost disk stops no partition.
    assert!(seen.wiped > 200 && seen.stuck == 0, "{seen:?}");
    assert!(seen.wiped_while_joining > 100, "{seen:?}");
}

/// Kafka's default acknowledgements, which do not wait for disks. They are safe as long as no
/// machine loses power.
#[test]
fn without_durable_acks_process_crashes_lose_nothing() {
    let mut seen = Seen::default();
    for seed in 0..SEEDS {
        run_one(seed, false, &mut seen);
    }

    assert!(
        seen.committed > 10_000 && seen.acknowledged > 5_000,
        "{seen:?}"
    );
    assert!(
        seen.epochs > 5_000 && seen.truncations > 300 && seen.lost == 0,
        "{seen:?}"
    );
    assert!(seen.wiped > 200 && seen.stuck * 4 < seen.wiped, "{seen:?}");
    assert!(seen.wiped_while_joining > 100, "{seen:?}");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, ..ProptestConfig::default() })]

    #[test]
    fn random_seeds_pass(seed in any::<u64>(), durable_acks in any::<bool>()) {
        run_one(seed, durable_acks, &mut Seen::default());
    }
}
