//! Finds where to start in a partition: at the committed offset, or at one that `auto.offset.reset`
//! or the application selects. Also checks after a change of the leader that the new one has the
//! records that were read.

use std::collections::{BTreeMap, BTreeSet};

use milena_probe::sometimes;
use milena_types::{
    LeaderEpoch, NodeId, Offset, PartitionIndex, Timestamp, TopicName, TopicPartition,
};
use milena_wire::messages::offset_fetch_request::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};
use milena_wire::messages::offset_fetch_response::OffsetFetchResponse;
use milena_wire::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use milena_wire::{ApiKey, Str};

use super::Inner;
use super::config::OffsetReset;
use super::inbox::{Unknown, Wanted};
use super::partition::{Position, Start};
use super::protocol::by_topic;
use crate::metadata::Leader;
use crate::{Client, ClientError, CommittedOffset, CommittedOffsets, ConsumerError, OffsetSpec};

/// The last version of OffsetFetch that identifies topics by name.
const LAST_WITH_NAMES: i16 = 9;
/// The first version of OffsetFetch with several groups in a request.
const SEVERAL_GROUPS_SINCE: i16 = 8;
/// The first version of OffsetFetch that can wait for open transactions.
const STABLE_SINCE: i16 = 7;
/// The first version of OffsetForLeaderEpoch that consumers may use.
const EPOCHS_SINCE: i16 = 3;

/// Looks up the starts of these partitions, as far as possible. Returns an error if it should be
/// tried again after a pause.
pub(super) async fn find(inner: &Inner, unknown: Vec<Unknown>) -> Result<(), ClientError> {
    let from_group: BTreeSet<TopicPartition> = unknown
        .iter()
        .filter(|partition| partition.start == Start::Committed)
        .map(|partition| partition.topic_partition.clone())
        .collect();

    let mut committed = CommittedOffsets::new();
    if !from_group.is_empty() {
        match self::committed(inner, &from_group).await {
            Ok(found) => committed = found,
            Err(ConsumerError::Client(error)) if error.is_retriable() => return Err(error),
            Err(error) => {
                for partition in &unknown {
                    if from_group.contains(&partition.topic_partition) {
                        fault(inner, partition, error.clone()).await;
                    }
                }
                return Ok(());
            }
        }
    }

    let mut to_find: Vec<(Unknown, OffsetSpec)> = Vec::new();
    for partition in unknown {
        match (partition.start, committed.get(&partition.topic_partition)) {
            (Start::Committed, Some(found)) => {
                let position = Position {
                    offset: found.offset,
                    epoch: found.leader_epoch,
                };
                store_start(inner, &partition, position, Origin::Committed).await;
            }
            (Start::Find(spec), _) => to_find.push((partition, spec)),
            _ => match reset(inner) {
                Some(spec) => to_find.push((partition, spec)),
                None => {
                    let error = ConsumerError::NoOffset {
                        partition: partition.topic_partition.clone(),
                    };
                    fault(inner, &partition, error).await;
                }
            },
        }
    }

    find_offsets(inner, to_find).await
}

/// The offset that `auto.offset.reset` selects; `None` if the application must seek.
pub(super) fn reset(inner: &Inner) -> Option<OffsetSpec> {
    match inner.config.offset_reset {
        OffsetReset::Earliest => Some(OffsetSpec::Earliest),
        OffsetReset::Latest => Some(OffsetSpec::Latest),
        OffsetReset::ByDuration(age) => {
            let age = i64::try_from(age.as_millis()).unwrap_or(i64::MAX);
            let oldest = inner.client.runtime.clock.wall().get().saturating_sub(age);
            Some(OffsetSpec::At(Timestamp(oldest.max(0))))
        }
        OffsetReset::None => None,
    }
}

/// Asks the leaders for the offsets, in one round for each kind of offset.
async fn find_offsets(
    inner: &Inner,
    mut to_find: Vec<(Unknown, OffsetSpec)>,
) -> Result<(), ClientError> {
    let mut failed = None;
    while let Some((_, spec)) = to_find.first().cloned() {
        let round: Vec<_> = to_find
            .extract_if(.., |(_, other)| *other == spec)
            .collect();
        let partitions: Vec<TopicPartition> = round
            .iter()
            .map(|(unknown, _)| unknown.topic_partition.clone())
            .collect();
        let found = inner
            .client
            .partition_offsets_once(&partitions, spec, inner.config.isolation)
            .await?;

        let mut found: BTreeMap<_, _> = found.into_iter().collect();
        for (unknown, _) in round {
            match found.remove(&unknown.topic_partition) {
                Some(Ok(found)) if found.offset < Offset::ZERO => {
                    // All records are older than the timestamp, so the first one that is not will
                    // come at the end.
                    to_find.push((unknown, OffsetSpec::Latest));
                }
                Some(Ok(found)) => {
                    let position = Position {
                        offset: found.offset,
                        epoch: found.leader_epoch,
                    };
                    store_start(inner, &unknown, position, Origin::Listed).await;
                }
                Some(Err(error)) if error.is_retriable() => {
                    if error.is_stale_metadata() {
                        inner
                            .client
                            .mark_stale(&unknown.topic_partition.topic)
                            .await;
                    }
                    failed = Some(error);
                }
                Some(Err(error)) => fault(inner, &unknown, error.into()).await,
                None => {
                    let what = format!("listing offsets of {}", unknown.topic_partition);
                    failed = Some(ClientError::Incomplete(what));
                }
            }
        }
    }

    failed.map_or(Ok(()), Err)
}

