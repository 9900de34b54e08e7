//! `cooperative-sticky`: members keep their partitions as far as the balance allows. A partition
//! that moves is left unassigned at first: its owner sees that, gives it up and joins again, and
//! then it gets the new owner.
//!
//! No assignment is more balanced than the result. So the partitions that were given up can be
//! assigned in the next round without moving others, and members give up partitions only once.

use std::cmp::Ordering;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use milena_types::{TopicName, TopicPartition};

use super::{Members, PartitionCounts, partition};

/// The index of a member in the order of the member ids.
type Index = usize;

/// Which partitions may move.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Movable {
    /// Those that their member does not own yet, which costs nothing.
    New,
    All,
}

/// One partition of a topic goes from a member to another.
struct Move {
    topic: TopicName,
    from: Index,
    to: Index,
}

/// The members that a search has reached, each with the topic that it can take and the member that
/// gives it. `None`: the search started at this member.
type ReachedBy<'t> = BTreeMap<Index, Option<(&'t TopicName, Index)>>;

/// The newest claim to a partition.
struct Claim {
    generation: i32,
    /// `None` if several members of that generation claim it.
    owner: Option<Index>,
}

struct Balancer<'m> {
    members: Vec<(&'m str, &'m super::Member)>,
    /// The subscribed members of each topic with partitions, by index.
    subscribed: BTreeMap<TopicName, Vec<Index>>,
    /// The partitions that each member may keep.
    owned: BTreeMap<TopicPartition, Index>,
    /// The partitions that each member gets, by topic.
    assigned: Vec<BTreeMap<TopicName, BTreeSet<i32>>>,
    /// The number of partitions and the index of each member.
    loads: BTreeSet<(usize, Index)>,
    /// The number of partitions of each member.
    load: Vec<usize>,
}

pub(super) fn assign<'m>(
    members: &'m Members,
    counts: &PartitionCounts,
) -> Vec<(&'m str, TopicPartition)> {
    let mut balancer = Balancer::new(members, counts);
    balancer.keep_owned();
    balancer.assign_free(counts);

    // The cheapest moves come first: those of partitions that their member does not own yet.
    balancer.balance_by_chains(Movable::New);
    balancer.balance();
    balancer.balance_by_chains(Movable::All);
    balancer.without_moving()
}

