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
    pub fn partition_offsets<'a>(
        &'a self,
        partitions: &'a BTreeSet<TopicPartition>,
        spec: OffsetSpec,
        isolation: Isolation,
    ) -> BoxFuture<'a, Result<PerPartition<OffsetAt>, ClientError>> {
        Box::pin(async move {
            let election_deadline = self.runtime.clock.now().after(ELECTION_MAX);
            let mut retry = self.retry("listing offsets");
            let mut remaining: Vec<TopicPartition> = partitions.iter().cloned().collect();
            let mut found = PerPartition::new();
            while !remaining.is_empty() {
                let mut last_error = None;
                match self
                    .partition_offsets_once(&remaining, spec, isolation)
                    .await
                {
                    Err(error) => last_error = Some(error),
                    Ok(answers) => {
                        remaining.clear();
                        let may_elect = self.runtime.clock.now() < election_deadline;

                        for (partition, answer) in answers {
                            match answer {
                                Err(error) if is_transient(&error, may_elect) => {
                                    self.mark_stale(&partition.topic).await;
                                    remaining.push(partition);
                                    last_error = Some(error);
                                }
                                answer => {
                                    found.insert(partition, answer);
                                }
                            }
                        }
                    }
                }

                let Some(last_error) = last_error else { break };
                if let Err(error) = retry.after(last_error, None).await {
                    // The retries have ended. The partitions that have an answer keep it.
                    if found.is_empty() {
                        return Err(error);
                    }
                    for partition in remaining {
                        found.insert(partition, Err(error.clone()));
                    }
                    break;
                }
            }

            Ok(found)
        })
    }

    /// Like [`Client::partition_offsets`], but asks each leader once. So a partition has the error
    /// of its leader, also if that is retriable.
    pub async fn partition_offsets_once(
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
        for partition in partitions {
            match leaders.get(partition) {
                Some(leader) => by_node
                    .entry(leader.node)
                    .or_default()
                    .push((partition.clone(), *leader)),
                None => {
                    let missing = missing.get(&partition.topic).copied();
                    answers.push((
                        partition.clone(),
                        Err(self.leaderless(partition, missing).await),
                    ));
                }
            }
        }

        let mut requests: Vec<BoxFuture<'_, _>> = Vec::new();
        for (node, partitions) in &by_node {
            for partitions in partitions.chunks(PARTITIONS_PER_REQUEST) {
                let request = self.ask_leader(*node, partitions, spec, isolation);
                requests.push(Box::pin(request));
            }
        }

        answers.extend(join_all(requests).await.into_iter().flatten());
        Ok(answers)
    }

    /// Why a partition has no leader. `missing` is the error of its topic.
    async fn leaderless(
        &self,
        partition: &TopicPartition,
        missing: Option<ErrorCode>,
    ) -> ClientError {
        match missing {
            Some(code) => ClientError::api(
                format!("asking about topic {}", partition.topic),
                code.code(),
            ),
            None => match self.known_leader(partition).await {
                Err(error) => error,
                // The metadata has become outdated again.
                Ok(_) => ClientError::api(what(partition), ErrorCode::LeaderNotAvailable.code()),
            },
        }
    }

    /// Asks a leader about its partitions. Each of them gets an answer.
    fn ask_leader<'a>(
        &'a self,
        node: NodeId,
        partitions: &'a [(TopicPartition, Leader)],
        spec: OffsetSpec,
        isolation: Isolation,
    ) -> BoxFuture<'a, Vec<(TopicPartition, Result<OffsetAt, ClientError>)>> {
        Box::pin(async move {
            let request = request(partitions, spec, isolation, self.config.request_timeout);
            let attempt =
                async { Ok::<_, ClientError>(self.connection(node).await?.call(&request).await?) };
            let reply = match attempt.await {
                Ok(reply) => reply,
                Err(error) => {
                    return partitions
                        .iter()
                        .map(|(partition, _)| (partition.clone(), Err(error.clone())))
                        .collect();
                }
            };

            let mut found: BTreeMap<(&str, i32), Result<OffsetAt, i16>> = BTreeMap::new();
            for topic in &reply.topics {
                for result in &topic.partitions {
                    let answer = match result.error_code {
                        0 => Ok(OffsetAt {
                            offset: Offset(result.offset),
                            timestamp: Timestamp(result.timestamp),
                            leader_epoch: LeaderEpoch(result.leader_epoch),
                        }),
                        code => Err(code),
                    };
                    found.insert((topic.name.as_str(), result.partition_index), answer);
                }
            }

            let mut answers = Vec::with_capacity(partitions.len());
            for (partition, _) in partitions {
                let PartitionIndex(index) = partition.partition;
                let answer = match found.get(&(partition.topic.as_str(), index)) {
                    Some(Ok(offset)) => Ok(*offset),
                    Some(Err(code)) => Err(ClientError::api(what(partition), *code)),
                    None => Err(ClientError::Incomplete(what(partition))),
                };
                answers.push((partition.clone(), answer));
            }
            answers
        })
    }
}

fn what(partition: &TopicPartition) -> String {
    format!("listing offsets of {partition}")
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
    let mut topics = Vec::new();
    for of_topic in partitions.chunk_by(|(left, _), (right, _)| left.topic == right.topic) {
        let (first, _) = &of_topic[0];
        let partitions = of_topic
            .iter()
            .map(|(partition, leader)| ListOffsetsPartition {
                partition_index: partition.partition.get(),
                current_leader_epoch: leader.epoch.get(),
                timestamp: spec.to_wire(),
                ..ListOffsetsPartition::default()
            });
        topics.push(ListOffsetsTopic {
            name: Str::from(&first.topic),
            partitions: partitions.collect(),
            ..Default::default()
        });
    }

    ListOffsetsRequest {
        replica_id: -1,
        isolation_level: isolation.code(),
        topics,
        timeout_ms: i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX),
        ..ListOffsetsRequest::default()
    }
}
