//! Reads, changes and deletes the committed offsets of groups as an administrator, without being a
//! member.

use std::collections::{BTreeMap, BTreeSet};

use milena_types::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, TopicName, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use milena_wire::messages::offset_delete_request::{
    OffsetDeleteRequest, OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use milena_wire::messages::offset_fetch_request::{OffsetFetchRequest, OffsetFetchRequestGroup};
use milena_wire::messages::offset_fetch_response::{OffsetFetchResponse, OffsetFetchResponseGroup};

use super::calls::{GroupBatch, PerGroup};
use super::check;
use crate::{Client, ClientError};

/// The last version of OffsetFetch and OffsetCommit that identifies topics by name. Newer versions
/// fail for partitions of topics that were deleted.
const LAST_WITH_NAMES: i16 = 9;
/// The first version of OffsetFetch with several groups in a request.
const SEVERAL_GROUPS_SINCE: i16 = 8;
/// The maximum number of partitions in a request that commits or deletes offsets. The coordinator
/// writes one batch of records for a request, which must not exceed the maximum batch size of its
/// topic.
const PARTITIONS_PER_REQUEST: usize = 1_000;

/// An offset that a group has committed for a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedOffset {
    /// The offset of the next record to process.
    pub offset: Offset,
    /// The leader epoch of the last processed record; -1: unknown.
    pub leader_epoch: LeaderEpoch,
    /// The text that the application has stored with the offset.
    pub metadata: String,
}

impl CommittedOffset {
    /// `offset` without a leader epoch and metadata.
    pub fn new(offset: Offset) -> CommittedOffset {
        CommittedOffset {
            offset,
            leader_epoch: LeaderEpoch(-1),
            metadata: String::new(),
        }
    }
}

/// The committed offsets of a group.
pub type CommittedOffsets = BTreeMap<TopicPartition, CommittedOffset>;

impl Client {
    /// All committed offsets of `groups`, with a result for each group. A group that does not exist
    /// has none. Offsets of open transactions are left out.
    pub async fn committed_offsets(
        &self,
        groups: &[impl AsRef<str>],
    ) -> Result<PerGroup<CommittedOffsets>, ClientError> {
        let retry = self.retry("fetching committed offsets");
        let answers = self.ask_coordinators(retry, groups, |batch| Box::pin(fetch_batch(batch)));
        Ok(answers.await?.by_group)
    }

    /// Commits `offsets` for a group without members, which is created if it does not exist.
    /// Returns the partitions that were refused, for example because they do not exist. Fails with
    /// `UNKNOWN_MEMBER_ID` if the group has members. Large numbers of offsets are committed in
    /// several requests, so an error may leave a part of them committed.
    pub async fn alter_offsets(
        &self,
        group: &str,
        offsets: &CommittedOffsets,
    ) -> Result<Vec<(TopicPartition, ClientError)>, ClientError> {
        // an administrator is no member
        self.commit_as(group, ("", -1), offsets).await
    }

    /// Commits `offsets` as the member with this id and epoch. Returns the partitions that were
    /// refused.
    pub(crate) async fn commit_as(
        &self,
        group: &str,
        member: (&str, i32),
        offsets: &CommittedOffsets,
    ) -> Result<Vec<(TopicPartition, ClientError)>, ClientError> {
        let offsets: Vec<(&TopicPartition, &CommittedOffset)> = offsets.iter().collect();
        let mut refused = Vec::new();
        for offsets in offsets.chunks(PARTITIONS_PER_REQUEST) {
            let request = commit_request(group, member, offsets);
            let what = format!("committing offsets of group {group:?}");
            let answer = self.ask_coordinator(group, &what, |connection| {
                let request = request.clone();
                let what = what.clone();
                Box::pin(async move {
                    let version = connection
                        .versions()
                        .pick_up_to::<OffsetCommitRequest>(LAST_WITH_NAMES)?;
                    let reply = connection.call_at(version, &request).await?;
                    let codes = reply.topics.iter().flat_map(|topic| {
                        topic
                            .partitions
                            .iter()
                            .map(|one| (&topic.name, one.partition_index, one.error_code))
                    });
                    refused_partitions(codes, &what)
                })
            });
            refused.extend(answer.await?);
        }

        Ok(refused)
    }

