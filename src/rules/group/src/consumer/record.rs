//! The records of a consumer group, in Kafka's format and in an order that Kafka can load.

use std::collections::BTreeMap;

use milena_types::TopicId;
use milena_wire::Str;
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::consumer_group_current_member_assignment_key::ConsumerGroupCurrentMemberAssignmentKey;
use milena_wire::messages::consumer_group_current_member_assignment_value::{
    ConsumerGroupCurrentMemberAssignmentValue, TopicPartitions,
};
use milena_wire::messages::consumer_group_member_metadata_key::ConsumerGroupMemberMetadataKey;
use milena_wire::messages::consumer_group_metadata_key::ConsumerGroupMetadataKey;
use milena_wire::messages::consumer_group_metadata_value::ConsumerGroupMetadataValue;
use milena_wire::messages::consumer_group_partition_metadata_key::ConsumerGroupPartitionMetadataKey;
use milena_wire::messages::consumer_group_regular_expression_key::ConsumerGroupRegularExpressionKey;
use milena_wire::messages::consumer_group_regular_expression_value::ConsumerGroupRegularExpressionValue;
use milena_wire::messages::consumer_group_target_assignment_member_key::ConsumerGroupTargetAssignmentMemberKey;
use milena_wire::messages::consumer_group_target_assignment_member_value::{
    ConsumerGroupTargetAssignmentMemberValue, TopicPartition,
};
use milena_wire::messages::consumer_group_target_assignment_metadata_key::ConsumerGroupTargetAssignmentMetadataKey;
use milena_wire::messages::consumer_group_target_assignment_metadata_value::ConsumerGroupTargetAssignmentMetadataValue;

use super::member::{Current, Member, Metadata, State, normalized};
use super::{Consumer, Partition};
use crate::decision::Decision;

/// Partitions as messages list them.
pub(super) fn by_topic(
    partitions: impl IntoIterator<Item = Partition>,
) -> impl Iterator<Item = (TopicId, Vec<i32>)> {
    let mut topics: BTreeMap<TopicId, Vec<i32>> = BTreeMap::new();
    for (topic, index) in partitions {
        topics.entry(topic).or_default().push(index);
    }
    topics.into_iter()
}

/// The partitions of one topic in a message.
pub(super) fn of_topic(topic: TopicId, indexes: &[i32]) -> impl Iterator<Item = Partition> {
    indexes.iter().map(move |index| (topic, *index))
}

impl Member {
    fn metadata_record(&self, group_id: &Str, value: Option<Metadata>) -> GroupRecord {
        let key = ConsumerGroupMemberMetadataKey {
            group_id: group_id.clone(),
            member_id: self.id.clone(),
        };
        GroupRecord::ConsumerGroupMemberMetadata(key, value)
    }

    fn target_record(
        &self,
        group_id: &Str,
        value: Option<ConsumerGroupTargetAssignmentMemberValue>,
    ) -> GroupRecord {
        let key = ConsumerGroupTargetAssignmentMemberKey {
            group_id: group_id.clone(),
            member_id: self.id.clone(),
        };
        GroupRecord::ConsumerGroupTargetAssignmentMember(key, value)
    }

    fn current_record(
        &self,
        group_id: &Str,
        value: Option<ConsumerGroupCurrentMemberAssignmentValue>,
    ) -> GroupRecord {
        let key = ConsumerGroupCurrentMemberAssignmentKey {
            group_id: group_id.clone(),
            member_id: self.id.clone(),
        };
        GroupRecord::ConsumerGroupCurrentMemberAssignment(key, value)
    }

    fn tombstones(&self, group_id: &Str) -> [GroupRecord; 3] {
        [
            self.current_record(group_id, None),
            self.target_record(group_id, None),
            self.metadata_record(group_id, None),
        ]
    }

    pub(super) fn delete(&self, decision: &mut Decision<'_>) {
        for tombstone in self.tombstones(decision.group_id) {
            decision.write(tombstone);
        }
    }

    pub(super) fn write_all(&self, decision: &mut Decision<'_>) {
        self.write_metadata(decision);
        self.write_target(decision);
        self.write_current(decision);
    }

