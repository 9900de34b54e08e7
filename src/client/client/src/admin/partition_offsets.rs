//! Looks up offsets of many partitions, with one request for each leader.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use milena_runtime::BoxFuture;
use milena_types::{
    ErrorCode, Isolation, LeaderEpoch, NodeId, Offset, PartitionIndex, Timestamp, TopicName,
    TopicPartition,
};
use milena_wire::Str;
use milena_wire::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};

use crate::metadata::Leader;
use crate::{Client, ClientError, OffsetAt, OffsetSpec};

/// The maximum number of partitions in a request, so that a broker answers other clients in
/// between.
const PARTITIONS_PER_REQUEST: usize = 2_000;
/// How long to wait for the leader of a partition without one. An election takes less; after that,
/// the partition's replicas are probably offline.
const ELECTION_MAX: Duration = Duration::from_secs(2);

/// A result for each partition.
pub type PerPartition<T> = BTreeMap<TopicPartition, Result<T, ClientError>>;

impl Client {
    /// Looks up the offset that `spec` selects in each partition. Each partition has its own
    /// result, so the offsets of the others are known even if some topic does not exist or some
    /// leader is down.
    pub async fn partition_offsets(
        &self,
        partitions: &BTreeSet<TopicPartition>,
        spec: OffsetSpec,
        isolation: Isolation,
    ) -> Result<PerPartition<OffsetAt>, ClientError> {
        let elected_until = self.runtime.clock.now().after(ELECTION_MAX);
        let mut retry = self.retry("listing offsets");
        let mut left: Vec<TopicPartition> = partitions.iter().cloned().collect();
        let mut found = PerPartition::new();
        while !left.is_empty() {
            let mut last = None;
            match self.partition_offsets_once(&left, spec, isolation).await {
                Err(error) => last = Some(error),
                Ok(answers) => {
                    left.clear();
                    let may_elect = self.runtime.clock.now() < elected_until;

                    for (at, answer) in answers {
                        match answer {
                            Err(error) if is_transient(&error, may_elect) => {
                                self.mark_stale(&at.topic).await;
                                left.push(at);
                                last = Some(error);
                            }
                            answer => drop(found.insert(at, answer)),
                        }
                    }
                }
            }

            let Some(last) = last else { break };
            if let Err(error) = retry.after(last, None).await {
                if found.is_empty() {
                    return Err(error);
                }
                found.extend(left.into_iter().map(|at| (at, Err(error.clone()))));
                break;
            }
        }

        Ok(found)
    }

    pub(crate) async fn partition_offsets_once(
        &self,
        partitions: &[TopicPartition],
        spec: OffsetSpec,
        isolation: Isolation,
    ) -> Result<Vec<(TopicPartition, Result<OffsetAt, ClientError>)>, ClientError> {
        let (mut leaders, unknown) = self.known_leaders(partitions).await;
        let mut missing = BTreeMap::new();
        if !unknown.is_empty() {
            let topics: Vec<TopicName> = unknown.into_iter().collect();
            (_, missing) = self.ask_metadata(Some(&topics), false).await?;
            (leaders, _) = self.known_leaders(partitions).await;
        }

        let mut by_node = BTreeMap::<NodeId, Vec<_>>::new();
        let mut answers = Vec::new();
        for at in partitions {
            match leaders.get(at) {
                Some(leader) => by_node
                    .entry(leader.node)
                    .or_default()
                    .push((at.clone(), *leader)),
                None => {
                    let missing = missing.get(&at.topic).copied();
                    answers.push((at.clone(), Err(self.leaderless(at, missing).await)));
                }
            }
        }

        let mut asked: Vec<BoxFuture<'_, _>> = Vec::new();
        for (node, partitions) in &by_node {
            for partitions in partitions.chunks(PARTITIONS_PER_REQUEST) {
                asked.push(Box::pin(
                    self.ask_leader(*node, partitions, spec, isolation),
                ));
            }
        }

        answers.extend(join_all(asked).await.into_iter().flatten());
        Ok(answers)
    }

