//! Reads, changes and deletes the start offsets of share groups as an administrator.

use std::collections::{BTreeMap, BTreeSet};

use milena_runtime::BoxFuture;
use milena_types::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, TopicName, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition,
    AlterShareGroupOffsetsRequestTopic,
};
use milena_wire::messages::delete_share_group_offsets_request::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequestTopic,
};
use milena_wire::messages::describe_share_group_offsets_request::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
};
use milena_wire::messages::describe_share_group_offsets_response::DescribeShareGroupOffsetsResponseGroup;

use super::calls::{PerGroup, owned_ids};
use super::check;
use crate::{Client, ClientError};

/// How far a share group has come in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ShareOffset {
    /// All records before this offset are finished; `None` if no member has fetched yet.
    pub start: Option<Offset>,
    /// The number of unfinished records, if the broker knows it.
    pub lag: Option<u64>,
    /// The epoch of the leader that has stored the state, if the broker reports it.
    pub leader_epoch: Option<LeaderEpoch>,
}

/// The offsets of a share group.
pub type ShareOffsets = BTreeMap<TopicPartition, ShareOffset>;

impl Client {
    /// The offsets of share groups in all their partitions, with a result for each group.
    pub async fn share_offsets(
        &self,
        groups: &[impl AsRef<str>],
    ) -> Result<PerGroup<ShareOffsets>, ClientError> {
        self.share_offsets_by_id(&owned_ids(groups)).await
    }

    fn share_offsets_by_id<'a>(
        &'a self,
        groups: &'a [String],
    ) -> BoxFuture<'a, Result<PerGroup<ShareOffsets>, ClientError>> {
        Box::pin(async move {
            let retry = self.retry("fetching the offsets of share groups");
            let answers = self.ask_coordinators(retry, groups, |batch| {
                Box::pin(async move {
                    let all_topics = |group_id| DescribeShareGroupOffsetsRequestGroup {
                        group_id,
                        topics: None,
                        ..Default::default()
                    };
                    let request = DescribeShareGroupOffsetsRequest {
                        groups: batch.ids().into_iter().map(all_topics).collect(),
                        ..Default::default()
                    };
                    let reply = batch.connection.call(&request).await?;

                    let mut found = PerGroup::new();
                    for group in &reply.groups {
                        found.insert(group.group_id.to_string(), of_group(group));
                    }
                    Ok(found)
                })
            });
            Ok(answers.await?.by_group)
        })
    }

    /// Sets the start offsets of a share group without members, which is created if it does not
    /// exist. All records from there on are delivered again. Returns the partitions that were
    /// refused. Fails with `NON_EMPTY_GROUP` if the group has members.
    pub fn alter_share_offsets<'a>(
        &'a self,
        group: &'a str,
        offsets: &'a BTreeMap<TopicPartition, Offset>,
    ) -> BoxFuture<'a, Result<Vec<(TopicPartition, ClientError)>, ClientError>> {
        Box::pin(async move {
            let request = alter_request(group, offsets);
            let what = format!("altering the offsets of share group {group:?}");

            let answer = self.ask_coordinator(group, &what, |connection| {
                let request = request.clone();
                let what = what.clone();
                Box::pin(async move {
                    let reply = connection.call(&request).await?;
                    let message = reply.error_message.as_ref();
                    check(|| what.clone(), reply.error_code, message)?;

                    let mut refused = Vec::new();
                    for topic in &reply.responses {
                        for result in &topic.partitions {
                            let message = result.error_message.as_ref();
                            let checked = check(|| what.clone(), result.error_code, message);
                            if let Some((topic, error)) = refusal(&topic.topic_name, checked)? {
                                let partition = PartitionIndex(result.partition_index);
                                refused.push((TopicPartition { topic, partition }, error));
                            }
                        }
                    }
                    Ok(refused)
                })
            });
            answer.await
        })
    }

    /// Makes a share group without members forget `topics`. Returns those that were refused.
    pub async fn delete_share_offsets(
        &self,
        group: &str,
        topics: &BTreeSet<TopicName>,
    ) -> Result<Vec<(TopicName, ClientError)>, ClientError> {
        let topics = topics
            .iter()
            .map(|topic| DeleteShareGroupOffsetsRequestTopic {
                topic_name: Str::from(topic),
                ..Default::default()
            });
        let request = DeleteShareGroupOffsetsRequest {
            group_id: Str::copy_from(group),
            topics: topics.collect(),
            ..Default::default()
        };
        let what = format!("deleting offsets of share group {group:?}");

        let answer = self.ask_coordinator(group, &what, |connection| {
            let request = request.clone();
            let what = what.clone();
            Box::pin(async move {
                let reply = connection.call(&request).await?;
                let message = reply.error_message.as_ref();
                check(|| what.clone(), reply.error_code, message)?;

                let mut refused = Vec::new();
                for topic in &reply.responses {
                    let message = topic.error_message.as_ref();
                    let checked = check(|| what.clone(), topic.error_code, message);
                    refused.extend(refusal(&topic.topic_name, checked)?);
                }
                Ok(refused)
            })
        });
        answer.await
    }
}

