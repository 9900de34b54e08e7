//! Evens out the bytes of brokers, and keeps their numbers of replicas: a large replica changes
//! places with a small one. Sizes change all the time, so small differences are left alone.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::layout::Layout;

/// Two brokers count as even if they differ by at most this share of the average broker's bytes.
const TOLERANCE_PERCENT: u128 = 10;
/// They also count as even if they differ by at most this many bytes.
const TOLERANCE_BYTES: u128 = 16 << 20;

/// Exchanges replicas until no two brokers differ by more than the tolerance, or no exchange
/// between them is worth its cost. Returns the number of steps.
pub(super) fn even_out(layout: &mut Layout) -> usize {
    let open = layout.open.iter();
    let total: u128 = open.map(|broker| layout.brokers[*broker].bytes).sum();
    let average = total / layout.open.len().max(1) as u128;
    let tolerance = (average * TOLERANCE_PERCENT / 100).max(TOLERANCE_BYTES);

    let mut blocked = BTreeSet::new();
    let mut steps = 0;
    while let Some((heavy, light)) = next_pair(layout, tolerance, &blocked) {
        let heavy_bytes = layout.brokers[heavy].bytes;
        let light_bytes = layout.brokers[light].bytes;
        let gap = heavy_bytes - light_bytes;

        // Neither broker should pass the average, or it would give and take in turns. Racks can
        // keep both on one side of it, and then they must still get closer.
        let above = heavy_bytes.saturating_sub(average);
        let below = average.saturating_sub(light_bytes);
        let amount = above.min(below).max(gap / 8);

        match shift(layout, heavy, light, amount) {
            0 => {
                blocked.insert((heavy, light));
            }
            more => steps += more,
        }
    }

    steps
}

/// The heaviest broker, and the lightest one that it may still give bytes to.
fn next_pair(
    layout: &Layout,
    tolerance: u128,
    blocked: &BTreeSet<(usize, usize)>,
) -> Option<(usize, usize)> {
    let bytes = |broker: usize| layout.brokers[broker].bytes;
    let mut lightest_first = layout.open.clone();
    lightest_first.sort_by_key(|broker| bytes(*broker));

    for &heavy in lightest_first.iter().rev() {
        for &light in &lightest_first {
            if bytes(light) + tolerance >= bytes(heavy) {
                break;
            }
            if !blocked.contains(&(heavy, light)) {
                return Some((heavy, light));
            }
        }
    }
    None
}

/// Shifts about `amount` bytes from `heavy` to `light`, with the largest replicas that fit. Returns
/// the number of steps.
fn shift(layout: &mut Layout, heavy: usize, light: usize, amount: u128) -> usize {
    let mut large = movable(layout, heavy, light);
    if large.is_empty() {
        return 0;
    }
    large.sort_unstable_by_key(|replica| Reverse(*replica));

    // A replica that an earlier step took from `heavy` goes back for free, so those come first.
    let small = movable(layout, light, heavy).into_iter();
    let (returning, others): (BTreeSet<_>, BTreeSet<_>) =
        small.partition(|(_, partition)| layout.partitions[*partition].original.contains(&heavy));
    let mut in_return = [returning, others];

    let mut shifted = 0;
    let mut steps = 0;
    for (bytes, partition) in large {
        if shifted >= amount || bytes == 0 {
            break;
        }

        // A step must not turn the gap around to more than half of what it was.
        let gap = layout.brokers[heavy]
            .bytes
            .saturating_sub(layout.brokers[light].bytes);
        let least_back = bytes.saturating_sub(gap * 3 / 4);

        // The broker with more replicas needs none in return.
        if least_back == 0 && layout.count(heavy) > layout.count(light) {
            layout.move_replica(partition, heavy, light);
            shifted += bytes;
            steps += 1;
            continue;
        }

        // Replicas of about the same size would copy much and change little.
        let most_back = bytes / 2;
        let back = in_return.iter_mut().find_map(|replicas| {
            let smallest = *replicas.range((least_back, 0)..).next()?;
            let (back_bytes, _) = smallest;
            (back_bytes <= most_back).then(|| replicas.take(&smallest))?
        });
        if let Some((back_bytes, back_partition)) = back {
            layout.move_replica(partition, heavy, light);
            layout.move_replica(back_partition, light, heavy);
            shifted += bytes - back_bytes;
            steps += 1;
        }
    }

    steps
}

/// The sizes and partitions of the replicas that may move between two brokers.
fn movable(layout: &Layout, from: usize, to: usize) -> Vec<(u128, usize)> {
    let held = layout.brokers[from].held.iter().copied();
    held.filter(|partition| layout.may_move(*partition, from, to))
        .map(|partition| (layout.partitions[partition].bytes.into(), partition))
        .collect()
}
