//! Commits offsets to the group, one request after another. During a rebalance, the coordinator may
//! refuse a commit that it accepts soon after, so this waits for the end of the rebalance where
//! that helps.

use std::collections::BTreeMap;

use milena_probe::sometimes;
use milena_types::{ErrorCode, PartitionIndex, TopicId, TopicName, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use milena_wire::messages::offset_commit_response::OffsetCommitResponse;

use super::Inner;
use super::inbox::{Selection, UpTo};
use super::membership::{Identity, Standing};
use super::partition::Position;
use super::protocol::NO_GENERATION;
use crate::{ClientError, CommittedOffset, CommittedOffsets, ConsumerError};

/// The last version of OffsetCommit that identifies topics by name.
const LAST_WITH_NAMES: i16 = 9;
/// The maximum number of partitions in a request. The coordinator writes one batch of records for
/// it, which must not exceed the maximum batch size of its topic.
const PARTITIONS_PER_REQUEST: usize = 1_000;

/// What to commit.
pub(super) enum What {
    /// The records that the application has finished with.
    Processed,
    /// The records that the application has got.
    Received,
    /// These offsets.
    Chosen(CommittedOffsets),
}

/// The partitions that were not committed, and why.
type Refused = BTreeMap<TopicPartition, ErrorCode>;

/// Commits, and repeats that until it succeeds or cannot succeed any more.
pub(super) async fn commit(inner: &Inner, what: What) -> Result<(), ConsumerError> {
    let group = inner.config.check_group()?;
    let _order = inner.commit_order.lock().await;
    let is_chosen = matches!(what, What::Chosen(_));
    let is_received = matches!(what, What::Received);
    let up_to = if is_received {
        UpTo::Received
    } else {
        UpTo::Processed
    };

    // If no group assigns the partitions, other consumers may commit the same ones. Then positions
    // that have not changed are committed too.
    let is_alone = inner
        .standing
        .with(|standing| *standing == Standing::Alone)
        .await;
    let selection = if is_alone {
        Selection::All
    } else {
        Selection::Changed
    };

    let mut is_incomplete = false;
    let mut remaining = match what {
        What::Chosen(offsets) => offsets,
        What::Processed | What::Received => {
            let positions = inner
                .inbox
                .with(|inbox| {
                    is_incomplete = inbox.has_lost_positions();
                    inbox.positions_to_commit(up_to, selection)
                })
                .await;
            of_positions(positions)
        }
    };

    let mut retry = inner
        .client
        .retry_change(format!("committing offsets of group {group:?}"));
    loop {
        let standing = inner.standing.with(|standing| standing.clone()).await;
        let wanted = remaining.len();
        let ids = retain_owned(inner, &standing, &mut remaining, is_chosen).await?;
        is_incomplete |= remaining.len() < wanted;

        if remaining.is_empty() {
            // The application takes a success to mean that none of its records comes again.
            if is_incomplete && is_received {
                return Err(membership_lost(group));
            }
            return Ok(());
        }

        let batch: CommittedOffsets = remaining
            .iter()
            .take(PARTITIONS_PER_REQUEST)
            .map(|(partition, offset)| (partition.clone(), offset.clone()))
            .collect();

        let error = match attempt(inner, group, &standing, &batch, &ids).await {
            Err(error) => error,
            Ok(refused) => {
                mark_committed(inner, &batch, &refused).await;
                remaining.retain(|partition, _| {
                    !batch.contains_key(partition) || refused.contains_key(partition)
                });

                // The first refusal decides how to go on. Without one, the next batch follows.
                let Some((partition, code)) = refused.into_iter().next() else {
                    continue;
                };

                let error =
                    ClientError::api(format!("committing an offset of {partition}"), code.code());
                if is_topic_deleted(inner, &partition, code).await {
                    remaining.remove(&partition);
                    if is_chosen {
                        return Err(error.into());
                    }
                    continue;
                }

                error
            }
        };

        match check_fencing(inner, group, &standing, &error).await {
            Fenced::No => {}
            Fenced::Waited => continue,
            Fenced::Out(error) => return Err(error),
        }

        inner.client.coordinator_failed(group, &error).await;
        retry.after(error, None).await?;
    }
}

fn of_positions(positions: BTreeMap<TopicPartition, Position>) -> CommittedOffsets {
    let mut offsets = CommittedOffsets::new();
    for (partition, position) in positions {
        let offset = CommittedOffset {
            leader_epoch: position.epoch,
            ..CommittedOffset::new(position.offset)
        };
        offsets.insert(partition, offset);
    }
    offsets
}

fn membership_lost(group: &str) -> ConsumerError {
    ConsumerError::MembershipLost {
        group: group.to_owned(),
    }
}

/// Removes the partitions that the member does not own from `remaining`, and returns the topic ids.
/// Another member may read those partitions, and its commit must not be replaced. If the
/// application has chosen the offsets, such a partition is an error.
async fn retain_owned(
    inner: &Inner,
    standing: &Standing,
    remaining: &mut CommittedOffsets,
    is_chosen: bool,
) -> Result<BTreeMap<TopicName, TopicId>, ConsumerError> {
    let mut ids = BTreeMap::new();
    let mut missing = None;
    inner
        .inbox
        .with(|inbox| {
            remaining.retain(|topic_partition, _| {
                let id = inbox.topic_id(topic_partition);
                ids.insert(topic_partition.topic.clone(), id.unwrap_or(TopicId::ZERO));
                let is_owned = id.is_some() || *standing == Standing::Alone;
                if !is_owned {
                    missing = Some(topic_partition.clone());
                }
                is_owned
            });
        })
        .await;

    match missing {
        Some(partition) if is_chosen => Err(ConsumerError::NotAssigned { partition }),
        _ => Ok(ids),
    }
}

async fn attempt(
    inner: &Inner,
    group: &str,
    standing: &Standing,
    offsets: &CommittedOffsets,
    ids: &BTreeMap<TopicName, TopicId>,
) -> Result<Refused, ClientError> {
    let identity = match standing {
        Standing::Alone => Identity {
            member_id: String::new(),
            generation: NO_GENERATION,
            instance: None,
        },
        Standing::Member {
            identity: Some(identity),
            ..
        } => identity.clone(),
        Standing::Member { identity: None, .. } => {
            return Err(ClientError::api(
                "committing offsets",
                ErrorCode::UnknownMemberId.code(),
            ));
        }
    };

    let connection = inner.client.coordinator(group).await?;
    let has_ids = offsets
        .keys()
        .all(|partition| !ids[&partition.topic].is_zero());
    let newest = if has_ids { i16::MAX } else { LAST_WITH_NAMES };
    let version = connection
        .versions()
        .pick_up_to::<OffsetCommitRequest>(newest)?;

    let offset_list: Vec<_> = offsets.iter().collect();
    let mut topics = Vec::new();
    for of_topic in offset_list.chunk_by(|(left, _), (right, _)| left.topic == right.topic) {
        let (first, _) = of_topic[0];
        topics.push(OffsetCommitRequestTopic {
            name: Str::from(&first.topic),
            topic_id: ids[&first.topic],
            partitions: of_topic
                .iter()
                .map(|(partition, offset)| partition_to_wire(partition, offset))
                .collect(),
            ..Default::default()
        });
    }

    let request = OffsetCommitRequest {
        group_id: Str::copy_from(group),
        generation_id_or_member_epoch: identity.generation,
        member_id: Str::from(identity.member_id),
        group_instance_id: identity.instance.map(Str::from),
        topics,
        ..OffsetCommitRequest::default()
    };

    let reply = connection.call_at(version, &request).await;
    if reply.is_err() {
        inner
            .inbox
            .with(|inbox| {
                offsets
                    .keys()
                    .for_each(|partition| inbox.commit_unanswered(partition))
            })
            .await;
    }

    refused_partitions(&reply?, offsets, ids, version > LAST_WITH_NAMES)
}

fn partition_to_wire(
    partition: &TopicPartition,
    offset: &CommittedOffset,
) -> OffsetCommitRequestPartition {
    OffsetCommitRequestPartition {
        partition_index: partition.partition.get(),
        committed_offset: offset.offset.get(),
        committed_leader_epoch: offset.leader_epoch.get(),
        committed_metadata: Some(Str::copy_from(&offset.metadata)),
        ..Default::default()
    }
}

/// The partitions with an error. Each partition must have an answer.
fn refused_partitions(
    reply: &OffsetCommitResponse,
    offsets: &CommittedOffsets,
    ids: &BTreeMap<TopicName, TopicId>,
    by_id: bool,
) -> Result<Refused, ClientError> {
    let names: BTreeMap<TopicId, &TopicName> = ids.iter().map(|(name, id)| (*id, name)).collect();
    let mut answers = BTreeMap::new();
    for topic in &reply.topics {
        let name = if by_id {
            names.get(&topic.topic_id).map(|name| name.as_str())
        } else {
            Some(&*topic.name)
        };
        let Some(name) = name else { continue };
        for result in &topic.partitions {
            answers.insert(
                (name, PartitionIndex(result.partition_index)),
                result.error_code,
            );
        }
    }

    let mut refused = Refused::new();
    for partition in offsets.keys() {
        match answers.get(&(partition.topic.as_str(), partition.partition)) {
            Some(0) => {}
            Some(code) => {
                let code = ErrorCode::from_wire(*code).unwrap_or(ErrorCode::UnknownServerError);
                refused.insert(partition.clone(), code);
            }
            None => {
                return Err(ClientError::Incomplete(format!(
                    "committing an offset of {partition}"
                )));
            }
        }
    }

    Ok(refused)
}

/// Tells the inbox which of `offsets` the coordinator has stored.
async fn mark_committed(inner: &Inner, offsets: &CommittedOffsets, refused: &Refused) {
    inner
        .inbox
        .with(|inbox| {
            for (partition, offset) in offsets
                .iter()
                .filter(|(partition, _)| !refused.contains_key(partition))
            {
                let position = Position {
                    offset: offset.offset,
                    epoch: offset.leader_epoch,
                };
                inbox.committed(partition, position);
            }
        })
        .await;
}

/// Whether the topic of a refused partition was deleted. A new topic may only be unknown to the
/// coordinator yet.
async fn is_topic_deleted(inner: &Inner, partition: &TopicPartition, code: ErrorCode) -> bool {
    if !matches!(
        code,
        ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId
    ) {
        return false;
    }

    let topics = [partition.topic.clone()];
    let Ok((reply, missing)) = inner.client.ask_metadata(Some(&topics), false).await else {
        return false;
    };

    let id = inner
        .inbox
        .with(|inbox| inbox.topic_id(partition))
        .await
        .filter(|id| !id.is_zero());
    let is_recreated = reply
        .topics
        .iter()
        .any(|topic| id.is_some_and(|id| id != topic.topic_id));
    let is_deleted = missing.get(&partition.topic) == Some(&ErrorCode::UnknownTopicOrPartition);
    is_deleted || is_recreated
}

/// Whether the coordinator refused a member.
enum Fenced {
    No,
    /// A rebalance was going on. It has ended, so the commit may succeed now.
    Waited,
    /// The consumer is not a member any more.
    Out(ConsumerError),
}

/// Decides what `error` means for a commit that was sent with the standing `sent`. Waits for the
/// end of a rebalance that is going on. Otherwise tells the driver if the coordinator has refused
/// the member.
async fn check_fencing(inner: &Inner, group: &str, sent: &Standing, error: &ClientError) -> Fenced {
    let code = match error.code() {
        Some(
            code @ (ErrorCode::UnknownMemberId
            | ErrorCode::IllegalGeneration
            | ErrorCode::FencedInstanceId
            | ErrorCode::RebalanceInProgress),
        ) => code,
        Some(ErrorCode::StaleMemberEpoch) => return wait_for_new_epoch(inner, group, sent).await,
        _ => return Fenced::No,
    };

    let Standing::Member {
        identity,
        is_settled,
    } = sent
    else {
        return Fenced::No;
    };

    let has_rebalanced = || {
        inner.standing.with_now(|current| {
            let is_rebalancing = matches!(
                current,
                Standing::Member {
                    is_settled: false,
                    ..
                }
            );
            current != sent && !is_rebalancing
        })
    };

    if !is_settled || has_rebalanced() {
        sometimes!("a commit waits for the end of a rebalance", true);
        let waited = inner.client.runtime.timeout(
            inner.client.config.api_timeout,
            inner.progress.until(has_rebalanced),
        );
        if waited.await.is_ok() {
            return Fenced::Waited;
        }
    }

    if let Some(identity) = identity {
        inner
            .control
            .with(|control| control.refused = Some((identity.generation, code)))
            .await;
        inner.changed.notify_one();
    }

    match code {
        // The coordinator waits for the other members. This one is still in the group.
        ErrorCode::RebalanceInProgress => Fenced::No,
        _ => Fenced::Out(membership_lost(group)),
    }
}

/// The coordinator of a consumer group has raised the member's epoch. The next heartbeat brings the
/// new one.
async fn wait_for_new_epoch(inner: &Inner, group: &str, sent: &Standing) -> Fenced {
    let Standing::Member {
        identity: Some(identity),
        ..
    } = sent
    else {
        return Fenced::No;
    };

    let refused = (identity.generation, ErrorCode::StaleMemberEpoch);
    inner
        .control
        .with(|control| control.refused = Some(refused))
        .await;
    inner.changed.notify_one();

    let changed = inner
        .progress
        .until(|| inner.standing.with_now(|current| current != sent));
    let timeout = inner.client.config.api_timeout;
    let waited = inner.client.runtime.timeout(timeout, changed).await;
    if waited.is_err() {
        return Fenced::No;
    }

    let is_member = inner
        .standing
        .with(|current| {
            matches!(
                current,
                Standing::Member {
                    identity: Some(_),
                    ..
                }
            )
        })
        .await;
    if is_member {
        Fenced::Waited
    } else {
        Fenced::Out(membership_lost(group))
    }
}
