//! The hard state of a share group, and how each record changes it.

use std::collections::{BTreeMap, BTreeSet};

use milena_probe::Digest;
use milena_wire::Str;
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::share_group_member_metadata_value::ShareGroupMemberMetadataValue;

use super::state_partitions::StatePartitions;
use crate::consumer::{Counts, Partition, count, of_topic};
use crate::recorded::HardState;

/// The bytes of a topic in an assignment that shares its partitions.
const TOPIC_BYTES: usize = 32;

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
    /// How many members subscribe to each topic.
    pub(super) subscribed: Counts<Str>,
    /// [`metadata_bytes`] of all members.
    pub(super) metadata_bytes: usize,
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
            subscribed: Counts::new(),
            metadata_bytes: 0,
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
                let metadata = normalized(value);
                self.count_metadata(&metadata, 1);
                let member = self.member_mut(&key.member_id);
                let replaced = std::mem::replace(&mut member.metadata, metadata);
                self.count_metadata(&replaced, -1);
            }
            GroupRecord::ShareGroupMemberMetadata(key, None) => {
                if let Some(member) = self.members.remove(&key.member_id) {
                    self.count_metadata(&member.metadata, -1);
                }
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

    /// Adds what a member says to the totals with the `step` 1, or removes it with -1.
    fn count_metadata(&mut self, metadata: &Metadata, step: isize) {
        let topics = metadata.subscribed_topic_names.iter().cloned();
        count(&mut self.subscribed, topics, step);

        let bytes = step * metadata_bytes(metadata).cast_signed();
        self.metadata_bytes = self.metadata_bytes.saturating_add_signed(bytes);
    }
}

/// About the bytes that the texts and topics of a member take in its records.
pub(super) fn metadata_bytes(metadata: &Metadata) -> usize {
    let mut bytes = metadata.client_id.len();
    bytes += metadata.rack_id.as_ref().map_or(0, |rack_id| rack_id.len());
    for name in &metadata.subscribed_topic_names {
        bytes += TOPIC_BYTES + name.len();
    }
    bytes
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
