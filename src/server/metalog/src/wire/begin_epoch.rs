//! BeginQuorumEpoch: versions 0 and 1 (KIP-595, KIP-853).

use milena_quorum::{BeginQuorumEpochRequest, Body, Request, Response};
use milena_types::{ErrorCode, LeaderEpoch, NodeId};
use milena_wire::Str;
use milena_wire::messages::begin_quorum_epoch_request::{
    self, BeginQuorumEpochRequest as WireRequest,
};
use milena_wire::messages::begin_quorum_epoch_response;

use super::endpoints::{listeners_from_wire, listeners_to_wire};
use super::epoch_responses::epoch_responses;
use super::{
    Context, NOT_ONE_PARTITION, PARTITION, ResponseError, check_partition, check_top_level, key,
    leader_id, only,
};
use crate::names::TOPIC;

/// The first version with directory ids and endpoints (KIP-853).
const KEYS_SINCE: i16 = 1;

/// Converts the core's request.
pub fn request_to_wire(
    context: Context,
    version: i16,
    request: &BeginQuorumEpochRequest,
) -> WireRequest {
    let mut voter = None;
    let mut leader_endpoints = Vec::new();
    if version >= KEYS_SINCE {
        voter = request.voter;
        leader_endpoints = listeners_to_wire(&request.endpoints);
    }

    let partition = begin_quorum_epoch_request::PartitionData {
        partition_index: PARTITION,
        voter_directory_id: voter.map(|voter| voter.directory).unwrap_or_default(),
        leader_id: request.leader.get(),
        leader_epoch: request.epoch.get(),
        ..Default::default()
    };

    let topic = begin_quorum_epoch_request::TopicData {
        topic_name: Str::from(TOPIC),
        partitions: vec![partition],
        ..Default::default()
    };

    WireRequest {
        cluster_id: context.cluster_id(),
        voter_id: leader_id(voter.map(|voter| voter.id)),
        topics: vec![topic],
        leader_endpoints,
        ..Default::default()
    }
}

/// Converts a request for the core. Fails if the core must not see it.
pub fn request_from_wire(context: Context, request: &WireRequest) -> Result<Request, ErrorCode> {
    context.check_cluster(request.cluster_id.as_ref())?;
    let topic = only(&request.topics).ok_or(ErrorCode::InvalidRequest)?;
    let partition = only(&topic.partitions).ok_or(ErrorCode::InvalidRequest)?;
    check_partition(&topic.topic_name, partition.partition_index)?;

    Ok(Request::BeginQuorumEpoch(BeginQuorumEpochRequest {
        voter: key(request.voter_id, partition.voter_directory_id),
        epoch: LeaderEpoch(partition.leader_epoch),
        leader: NodeId(partition.leader_id),
        endpoints: listeners_from_wire(&request.leader_endpoints),
    }))
}

epoch_responses!(
    begin_quorum_epoch_response,
    BeginQuorumEpochResponse,
    Body::BeginQuorumEpoch
);
