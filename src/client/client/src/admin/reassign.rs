//! Moves partitions to other brokers and elects preferred leaders (KIP-455, KIP-460).

use milena_types::{ErrorCode, NodeId, PartitionIndex, TopicName, TopicPartition};
use milena_wire::Str;
use milena_wire::messages::alter_partition_reassignments_request::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use milena_wire::messages::alter_partition_reassignments_response::ReassignableTopicResponse;
use milena_wire::messages::elect_leaders_request::{ElectLeadersRequest, TopicPartitions};
use milena_wire::messages::elect_leaders_response::ElectLeadersResponse;
use milena_wire::messages::list_partition_reassignments_request::ListPartitionReassignmentsRequest;
use milena_wire::messages::list_partition_reassignments_response as list_response;

use super::acls::check;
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
        const WHAT: &str = "moving partitions";

        let request = AlterPartitionReassignmentsRequest {
            topics: moves.iter().map(to_wire).collect(),
            ..Default::default()
        };

        self.ask_any(self.retry_change(WHAT), &request, |reply| {
            check(WHAT, reply.error_code, reply.error_message.as_ref())?;
            Ok(rejected(moves, &reply.responses))
        })
        .await
    }

    /// All moves in progress.
    pub async fn reassignments(&self) -> Result<Vec<Reassignment>, ClientError> {
        const WHAT: &str = "asking for moves";

        let request = ListPartitionReassignmentsRequest {
            topics: None,
            ..Default::default()
        };

        self.ask_any(self.retry(WHAT), &request, |reply| {
            check(WHAT, reply.error_code, reply.error_message.as_ref())?;
            Ok(in_progress(&reply.topics))
        })
        .await
    }

    /// Makes the preferred replica of each partition its leader, for `topics` or for all
    /// partitions. With `unclean`, a partition without a leader gets one even if that replica may
    /// lack records. Returns the number of elections.
    pub async fn elect_leaders(
        &self,
        topics: Option<&[TopicPartition]>,
        unclean: bool,
    ) -> Result<usize, ClientError> {
        const WHAT: &str = "electing leaders";

        let topic_partitions = topics.map(|partitions| {
            let requested = partitions.iter().map(|partition| TopicPartitions {
                topic: Str::copy_from(partition.topic.as_str()),
                partitions: vec![partition.partition.get()],
                ..Default::default()
            });
            requested.collect()
        });
        let request = ElectLeadersRequest {
            election_type: i8::from(unclean),
            topic_partitions,
            ..Default::default()
        };

        // Only an error of the whole request is retried, not that of a partition.
        let reply = self
            .ask_any(self.retry_change(WHAT), &request, |reply| {
                check(WHAT, reply.error_code, None)?;
                Ok(reply)
            })
            .await?;
        count_elections(&reply)
    }
}

fn to_wire(Move { partition, to }: &Move) -> ReassignableTopic {
    let replicas = to
        .as_ref()
        .map(|nodes| nodes.iter().map(|node| node.get()).collect());
    ReassignableTopic {
        name: Str::copy_from(partition.topic.as_str()),
        partitions: vec![ReassignablePartition {
            partition_index: partition.partition.get(),
            replicas,
            ..Default::default()
        }],
        ..Default::default()
    }
}

fn in_progress(topics: &[list_response::OngoingTopicReassignment]) -> Vec<Reassignment> {
    let nodes = |ids: &[i32]| ids.iter().copied().map(NodeId).collect();

    let mut reassignments = Vec::new();
    for topic in topics {
        let Ok(name) = TopicName::new(&topic.name) else {
            continue;
        };

        for ongoing in &topic.partitions {
            reassignments.push(Reassignment {
                partition: TopicPartition {
                    topic: name.clone(),
                    partition: PartitionIndex(ongoing.partition_index),
                },
                replicas: nodes(&ongoing.replicas),
                adding: nodes(&ongoing.adding_replicas),
                removing: nodes(&ongoing.removing_replicas),
            });
        }
    }

    reassignments
}

/// The number of partitions that got a new leader. Fails with the first error of a partition.
fn count_elections(reply: &ElectLeadersResponse) -> Result<usize, ClientError> {
    let mut elected = 0;
    for topic in &reply.replica_election_results {
        for result in &topic.partition_result {
            if result.error_code == ErrorCode::ElectionNotNeeded.code() {
                continue;
            }

            let what = format!(
                "electing a leader of {}-{}",
                topic.topic, result.partition_id
            );
            check(&what, result.error_code, result.error_message.as_ref())?;
            elected += 1;
        }
    }

    Ok(elected)
}

/// The errors in `responses`, which may have another order than `moves`.
fn rejected(
    moves: &[Move],
    responses: &[ReassignableTopicResponse],
) -> Vec<(TopicPartition, ClientError)> {
    let mut rejected = Vec::new();
    for Move { partition, .. } in moves {
        let response = responses
            .iter()
            .filter(|response| &*response.name == partition.topic.as_str())
            .flat_map(|response| &response.partitions)
            .find(|response| response.partition_index == partition.partition.get());
        let Some(response) = response else { continue };

        let what = format!("moving {partition}");
        if let Err(error) = check(&what, response.error_code, response.error_message.as_ref()) {
            rejected.push((partition.clone(), error));
        }
    }

    rejected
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