    pub(super) fn write_metadata(&self, decision: &mut Decision<'_>) {
        decision.write(self.metadata_record(decision.group_id, Some(self.metadata.clone())));
    }

    pub(super) fn write_target(&self, decision: &mut Decision<'_>) {
        let topic_partitions = by_topic(self.target.iter().copied())
            .map(|(topic_id, partitions)| TopicPartition {
                topic_id,
                partitions,
                ..Default::default()
            })
            .collect();
        let value = ConsumerGroupTargetAssignmentMemberValue {
            topic_partitions,
            ..Default::default()
        };
        decision.write(self.target_record(decision.group_id, Some(value)));
    }

    pub(super) fn write_current(&self, decision: &mut Decision<'_>) {
        let value = ConsumerGroupCurrentMemberAssignmentValue {
            member_epoch: self.current.epoch,
            previous_member_epoch: self.current.previous_epoch,
            state: self.current.state as i8,
            assigned_partitions: write_epochs(&self.current.assigned),
            partitions_pending_revocation: write_epochs(&self.current.revoking),
            ..Default::default()
        };
        decision.write(self.current_record(decision.group_id, Some(value)));
    }
}

/// Partitions with the epochs in which a member got them, as a record lists them.
fn write_epochs(epochs: &BTreeMap<Partition, i32>) -> Vec<TopicPartitions> {
    let mut topics = Vec::new();
    for (topic_id, partitions) in by_topic(epochs.keys().copied()) {
        let assignment_epochs = of_topic(topic_id, &partitions)
            .map(|partition| epochs[&partition])
            .collect();
        topics.push(TopicPartitions {
            topic_id,
            partitions,
            assignment_epochs: Some(assignment_epochs),
            ..Default::default()
        });
    }
    topics
}

/// The reverse of [`write_epochs`]. Older versions of Kafka write no epochs, so that of the member
/// stands in.
fn read_epochs(topics: &[TopicPartitions], member_epoch: i32) -> BTreeMap<Partition, i32> {
    let mut epochs = BTreeMap::new();
    for topic in topics {
        let mut recorded = topic.assignment_epochs.iter().flatten().copied();
        for partition in of_topic(topic.topic_id, &topic.partitions) {
            epochs.insert(partition, recorded.next().unwrap_or(member_epoch.max(0)));
        }
    }
    epochs
}

fn recorded_current(value: &ConsumerGroupCurrentMemberAssignmentValue) -> Current {
    Current {
        epoch: value.member_epoch,
        previous_epoch: value.previous_member_epoch,
        state: match value.state {
            0 => State::Stable,
            1 => State::Unrevoked,
            // This includes states of newer versions, since the next heartbeat computes it again.
            _ => State::Unreleased,
        },
        assigned: read_epochs(&value.assigned_partitions, value.member_epoch),
        revoking: read_epochs(&value.partitions_pending_revocation, value.member_epoch),
    }
}

fn pattern_record(
    group_id: &Str,
    pattern: &Str,
    value: Option<ConsumerGroupRegularExpressionValue>,
) -> GroupRecord {
    let key = ConsumerGroupRegularExpressionKey {
        group_id: group_id.clone(),
        regular_expression: pattern.clone(),
    };
    GroupRecord::ConsumerGroupRegularExpression(key, value)
}

/// Writes the topics of a pattern, or deletes it.
pub(super) fn write_pattern(decision: &mut Decision<'_>, pattern: &Str, topics: Option<Vec<Str>>) {
    // Kafka's version is the offset of the last record.
    let version = decision.cluster.version() - 1;
    let timestamp = decision.now.wall.get();
    let value = topics.map(|topics| ConsumerGroupRegularExpressionValue {
        topics,
        version,
        timestamp,
        ..Default::default()
    });
    decision.write(pattern_record(decision.group_id, pattern, value));
}

impl Consumer {
    pub(super) fn write_epoch(&self, decision: &mut Decision<'_>) {
        let key = ConsumerGroupMetadataKey {
            group_id: decision.group_id.clone(),
        };
        let value = ConsumerGroupMetadataValue {
            epoch: self.epoch,
            metadata_hash: self.metadata_hash,
            ..Default::default()
        };
        decision.write(GroupRecord::ConsumerGroupMetadata(key, Some(value)));
    }