fn of_group(group: &DescribeShareGroupOffsetsResponseGroup) -> Result<ShareOffsets, ClientError> {
    let what = || format!("fetching the offsets of share group {:?}", &*group.group_id);
    check(what, group.error_code, group.error_message.as_ref())?;

    let mut offsets = ShareOffsets::new();
    for topic in &group.topics {
        let Ok(name) = TopicName::new(&topic.topic_name) else {
            continue;
        };

        for result in &topic.partitions {
            // The topic was deleted, and the group has not noticed yet.
            if result.error_code == ErrorCode::UnknownTopicOrPartition.code() {
                continue;
            }
            check(what, result.error_code, result.error_message.as_ref())?;

            let partition = TopicPartition {
                topic: name.clone(),
                partition: PartitionIndex(result.partition_index),
            };
            let offset = ShareOffset {
                start: (result.start_offset >= 0).then_some(Offset(result.start_offset)),
                lag: u64::try_from(result.lag).ok(),
                leader_epoch: (result.leader_epoch >= 0)
                    .then_some(LeaderEpoch(result.leader_epoch)),
            };
            offsets.insert(partition, offset);
        }
    }

    Ok(offsets)
}

fn alter_request(
    group: &str,
    offsets: &BTreeMap<TopicPartition, Offset>,
) -> AlterShareGroupOffsetsRequest {
    let mut by_topic: BTreeMap<&TopicName, Vec<_>> = BTreeMap::new();
    for (partition, offset) in offsets {
        let entry = AlterShareGroupOffsetsRequestPartition {
            partition_index: partition.partition.get(),
            start_offset: offset.get(),
            ..Default::default()
        };
        by_topic.entry(&partition.topic).or_default().push(entry);
    }

    let topics =
        by_topic
            .into_iter()
            .map(|(topic, partitions)| AlterShareGroupOffsetsRequestTopic {
                topic_name: Str::from(topic),
                partitions,
                ..Default::default()
            });
    AlterShareGroupOffsetsRequest {
        group_id: Str::copy_from(group),
        topics: topics.collect(),
        ..Default::default()
    }
}

/// The topic with its error, if it has one that is final. Any other error fails the whole request,
/// which is then repeated.
fn refusal(
    topic: &str,
    checked: Result<(), ClientError>,
) -> Result<Option<(TopicName, ClientError)>, ClientError> {
    let Err(error) = checked else {
        return Ok(None);
    };

    let is_final =
        !error.is_retriable() || error.code() == Some(ErrorCode::UnknownTopicOrPartition);
    match TopicName::new(topic) {
        Ok(topic) if is_final => Ok(Some((topic, error))),
        _ => Err(error),
    }
}
