//! Examples of plans, and their properties in random clusters.

use std::collections::{BTreeMap, BTreeSet};

use milena_machine::{Choose, SplitMix64};
use milena_types::{NodeId, PartitionIndex, TopicName, TopicPartition};

use super::{BalancePlan, Broker, Load, Placed, plan_balance, plan_drain};

const SEEDS: u64 = 400;
const GIB: u64 = 1 << 30;

/// Open brokers with ids from 1, in the racks that the letters name.
fn brokers(racks: &str) -> Vec<Broker> {
    let broker = |(id, rack): (i32, char)| Broker {
        id: NodeId(id),
        is_open: true,
        rack: Some(rack.to_string()),
    };
    (1..).zip(racks.chars()).map(broker).collect()
}

fn placed(index: usize, replicas: &[i32], bytes: u64) -> Placed {
    Placed {
        partition: TopicPartition {
            topic: TopicName::new("t").unwrap(),
            partition: PartitionIndex(index as i32),
        },
        replicas: replicas.iter().copied().map(NodeId).collect(),
        bytes,
        is_pinned: false,
    }
}

/// `count` partitions with three replicas, which take turns on the first `brokers` brokers.
fn striped(count: usize, brokers: usize, mut bytes: impl FnMut(usize) -> u64) -> Vec<Placed> {
    let partition = |index: usize| {
        let replicas = [0, 1, 2].map(|replica| ((index + replica) % brokers) as i32 + 1);
        placed(index, &replicas, bytes(index))
    };
    (0..count).map(partition).collect()
}

/// Up to 8 brokers in up to `racks` racks, and partitions of any size on the first few of them.
fn random_cluster(random: &mut SplitMix64, racks: u64) -> (Vec<Broker>, Vec<Placed>) {
    let count = random.between(1, 8);
    let letters = (0..count).map(|_| char::from(b'a' + random.below(racks) as u8));
    let brokers = brokers(&letters.collect::<String>());

    let mut used: Vec<i32> = (1..=random.between(1, count) as i32).collect();
    let mut partitions = Vec::new();
    for index in 0..random.index(40) {
        random.shuffle(&mut used);
        let replicas = 1 + random.index(used.len().min(4));
        let bytes = random.below(3) * random.below(GIB);
        partitions.push(placed(index, &used[..replicas], bytes));
    }
    (brokers, partitions)
}

fn applied(partitions: &[Placed], plan: &BalancePlan) -> Vec<Placed> {
    let mut partitions = partitions.to_vec();
    for planned in &plan.moves {
        let placed = &mut partitions[planned.partition.partition.get() as usize];
        assert_eq!(placed.replicas, planned.from);
        placed.replicas.clone_from(&planned.to);
    }
    partitions
}

fn copies(plan: &BalancePlan) -> usize {
    plan.moves.iter().map(|moved| moved.added().count()).sum()
}

/// The difference between the brokers with the most and the least of something, after the plan.
fn spread(plan: &BalancePlan, of: impl Fn(&Load) -> u64) -> u64 {
    let values: Vec<u64> = plan.after.values().map(of).collect();
    values.iter().max().unwrap() - values.iter().min().unwrap()
}

/// The number of `replicas` in each rack that has any.
fn by_rack(brokers: &[Broker], replicas: &[NodeId]) -> Vec<usize> {
    let mut counts = BTreeMap::new();
    for replica in replicas {
        let rack = &brokers[replica.get() as usize - 1].rack;
        *counts.entry(rack).or_default() += 1;
    }
    counts.into_values().collect()
}

#[test]
fn a_new_broker_gets_its_share_of_replicas_leaders_and_bytes() {
    // Most partitions are empty, like those of `__consumer_offsets`.
    let partitions = striped(60, 3, |index| if index < 12 { GIB } else { 0 });
    let plan = plan_balance(&brokers("aaaa"), &partitions);

    let share = Load {
        replicas: 45,
        leaders: 15,
        bytes: 9 * GIB,
    };
    assert_eq!(Vec::from_iter(plan.after.values().copied()), [share; 4]);
    assert_eq!(copies(&plan), 45);
}

#[test]
fn leaders_pass_along_a_chain_without_a_copy() {
    let replicas: [&[i32]; 4] = [&[1, 2], &[1, 4], &[2, 3], &[4, 3]];
    let partitions: Vec<Placed> = (0..4).map(|at| placed(at, replicas[at], GIB)).collect();
    let plan = plan_balance(&brokers("aaaa"), &partitions);

    assert_eq!(spread(&plan, |load| load.leaders as u64), 0);
    assert_eq!((plan.moves.len(), copies(&plan)), (2, 0));
}

#[test]
fn large_replicas_change_places_with_small_ones() {
    let cluster = |large: u64| -> Vec<Placed> {
        let on_first = (0..4).map(|index| placed(index, &[1], large));
        let on_second = (4..8).map(|index| placed(index, &[2], 0));
        on_first.chain(on_second).collect()
    };

    let plan = plan_balance(&brokers("aa"), &cluster(GIB));
    assert_eq!((spread(&plan, |load| load.bytes), copies(&plan)), (0, 4));
    assert_eq!(plan_balance(&brokers("aa"), &cluster(1 << 20)).moves, []);
}

#[test]
fn a_rack_with_one_broker_keeps_a_replica_of_every_partition() {
    let plan = plan_balance(&brokers("abca"), &striped(12, 3, |_| GIB));
    let replicas: Vec<usize> = plan.after.values().map(|load| load.replicas).collect();
    assert_eq!(replicas, [6, 12, 12, 6]);
    assert_eq!(copies(&plan), 6);
}