    pub(super) fn write_assignment_epoch(&self, decision: &mut Decision<'_>) {
        let key = ConsumerGroupTargetAssignmentMetadataKey {
            group_id: decision.group_id.clone(),
        };
        let value = ConsumerGroupTargetAssignmentMetadataValue {
            assignment_epoch: self.assignment_epoch,
            assignment_timestamp: self.assigned_at,
            ..Default::default()
        };
        decision.write(GroupRecord::ConsumerGroupTargetAssignmentMetadata(
            key,
            Some(value),
        ));
    }

    pub(super) fn all_tombstones(&self, id: &Str) -> Vec<GroupRecord> {
        let mut all: Vec<GroupRecord> = self
            .members
            .values()
            .flat_map(|member| member.tombstones(id))
            .collect();
        for pattern in self.patterns.resolved.keys() {
            all.push(pattern_record(id, pattern, None));
        }

        let key = ConsumerGroupTargetAssignmentMetadataKey {
            group_id: id.clone(),
        };
        all.push(GroupRecord::ConsumerGroupTargetAssignmentMetadata(
            key, None,
        ));

        if self.has_partition_metadata {
            let key = ConsumerGroupPartitionMetadataKey {
                group_id: id.clone(),
            };
            all.push(GroupRecord::ConsumerGroupPartitionMetadata(key, None));
        }

        let key = ConsumerGroupMetadataKey {
            group_id: id.clone(),
        };
        all.push(GroupRecord::ConsumerGroupMetadata(key, None));
        all
    }

    /// Takes a record while the log is loaded.
    pub(super) fn take_record(&mut self, record: &GroupRecord) {
        match record {
            GroupRecord::ConsumerGroupMetadata(_, Some(value)) => {
                self.epoch = value.epoch;
                self.metadata_hash = value.metadata_hash;
            }
            GroupRecord::ConsumerGroupTargetAssignmentMetadata(_, Some(value)) => {
                self.assignment_epoch = value.assignment_epoch;
                self.assigned_at = value.assignment_timestamp;
            }
            GroupRecord::ConsumerGroupPartitionMetadata(_, value) => {
                self.has_partition_metadata = value.is_some()
            }
            GroupRecord::ConsumerGroupMemberMetadata(key, Some(value)) => {
                self.recorded_member(&key.member_id).metadata = normalized(value.clone());
            }
            GroupRecord::ConsumerGroupMemberMetadata(key, None) => {
                self.members.remove(&key.member_id);
            }
            GroupRecord::ConsumerGroupTargetAssignmentMember(key, Some(value)) => {
                let target = value
                    .topic_partitions
                    .iter()
                    .flat_map(|topic| of_topic(topic.topic_id, &topic.partitions));
                self.recorded_member(&key.member_id).target = target.collect();
            }
            GroupRecord::ConsumerGroupTargetAssignmentMember(key, None) => {
                if let Some(member) = self.members.get_mut(&key.member_id) {
                    member.target.clear();
                }
            }
            GroupRecord::ConsumerGroupCurrentMemberAssignment(key, Some(value)) => {
                self.recorded_member(&key.member_id).current = recorded_current(value);
            }
            GroupRecord::ConsumerGroupCurrentMemberAssignment(key, None) => {
                if let Some(member) = self.members.get_mut(&key.member_id) {
                    member.current = Current::default();
                }
            }
            GroupRecord::ConsumerGroupRegularExpression(key, Some(value)) => {
                let mut topics: Vec<Str> = value.topics.iter().map(Str::detached).collect();
                topics.sort();
                self.patterns
                    .resolved
                    .insert(key.regular_expression.detached(), topics);
            }
            GroupRecord::ConsumerGroupRegularExpression(key, None) => {
                self.patterns.resolved.remove(&key.regular_expression);
            }
            _ => {}
        }
    }

    fn recorded_member(&mut self, member_id: &Str) -> &mut Member {
        self.members
            .entry(member_id.detached())
            .or_insert_with_key(Member::new)
    }
}
