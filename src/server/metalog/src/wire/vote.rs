//! Vote: versions 0 to 2 (KIP-595, KIP-853, KIP-996).

use milena_probe::always;
use milena_quorum::{Body, LogEnd, ReplicaKey, Request, Response, VoteRequest};
use milena_types::{ErrorCode, LeaderEpoch, NodeId, Offset, Uuid};
use milena_wire::Str;
use milena_wire::messages::vote_request::{self, VoteRequest as WireRequest};
use milena_wire::messages::vote_response::{self, VoteResponse as WireResponse};

use super::{
    Context, NOT_ONE_PARTITION, PARTITION, ResponseError, check_partition, check_top_level, key,
    leader_id, only,
};
use crate::names::TOPIC;

/// The first version with directory ids and endpoints (KIP-853).
const KEYS_SINCE: i16 = 1;
/// The first version with pre-votes (KIP-996). In an older version, a voter would grant a real
/// vote.
pub const PRE_VOTE_SINCE: i16 = 2;

/// Converts the core's request. Pre-votes need [`PRE_VOTE_SINCE`].
pub fn request_to_wire(context: Context, version: i16, request: &VoteRequest) -> WireRequest {
    always!(
        !request.pre_vote || version >= PRE_VOTE_SINCE,
        "an older voter would grant a real vote"
    );

    let has_keys = version >= KEYS_SINCE;
    let voter = if has_keys { request.voter } else { None };
    let partition = vote_request::PartitionData {
        partition_index: PARTITION,
        replica_epoch: request.epoch.get(),
        replica_id: request.candidate.id.get(),
        replica_directory_id: if has_keys {
            request.candidate.directory
        } else {
            Uuid::ZERO
        },
        voter_directory_id: voter.map(|voter| voter.directory).unwrap_or_default(),
        last_offset_epoch: request.log.epoch.get(),
        last_offset: request.log.end.get(),
        pre_vote: request.pre_vote,
        ..Default::default()
    };

    let topic = vote_request::TopicData {
        topic_name: Str::from(TOPIC),
        partitions: vec![partition],
        ..Default::default()
    };
    WireRequest {
        cluster_id: context.cluster_id(),
        voter_id: leader_id(voter.map(|voter| voter.id)),
        topics: vec![topic],
        ..Default::default()
    }
}

/// Converts a request for the core. Fails if the core must not see it.
pub fn request_from_wire(context: Context, request: &WireRequest) -> Result<Request, ErrorCode> {
    context.check_cluster(request.cluster_id.as_ref())?;
    let topic = only(&request.topics).ok_or(ErrorCode::InvalidRequest)?;
    let partition = only(&topic.partitions).ok_or(ErrorCode::InvalidRequest)?;
    check_partition(&topic.topic_name, partition.partition_index)?;

    let candidate = ReplicaKey {
        id: NodeId(partition.replica_id),
        directory: partition.replica_directory_id,
    };

    Ok(Request::Vote(VoteRequest {
        voter: key(request.voter_id, partition.voter_directory_id),
        candidate,
        epoch: LeaderEpoch(partition.replica_epoch),
        log: LogEnd {
            end: Offset(partition.last_offset),
            epoch: LeaderEpoch(partition.last_offset_epoch),
        },
        pre_vote: partition.pre_vote,
    }))
}

/// Converts the core's response.
pub fn response_to_wire(context: Context, version: i16, response: &Response) -> WireResponse {
    let partition = vote_response::PartitionData {
        partition_index: PARTITION,
        error_code: response.error.code(),
        leader_id: leader_id(response.leader),
        leader_epoch: response.epoch.get(),
        vote_granted: response.body == Body::Vote { granted: true } && !response.error.is_error(),
        ..Default::default()
    };

    let topic = vote_response::TopicData {
        topic_name: Str::from(TOPIC),
        partitions: vec![partition],
        ..Default::default()
    };
    let node_endpoints = context.endpoints_to_wire(response, version >= KEYS_SINCE);
    WireResponse {
        topics: vec![topic],
        node_endpoints,
        ..Default::default()
    }
}

/// The response to a request that the core did not see.
pub fn error_response(error: ErrorCode) -> WireResponse {
    WireResponse {
        error_code: error.code(),
        ..Default::default()
    }
}

/// Converts a response for the core.
pub fn response_from_wire(
    context: Context,
    response: &WireResponse,
) -> Result<Response, ResponseError> {
    check_top_level(response.error_code)?;
    let partition = only(&response.topics).and_then(|topic| only(&topic.partitions));
    let partition = partition.ok_or(NOT_ONE_PARTITION)?;

    let body = Body::Vote {
        granted: partition.vote_granted,
    };
    Ok(context.response(
        partition.error_code,
        partition.leader_epoch,
        partition.leader_id,
        &response.node_endpoints,
        body,
    ))
}
