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
    let asked: BTreeSet<TopicPartition> = unknown
        .iter()
        .filter(|one| one.start == Start::Committed)
        .map(|one| one.at.clone())
        .collect();

    let mut committed = CommittedOffsets::new();
    if !asked.is_empty() {
        match self::committed(inner, &asked).await {
            Ok(found) => committed = found,
            Err(ConsumerError::Client(error)) if error.is_retriable() => return Err(error),
            Err(error) => {
                for one in unknown.iter().filter(|one| asked.contains(&one.at)) {
                    fault(inner, one, error.clone()).await;
                }
                return Ok(());
            }
        }
    }

    let mut to_find: Vec<(Unknown, OffsetSpec)> = Vec::new();
    for one in unknown {
        match (one.start, committed.get(&one.at)) {
            (Start::Committed, Some(found)) => {
                let position = Position {
                    offset: found.offset,
                    epoch: found.leader_epoch,
                };
                found_at(inner, &one, position, true).await;
            }
            (Start::Find(spec), _) => to_find.push((one, spec)),
            _ => match reset(inner) {
                Some(spec) => to_find.push((one, spec)),
                None => {
                    let error = ConsumerError::NoOffset {
                        partition: one.at.clone(),
                    };
                    fault(inner, &one, error).await;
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

async fn find_offsets(
    inner: &Inner,
    mut to_find: Vec<(Unknown, OffsetSpec)>,
) -> Result<(), ClientError> {
    let mut failed = None;
    while let Some((_, spec)) = to_find.first().cloned() {
        let (same, others): (Vec<_>, Vec<_>) =
            to_find.into_iter().partition(|(_, other)| *other == spec);
        to_find = others;
        let asked: Vec<TopicPartition> = same.iter().map(|(one, _)| one.at.clone()).collect();
        let found = inner
            .client
            .partition_offsets_once(&asked, spec, inner.config.isolation)
            .await?;

        let mut found: BTreeMap<_, _> = found.into_iter().collect();
        for (one, _) in same {
            match found.remove(&one.at) {
                Some(Ok(found)) if found.offset < Offset::ZERO => {
                    // all records are older, so the first one that is not will come at the end
                    to_find.push((one, OffsetSpec::Latest));
                }
                Some(Ok(found)) => {
                    let position = Position {
                        offset: found.offset,
                        epoch: found.leader_epoch,
                    };
                    found_at(inner, &one, position, false).await;
                }
                Some(Err(error)) if error.is_retriable() => {
                    if error.is_stale_metadata() {
                        inner.client.mark_stale(&one.at.topic).await;
                    }
                    failed = Some(error);
                }
                Some(Err(error)) => fault(inner, &one, error.into()).await,
                None => {
                    failed = Some(ClientError::Incomplete(format!(
                        "listing offsets of {}",
                        one.at
                    )))
                }
            }
        }
    }

    failed.map_or(Ok(()), Err)
}

async fn found_at(inner: &Inner, one: &Unknown, position: Position, is_committed: bool) {
    inner
        .inbox
        .with(|inbox| {
            if is_committed {
                inbox.committed(&one.at, position);
            }
            inbox.found(&one.at, one.stamp, position);
        })
        .await;

    inner.progress.raise();
}

async fn fault(inner: &Inner, one: &Unknown, error: ConsumerError) {
    let now = inner.client.runtime.clock.now();
    inner
        .inbox
        .with(|inbox| inbox.fault(&one.at, one.stamp, error, now))
        .await;
    inner.available.notify_one();
}

/// The committed offsets of these partitions. Asks once.
pub(super) async fn committed(
    inner: &Inner,
    partitions: &BTreeSet<TopicPartition>,
) -> Result<CommittedOffsets, ConsumerError> {
    Ok(ask_committed(&inner.client, inner.config.check_group()?, partitions).await?)
}

/// The stable offsets of `group` in these partitions. Asks once.
pub(crate) async fn ask_committed(
    client: &Client,
    group: &str,
    partitions: &BTreeSet<TopicPartition>,
) -> Result<CommittedOffsets, ClientError> {
    let answer = async {
        let connection = client.coordinator(group).await?;
        let version = connection
            .versions()
            .pick_up_to::<OffsetFetchRequest>(LAST_WITH_NAMES)?;
        let reply = connection
            .call_at(version, &request(group, partitions, version))
            .await?;
        read(group, &reply, version)
    };
    let answer = answer.await;
    if let Err(error) = &answer {
        client.coordinator_failed(group, error).await;
    }

    answer
}

fn request(group: &str, partitions: &BTreeSet<TopicPartition>, version: i16) -> OffsetFetchRequest {
    let mut topics: BTreeMap<Str, Vec<i32>> = BTreeMap::new();
    for at in partitions {
        topics
            .entry(Str::from(&at.topic))
            .or_default()
            .push(at.partition.get());
    }

    let require_stable = version >= STABLE_SINCE;
    if version < SEVERAL_GROUPS_SINCE {
        let topic = |(name, partition_indexes)| OffsetFetchRequestTopic {
            name,
            partition_indexes,
            ..OffsetFetchRequestTopic::default()
        };
        let topics = Some(topics.into_iter().map(topic).collect());
        return OffsetFetchRequest {
            group_id: Str::copy_from(group),
            topics,
            require_stable,
            ..OffsetFetchRequest::default()
        };
    }

    let topic = |(name, partition_indexes)| OffsetFetchRequestTopics {
        name,
        partition_indexes,
        ..OffsetFetchRequestTopics::default()
    };
    let topics = Some(topics.into_iter().map(topic).collect());
    let group = OffsetFetchRequestGroup {
        group_id: Str::copy_from(group),
        topics,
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
    let mut add =
        |topic: &str, index: i32, offset: i64, epoch: i32, metadata: &Option<Str>, code: i16| {
            if code != 0 {
                return Err(ClientError::api(what(), code));
            }
            let Some(topic) = TopicName::new(topic).ok().filter(|_| offset >= 0) else {
                return Ok(());
            };

            let metadata = metadata
                .as_ref()
                .map(|text| text.to_string())
                .unwrap_or_default();
            let offset = CommittedOffset {
                offset: Offset(offset),
                leader_epoch: LeaderEpoch(epoch),
                metadata,
            };

            found.insert(
                TopicPartition {
                    topic,
                    partition: PartitionIndex(index),
                },
                offset,
            );

            Ok(())
        };

    if version < SEVERAL_GROUPS_SINCE {
        if reply.error_code != 0 {
            return Err(ClientError::api(what(), reply.error_code));
        }

        for topic in &reply.topics {
            for one in &topic.partitions {
                let epoch = one.committed_leader_epoch;
                add(
                    &topic.name,
                    one.partition_index,
                    one.committed_offset,
                    epoch,
                    &one.metadata,
                    one.error_code,
                )?;
            }
        }

        return Ok(found);
    }

    let answer = reply
        .groups
        .iter()
        .find(|answer| *answer.group_id == *group);
    let answer = answer.ok_or_else(|| ClientError::Incomplete(what()))?;
    if answer.error_code != 0 {
        return Err(ClientError::api(what(), answer.error_code));
    }

    for topic in &answer.topics {
        for one in &topic.partitions {
            let epoch = one.committed_leader_epoch;
            add(
                &topic.name,
                one.partition_index,
                one.committed_offset,
                epoch,
                &one.metadata,
                one.error_code,
            )?;
        }
    }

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
        for (one, leader) in wanted {
            inner
                .inbox
                .with(|inbox| inbox.checked(&one.at, one.stamp, leader.epoch))
                .await;
        }
        return Ok(());
    }

    let partition = |(one, leader): &(Wanted, Leader)| OffsetForLeaderPartition {
        partition: one.at.partition.get(),
        current_leader_epoch: leader.epoch.get(),
        leader_epoch: one.from.epoch.get(),
        ..Default::default()
    };
    let topic = |of: &[(Wanted, Leader)]| OffsetForLeaderTopic {
        topic: Str::from(&of[0].0.at.topic),
        partitions: of.iter().map(partition).collect(),
        ..Default::default()
    };
    let topics = wanted
        .chunk_by(|(one, _), (next, _)| one.at.topic == next.at.topic)
        .map(topic)
        .collect();
    let request = OffsetForLeaderEpochRequest {
        replica_id: -1,
        topics,
        ..Default::default()
    };
    let reply = connection.call(&request).await?;

    let mut failed = None;
    for (one, leader) in wanted {
        let topic = reply
            .topics
            .iter()
            .find(|topic| *topic.topic == *one.at.topic.as_str());
        let end = topic.and_then(|topic| {
            topic
                .partitions
                .iter()
                .find(|end| end.partition == one.at.partition.get())
        });

        match end {
            Some(end) if end.error_code == 0 => {
                let end = Position {
                    offset: Offset(end.end_offset),
                    epoch: LeaderEpoch(end.leader_epoch),
                };
                judge(inner, one, leader.epoch, end).await;
            }
            Some(end) => {
                let error = ClientError::api(
                    format!("checking the position in {}", one.at),
                    end.error_code,
                );
                if error.is_stale_metadata() {
                    inner.client.mark_stale(&one.at.topic).await;
                }
                failed = Some(error);
            }
            None => {
                failed = Some(ClientError::Incomplete(format!(
                    "checking the position in {}",
                    one.at
                )))
            }
        }
    }

    failed.map_or(Ok(()), Err)
}

/// Compares the position of `one` with the `end` of its epoch at the leader.
async fn judge(inner: &Inner, one: &Wanted, leader_epoch: LeaderEpoch, end: Position) {
    // a broker that knows no epochs, because the records are old, does not know of a truncation
    // either
    let is_known = end.offset >= Offset::ZERO && end.epoch.get() >= 0;
    if !is_known || (end.offset >= one.from.offset && end.epoch >= one.from.epoch) {
        return inner
            .inbox
            .with(|inbox| inbox.checked(&one.at, one.stamp, leader_epoch))
            .await;
    }

    sometimes!(
        "a consumer finds that records that it has read were truncated",
        true
    );
    tracing::warn!(
        "{} was truncated at offset {}, and this consumer has read up to {}",
        one.at,
        end.offset,
        one.from.offset
    );

    let now = inner.client.runtime.clock.now();
    let is_none = inner.config.offset_reset == OffsetReset::None;
    inner
        .inbox
        .with(|inbox| {
            let offset = end.offset.min(one.from.offset);
            if is_none {
                let error = ConsumerError::Truncated {
                    partition: one.at.clone(),
                    offset,
                };
                inbox.fault(&one.at, one.stamp, error, now);
            } else {
                inbox.truncated(
                    &one.at,
                    one.stamp,
                    Position {
                        offset,
                        epoch: end.epoch,
                    },
                );
            }
        })
        .await;

    inner.available.notify_one();
    inner.progress.raise();
}
