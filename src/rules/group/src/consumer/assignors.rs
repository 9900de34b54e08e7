//! The assignors `uniform` and `range`. Members are numbers: their places in the list of
//! subscribers.

use std::collections::{BTreeMap, BTreeSet};

use milena_config::Assignor;
use milena_types::TopicId;

use super::Partition;
use crate::Cluster;

/// The most passes that even out members with different subscriptions. Equal subscriptions need
/// one.
const BALANCING_PASSES_MAX: usize = 32;

/// A topic that exists and has subscribers.
#[derive(Debug)]
pub(super) struct Topic {
    pub id: TopicId,
    pub partitions: i32,
    /// Sorted, and not empty.
    pub subscribers: Vec<usize>,
}

/// A member.
pub(super) struct Subscriber<'a> {
    pub rack: Option<&'a str>,
    /// Its last target.
    pub previous: &'a BTreeSet<Partition>,
}

/// The partitions of each member.
type Targets = Vec<BTreeSet<Partition>>;

/// Gives each partition to one subscriber of its topic.
pub(super) fn assign(
    assignor: Assignor,
    cluster: &dyn Cluster,
    topics: &[Topic],
    members: &[Subscriber<'_>],
) -> Targets {
    match assignor {
        Assignor::Range => range(topics, members.len()),
        Assignor::Uniform => uniform(cluster, topics, members),
    }
}

/// Whether each partition is in the target of one subscriber, and nothing else is in a target.
pub(super) fn is_complete(topics: &[Topic], targets: &Targets) -> bool {
    let mut partitions = 0;
    for topic in topics {
        for index in 0..topic.partitions {
            let is_owner = |member: &usize| targets[*member].contains(&(topic.id, index));
            if !topic.subscribers.iter().any(is_owner) {
                return false;
            }
            partitions += 1;
        }
    }

    partitions == targets.iter().map(BTreeSet::len).sum::<usize>()
}

/// Cuts each topic into consecutive ranges, one for each subscriber. The longer ones come first.
fn range(topics: &[Topic], members: usize) -> Targets {
    let mut targets = vec![BTreeSet::new(); members];
    for topic in topics {
        let mut rest = (0..topic.partitions).map(|index| (topic.id, index));
        for (served, member) in topic.subscribers.iter().enumerate() {
            let share = rest.len().div_ceil(topic.subscribers.len() - served);
            targets[*member].extend(rest.by_ref().take(share));
        }
    }

    targets
}

/// Decides first how many partitions of each pool a member gets, and then which ones.
fn uniform(cluster: &dyn Cluster, topics: &[Topic], members: &[Subscriber<'_>]) -> Targets {
    let mut pools = pools(topics, members);
    let mut loads = vec![0; members.len()];
    for (member, quota) in pools.iter().flat_map(|pool| &pool.quotas) {
        loads[*member] += quota;
    }

    for pool in &mut pools {
        pool.fill(&mut loads);
    }

    for _ in 0..BALANCING_PASSES_MAX {
        let mut moved = 0;
        for pool in &mut pools {
            moved += pool.balance(&mut loads);
        }
        if moved == 0 {
            break;
        }
    }

    let mut targets = vec![BTreeSet::new(); members.len()];
    for pool in pools {
        pool.place(cluster, members, &mut targets);
    }
    targets
}

/// The partitions of all topics that have the same subscribers.
struct Pool {
    /// With their last owners, if those still subscribe.
    partitions: Vec<(Partition, Option<usize>)>,
    /// How many of them each subscriber gets.
    quotas: BTreeMap<usize, usize>,
}

/// The pools with the quotas of the last assignment. Those with the least choice of members come
/// first.
fn pools(topics: &[Topic], members: &[Subscriber<'_>]) -> Vec<Pool> {
    let mut owners: BTreeMap<Partition, usize> = BTreeMap::new();
    for (member, subscriber) in members.iter().enumerate() {
        for partition in subscriber.previous {
            owners.insert(*partition, member);
        }
    }

    let mut pools = BTreeMap::new();
    for topic in topics {
        let subscribers = &topic.subscribers;
        let pool = pools
            .entry((subscribers.len(), subscribers))
            .or_insert_with(|| Pool {
                partitions: Vec::new(),
                quotas: subscribers.iter().map(|member| (*member, 0)).collect(),
            });

        for index in 0..topic.partitions {
            let partition = (topic.id, index);
            let owner = owners
                .get(&partition)
                .copied()
                .filter(|owner| pool.quotas.contains_key(owner));
            if let Some(owner) = owner {
                *pool.quota(owner) += 1;
            }
            pool.partitions.push((partition, owner));
        }
    }

    pools.into_values().collect()
}

impl Pool {
    fn quota(&mut self, member: usize) -> &mut usize {
        self.quotas.entry(member).or_default()
    }

    /// The subscribers as pairs of load and member, the lowest load first.
    fn by_load(&self, loads: &[usize]) -> BTreeSet<(usize, usize)> {
        self.quotas
            .keys()
            .map(|member| (loads[*member], *member))
            .collect()
    }

    /// Raises the quota of the member with the lowest load.
    fn raise_lowest(&mut self, by_load: &mut BTreeSet<(usize, usize)>, loads: &mut [usize]) {
        if let Some((load, member)) = by_load.pop_first() {
            *self.quota(member) += 1;
            loads[member] += 1;
            by_load.insert((load + 1, member));
        }
    }

    /// Makes room for the partitions without an owner.
    fn fill(&mut self, loads: &mut [usize]) {
        let mut by_load = self.by_load(loads);
        for _ in self.quotas.values().sum::<usize>()..self.partitions.len() {
            self.raise_lowest(&mut by_load, loads);
        }
    }

    /// Moves quota to members with at least two partitions less. Returns how much.
    fn balance(&mut self, loads: &mut [usize]) -> usize {
        let mut by_load = self.by_load(loads);
        let mut moved = 0;
        while let Some((load, member)) = by_load.pop_last()
            && by_load.first().is_some_and(|(lowest, _)| lowest + 1 < load)
        {
            if *self.quota(member) > 0 {
                self.raise_lowest(&mut by_load, loads);
                *self.quota(member) -= 1;
                loads[member] -= 1;
                by_load.insert((load - 1, member));
                moved += 1;
            }
        }

        moved
    }

    /// Fills the quotas. A member in the rack of a replica comes first (KIP-881), then the last
    /// owner.
    fn place(self, cluster: &dyn Cluster, members: &[Subscriber<'_>], targets: &mut Targets) {
        let Pool {
            partitions: mut unplaced,
            mut quotas,
        } = self;

        // In this order, each member gets partitions of all topics.
        unplaced.sort_by_key(|((_, index), _)| *index);

        let mut everyone: Vec<usize> = quotas.keys().rev().copied().collect();
        let mut by_rack: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for &member in &everyone {
            if let Some(rack) = members[member].rack {
                by_rack.entry(rack).or_default().push(member);
            }
        }

        // Gives a partition to a member if its quota has room. Returns whether it did.
        let mut give = |member: usize, partition: Partition| {
            let Some(quota) = quotas.get_mut(&member).filter(|quota| **quota > 0) else {
                return false;
            };
            *quota -= 1;
            targets[member].insert(partition)
        };

        if !by_rack.is_empty() {
            let racks = |(topic, index): Partition| cluster.racks(topic, index);

            // A last owner keeps a partition that is near it. For a member without a rack, every
            // partition is as near as any other.
            unplaced.retain(|&(partition, owner)| {
                let Some(owner) = owner else {
                    return true;
                };
                let is_near = members[owner]
                    .rack
                    .is_none_or(|rack| racks(partition).contains(&rack));
                let is_placed = is_near && give(owner, partition);
                !is_placed
            });

            // The others go to any member in the rack of a replica.
            unplaced.retain(|&(partition, _)| {
                for rack in racks(partition) {
                    if let Some(near) = by_rack.get_mut(rack)
                        && offer(near, |member| give(member, partition))
                    {
                        return false;
                    }
                }
                true
            });
        }

        // What is left stays with its last owner, or goes to any member with room.
        unplaced.retain(|&(partition, owner)| !owner.is_some_and(|owner| give(owner, partition)));
        for (partition, _) in unplaced {
            offer(&mut everyone, |member| give(member, partition));
        }
    }
}

/// Drops candidates from the end until one `takes`. Returns whether one did.
fn offer(candidates: &mut Vec<usize>, mut takes: impl FnMut(usize) -> bool) -> bool {
    while let Some(&member) = candidates.last() {
        if takes(member) {
            return true;
        }
        candidates.pop();
    }
    false
}

#[cfg(test)]
mod tests {
    use milena_types::Uuid;
    use proptest::collection::{btree_set, vec};
    use proptest::prelude::*;

    use super::*;
    use crate::FixedCluster;

    fn topic(id: u8, partitions: i32, subscribers: impl IntoIterator<Item = usize>) -> Topic {
        Topic {
            id: Uuid([id; 16]),
            partitions,
            subscribers: subscribers.into_iter().collect(),
        }
    }

    fn after(previous: &Targets, topics: &[Topic]) -> Targets {
        let members: Vec<_> = previous
            .iter()
            .map(|previous| Subscriber {
                rack: None,
                previous,
            })
            .collect();
        uniform(&FixedCluster::default(), topics, &members)
    }

    fn indexes(targets: &Targets) -> Vec<Vec<i32>> {
        targets
            .iter()
            .map(|target| target.iter().map(|(_, index)| *index).collect())
            .collect()
    }

    #[test]
    fn ranges_keep_partitions_with_the_same_number_together() {
        let targets = range(&[topic(1, 4, 0..3), topic(2, 4, 0..3)], 3);
        assert_eq!(
            indexes(&targets),
            [vec![0, 1, 0, 1], vec![2, 2], vec![3, 3]]
        );
    }

    #[test]
    fn members_get_the_partitions_of_their_racks_as_far_as_the_balance_allows() {
        let racks = (0..)
            .zip(["b", "a", "b", "a", "a", "a"])
            .map(|(index, rack)| ((Uuid([1; 16]), index), vec![rack.to_owned()]));
        let cluster = FixedCluster {
            racks: racks.collect(),
            ..FixedCluster::default()
        };
        let previous = &BTreeSet::new();
        let members = ["a", "b"].map(|rack| Subscriber {
            rack: Some(rack),
            previous,
        });
        assert_eq!(
            indexes(&uniform(&cluster, &[topic(1, 6, 0..2)], &members)),
            [[1, 3, 4], [0, 2, 5]]
        );
    }

    #[test]
    fn only_the_share_of_a_new_member_moves_among_3000_members() {
        let topics = |members| {
            (0..10)
                .map(|id| topic(id, 10_000, 0..members))
                .collect::<Vec<_>>()
        };

        let before = after(&vec![BTreeSet::new(); 3001], &topics(3000));
        let targets = after(&before, &topics(3001));
        assert!(
            targets
                .iter()
                .zip(&before)
                .take(3000)
                .all(|(now, before)| now.is_subset(before))
        );

        assert!(
            targets
                .iter()
                .all(|target| (33..=34).contains(&target.len()))
        );
    }

    proptest! {
        #[test]
        fn assignments_are_complete_balanced_and_steady(
            steps in vec(vec((1..30, btree_set(0..6usize, 1..6)), 1..5), 1..4),
        ) {
            let mut targets = vec![BTreeSet::new(); 6];
            for step in steps {
                let topics: Vec<_> = (0..)
                    .zip(step)
                    .map(|(id, (count, members))| topic(id, count, members))
                    .collect();
                targets = after(&targets, &topics);
                prop_assert!(is_complete(&topics, &targets));
                prop_assert!(is_complete(&topics, &range(&topics, 6)));
                for topic in &topics {
                    let loads = topic.subscribers.iter().map(|member| targets[*member].len());
                    let lowest = loads.min().unwrap();
                    let mut owners = targets
                        .iter()
                        .filter(|target| target.iter().any(|(id, _)| *id == topic.id));
                    prop_assert!(owners.all(|target| target.len() <= lowest + 1));
                }
                prop_assert_eq!(&after(&targets, &topics), &targets);
            }
        }
    }
}
