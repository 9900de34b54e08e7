//! `range`: for each topic, every member gets a range of consecutive partitions. The first members
//! get one more if the number does not divide evenly.

use milena_types::TopicPartition;

use super::{Members, PartitionCounts, in_order, partition, subscribed_topics};

pub(super) fn assign<'m>(
    members: &'m Members,
    counts: &PartitionCounts,
) -> Vec<(&'m str, TopicPartition)> {
    let ordered = in_order(members);
    let mut assigned = Vec::new();
    for topic in subscribed_topics(members) {
        let subscribed: Vec<&str> = ordered
            .iter()
            .filter(|(_, member)| member.subscription.topics.contains(&topic))
            .map(|(id, _)| *id)
            .collect();

        let count = counts.get(&topic).copied().unwrap_or(0).max(0) as usize;
        let each = count / subscribed.len();
        let extra = count % subscribed.len();
        let mut next = 0;
        for (rank, member) in subscribed.into_iter().enumerate() {
            let end = next + each + usize::from(rank < extra);
            assigned.extend((next..end).map(|index| (member, partition(&topic, index as i32))));
            next = end;
        }
    }

    assigned
}
