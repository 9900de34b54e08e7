//! EndQuorumEpoch: versions 0 and 1 (KIP-595, KIP-853).

use milena_quorum::{Body, EndQuorumEpochRequest, ReplicaKey, Request, Response};
use milena_types::{ErrorCode, LeaderEpoch, NodeId, Uuid};
use milena_wire::Str;
use milena_wire::messages::end_quorum_epoch_request::{
    self, EndQuorumEpochRequest as WireRequest, ReplicaInfo,
};
use milena_wire::messages::end_quorum_epoch_response;

use super::endpoints::{listeners_from_wire, listeners_to_wire};
use super::epoch_responses::epoch_responses;
use super::{
    Context, NOT_ONE_PARTITION, PARTITION, ResponseError, check_partition, check_top_level,
    leader_id, only,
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
    let mut partition = end_quorum_epoch_request::PartitionData {
        partition_index: PARTITION,
        leader_id: request.leader.get(),
        leader_epoch: request.epoch.get(),
        ..Default::default()
    };

    let mut leader_endpoints = Vec::new();
    if version >= KEYS_SINCE {
        leader_endpoints = listeners_to_wire(&request.endpoints);
        for key in &request.preferred {
            partition.preferred_candidates.push(ReplicaInfo {
                candidate_id: key.id.get(),
                candidate_directory_id: key.directory,
                ..Default::default()
            });
        }
    } else {
        partition.preferred_successors = request.preferred.iter().map(|key| key.id.get()).collect();
    }

    let topic = end_quorum_epoch_request::TopicData {
        topic_name: Str::from(TOPIC),
        partitions: vec![partition],
        ..Default::default()
    };

    WireRequest {
        cluster_id: context.cluster_id(),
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

    // Version 1 names the successors with their directory ids, version 0 by node id alone.
    let mut preferred = Vec::new();
    for candidate in &partition.preferred_candidates {
        preferred.push(ReplicaKey {
            id: NodeId(candidate.candidate_id),
            directory: candidate.candidate_directory_id,
        });
    }
    if preferred.is_empty() {
        for &id in &partition.preferred_successors {
            preferred.push(ReplicaKey {
                id: NodeId(id),
                directory: Uuid::ZERO,
            });
        }
    }

    Ok(Request::EndQuorumEpoch(EndQuorumEpochRequest {
        epoch: LeaderEpoch(partition.leader_epoch),
        leader: NodeId(partition.leader_id),
        preferred,
        endpoints: listeners_from_wire(&request.leader_endpoints),
    }))
}

epoch_responses!(
    end_quorum_epoch_response,
    EndQuorumEpochResponse,
    Body::EndQuorumEpoch
);
