//! FetchSnapshot: versions 0 and 1 (KIP-630, KIP-853).

use bytes::Bytes;
use milena_quorum::{Body, FetchSnapshotRequest, ReplicaKey, Request, SnapshotId};
use milena_types::{ErrorCode, LeaderEpoch, NodeId, Offset, Uuid};
use milena_wire::messages::fetch_snapshot_request::{self, FetchSnapshotRequest as WireRequest};
use milena_wire::messages::fetch_snapshot_response::{
    self, FetchSnapshotResponse as WireResponse, LeaderIdAndEpoch,
};
use milena_wire::{Records, Str};

use super::{
    Context, PARTITION, ResponseError, check_partition, check_top_level, leader_id, only, take_only,
};
use crate::names::TOPIC;
use crate::peers::Reply;

/// The first version with directory ids and endpoints (KIP-853).
const KEYS_SINCE: i16 = 1;

/// Converts the core's request. The response may have up to `max_bytes` of the snapshot.
pub fn request_to_wire(
    context: Context,
    version: i16,
    request: &FetchSnapshotRequest,
    max_bytes: i32,
) -> WireRequest {
    let snapshot_id = fetch_snapshot_request::SnapshotId {
        end_offset: request.id.end.get(),
        epoch: request.id.epoch.get(),
        ..Default::default()
    };

    let partition = fetch_snapshot_request::PartitionSnapshot {
        partition: PARTITION,
        current_leader_epoch: request.epoch.get(),
        snapshot_id,
        // No file is that large.
        position: i64::try_from(request.position).unwrap_or(i64::MAX),
        replica_directory_id: if version < KEYS_SINCE {
            Uuid::ZERO
        } else {
            request.replica.directory
        },
        ..Default::default()
    };

    let topic = fetch_snapshot_request::TopicSnapshot {
        name: Str::from(TOPIC),
        partitions: vec![partition],
        ..Default::default()
    };

    WireRequest {
        cluster_id: context.cluster_id(),
        replica_id: request.replica.id.get(),
        max_bytes,
        topics: vec![topic],
        ..Default::default()
    }
}

/// Converts a request for the core. Fails if the core must not see it.
pub fn request_from_wire(context: Context, request: &WireRequest) -> Result<Request, ErrorCode> {
    context.check_cluster(request.cluster_id.as_ref())?;
    let topic = only(&request.topics).ok_or(ErrorCode::InvalidRequest)?;
    let partition = only(&topic.partitions).ok_or(ErrorCode::InvalidRequest)?;
    check_partition(&topic.name, partition.partition)
        .map_err(|_| ErrorCode::UnknownTopicOrPartition)?;

    let replica = ReplicaKey {
        id: NodeId(request.replica_id),
        directory: partition.replica_directory_id,
    };

    let snapshot = &partition.snapshot_id;
    Ok(Request::FetchSnapshot(FetchSnapshotRequest {
        replica,
        epoch: LeaderEpoch(partition.current_leader_epoch),
        id: SnapshotId {
            end: Offset(snapshot.end_offset),
            epoch: LeaderEpoch(snapshot.epoch),
        },
        position: u64::try_from(partition.position).map_err(|_| ErrorCode::PositionOutOfRange)?,
    }))
}

/// Converts the core's response, with the snapshot chunk.
pub fn response_to_wire(context: Context, version: i16, reply: Reply) -> WireResponse {
    let Reply { response, records } = reply;
    let mut partition = fetch_snapshot_response::PartitionSnapshot {
        index: PARTITION,
        error_code: response.error.code(),
        current_leader: LeaderIdAndEpoch {
            leader_id: leader_id(response.leader),
            leader_epoch: response.epoch.get(),
            ..Default::default()
        },
        ..Default::default()
    };

    if let Body::FetchSnapshot {
        id, size, position, ..
    } = response.body
        && !response.error.is_error()
    {
        partition.snapshot_id = fetch_snapshot_response::SnapshotId {
            end_offset: id.end.get(),
            epoch: id.epoch.get(),
            ..Default::default()
        };
        partition.size = i64::try_from(size).unwrap_or(i64::MAX);
        partition.position = i64::try_from(position).unwrap_or(i64::MAX);
        partition.unaligned_records = Records::from(records);
    }

    let topic = fetch_snapshot_response::TopicSnapshot {
        name: Str::from(TOPIC),
        partitions: vec![partition],
        ..Default::default()
    };
    let node_endpoints = context.endpoints_to_wire(&response, version >= KEYS_SINCE);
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
    response: WireResponse,
) -> Result<Reply, ResponseError> {
    check_top_level(response.error_code)?;
    let topic = take_only(response.topics)?;
    let partition = take_only(topic.partitions)?;
    let records: Bytes = partition
        .unaligned_records
        .into_bytes()
        .ok_or(ResponseError::Invalid("it has no bytes"))?;

    let snapshot = &partition.snapshot_id;
    let unsigned = |number: i64| {
        u64::try_from(number).map_err(|_| ResponseError::Invalid("a size or position is negative"))
    };
    let body = Body::FetchSnapshot {
        id: SnapshotId {
            end: Offset(snapshot.end_offset),
            epoch: LeaderEpoch(snapshot.epoch),
        },
        size: unsigned(partition.size)?,
        position: unsigned(partition.position)?,
        bytes: records.len() as u64,
    };

    let current = &partition.current_leader;
    let response = context.response(
        partition.error_code,
        current.leader_epoch,
        current.leader_id,
        &response.node_endpoints,
        body,
    );
    Ok(Reply { response, records })
}
