//! Evens out the preferred leaders by changing the order of replicas. A broker can hand a partition
//! only to another replica of it, so leadership may have to pass along a chain of brokers, in which
//! only the first and the last change their counts.

use std::collections::{BTreeMap, BTreeSet};

use milena_machine::mix_bits;

use super::layout::Layout;

/// For each broker and each other broker, the partitions that the first could hand to the second.
struct Handovers(Vec<BTreeMap<usize, BTreeSet<usize>>>);

/// Reorders replicas until no chain leads from a broker to one that leads two fewer. No order of
/// the same replicas is more even.
pub(super) fn even_out(layout: &mut Layout) {
    let mut counts = layout.leader_counts();
    let total: usize = layout.open.iter().map(|broker| counts[*broker]).sum();
    let average = total / layout.open.len().max(1);

    let mut handovers = Handovers(vec![BTreeMap::new(); layout.brokers.len()]);
    for partition in 0..layout.partitions.len() {
        handovers.add(layout, partition);
    }

    // If no chain starts at the busiest broker, no later chain can pass through it or through any
    // broker that it reaches. So it needs no second look.
    let mut sources = layout.open.clone();
    while let Some(&source) = sources.iter().max_by_key(|broker| counts[**broker]) {
        let fewest = layout.open.iter().map(|broker| counts[*broker]).min();
        let below_average = average
            .min(counts[source].saturating_sub(1))
            .saturating_sub(1);
        let few_enough = fewest.unwrap_or(0).max(below_average);
        let Some(chain) = handovers.chain(source, &counts, few_enough) else {
            sources.retain(|broker| *broker != source);
            continue;
        };

        for (from, to) in chain {
            let partition = handovers.choose(layout, from, to);
            handovers.remove(layout, partition);
            layout.prefer(partition, to);
            handovers.add(layout, partition);
            counts[from] -= 1;
            counts[to] += 1;
        }
    }
}

impl Handovers {
    fn add(&mut self, layout: &Layout, partition: usize) {
        for (from, to) in possible_handovers(layout, partition) {
            self.0[from].entry(to).or_default().insert(partition);
        }
    }

    fn remove(&mut self, layout: &Layout, partition: usize) {
        for (from, to) in possible_handovers(layout, partition) {
            let partitions = self.0[from].entry(to).or_default();
            partitions.remove(&partition);
            if partitions.is_empty() {
                self.0[from].remove(&to);
            }
        }
    }

    /// One of the partitions that `from` can hand to `to`. The search starts at a scattered place,
    /// so that all topics get their turn.
    fn choose(&self, layout: &Layout, from: usize, to: usize) -> usize {
        let partitions = &self.0[from][&to];
        let start = mix_bits(partitions.len() as u64) as usize;
        let mut from_start = partitions.range(start % layout.partitions.len()..);
        let chosen = from_start.next().or(partitions.first());
        *chosen.expect("an empty set is removed")
    }

    /// The links, last one first, of a chain from `source` to a broker that leads at least two
    /// fewer. The search takes the nearest broker that leads `few_enough`, or else the least busy.
    fn chain(
        &self,
        source: usize,
        counts: &[usize],
        few_enough: usize,
    ) -> Option<Vec<(usize, usize)>> {
        let mut reached_from = vec![None; counts.len()];
        let mut frontier = vec![source];
        let mut end = source;
        while !frontier.is_empty() && counts[end] > few_enough {
            for from in std::mem::take(&mut frontier) {
                for &to in self.0[from].keys() {
                    if to == source || reached_from[to].is_some() {
                        continue;
                    }

                    reached_from[to] = Some(from);
                    frontier.push(to);
                    if counts[to] < counts[end] {
                        end = to;
                    }
                }
            }
        }

        if counts[end] + 2 > counts[source] {
            return None;
        }

        let mut links = Vec::new();
        while let Some(from) = reached_from[end] {
            links.push((from, end));
            end = from;
        }
        Some(links)
    }
}

/// The preferred leader of `partition`, with each replica that could take its place.
fn possible_handovers(layout: &Layout, partition: usize) -> impl Iterator<Item = (usize, usize)> {
    let slot = &layout.partitions[partition];
    let is_open = |broker: &usize| layout.brokers[*broker].is_open;

    let leader = slot.replicas.first().copied();
    let leader = leader.filter(|leader| is_open(leader) && !slot.is_pinned);
    let followers = slot.replicas.iter().skip(1).copied().filter(is_open);
    followers.filter_map(move |follower| Some((leader?, follower)))
}
