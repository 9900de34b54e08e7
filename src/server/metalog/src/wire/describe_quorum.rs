//! DescribeQuorum (KIP-595, KIP-836, KIP-853): the state of all replicas, as the leader knows it.
//! The core uses the monotonic clock; the response has wall-clock timestamps.

use milena_machine::Now;
use milena_quorum::ReplicaProgress;
use milena_types::{DirectoryId, ErrorCode, Instant};
use milena_wire::Str;
use milena_wire::messages::describe_quorum_request::DescribeQuorumRequest;
use milena_wire::messages::describe_quorum_response::{
    DescribeQuorumResponse, Node, PartitionData, ReplicaState, TopicData,
};

use super::endpoints::listeners_to_wire;
use super::{PARTITION, check_partition, only};
use crate::names::TOPIC;
use crate::peers::QuorumDescription;

/// The first version with directory ids and nodes (KIP-853).
const KEYS_SINCE: i16 = 2;

/// Checks that the request is for the metadata partition only.
pub fn check_request(request: &DescribeQuorumRequest) -> Result<(), ErrorCode> {
    let topic = only(&request.topics).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let partition = only(&topic.partitions).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    check_partition(&topic.topic_name, partition.partition_index)
        .map_err(|_| ErrorCode::UnknownTopicOrPartition)
}

/// Converts a description for `version`.
pub fn response_to_wire(
    described: &QuorumDescription,
    leader: i32,
    version: i16,
) -> DescribeQuorumResponse {
    let QuorumDescription {
        description,
        voters,
        at,
    } = described;

    let has_keys = version >= KEYS_SINCE;
    let state = |replica: &ReplicaProgress| ReplicaState {
        replica_id: replica.key.id.get(),
        replica_directory_id: if has_keys {
            replica.key.directory
        } else {
            DirectoryId::ZERO
        },
        log_end_offset: replica.end.map_or(-1, |end| end.get()),
        last_fetch_timestamp: replica.fetched_at.map_or(-1, |then| wall(*at, then)),
        last_caught_up_timestamp: replica.caught_up_at.map_or(-1, |then| wall(*at, then)),
        ..Default::default()
    };

    let partition = PartitionData {
        partition_index: PARTITION,
        leader_id: leader,
        leader_epoch: description.epoch.get(),
        high_watermark: description
            .high_watermark
            .map_or(-1, |watermark| watermark.offset().get()),
        current_voters: description.voters.iter().map(state).collect(),
        observers: description.observers.iter().map(state).collect(),
        ..Default::default()
    };

    let mut nodes = Vec::new();
    if has_keys {
        for voter in voters.iter() {
            nodes.push(Node {
                node_id: voter.key.id.get(),
                listeners: listeners_to_wire(&voter.endpoints),
                ..Default::default()
            });
        }
    }

    let topic = TopicData {
        topic_name: Str::from(TOPIC),
        partitions: vec![partition],
        ..Default::default()
    };
    DescribeQuorumResponse {
        topics: vec![topic],
        nodes,
        ..Default::default()
    }
}

/// An error for each requested partition, as in Kafka.
pub fn error_response(request: &DescribeQuorumRequest, error: ErrorCode) -> DescribeQuorumResponse {
    let mut topics = Vec::new();
    for topic in &request.topics {
        let partitions = topic.partitions.iter().map(|partition| PartitionData {
            partition_index: partition.partition_index,
            error_code: error.code(),
            ..Default::default()
        });
        topics.push(TopicData {
            topic_name: topic.topic_name.detached(),
            partitions: partitions.collect(),
            ..Default::default()
        });
    }

    DescribeQuorumResponse {
        topics,
        ..Default::default()
    }
}

/// The wall-clock time of `then`. `now` is the current time on both clocks.
fn wall(now: Now, then: Instant) -> i64 {
    let ago = i64::try_from(now.monotonic.since(then).as_millis()).unwrap_or(i64::MAX);
    now.wall.get().saturating_sub(ago)
}
