//! Moves partitions to other brokers and elects preferred leaders (KIP-455, KIP-460).

use milena_types::{ErrorCode, NodeId, PartitionIndex, TopicName, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::alter_partition_reassignments_request::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use milena_wire::messages::alter_partition_reassignments_response::ReassignableTopicResponse;
use milena_wire::messages::elect_leaders_request::{ElectLeadersRequest, TopicPartitions};
use milena_wire::messages::list_partition_reassignments_request::ListPartitionReassignmentsRequest;

use crate::{Client, ClientError};

/// A move of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    /// The partition.
    pub partition: TopicPartition,
    /// The target brokers, preferred leader first. `None` cancels the move in progress.
    pub to: Option<Vec<NodeId>>,
}

/// A move in progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reassignment {
    /// The partition.
    pub partition: TopicPartition,
    /// All current and future replicas.
    pub replicas: Vec<NodeId>,
    /// The replicas that are being added.
    pub adding: Vec<NodeId>,
    /// The replicas that will be removed at the end.
    pub removing: Vec<NodeId>,
}

impl Client {
    /// Starts or cancels moves, and returns an error for each one that was rejected. Accepted moves
    /// continue in the background, see [`Client::reassignments`]. Repeating this request is
    /// harmless, so it is repeated when its outcome is unknown.
    pub async fn reassign(
        &self,
        moves: &[Move],
    ) -> Result<Vec<(TopicPartition, ClientError)>, ClientError> {
        let topic = |one: &Move| ReassignableTopic {
            name: Str::copy_from(one.partition.topic.as_str()),
            partitions: vec![ReassignablePartition {
                partition_index: one.partition.partition.get(),
                replicas: one
                    .to
                    .as_ref()
                    .map(|to| to.iter().map(|node| node.get()).collect()),
                ..Default::default()
            }],
            ..Default::default()
        };

        let request = AlterPartitionReassignmentsRequest {
            topics: moves.iter().map(topic).collect(),
            ..Default::default()
        };

        let what = "moving partitions";
        let mut retry = self.retry_change(what);
        loop {
            let attempt = async { Ok(self.any_connection().await?.call(&request).await?) };
            let error = match attempt.await {
                Ok(reply) => match to_error(what, reply.error_code, reply.error_message.as_ref()) {
                    None => return Ok(rejected(moves, &reply.responses)),
                    Some(error) => error,
                },
                Err(error) => error,
            };
            retry.after(error, None).await?;
        }
    }

    /// All moves in progress.
    pub async fn reassignments(&self) -> Result<Vec<Reassignment>, ClientError> {
        let request = ListPartitionReassignmentsRequest {
            topics: None,
            ..Default::default()
        };

        let what = "asking for moves";
        let mut retry = self.retry(what);
        loop {
            let attempt = async { Ok(self.any_connection().await?.call(&request).await?) };
            let error = match attempt.await {
                Ok(reply) => match to_error(what, reply.error_code, reply.error_message.as_ref()) {
                    None => {
                        let nodes = |ids: &[i32]| ids.iter().copied().map(NodeId).collect();
                        let mut all = Vec::new();
                        for topic in &reply.topics {
                            let Ok(name) = TopicName::new(&topic.name) else {
                                continue;
                            };

                            all.extend(topic.partitions.iter().map(|one| Reassignment {
                                partition: TopicPartition {
                                    topic: name.clone(),
                                    partition: PartitionIndex(one.partition_index),
                                },
                                replicas: nodes(&one.replicas),
                                adding: nodes(&one.adding_replicas),
                                removing: nodes(&one.removing_replicas),
                            }));
                        }

                        return Ok(all);
                    }
                    Some(error) => error,
                },
                Err(error) => error,
            };
            retry.after(error, None).await?;
        }
    }

