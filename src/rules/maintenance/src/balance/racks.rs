//! Spreads the replicas of each partition over the racks, so that the loss of one rack takes as few
//! of them as possible.

use std::cmp::Reverse;

use super::layout::Layout;

/// Moves replicas until no rack has two more of a partition than a rack that could take one.
/// Returns the number of steps.
pub(super) fn spread(layout: &mut Layout) -> usize {
    let mut racks = layout.open.iter().map(|open| layout.brokers[*open].rack);
    let first_rack = racks.next();
    if racks.all(|rack| Some(rack) == first_rack) {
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

/// The step from the fullest rack to the emptiest. Within a rack, it goes from the broker with the
/// most replicas to the one with the fewest, which saves later steps.
fn next_step(layout: &Layout, partition: usize) -> Option<(usize, usize)> {
    let in_rack = |broker: usize| layout.in_rack_of(partition, broker);

    let replicas = layout.partitions[partition].replicas.iter().copied();
    let from = replicas
        .filter(|broker| layout.brokers[*broker].is_open && in_rack(*broker) > 1)
        .min_by_key(|broker| Reverse((in_rack(*broker), layout.count(*broker))))?;

    let open = layout.open.iter().copied();
    let to = open
        .filter(|broker| in_rack(*broker) + 2 <= in_rack(from))
        .filter(|broker| layout.may_move(partition, from, *broker))
        .min_by_key(|broker| (in_rack(*broker), layout.count(*broker)))?;

    Some((from, to))
}