/// Where the start of a partition comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    /// The group has committed it.
    Committed,
    /// The leader has answered ListOffsets with it.
    Listed,
}

async fn store_start(inner: &Inner, unknown: &Unknown, position: Position, origin: Origin) {
    inner
        .inbox
        .with(|inbox| {
            if origin == Origin::Committed {
                inbox.committed(&unknown.topic_partition, position);
            }
            inbox.found(&unknown.topic_partition, unknown.stamp, position);
        })
        .await;

    inner.progress.raise();
}

/// Shows the application that the start of a partition cannot be found.
async fn fault(inner: &Inner, unknown: &Unknown, error: ConsumerError) {
    let now = inner.client.runtime.clock.now();
    inner
        .inbox
        .with(|inbox| inbox.fault(&unknown.topic_partition, unknown.stamp, error, now))
        .await;
    inner.available.notify_one();
}

/// The committed offsets of these partitions. Asks once.
pub(super) async fn committed(
    inner: &Inner,
    partitions: &BTreeSet<TopicPartition>,
) -> Result<CommittedOffsets, ConsumerError> {
    let group = inner.config.check_group()?;
    Ok(ask_committed(&inner.client, group, partitions).await?)
}

/// The stable offsets of `group` in these partitions. Asks once.
pub(crate) async fn ask_committed(
    client: &Client,
    group: &str,
    partitions: &BTreeSet<TopicPartition>,
) -> Result<CommittedOffsets, ClientError> {
    let attempt = async {
        let connection = client.coordinator(group).await?;
        let version = connection
            .versions()
            .pick_up_to::<OffsetFetchRequest>(LAST_WITH_NAMES)?;
        let reply = connection
            .call_at(version, &request(group, partitions, version))
            .await?;
        read(group, &reply, version)
    };

    let answer = attempt.await;
    if let Err(error) = &answer {
        client.coordinator_failed(group, error).await;
    }

    answer
}

fn request(group: &str, partitions: &BTreeSet<TopicPartition>, version: i16) -> OffsetFetchRequest {
    let topics = by_topic(partitions).into_iter();
    let require_stable = version >= STABLE_SINCE;
    if version < SEVERAL_GROUPS_SINCE {
        let topics = topics.map(|(name, partition_indexes)| OffsetFetchRequestTopic {
            name,
            partition_indexes,
            ..OffsetFetchRequestTopic::default()
        });
        return OffsetFetchRequest {
            group_id: Str::copy_from(group),
            topics: Some(topics.collect()),
            require_stable,
            ..OffsetFetchRequest::default()
        };
    }

    let topics = topics.map(|(name, partition_indexes)| OffsetFetchRequestTopics {
        name,
        partition_indexes,
        ..OffsetFetchRequestTopics::default()
    });
    let group = OffsetFetchRequestGroup {
        group_id: Str::copy_from(group),
        topics: Some(topics.collect()),
        ..Default::default()
    };
    OffsetFetchRequest {
        topics: Some(Vec::new()),
        groups: vec![group],
        require_stable,
        ..OffsetFetchRequest::default()
    }
}

fn read(
    group: &str,
    reply: &OffsetFetchResponse,
    version: i16,
) -> Result<CommittedOffsets, ClientError> {
    let what = || format!("fetching the committed offsets of group {group:?}");
    let mut found = CommittedOffsets::new();

    // The old and the new layout of the response have different types with the same fields.
    macro_rules! read_topics {
        ($topics:expr) => {
            for topic in $topics {
                for result in &topic.partitions {
                    if result.error_code != 0 {
                        return Err(ClientError::api(what(), result.error_code));
                    }
                    if result.committed_offset < 0 {
                        continue;
                    }
                    let Ok(topic) = TopicName::new(&topic.name) else {
                        continue;
                    };

                    let partition = PartitionIndex(result.partition_index);
                    let offset = CommittedOffset {
                        offset: Offset(result.committed_offset),
                        leader_epoch: LeaderEpoch(result.committed_leader_epoch),
                        metadata: result.metadata.as_deref().unwrap_or_default().to_owned(),
                    };
                    found.insert(TopicPartition { topic, partition }, offset);
                }
            }
        };
    }

    if version < SEVERAL_GROUPS_SINCE {
        if reply.error_code != 0 {
            return Err(ClientError::api(what(), reply.error_code));
        }

        read_topics!(&reply.topics);
        return Ok(found);
    }

    let answer = reply
        .groups
        .iter()
        .find(|answer| *answer.group_id == *group)
        .ok_or_else(|| ClientError::Incomplete(what()))?;
    if answer.error_code != 0 {
        return Err(ClientError::api(what(), answer.error_code));
    }

    read_topics!(&answer.topics);
    Ok(found)
}

