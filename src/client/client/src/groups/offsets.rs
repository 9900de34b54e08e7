//! Reads, changes and deletes the committed offsets of groups as an administrator, without being a
//! member.

use std::collections::{BTreeMap, BTreeSet};

use milena_runtime::BoxFuture;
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

use super::calls::{GroupBatch, PerGroup, owned_ids};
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
        self.committed_offsets_by_id(&owned_ids(groups)).await
    }

    fn committed_offsets_by_id<'a>(
        &'a self,
        groups: &'a [String],
    ) -> BoxFuture<'a, Result<PerGroup<CommittedOffsets>, ClientError>> {
        Box::pin(async move {
            let retry = self.retry("fetching committed offsets");
            let answers =
                self.ask_coordinators(retry, groups, |batch| Box::pin(fetch_batch(batch)));
            Ok(answers.await?.by_group)
        })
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
        // An administrator is not a member, so it has no member id and no epoch.
        self.commit_as(group, ("", -1), offsets).await
    }

    /// Commits `offsets` as the member with this id and epoch. Returns the partitions that were
    /// refused.
    pub(crate) fn commit_as<'a>(
        &'a self,
        group: &'a str,
        member: (&'a str, i32),
        offsets: &'a CommittedOffsets,
    ) -> BoxFuture<'a, Result<Vec<(TopicPartition, ClientError)>, ClientError>> {
        Box::pin(async move {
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

                        let mut refused = Vec::new();
                        for topic in &reply.topics {
                            for result in &topic.partitions {
                                let refusal = refusal(
                                    &what,
                                    &topic.name,
                                    result.partition_index,
                                    result.error_code,
                                )?;
                                refused.extend(refusal);
                            }
                        }
                        Ok(refused)
                    })
                });
                refused.extend(answer.await?);
            }

            Ok(refused)
        })
    }

    /// Deletes the committed offsets of `partitions`. Returns those that were refused, with
    /// `GROUP_SUBSCRIBED_TO_TOPIC` if members of the group read the topic. It is no error if there
    /// is no committed offset. Needs Apache Kafka 2.4 or newer.
    pub fn delete_offsets<'a>(
        &'a self,
        group: &'a str,
        partitions: &'a BTreeSet<TopicPartition>,
    ) -> BoxFuture<'a, Result<Vec<(TopicPartition, ClientError)>, ClientError>> {
        Box::pin(async move {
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

                        let mut refused = Vec::new();
                        for topic in &reply.topics {
                            for result in &topic.partitions {
                                let refusal = refusal(
                                    &what,
                                    &topic.name,
                                    result.partition_index,
                                    result.error_code,
                                )?;
                                refused.extend(refusal);
                            }
                        }
                        Ok(refused)
                    })
                });
                refused.extend(answer.await?);
            }

            Ok(refused)
        })
    }
}

/// Fetches all committed offsets of the groups in a batch, with one request if the broker supports
/// that.
fn fetch_batch(
    batch: GroupBatch,
) -> BoxFuture<'static, Result<PerGroup<CommittedOffsets>, ClientError>> {
    Box::pin(async move {
        let connection = &batch.connection;
        let version = connection
            .versions()
            .pick_up_to::<OffsetFetchRequest>(LAST_WITH_NAMES)?;

        if version >= SEVERAL_GROUPS_SINCE {
            let groups = batch
                .ids()
                .into_iter()
                .map(|group_id| OffsetFetchRequestGroup {
                    group_id,
                    topics: None,
                    ..Default::default()
                });
            let request = OffsetFetchRequest {
                groups: groups.collect(),
                ..Default::default()
            };
            let reply = connection.call_at(version, &request).await?;

            let mut found = PerGroup::new();
            for group in &reply.groups {
                found.insert(group.group_id.to_string(), of_group(group));
            }
            return Ok(found);
        }

        let mut pending = Vec::with_capacity(batch.groups.len());
        for group in &batch.groups {
            let request = OffsetFetchRequest {
                group_id: Str::copy_from(group),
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
    })
}

fn of_group(group: &OffsetFetchResponseGroup) -> Result<CommittedOffsets, ClientError> {
    let offsets = group.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|result| WireOffset {
            topic: &topic.name,
            partition: result.partition_index,
            error_code: result.error_code,
            offset: result.committed_offset,
            leader_epoch: result.committed_leader_epoch,
            metadata: result.metadata.as_deref(),
        })
    });
    committed(&group.group_id, group.error_code, offsets)
}

fn of_single_group(
    group: &str,
    reply: &OffsetFetchResponse,
) -> Result<CommittedOffsets, ClientError> {
    let offsets = reply.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|result| WireOffset {
            topic: &topic.name,
            partition: result.partition_index,
            error_code: result.error_code,
            offset: result.committed_offset,
            leader_epoch: result.committed_leader_epoch,
            metadata: result.metadata.as_deref(),
        })
    });
    committed(group, reply.error_code, offsets)
}

