//! What a produce costs from the socket to the disk and back, and what it waits for.
#![allow(clippy::disallowed_macros, reason = "a test prints what it measured")]

use std::time::Duration;

use milena_metadata::ConfigResource;
use milena_runtime::Lane;
use milena_types::Timestamp;
use milena_world::{DiskEffect, DiskFault, DiskOp};

use crate::rig::{Session, simulate, simulate_pair};
use crate::{LATEST, offset};

#[derive(Debug)]
struct Cost {
    allocations: u64,
    locks: u64,
}

/// Checks the median cost of a request to so many `partitions` of a busy topic. Each request has a
/// commit of its own. Lower the `limit` whenever a change allows it.
async fn assert_cost(node: &Session, partitions: i32, limit: Cost) {
    const REQUESTS: usize = 301;

    let counts = &node.counts;
    let mut allocations = Vec::new();
    let mut locks = Vec::new();
    for _ in 0..REQUESTS {
        let allocations_before = counts.allocations.get();
        let locks_before = counts.locks.get();
        node.produce_to_each("t", partitions, node.runtime.clock.wall())
            .await;
        allocations.push(counts.allocations.get() - allocations_before);
        locks.push(counts.locks.get() - locks_before);
    }
    allocations.sort_unstable();
    locks.sort_unstable();

    let cost = Cost {
        allocations: allocations[REQUESTS / 2],
        locks: locks[REQUESTS / 2],
    };
    println!("{cost:?}");
    assert!(cost.allocations > 0 && cost.locks > 0, "nothing is counted");
    assert!(
        cost.allocations <= limit.allocations && cost.locks <= limit.locks,
        "{cost:?} is above the limit {limit:?}"
    );
}

#[test]
fn a_record_takes_few_allocations_and_locks() {
    simulate(1, |node| async move {
        node.create("t", 1).await;
        let limit = Cost {
            allocations: 60,
            locks: 24,
        };
        assert_cost(&node, 1, limit).await;
    });
}

#[test]
fn ten_batches_take_few_allocations_and_locks() {
    simulate(1, |node| async move {
        node.create("t", 10).await;
        let limit = Cost {
            allocations: 158,
            locks: 114,
        };
        assert_cost(&node, 10, limit).await;
    });
}

#[test]
fn a_replicated_record_takes_few_allocations_and_locks() {
    simulate_pair(|leader| async move {
        leader.create_replicated("t").await;
        leader.settle().await;
        let limit = Cost {
            allocations: 248,
            locks: 131,
        };
        assert_cost(&leader, 1, limit).await;
    });
}

#[test]
fn a_slow_log_of_a_follower_does_not_hold_up_its_other_logs() {
    simulate_pair(|leader| async move {
        let runtime = &leader.runtime;
        for topic in ["slow", "other"] {
            leader.create_replicated(topic).await;
            leader.produce(topic, Timestamp(1)).await;
        }
        leader
            .set(ConfigResource::TOPIC, "slow", "segment.ms", "60000")
            .await;
        leader.settle().await;

        // The next record begins a segment, whose file the follower is slow to create.
        let fault = DiskFault::once(DiskOp::Open, DiskEffect::Slow(Duration::from_secs(2)));
        let disk = leader.world.node("n2").disk("data");
        disk.inject(fault.under("slow-0"));
        let second = leader.open("n1").await;
        let slow = runtime.spawn(Lane::Data, "slow", async move {
            second.produce("slow", Timestamp(100_000)).await;
        });

        runtime.sleep(Duration::from_millis(200)).await;
        for _ in 0..10 {
            leader.produce("other", Timestamp(1)).await;
        }
        assert_eq!(offset(&leader, "slow", LATEST).await, 1);

        assert!(slow.join().await);
        assert_eq!(offset(&leader, "slow", LATEST).await, 2);
    });
}
