//! Spreads the replicas of each partition over the racks, so that the loss of one rack takes as few
//! of them as possible.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use milena_types::NodeId;

use super::layout::Layout;

/// Moves replicas until no rack has two more of a partition than a rack that could take one.
/// Returns the number of steps.
pub(super) fn spread(layout: &mut Layout) -> usize {
    if count(layout) < 2 {
        return 0;
    }

    let mut steps = 0;
    for partition in 0..layout.partitions.len() {
        while let Some((from, to)) = next_step(layout, partition) {
            layout.move_replica(partition, from, to);
            steps += 1;
        }
    }
    steps
}

/// The number of racks with an open broker.
pub(super) fn count(layout: &Layout) -> usize {
    let racks = layout.open.iter().map(|open| layout.brokers[*open].rack);
    BTreeSet::from_iter(racks).len()
}

/// Moves each replica of `partition` whose broker `must_go` to its best receiver. Returns whether
/// all of them have found one.
pub(super) fn replace(
    layout: &mut Layout,
    partition: usize,
    must_go: impl Fn(NodeId) -> bool,
) -> bool {
    for place in 0..layout.partitions[partition].replicas.len() {
        let from = layout.partitions[partition].replicas[place];
        if must_go(layout.brokers[from].id) {
            let Some(to) = best_receiver(layout, partition, from) else {
                return false;
            };
            layout.move_replica(partition, from, to);
        }
    }
    true
}

/// The step from the fullest rack to the emptiest. Within a rack, it goes from the broker with the
/// most replicas to the one with the fewest, which saves later steps.
pub(super) fn next_step(layout: &Layout, partition: usize) -> Option<(usize, usize)> {
    let in_rack = |broker: usize| layout.in_rack_of(partition, broker);

    let replicas = layout.partitions[partition].replicas.iter().copied();
    let from = replicas
        .filter(|broker| layout.brokers[*broker].is_open && in_rack(*broker) > 1)
        .min_by_key(|broker| Reverse((in_rack(*broker), layout.count(*broker))))?;

    let to = best_receiver(layout, partition, from)?;
    let spreads_better = in_rack(to) + 2 <= in_rack(from);
    (spreads_better && layout.may_move(partition, from, to)).then_some((from, to))
}

/// The open broker that should take the replica of `partition` on `from`: in the rack with the
/// fewest of its other replicas, the broker with the fewest replicas.
pub(super) fn best_receiver(layout: &Layout, partition: usize, from: usize) -> Option<usize> {
    let others_in_rack = |broker: usize| {
        let is_same_rack = layout.brokers[broker].rack == layout.brokers[from].rack;
        layout.in_rack_of(partition, broker) - usize::from(is_same_rack)
    };

    let mut best = None;
    let mut best_rank = (usize::MAX, usize::MAX);
    for &broker in &layout.open {
        // Most brokers could not win even in an empty rack, and that is much cheaper to see.
        let count = layout.count(broker);
        if (0, count) >= best_rank {
            continue;
        }

        let rank = (others_in_rack(broker), count);
        if rank < best_rank && layout.can_take(partition, broker) {
            best = Some(broker);
            best_rank = rank;
        }
    }
    best
}