/// Asks the new leader `node` whether it has the records before the positions of `wanted`. After an
/// unclean election, it may lack some, and have others in their place.
pub(super) async fn check(
    inner: &Inner,
    node: NodeId,
    wanted: &[(Wanted, Leader)],
) -> Result<(), ClientError> {
    let connection = inner.client.connection(node).await?;
    let is_supported = connection
        .versions()
        .of_peer(ApiKey::OffsetForLeaderEpoch)
        .is_some_and(|versions| *versions.end() >= EPOCHS_SINCE);

    if !is_supported {
        // An old broker cannot tell, so the positions count as valid.
        for (wanted, leader) in wanted {
            inner
                .inbox
                .with(|inbox| inbox.checked(&wanted.topic_partition, wanted.stamp, leader.epoch))
                .await;
        }
        return Ok(());
    }

    let mut topics = Vec::new();
    for of_topic in wanted
        .chunk_by(|(left, _), (right, _)| left.topic_partition.topic == right.topic_partition.topic)
    {
        let (first, _) = &of_topic[0];
        let partitions = of_topic
            .iter()
            .map(|(wanted, leader)| OffsetForLeaderPartition {
                partition: wanted.topic_partition.partition.get(),
                current_leader_epoch: leader.epoch.get(),
                leader_epoch: wanted.from.epoch.get(),
                ..Default::default()
            });
        topics.push(OffsetForLeaderTopic {
            topic: Str::from(&first.topic_partition.topic),
            partitions: partitions.collect(),
            ..Default::default()
        });
    }

    let request = OffsetForLeaderEpochRequest {
        replica_id: -1,
        topics,
        ..Default::default()
    };
    let reply = connection.call(&request).await?;

    let mut failed = None;
    for (wanted, leader) in wanted {
        let topic_partition = &wanted.topic_partition;
        let what = || format!("checking the position in {topic_partition}");
        let topic = reply
            .topics
            .iter()
            .find(|topic| *topic.topic == *topic_partition.topic.as_str());
        let ends = topic.map_or(&[][..], |topic| &topic.partitions);

        match ends
            .iter()
            .find(|end| end.partition == topic_partition.partition.get())
        {
            Some(end) if end.error_code == 0 => {
                let end = Position {
                    offset: Offset(end.end_offset),
                    epoch: LeaderEpoch(end.leader_epoch),
                };
                compare_with_end(inner, wanted, leader.epoch, end).await;
            }
            Some(end) => {
                let error = ClientError::api(what(), end.error_code);
                if error.is_stale_metadata() {
                    inner.client.mark_stale(&topic_partition.topic).await;
                }
                failed = Some(error);
            }
            None => failed = Some(ClientError::Incomplete(what())),
        }
    }

    failed.map_or(Ok(()), Err)
}

/// Compares the position of `wanted` with the `end` of its epoch at the leader.
async fn compare_with_end(
    inner: &Inner,
    wanted: &Wanted,
    leader_epoch: LeaderEpoch,
    end: Position,
) {
    let Wanted {
        topic_partition,
        stamp,
        from,
        ..
    } = wanted;

    // A broker that knows no epochs, because the records are old, does not know of a truncation
    // either.
    let is_known = end.offset >= Offset::ZERO && end.epoch.get() >= 0;
    let is_truncated = is_known && (end.offset < from.offset || end.epoch < from.epoch);
    if !is_truncated {
        return inner
            .inbox
            .with(|inbox| inbox.checked(topic_partition, *stamp, leader_epoch))
            .await;
    }

    sometimes!(
        "a consumer finds that records that it has read were truncated",
        true
    );
    tracing::warn!(
        "{topic_partition} was truncated at offset {}, and this consumer has read up to {}",
        end.offset,
        from.offset
    );

    let now = inner.client.runtime.clock.now();
    let must_seek = inner.config.offset_reset == OffsetReset::None;
    let offset = end.offset.min(from.offset);
    inner
        .inbox
        .with(|inbox| {
            if must_seek {
                let error = ConsumerError::Truncated {
                    partition: topic_partition.clone(),
                    offset,
                };
                inbox.fault(topic_partition, *stamp, error, now);
            } else {
                inbox.truncated(topic_partition, *stamp, Position { offset, ..end });
            }
        })
        .await;

    inner.available.notify_one();
    inner.progress.raise();
}