    /// Deletes the committed offsets of `partitions`. Returns those that were refused, with
    /// `GROUP_SUBSCRIBED_TO_TOPIC` if members of the group read the topic. It is no error if there
    /// is no committed offset. Needs Apache Kafka 2.4 or newer.
    pub async fn delete_offsets(
        &self,
        group: &str,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Result<Vec<(TopicPartition, ClientError)>, ClientError> {
        let partitions: Vec<&TopicPartition> = partitions.iter().collect();
        let mut refused = Vec::new();
        for partitions in partitions.chunks(PARTITIONS_PER_REQUEST) {
            let request = delete_request(group, partitions);
            let what = format!("deleting offsets of group {group:?}");
            let answer = self.ask_coordinator(group, &what, |connection| {
                let request = request.clone();
                let what = what.clone();
                Box::pin(async move {
                    let reply = connection.call(&request).await?;
                    check(|| what.clone(), reply.error_code, None)?;
                    let codes = reply.topics.iter().flat_map(|topic| {
                        topic
                            .partitions
                            .iter()
                            .map(|one| (&topic.name, one.partition_index, one.error_code))
                    });
                    refused_partitions(codes, &what)
                })
            });
            refused.extend(answer.await?);
        }

        Ok(refused)
    }
}

/// Fetches all committed offsets of the groups in a batch, with one request if the broker supports
/// that.
async fn fetch_batch(batch: GroupBatch) -> Result<PerGroup<CommittedOffsets>, ClientError> {
    let connection = &batch.connection;
    let version = connection
        .versions()
        .pick_up_to::<OffsetFetchRequest>(LAST_WITH_NAMES)?;
    if version >= SEVERAL_GROUPS_SINCE {
        let group = |group_id| OffsetFetchRequestGroup {
            group_id,
            topics: None,
            ..Default::default()
        };

        let groups = batch.ids().into_iter().map(group).collect();
        let reply = connection
            .call_at(
                version,
                &OffsetFetchRequest {
                    groups,
                    ..Default::default()
                },
            )
            .await?;

        return Ok(reply
            .groups
            .iter()
            .map(|one| (one.group_id.to_string(), of_group(one)))
            .collect());
    }

    let mut pending = Vec::with_capacity(batch.groups.len());
    for group in &batch.groups {
        let group_id = Str::copy_from(group);
        let request = OffsetFetchRequest {
            group_id,
            topics: None,
            ..Default::default()
        };
        pending.push((group, connection.start(version, &request).await?));
    }

    let mut found = PerGroup::new();
    for (group, reply) in pending {
        found.insert(group.clone(), of_single_group(group, &reply.await?));
    }

    Ok(found)
}

fn of_group(group: &OffsetFetchResponseGroup) -> Result<CommittedOffsets, ClientError> {
    let offsets = group.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|one| {
            let committed = (
                one.committed_offset,
                one.committed_leader_epoch,
                one.metadata.as_ref(),
            );
            (&topic.name, one.partition_index, one.error_code, committed)
        })
    });
    committed(&group.group_id, group.error_code, offsets)
}

fn of_single_group(
    group: &str,
    reply: &OffsetFetchResponse,
) -> Result<CommittedOffsets, ClientError> {
    let offsets = reply.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|one| {
            let committed = (
                one.committed_offset,
                one.committed_leader_epoch,
                one.metadata.as_ref(),
            );
            (&topic.name, one.partition_index, one.error_code, committed)
        })
    });
    committed(group, reply.error_code, offsets)
}

/// The topic, partition and error code of an offset, and the offset, leader epoch and metadata.
type OnWire<'a> = (&'a Str, i32, i16, (i64, i32, Option<&'a Str>));

fn committed<'a>(
    group: &str,
    error_code: i16,
    offsets: impl Iterator<Item = OnWire<'a>>,
) -> Result<CommittedOffsets, ClientError> {
    let what = || format!("fetching the offsets of group {group:?}");
    if error_code == ErrorCode::GroupIdNotFound.code() {
        return Ok(CommittedOffsets::new());
    }

    check(what, error_code, None)?;
    let mut found = CommittedOffsets::new();

    // the partitions of a topic share its name
    let mut topic: Option<TopicName> = None;
    for (name, partition, error_code, (offset, leader_epoch, metadata)) in offsets {
        check(what, error_code, None)?;
        if topic.as_ref().is_none_or(|topic| *topic.as_str() != **name) {
            topic = TopicName::new(name).ok();
        }

        let Some(topic) = topic.clone().filter(|_| offset >= 0) else {
            continue;
        };

        let metadata = metadata.map(|text| text.to_string()).unwrap_or_default();
        let leader_epoch = LeaderEpoch(leader_epoch);
        let offset = CommittedOffset {
            offset: Offset(offset),
            leader_epoch,
            metadata,
        };

        found.insert(
            TopicPartition {
                topic,
                partition: PartitionIndex(partition),
            },
            offset,
        );
    }

    Ok(found)
}

