//! A copy of what operators watch of the groups: their states, sizes and committed offsets.

use milena_types::{Offset, PartitionIndex, TopicId};
use milena_wire::Str;

use crate::group::Group;
use crate::groups::Groups;
use crate::share::Share;

/// The groups of one partition of `__consumer_offsets`, at one moment.
#[derive(Clone, PartialEq, Debug)]
pub struct Summary {
    /// All groups, in the order of their ids.
    pub groups: Vec<GroupSummary>,
    /// The memory that counts against [`Groups::set_bytes_max`].
    pub bytes: usize,
}

/// One group.
#[derive(Clone, PartialEq, Debug)]
pub struct GroupSummary {
    /// Its id.
    pub id: Str,
    /// Kafka's name of its type.
    pub group_type: &'static str,
    /// Kafka's name of its state.
    pub state: &'static str,
    /// The number of its members.
    pub members: usize,
    /// Its generation or group epoch.
    pub epoch: i32,
    /// Its committed offsets, without those of open transactions.
    pub topics: Vec<TopicOffsets>,
    /// The partitions for which it has share state instead.
    pub share_partitions: Vec<(TopicId, Vec<i32>)>,
}

/// The committed offsets of a group in one topic.
#[derive(Clone, PartialEq, Debug)]
pub struct TopicOffsets {
    /// The name of the topic.
    pub topic: Str,
    /// The offset of each partition that has one.
    pub offsets: Vec<(PartitionIndex, Offset)>,
}

impl Groups {
    /// Takes time in proportion to the number of groups and offsets.
    pub fn summary(&self) -> Summary {
        Summary {
            groups: self.groups.values().map(|group| summary(group)).collect(),
            bytes: self.group_bytes.total(),
        }
    }
}

fn summary(group: &Group) -> GroupSummary {
    let mut topics: Vec<TopicOffsets> = Vec::new();
    for (topic, partition, offset) in group.offsets.committed() {
        // Clients can commit any number. They read a negative one as "no offset".
        if offset < 0 {
            continue;
        }

        let entry = (PartitionIndex(partition), Offset(offset));
        match topics.last_mut() {
            Some(last) if last.topic == *topic => last.offsets.push(entry),
            _ => topics.push(TopicOffsets {
                topic: topic.clone(),
                offsets: vec![entry],
            }),
        }
    }

    let share_partitions = group.share().map(Share::initialized_partitions);
    GroupSummary {
        id: group.id.clone(),
        group_type: group.type_name(),
        state: group.state(),
        members: group.member_count(),
        epoch: group.epoch(),
        topics,
        share_partitions: share_partitions.unwrap_or_default(),
    }
}
