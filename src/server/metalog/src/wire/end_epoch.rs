//! EndQuorumEpoch: versions 0 and 1 (KIP-595, KIP-853).

use milena_quorum::{Body, EndQuorumEpochRequest, ReplicaKey, Request, Response};
use milena_types::{ErrorCode, LeaderEpoch, NodeId, Uuid};
use milena_wire::Str;
use milena_wire::messages::end_quorum_epoch_request::{
    self, EndQuorumEpochRequest as WireRequest, LeaderEndpoint, ReplicaInfo,
};
use milena_wire::messages::end_quorum_epoch_response;

use super::endpoints::WireListener;
use super::epoch_responses::epoch_responses;
use super::{
    Context, NOT_ONE_PARTITION, PARTITION, ResponseError, check_partition, check_top_level,
    common_fields, leader_id, only,
};
use crate::names::TOPIC;

/// The first version with directory ids and endpoints (KIP-853).
const KEYS_SINCE: i16 = 1;

/// Converts the core's request.
pub fn request_to_wire(
    context: Context,
    version: i16,
    request: &EndQuorumEpochRequest,
) -> WireRequest {
    let has_keys = version >= KEYS_SINCE;
    let candidate = |key: &ReplicaKey| ReplicaInfo {
        candidate_id: key.id.get(),
        candidate_directory_id: key.directory,
        ..Default::default()
    };

    let partition = end_quorum_epoch_request::PartitionData {
        partition_index: PARTITION,
        leader_id: request.leader.get(),
        leader_epoch: request.epoch.get(),
        preferred_successors: request
            .preferred
            .iter()
            .filter(|_| !has_keys)
            .map(|key| key.id.get())
            .collect(),
        preferred_candidates: request
            .preferred
            .iter()
            .filter(|_| has_keys)
            .map(candidate)
            .collect(),
        ..Default::default()
    };

    let topic = end_quorum_epoch_request::TopicData {
        topic_name: Str::from(TOPIC),
        partitions: vec![partition],
        ..Default::default()
    };

    WireRequest {
        cluster_id: context.cluster_id(),
        topics: vec![topic],
        leader_endpoints: request
            .endpoints
            .iter()
            .filter(|_| has_keys)
            .map(LeaderEndpoint::from_endpoint)
            .collect(),
        ..Default::default()
    }
}

/// Converts a request for the core. Fails if the core must not see it.
pub fn request_from_wire(context: Context, request: &WireRequest) -> Result<Request, ErrorCode> {
    context.check_cluster(request.cluster_id.as_ref())?;
    let topic = only(&request.topics).ok_or(ErrorCode::InvalidRequest)?;
    let partition = only(&topic.partitions).ok_or(ErrorCode::InvalidRequest)?;
    check_partition(&topic.topic_name, partition.partition_index)?;

    // version 1 has directory ids
    let by_id = partition
        .preferred_successors
        .iter()
        .map(|id| (*id, Uuid::ZERO));
    let by_key = partition.preferred_candidates.iter();
    let by_key = by_key.map(|info| (info.candidate_id, info.candidate_directory_id));
    let preferred: Vec<(i32, Uuid)> = if partition.preferred_candidates.is_empty() {
        by_id.collect()
    } else {
        by_key.collect()
    };
    let preferred = preferred.into_iter().map(|(id, directory)| ReplicaKey {
        id: NodeId(id),
        directory,
    });

    Ok(Request::EndQuorumEpoch(EndQuorumEpochRequest {
        epoch: LeaderEpoch(partition.leader_epoch),
        leader: NodeId(partition.leader_id),
        preferred: preferred.collect(),
        endpoints: request
            .leader_endpoints
            .iter()
            .map(LeaderEndpoint::to_endpoint)
            .collect(),
    }))
}

epoch_responses!(
    end_quorum_epoch_response,
    EndQuorumEpochResponse,
    Body::EndQuorumEpoch
);