fn commit_request(
    group: &str,
    (member_id, epoch): (&str, i32),
    offsets: &[(&TopicPartition, &CommittedOffset)],
) -> OffsetCommitRequest {
    let partition =
        |(at, committed): &(&TopicPartition, &CommittedOffset)| OffsetCommitRequestPartition {
            partition_index: at.partition.get(),
            committed_offset: committed.offset.get(),
            committed_leader_epoch: committed.leader_epoch.get(),
            committed_metadata: Some(Str::copy_from(&committed.metadata)),
            ..Default::default()
        };

    let topics = offsets.chunk_by(|(one, _), (next, _)| one.topic == next.topic);
    let topic = |offsets: &[(&TopicPartition, &CommittedOffset)]| OffsetCommitRequestTopic {
        name: Str::from(&offsets[0].0.topic),
        partitions: offsets.iter().map(partition).collect(),
        ..Default::default()
    };

    OffsetCommitRequest {
        group_id: Str::copy_from(group),
        member_id: Str::copy_from(member_id),
        generation_id_or_member_epoch: epoch,
        topics: topics.map(topic).collect(),
        ..OffsetCommitRequest::default()
    }
}

fn delete_request(group: &str, partitions: &[&TopicPartition]) -> OffsetDeleteRequest {
    let topic = |partitions: &[&TopicPartition]| OffsetDeleteRequestTopic {
        name: Str::from(&partitions[0].topic),
        partitions: partitions
            .iter()
            .map(|at| OffsetDeleteRequestPartition {
                partition_index: at.partition.get(),
            })
            .collect(),
    };

    let topics = partitions.chunk_by(|one, next| one.topic == next.topic);
    OffsetDeleteRequest {
        group_id: Str::copy_from(group),
        topics: topics.map(topic).collect(),
    }
}

/// The partitions with an error of their own. An error that concerns the group fails the whole
/// request.
fn refused_partitions<'a>(
    codes: impl Iterator<Item = (&'a Str, i32, i16)>,
    what: &str,
) -> Result<Vec<(TopicPartition, ClientError)>, ClientError> {
    let mut refused = Vec::new();
    for (topic, partition, code) in codes.filter(|(.., code)| *code != 0) {
        let error = ClientError::api(what, code);
        let concerns_partition = matches!(
            error.code(),
            Some(
                ErrorCode::UnknownTopicOrPartition
                    | ErrorCode::TopicAuthorizationFailed
                    | ErrorCode::OffsetMetadataTooLarge
                    | ErrorCode::GroupSubscribedToTopic
            )
        );

        match TopicName::new(topic) {
            Ok(topic) if concerns_partition => {
                refused.push((
                    TopicPartition {
                        topic,
                        partition: PartitionIndex(partition),
                    },
                    error,
                ));
            }
            _ => return Err(error),
        }
    }

    Ok(refused)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_of_partitions_and_of_the_group_are_told_apart() {
        let orders = Str::from("orders");
        let unknown = ErrorCode::UnknownTopicOrPartition.code();
        let refused = |codes: &[i16]| {
            let codes = (0..)
                .zip(codes)
                .map(|(partition, code)| (&orders, partition, *code));
            refused_partitions(codes, "committing")
        };
        let partitions: Vec<String> = refused(&[0, unknown, 0, unknown])
            .unwrap()
            .iter()
            .map(|(at, _)| at.to_string())
            .collect();
        assert_eq!(partitions, ["orders-1", "orders-3"]);
        let error = refused(&[unknown, ErrorCode::UnknownMemberId.code()]).unwrap_err();
        assert_eq!(error.code(), Some(ErrorCode::UnknownMemberId));
    }

    #[test]
    fn partitions_without_a_commit_are_left_out() {
        let orders = Str::from("orders");
        let metadata = Str::from("mine");
        let offsets = [
            (&orders, 0, 0, (7, 2, Some(&metadata))),
            (&orders, 1, 0, (-1, -1, None)),
        ];
        let found = committed("g", 0, offsets.into_iter()).unwrap();
        let expected = CommittedOffset {
            offset: Offset(7),
            leader_epoch: LeaderEpoch(2),
            metadata: "mine".to_owned(),
        };
        assert_eq!(found.into_values().collect::<Vec<_>>(), [expected]);
        let error = committed("g", 0, [(&orders, 0, 88, (-1, -1, None))].into_iter()).unwrap_err();
        assert_eq!(error.code(), Some(ErrorCode::UnstableOffsetCommit));
    }
}
