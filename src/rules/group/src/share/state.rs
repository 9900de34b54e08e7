//! The hard state of a share group, and how each record changes it.

use std::collections::{BTreeMap, BTreeSet};

use milena_probe::Digest;
use milena_wire::Str;
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::share_group_member_metadata_value::ShareGroupMemberMetadataValue;

use super::state_partitions::StatePartitions;
use crate::consumer::{Partition, of_topic};
use crate::recorded::HardState;

/// What the records of a share group add up to.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct ShareState {
    pub(super) epoch: i32,
    /// Of the subscribed topics, when the group epoch began.
    pub(super) metadata_hash: i64,
    pub(super) assignment_epoch: i32,
    /// When the target assignment was computed, in milliseconds of the wall clock. 0: unknown.
    pub(super) assigned_at: i64,
    pub(super) members: BTreeMap<Str, Member>,
    pub(super) partitions: StatePartitions,
}

/// What the log says about a member.
#[derive(Clone, PartialEq, Default, Debug)]
pub(super) struct Member {
    /// In the form of [`normalized`].
    pub metadata: Metadata,
    pub target: BTreeSet<Partition>,
    pub current: Current,
}

/// What a member says about itself.
pub(super) type Metadata = ShareGroupMemberMetadataValue;

/// What a member was told last.
#[derive(Clone, PartialEq, Default, Debug)]
pub(super) struct Current {
    pub epoch: i32,
    /// The epoch that the member still has if the last response was lost.
    pub previous_epoch: i32,
    pub assigned: BTreeSet<Partition>,
}

impl Default for ShareState {
    /// Epochs begin at 1, since 0 in a heartbeat means that the member joins.
    fn default() -> ShareState {
        ShareState {
            epoch: 1,
            metadata_hash: 0,
            assignment_epoch: 1,
            assigned_at: 0,
            members: BTreeMap::new(),
            partitions: StatePartitions::default(),
        }
    }
}

impl HardState for ShareState {
    fn apply(&mut self, record: &GroupRecord) {
        match record {
            GroupRecord::ShareGroupMetadata(_, Some(value)) => {
                self.epoch = value.epoch;
                self.metadata_hash = value.metadata_hash;
            }
            GroupRecord::ShareGroupTargetAssignmentMetadata(_, Some(value)) => {
                self.assignment_epoch = value.assignment_epoch;
                self.assigned_at = value.assignment_timestamp;
            }
            GroupRecord::ShareGroupStatePartitionMetadata(_, value) => {
                self.partitions = value.as_ref().map(StatePartitions::of).unwrap_or_default();
            }

            GroupRecord::ShareGroupMemberMetadata(key, Some(value)) => {
                self.member_mut(&key.member_id).metadata = normalized(value);
            }
            GroupRecord::ShareGroupMemberMetadata(key, None) => {
                self.members.remove(&key.member_id);
            }

            GroupRecord::ShareGroupTargetAssignmentMember(key, Some(value)) => {
                let topics = value.topic_partitions.iter();
                let target = topics.flat_map(|topic| of_topic(topic.topic_id, &topic.partitions));
                self.member_mut(&key.member_id).target = target.collect();
            }
            GroupRecord::ShareGroupTargetAssignmentMember(key, None) => {
                if let Some(member) = self.members.get_mut(&key.member_id) {
                    member.target.clear();
                }
            }

            GroupRecord::ShareGroupCurrentMemberAssignment(key, Some(value)) => {
                let topics = value.assigned_partitions.iter();
                let assigned = topics.flat_map(|topic| of_topic(topic.topic_id, &topic.partitions));
                self.member_mut(&key.member_id).current = Current {
                    epoch: value.member_epoch,
                    previous_epoch: value.previous_member_epoch,
                    assigned: assigned.collect(),
                };
            }
            GroupRecord::ShareGroupCurrentMemberAssignment(key, None) => {
                if let Some(member) = self.members.get_mut(&key.member_id) {
                    member.current = Current::default();
                }
            }
            _ => {}
        }
    }

    fn add_to(&self, digest: &mut Digest, group: &Str) {
        let epochs = (self.epoch, self.assignment_epoch);
        digest.set(format_args!("the epochs of group {group}"), epochs);

        for (id, member) in &self.members {
            let name = format!("member {id} of group {group}");
            let epochs = (member.current.previous_epoch, member.current.epoch);
            digest.set(format_args!("the epochs of {name}"), epochs);
            digest.set(format_args!("the target of {name}"), &member.target);
            digest.set(
                format_args!("the assignment of {name}"),
                &member.current.assigned,
            );
        }
    }
}

impl ShareState {
    /// Adds the member if it is unknown. After a compaction, any of its records may be the first.
    fn member_mut(&mut self, member_id: &Str) -> &mut Member {
        self.members.entry(member_id.detached()).or_default()
    }
}

/// The topics that any of `members` subscribes to.
pub(super) fn subscribed_topics<'a>(
    members: impl Iterator<Item = &'a Member>,
) -> BTreeSet<&'a Str> {
    members
        .flat_map(|member| &member.metadata.subscribed_topic_names)
        .collect()
}

/// Sorts the topics, and copies all texts out of the request or the log.
pub(super) fn normalized(metadata: &Metadata) -> Metadata {
    let topics: BTreeSet<&Str> = metadata.subscribed_topic_names.iter().collect();
    Metadata {
        rack_id: metadata.rack_id.as_ref().map(Str::detached),
        client_id: metadata.client_id.detached(),
        client_host: metadata.client_host.detached(),
        subscribed_topic_names: topics.into_iter().map(Str::detached).collect(),
        ..Metadata::default()
    }
}
