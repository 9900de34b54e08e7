//! `roundrobin`: the partitions of all topics are dealt one by one to the next member that is
//! subscribed to the topic.

use milena_types::TopicPartition;

use super::{Members, PartitionCounts, in_order, partition, subscribed_topics};

pub(super) fn assign<'m>(
    members: &'m Members,
    counts: &PartitionCounts,
) -> Vec<(&'m str, TopicPartition)> {
    let mut turns = in_order(members).into_iter().cycle();
    let mut assigned = Vec::new();
    for topic in subscribed_topics(members) {
        for index in 0..counts.get(&topic).copied().unwrap_or(0) {
            let (member, _) = turns
                .find(|(_, member)| member.subscription.topics.contains(&topic))
                .expect("the topic has a subscribed member");
            assigned.push((member, partition(&topic, index)));
        }
    }

    assigned
}
