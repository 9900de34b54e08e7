//! Evens out the numbers of replicas. Each step goes from the fullest broker to the emptiest one.
//! So unless racks forbid that, no broker both gives and takes, and no plan has fewer moves.

use std::collections::BTreeSet;

use milena_machine::mix_bits;

use super::layout::Layout;

/// A step chooses among about this many replicas of a broker, so that its cost does not grow with
/// the cluster.
const SAMPLE: usize = 32;

/// Moves replicas until no broker can give one to a broker that has two fewer. Returns the number
/// of steps.
pub(super) fn even_out(layout: &mut Layout) -> usize {
    let mut sources = layout.open.clone();
    let mut blocked: BTreeSet<(usize, usize)> = BTreeSet::new();
    let mut cursors = vec![0; layout.brokers.len()];

    let mut steps = 0;
    while let Some(from) = fullest(layout, &sources) {
        let mut to = None;
        let mut to_beat = layout.count(from).saturating_sub(1);
        for &broker in &layout.open {
            if layout.count(broker) < to_beat && !blocked.contains(&(from, broker)) {
                to = Some(broker);
                to_beat = layout.count(broker);
            }
        }

        let Some(to) = to else {
            sources.retain(|source| *source != from);
            continue;
        };

        if let Some(partition) = choose(layout, from, to, &mut cursors[from]) {
            layout.move_replica(partition, from, to);
            steps += 1;
        } else {
            blocked.insert((from, to));
        }
    }

    steps
}

/// The broker with the most replicas, and among those with the most bytes.
pub(super) fn fullest(layout: &Layout, brokers: &[usize]) -> Option<usize> {
    let brokers = brokers.iter().copied();
    brokers.max_by_key(|broker| (layout.count(*broker), layout.brokers[*broker].bytes))
}

/// The partition that should move; `None` if none may. The search goes on at `cursor`, so that the
/// steps take replicas of all topics.
pub(super) fn choose(layout: &Layout, from: usize, to: usize, cursor: &mut usize) -> Option<usize> {
    // With replicas of this size, the two brokers reach the same bytes with the same count.
    let more_bytes = layout.brokers[from]
        .bytes
        .saturating_sub(layout.brokers[to].bytes);
    let more_replicas = layout.count(from) - layout.count(to);
    let ideal_bytes = more_bytes / more_replicas as u128;

    let held = &layout.brokers[from].held;
    let mut best = None;
    for seen in 0..held.len() {
        if seen >= SAMPLE && best.is_some() {
            break;
        }

        *cursor = (*cursor + 1) % held.len();
        let partition = held[*cursor];
        if !layout.may_move(partition, from, to) {
            continue;
        }

        // Among replicas of one size, the choice must not favour the first topic.
        let distance = ideal_bytes.abs_diff(layout.partitions[partition].bytes.into());
        let candidate = (distance, mix_bits(partition as u64), partition);
        if best.is_none_or(|best| candidate < best) {
            best = Some(candidate);
        }
    }

    best.map(|(_, _, partition)| partition)
}