    /// Why a partition has no leader. `missing` is the error of its topic.
    async fn leaderless(&self, at: &TopicPartition, missing: Option<ErrorCode>) -> ClientError {
        match missing {
            Some(code) => ClientError::api(format!("asking about topic {}", at.topic), code.code()),
            None => match self.known_leader(at).await {
                Err(error) => error,
                // the metadata became outdated again
                Ok(_) => ClientError::api(what(at), ErrorCode::LeaderNotAvailable.code()),
            },
        }
    }

    /// Asks a leader about its partitions. Each of them gets an answer.
    async fn ask_leader(
        &self,
        node: NodeId,
        partitions: &[(TopicPartition, Leader)],
        spec: OffsetSpec,
        isolation: Isolation,
    ) -> Vec<(TopicPartition, Result<OffsetAt, ClientError>)> {
        let request = request(partitions, spec, isolation, self.config.request_timeout);
        let asked =
            async { Ok::<_, ClientError>(self.connection(node).await?.call(&request).await?) };
        let reply = match asked.await {
            Ok(reply) => reply,
            Err(error) => {
                return partitions
                    .iter()
                    .map(|(at, _)| (at.clone(), Err(error.clone())))
                    .collect();
            }
        };

        let mut found: BTreeMap<(&str, i32), Result<OffsetAt, i16>> = BTreeMap::new();
        for topic in &reply.topics {
            for one in &topic.partitions {
                let offset = OffsetAt {
                    offset: Offset(one.offset),
                    timestamp: Timestamp(one.timestamp),
                    leader_epoch: LeaderEpoch(one.leader_epoch),
                };
                let answer = if one.error_code == 0 {
                    Ok(offset)
                } else {
                    Err(one.error_code)
                };
                found.insert((topic.name.as_str(), one.partition_index), answer);
            }
        }

        let answer = |at: &TopicPartition| {
            let PartitionIndex(index) = at.partition;
            let answer = found.get(&(at.topic.as_str(), index)).copied();
            let answer = answer.ok_or_else(|| ClientError::Incomplete(what(at)))?;
            answer.map_err(|code| ClientError::api(what(at), code))
        };
        partitions
            .iter()
            .map(|(at, _)| (at.clone(), answer(at)))
            .collect()
    }
}

fn what(at: &TopicPartition) -> String {
    format!("listing offsets of {at}")
}

/// Whether to ask again after `error`. For an existing cluster, an unknown topic does not exist.
fn is_transient(error: &ClientError, may_elect: bool) -> bool {
    match error.code() {
        Some(ErrorCode::UnknownTopicOrPartition) => false,
        Some(ErrorCode::LeaderNotAvailable) => may_elect,
        _ => error.is_retriable(),
    }
}

fn request(
    partitions: &[(TopicPartition, Leader)],
    spec: OffsetSpec,
    isolation: Isolation,
    timeout: Duration,
) -> ListOffsetsRequest {
    let partition = |(at, leader): &(TopicPartition, Leader)| ListOffsetsPartition {
        partition_index: at.partition.get(),
        current_leader_epoch: leader.epoch.get(),
        timestamp: spec.to_wire(),
        ..ListOffsetsPartition::default()
    };
    let topic = |partitions: &[(TopicPartition, Leader)]| ListOffsetsTopic {
        name: Str::from(&partitions[0].0.topic),
        partitions: partitions.iter().map(partition).collect(),
        ..Default::default()
    };

    ListOffsetsRequest {
        replica_id: -1,
        isolation_level: isolation.code(),
        topics: partitions
            .chunk_by(|(one, _), (next, _)| one.topic == next.topic)
            .map(topic)
            .collect(),
        timeout_ms: i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX),
        ..ListOffsetsRequest::default()
    }
}