/// A partition in an answer to OffsetFetch, in the layout for one group or in that for several.
struct WireOffset<'a> {
    topic: &'a str,
    partition: i32,
    error_code: i16,
    /// -1 if nothing is committed.
    offset: i64,
    leader_epoch: i32,
    metadata: Option<&'a str>,
}

/// The offsets in the answer about one group. A group that does not exist has none.
fn committed<'a>(
    group: &str,
    error_code: i16,
    offsets: impl Iterator<Item = WireOffset<'a>>,
) -> Result<CommittedOffsets, ClientError> {
    let what = || format!("fetching the offsets of group {group:?}");
    if error_code == ErrorCode::GroupIdNotFound.code() {
        return Ok(CommittedOffsets::new());
    }

    check(what, error_code, None)?;
    let mut found = CommittedOffsets::new();

    // The partitions of a topic share the memory of its name.
    let mut topic: Option<TopicName> = None;
    for wire in offsets {
        check(what, wire.error_code, None)?;
        if topic
            .as_ref()
            .is_none_or(|topic| topic.as_str() != wire.topic)
        {
            topic = TopicName::new(wire.topic).ok();
        }

        if let Some(topic) = &topic
            && wire.offset >= 0
        {
            let partition = TopicPartition {
                topic: topic.clone(),
                partition: PartitionIndex(wire.partition),
            };
            let offset = CommittedOffset {
                offset: Offset(wire.offset),
                leader_epoch: LeaderEpoch(wire.leader_epoch),
                metadata: wire.metadata.unwrap_or_default().to_owned(),
            };
            found.insert(partition, offset);
        }
    }

    Ok(found)
}

fn commit_request(
    group: &str,
    (member_id, epoch): (&str, i32),
    offsets: &[(&TopicPartition, &CommittedOffset)],
) -> OffsetCommitRequest {
    let mut topics = Vec::new();
    for of_topic in offsets.chunk_by(|(left, _), (right, _)| left.topic == right.topic) {
        let (first, _) = of_topic[0];
        let partitions =
            of_topic
                .iter()
                .map(|(partition, committed)| OffsetCommitRequestPartition {
                    partition_index: partition.partition.get(),
                    committed_offset: committed.offset.get(),
                    committed_leader_epoch: committed.leader_epoch.get(),
                    committed_metadata: Some(Str::copy_from(&committed.metadata)),
                    ..Default::default()
                });
        topics.push(OffsetCommitRequestTopic {
            name: Str::from(&first.topic),
            partitions: partitions.collect(),
            ..Default::default()
        });
    }

    OffsetCommitRequest {
        group_id: Str::copy_from(group),
        member_id: Str::copy_from(member_id),
        generation_id_or_member_epoch: epoch,
        topics,
        ..OffsetCommitRequest::default()
    }
}

fn delete_request(group: &str, partitions: &[&TopicPartition]) -> OffsetDeleteRequest {
    let mut topics = Vec::new();
    for of_topic in partitions.chunk_by(|left, right| left.topic == right.topic) {
        let partitions = of_topic
            .iter()
            .map(|partition| OffsetDeleteRequestPartition {
                partition_index: partition.partition.get(),
            });
        topics.push(OffsetDeleteRequestTopic {
            name: Str::from(&of_topic[0].topic),
            partitions: partitions.collect(),
        });
    }

    OffsetDeleteRequest {
        group_id: Str::copy_from(group),
        topics,
    }
}

/// The partition with its error, if `code` is an error of its own. An error that concerns the group
/// fails the whole request.
fn refusal(
    what: &str,
    topic: &str,
    partition: i32,
    code: i16,
) -> Result<Option<(TopicPartition, ClientError)>, ClientError> {
    if code == 0 {
        return Ok(None);
    }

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
            let partition = PartitionIndex(partition);
            Ok(Some((TopicPartition { topic, partition }, error)))
        }
        _ => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_of_partitions_and_of_the_group_are_told_apart() {
        let unknown = ErrorCode::UnknownTopicOrPartition.code();
        let refused = |codes: &[i16]| {
            let mut refused = Vec::new();
            for (partition, code) in (0..).zip(codes) {
                refused.extend(refusal("committing", "orders", partition, *code)?);
            }
            Ok::<_, ClientError>(refused)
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
        let none = |partition, error_code| WireOffset {
            topic: "orders",
            partition,
            error_code,
            offset: -1,
            leader_epoch: -1,
            metadata: None,
        };
        let stored = WireOffset {
            offset: 7,
            leader_epoch: 2,
            metadata: Some("mine"),
            ..none(0, 0)
        };
        let offsets = [stored, none(1, 0)];
        let found = committed("g", 0, offsets.into_iter()).unwrap();
        let expected = CommittedOffset {
            offset: Offset(7),
            leader_epoch: LeaderEpoch(2),
            metadata: "mine".to_owned(),
        };
        assert_eq!(found.into_values().collect::<Vec<_>>(), [expected]);
        let error = committed("g", 0, [none(0, 88)].into_iter()).unwrap_err();
        assert_eq!(error.code(), Some(ErrorCode::UnstableOffsetCommit));
    }
}