impl<'m> Balancer<'m> {
    fn new(members: &'m Members, counts: &PartitionCounts) -> Balancer<'m> {
        let members: Vec<(&str, &super::Member)> = members
            .iter()
            .map(|(id, member)| (id.as_str(), member))
            .collect();

        let mut subscribed: BTreeMap<TopicName, Vec<Index>> = BTreeMap::new();
        for (index, (_, member)) in members.iter().enumerate() {
            for topic in &member.subscription.topics {
                if counts.get(topic).is_some_and(|count| *count > 0) {
                    subscribed.entry(topic.clone()).or_default().push(index);
                }
            }
        }

        Balancer {
            owned: owners(&members, counts),
            subscribed,
            assigned: vec![BTreeMap::new(); members.len()],
            loads: (0..members.len()).map(|index| (0, index)).collect(),
            load: vec![0; members.len()],
            members,
        }
    }

    fn add(&mut self, member: Index, topic: &TopicName, partition: i32) {
        self.assigned[member]
            .entry(topic.clone())
            .or_default()
            .insert(partition);
        self.change_load(member, self.load[member] + 1);
    }

    fn change_load(&mut self, member: Index, load: usize) {
        self.loads.remove(&(self.load[member], member));
        self.loads.insert((load, member));
        self.load[member] = load;
    }

    fn keep_owned(&mut self) {
        for (owned, member) in self.owned.clone() {
            self.add(member, &owned.topic, owned.partition.get());
        }
    }

    /// Gives each partition without an owner to the subscribed member with the fewest partitions.
    /// Topics with few subscribed members come first, because there is less choice.
    fn assign_free(&mut self, counts: &PartitionCounts) {
        let mut topics: Vec<(usize, TopicName)> = self
            .subscribed
            .iter()
            .map(|(topic, members)| (members.len(), topic.clone()))
            .collect();
        topics.sort();

        for (_, topic) in topics {
            for index in 0..counts[&topic] {
                if self.owned.contains_key(&partition(&topic, index)) {
                    continue;
                }

                let least_loaded = self
                    .loads
                    .iter()
                    .map(|(_, member)| *member)
                    .find(|member| self.is_subscribed(*member, &topic))
                    .expect("the topic has a subscribed member");
                self.add(least_loaded, &topic, index);
            }
        }
    }

    fn is_subscribed(&self, member: Index, topic: &TopicName) -> bool {
        let (_, member) = self.members[member];
        member.subscription.topics.contains(topic)
    }

    /// Moves partitions to members that have at least two fewer. Each move makes the loads more
    /// equal, so this ends.
    fn balance(&mut self) {
        let topics: Vec<TopicName> = self.subscribed.keys().cloned().collect();
        let mut has_moved = true;
        while has_moved && !self.is_even() {
            has_moved = false;
            for topic in &topics {
                while self.move_one(topic) {
                    has_moved = true;
                }
            }
        }
    }

    /// Whether the loads differ by 1 at most.
    fn is_even(&self) -> bool {
        let lowest = self.loads.first().map_or(0, |(load, _)| *load);
        let highest = self.loads.last().map_or(0, |(load, _)| *load);
        highest <= lowest + 1
    }

    /// Moves one partition of `topic` from the member with the most partitions to the one with the
    /// fewest, if that improves the balance.
    fn move_one(&mut self, topic: &TopicName) -> bool {
        let subscribed = &self.subscribed[topic];
        let has_some = |member: &&Index| self.assigned[**member].contains_key(topic);
        let from = subscribed
            .iter()
            .filter(has_some)
            .max_by_key(|member| self.load[**member])
            .copied();
        let to = subscribed
            .iter()
            .min_by_key(|member| self.load[**member])
            .copied();
        let (Some(from), Some(to)) = (from, to) else {
            return false;
        };
        if self.load[from] <= self.load[to] + 1 {
            return false;
        }

        self.transfer(topic, from, to);
        true
    }

    /// With different subscriptions, a member may have to pass a partition on in order to take
    /// another one.
    fn balance_by_chains(&mut self, movable: Movable) {
        while !self.is_even()
            && let Some(chain) = self.find_chain(movable)
        {
            for Move { topic, from, to } in chain {
                self.transfer(&topic, from, to);
            }
        }
    }

    /// Moves that together take a partition from a member, and give one to a member with at least
    /// two fewer.
    fn find_chain(&self, movable: Movable) -> Option<Vec<Move>> {
        // This is a breadth-first search from each member, the most loaded first. What was reached
        // in vain from one member is of no use to those with fewer partitions, so the searches
        // share what they have visited.
        let mut reached_by = ReachedBy::new();
        let mut tried = BTreeSet::new();
        for (load, first) in self.loads.iter().rev().copied() {
            reached_by.entry(first).or_default();
            let mut givers = VecDeque::from([first]);
            while let Some(from) = givers.pop_front() {
                for topic in self.assigned[from].keys() {
                    let can_give =
                        || movable == Movable::All || self.new_partition(from, topic).is_some();
                    if tried.contains(topic) || !can_give() {
                        continue;
                    }

                    tried.insert(topic);
                    for to in self.subscribed[topic].iter().copied() {
                        let Entry::Vacant(entry) = reached_by.entry(to) else {
                            continue;
                        };

                        entry.insert(Some((topic, from)));
                        let evens_loads = self.load[to] + 1 < load;
                        if evens_loads {
                            return Some(chain_to(to, &reached_by));
                        }

                        givers.push_back(to);
                    }
                }
            }
        }

        None
    }

    /// A partition of `topic` that `member` gets, and does not own yet.
    fn new_partition(&self, member: Index, topic: &TopicName) -> Option<&i32> {
        let is_new = |index: &&i32| self.owned.get(&partition(topic, **index)) != Some(&member);
        self.assigned[member][topic].iter().rev().find(is_new)
    }

    /// Moves a partition of `topic`, if possible one that `from` does not own yet.
    fn transfer(&mut self, topic: &TopicName, from: Index, to: Index) {
        let moved = self
            .new_partition(from, topic)
            .or(self.assigned[from][topic].last());
        let moved = *moved.expect("the member has partitions of the topic");

        let theirs = self.assigned[from]
            .get_mut(topic)
            .expect("the member has partitions of the topic");
        theirs.remove(&moved);
        if theirs.is_empty() {
            self.assigned[from].remove(topic);
        }

        self.change_load(from, self.load[from] - 1);
        self.add(to, topic, moved);
    }

    /// The assignment without the partitions that another member must give up first.
    fn without_moving(self) -> Vec<(&'m str, TopicPartition)> {
        let claimed: BTreeSet<&TopicPartition> = self
            .members
            .iter()
            .flat_map(|(_, member)| &member.subscription.owned)
            .collect();

        let mut assigned = Vec::new();
        for (member, topics) in self.assigned.iter().enumerate() {
            let (id, _) = self.members[member];
            for (topic, indexes) in topics {
                for index in indexes {
                    let partition = partition(topic, *index);
                    let is_kept = self.owned.get(&partition) == Some(&member);
                    if is_kept || !claimed.contains(&partition) {
                        assigned.push((id, partition));
                    }
                }
            }
        }

        assigned
    }
}

/// The moves by which a search has reached the member `last`, from there back to its start.
fn chain_to(last: Index, reached_by: &ReachedBy<'_>) -> Vec<Move> {
    let mut chain = Vec::new();
    let mut to = last;
    while let Some((topic, from)) = reached_by[&to] {
        chain.push(Move {
            topic: topic.clone(),
            from,
            to,
        });
        to = from;
    }
    chain
}

/// The members that may keep the partitions that they claim. If several claim the same one, the
/// newest generation counts. If that is the same too, none of them keeps it.
fn owners(
    members: &[(&str, &super::Member)],
    counts: &PartitionCounts,
) -> BTreeMap<TopicPartition, Index> {
    let mut claims: BTreeMap<&TopicPartition, Claim> = BTreeMap::new();
    for (index, (_, member)) in members.iter().enumerate() {
        let generation = member.subscription.generation;
        for owned in &member.subscription.owned {
            let exists = counts
                .get(&owned.topic)
                .is_some_and(|count| owned.partition.get() < *count);
            if !exists || !member.subscription.topics.contains(&owned.topic) {
                continue;
            }

            let owner = Some(index);
            let claim = claims.entry(owned).or_insert(Claim { generation, owner });
            if claim.owner != owner {
                match generation.cmp(&claim.generation) {
                    Ordering::Greater => *claim = Claim { generation, owner },
                    Ordering::Equal => claim.owner = None,
                    Ordering::Less => {}
                }
            }
        }
    }

    claims
        .into_iter()
        .filter_map(|(partition, claim)| Some((partition.clone(), claim.owner?)))
        .collect()
}