    /// Makes the preferred replica of each partition its leader, for `topics` or for all
    /// partitions. With `unclean`, a partition without a leader gets one even if that replica may
    /// lack records. Returns the number of elections.
    pub async fn elect_leaders(
        &self,
        topics: Option<&[TopicPartition]>,
        unclean: bool,
    ) -> Result<usize, ClientError> {
        let named = |one: &TopicPartition| TopicPartitions {
            topic: Str::copy_from(one.topic.as_str()),
            partitions: vec![one.partition.get()],
            ..Default::default()
        };
        let request = ElectLeadersRequest {
            election_type: i8::from(unclean),
            topic_partitions: topics.map(|topics| topics.iter().map(named).collect()),
            ..Default::default()
        };

        let what = "electing leaders";
        let mut retry = self.retry_change(what);
        loop {
            let attempt = async { Ok(self.any_connection().await?.call(&request).await?) };
            let error = match attempt.await {
                Ok(reply) => match to_error(what, reply.error_code, None) {
                    None => {
                        let mut elected = 0;
                        for (topic, one) in
                            reply.replica_election_results.iter().flat_map(|topic| {
                                topic
                                    .partition_result
                                    .iter()
                                    .map(move |one| (&topic.topic, one))
                            })
                        {
                            if one.error_code == ErrorCode::ElectionNotNeeded.code() {
                                continue;
                            }

                            let what = format!("electing a leader of {topic}-{}", one.partition_id);
                            match to_error(&what, one.error_code, one.error_message.as_ref()) {
                                Some(error) => return Err(error),
                                None => elected += 1,
                            }
                        }

                        return Ok(elected);
                    }
                    Some(error) => error,
                },
                Err(error) => error,
            };
            retry.after(error, None).await?;
        }
    }
}

/// The errors in `responses`, which may have another order than `moves`.
fn rejected(
    moves: &[Move],
    responses: &[ReassignableTopicResponse],
) -> Vec<(TopicPartition, ClientError)> {
    let error = |one: &Move| {
        let TopicPartition { topic, partition } = &one.partition;
        let mut partitions = responses
            .iter()
            .filter(|response| &*response.name == topic.as_str())
            .flat_map(|response| &response.partitions);
        let response = partitions.find(|response| response.partition_index == partition.get())?;
        let what = format!("moving {}", one.partition);
        let error = to_error(&what, response.error_code, response.error_message.as_ref())?;
        Some((one.partition.clone(), error))
    };
    moves.iter().filter_map(error).collect()
}

/// Converts an error code and message to an error; `None` if the code means success.
fn to_error(what: &str, code: i16, message: Option<&Str>) -> Option<ClientError> {
    let code = ErrorCode::from_wire(code).unwrap_or(ErrorCode::UnknownServerError);
    let message = message.map(|text| text.to_string());
    code.is_error().then(|| ClientError::Api {
        what: what.to_owned(),
        code,
        message,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use milena_wire::messages::alter_partition_reassignments_response::ReassignablePartitionResponse;

    #[test]
    fn errors_belong_to_their_partition_in_any_order() {
        let one_move = |topic: &str, partition| Move {
            partition: TopicPartition {
                topic: TopicName::new(topic).expect("a valid name"),
                partition: PartitionIndex(partition),
            },
            to: None,
        };

        let response = |topic: &str, partitions: &[(i32, ErrorCode)]| ReassignableTopicResponse {
            name: Str::copy_from(topic),
            partitions: partitions
                .iter()
                .map(|(index, code)| ReassignablePartitionResponse {
                    partition_index: *index,
                    error_code: code.code(),
                    ..Default::default()
                })
                .collect(),
            ..Default::default()
        };

        let moves = [one_move("a", 0), one_move("b", 0), one_move("a", 1)];
        let none = ErrorCode::None;
        let failed = ErrorCode::NoReassignmentInProgress;
        let responses = [
            response("b", &[(0, none)]),
            response("a", &[(1, failed), (0, none)]),
        ];
        let rejected: Vec<String> = rejected(&moves, &responses)
            .into_iter()
            .map(|(partition, _)| partition.to_string())
            .collect();
        assert_eq!(rejected, ["a-1"]);
    }
}
