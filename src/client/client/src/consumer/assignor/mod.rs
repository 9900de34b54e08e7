//! Assigns partitions to the members of a group. The leader of a group runs this. Each partition of
//! a subscribed topic gets one owner, except while it moves in a cooperative rebalance.
//!
//! The result depends only on the arguments. It is the same as that of Kafka's assignors for
//! `range` and `roundrobin`; for `cooperative-sticky` it is as balanced and keeps as many
//! partitions.

mod range;
mod round_robin;
mod sticky;

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use milena_types::{PartitionIndex, TopicName, TopicPartition};

use super::config::Assignor;
use super::protocol::Subscription;

/// A member of the group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Member {
    /// Its `group.instance.id`.
    pub(super) instance: Option<String>,
    pub(super) subscription: Subscription,
}

/// The members by member id.
pub(super) type Members = BTreeMap<String, Member>;
/// The number of partitions of each existing topic.
pub(super) type PartitionCounts = BTreeMap<TopicName, i32>;
/// The partitions of each member.
pub(super) type Assignment = BTreeMap<String, BTreeSet<TopicPartition>>;

/// Assigns the partitions of all topics that members are subscribed to. Every member has an entry.
pub(super) fn assign(
    assignor: Assignor,
    members: &Members,
    counts: &PartitionCounts,
) -> Assignment {
    let assigned = match assignor {
        Assignor::Range => range::assign(members, counts),
        Assignor::RoundRobin => round_robin::assign(members, counts),
        Assignor::CooperativeSticky => sticky::assign(members, counts),
    };

    let mut all: Assignment = members
        .keys()
        .map(|member| (member.clone(), BTreeSet::new()))
        .collect();
    for (member, partition) in assigned {
        all.entry(member.to_owned()).or_default().insert(partition);
    }

    all
}

/// The topics that members are subscribed to.
pub(super) fn subscribed_topics(members: &Members) -> BTreeSet<TopicName> {
    members
        .values()
        .flat_map(|member| &member.subscription.topics)
        .cloned()
        .collect()
}

/// Whether `owned` has every partition of these topics.
pub(super) fn covers(owned: &BTreeSet<TopicPartition>, counts: &PartitionCounts) -> bool {
    counts
        .iter()
        .all(|(topic, count)| (0..*count).all(|index| owned.contains(&partition(topic, index))))
}

/// The members in the order in which they get partitions: static ones first, by
/// `group.instance.id`, so that the order does not change if they restart.
fn in_order(members: &Members) -> Vec<(&str, &Member)> {
    let mut ordered: Vec<(&str, &Member)> = members
        .iter()
        .map(|(id, member)| (id.as_str(), member))
        .collect();
    ordered.sort_by_key(|(id, member)| match &member.instance {
        Some(instance) => (false, instance.as_str()),
        None => (true, *id),
    });
    ordered
}

fn partition(topic: &TopicName, index: i32) -> TopicPartition {
    TopicPartition {
        topic: topic.clone(),
        partition: PartitionIndex(index),
    }
}