#[test]
fn replica_counts_are_evened_with_the_fewest_copies() {
    for seed in 0..SEEDS {
        let (brokers, mut partitions) = random_cluster(&mut SplitMix64::new(seed), 1);
        for partition in &mut partitions {
            partition.bytes = 0;
        }
        let plan = plan_balance(&brokers, &partitions);

        // At best, the fullest brokers keep the remainder, and each gives away only its excess.
        let mut counts: Vec<usize> = plan.before.values().map(|load| load.replicas).collect();
        counts.sort_unstable_by(|left, right| right.cmp(left));
        let total: usize = counts.iter().sum();
        let share = |rank| total / counts.len() + usize::from(rank < total % counts.len());
        let excess = (0..counts.len()).map(|rank| counts[rank].saturating_sub(share(rank)));

        assert!(
            spread(&plan, |load| load.replicas as u64) <= 1,
            "seed {seed}"
        );
        assert_eq!(copies(&plan), excess.sum::<usize>(), "seed {seed}");
    }
}

#[test]
fn leaders_are_even_if_all_partitions_have_the_same_replication_factor() {
    for seed in 0..SEEDS {
        let (brokers, mut partitions) = random_cluster(&mut SplitMix64::new(seed), 1);
        partitions.retain(|partition| partition.replicas.len() == 2);
        let plan = plan_balance(&brokers, &partitions);
        assert!(
            spread(&plan, |load| load.leaders as u64) <= 1,
            "seed {seed}"
        );
    }
}

#[test]
fn every_partition_ends_in_as_many_racks_as_possible() {
    for seed in 0..SEEDS {
        let (brokers, partitions) = random_cluster(&mut SplitMix64::new(seed), 4);
        let racks: BTreeSet<_> = brokers.iter().map(|broker| &broker.rack).collect();

        let plan = plan_balance(&brokers, &partitions);
        for after in applied(&partitions, &plan) {
            let possible = racks.len().min(after.replicas.len());
            assert_eq!(
                by_rack(&brokers, &after.replicas).len(),
                possible,
                "seed {seed}"
            );
        }
    }
}

#[test]
fn plans_respect_closed_brokers_and_pinned_partitions_and_are_final() {
    for seed in 0..SEEDS {
        let mut random = SplitMix64::new(seed);
        let (mut brokers, mut partitions) = random_cluster(&mut random, 1 + seed % 4);
        for broker in &mut brokers {
            broker.is_open = random.below(5) > 0;
        }
        for partition in &mut partitions {
            partition.is_pinned = random.below(10) == 0;
        }

        let plan = plan_balance(&brokers, &partitions);
        let balanced = applied(&partitions, &plan);
        for (before, after) in partitions.iter().zip(&balanced) {
            let distinct = BTreeSet::from_iter(&after.replicas);
            assert_eq!(distinct.len(), before.replicas.len(), "seed {seed}");
            assert!(!before.is_pinned || before == after, "seed {seed}");

            let fullest_rack = |of: &Placed| by_rack(&brokers, &of.replicas).into_iter().max();
            assert!(fullest_rack(after) <= fullest_rack(before), "seed {seed}");
        }
        for closed in brokers.iter().filter(|broker| !broker.is_open) {
            assert_eq!(
                plan.after[&closed.id], plan.before[&closed.id],
                "seed {seed}"
            );
        }

        let again = plan_balance(&brokers, &balanced);
        assert_eq!(again.before, plan.after, "seed {seed}");
        assert_eq!(again.moves, [], "seed {seed}");
    }
}

#[test]
fn a_hundred_thousand_partitions_are_balanced() {
    let mut random = SplitMix64::new(1);
    let partitions = striped(100_000, 24, |_| random.below(4).pow(3) * random.below(GIB));
    let plan = plan_balance(&brokers(&"abc".repeat(10)), &partitions);

    assert_eq!(spread(&plan, |load| load.replicas as u64), 0);
    assert!(spread(&plan, |load| load.leaders as u64) <= 1);
    assert!(spread(&plan, |load| load.bytes) <= plan.after[&NodeId(1)].bytes / 9);
    assert_eq!(copies(&plan), 60_000);
}

/// The new replicas of the partitions that a drain of broker 1 moves; `None` if it is refused.
fn drained(brokers: &[Broker], replicas: &[&[i32]]) -> Option<Vec<Vec<i32>>> {
    let mut partitions = Vec::new();
    for (index, replicas) in replicas.iter().enumerate() {
        partitions.push(placed(index, replicas, 0));
    }

    let mut targets = Vec::new();
    for planned in plan_drain(brokers, &partitions, NodeId(1)).ok()? {
        targets.push(planned.to.iter().map(|id| id.get()).collect());
    }
    Some(targets)
}

#[test]
fn a_drain_fills_the_emptiest_brokers() {
    let moved = drained(&brokers("aaaa"), &[&[1, 2], &[2, 1], &[1, 3], &[3, 4]]);
    assert_eq!(moved.unwrap(), [[4, 2], [2, 3], [2, 3]]);
}

#[test]
fn a_drain_keeps_replicas_in_different_racks_where_it_can() {
    let mut brokers = brokers("aabb");
    let replicas: [&[i32]; 3] = [&[1, 3], &[2], &[2]];
    assert_eq!(drained(&brokers, &replicas).unwrap(), [[2, 3]]);

    brokers[1].is_open = false;
    assert_eq!(drained(&brokers, &replicas).unwrap(), [[4, 3]]);

    brokers[3].is_open = false;
    assert_eq!(drained(&brokers, &replicas), None);
}
