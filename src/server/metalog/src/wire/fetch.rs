//! Fetch of the metadata partition by another replica: versions 12 to 18 (KIP-595; KIP-516 since
//! 13, KIP-903 since 15, KIP-853 since 17, KIP-1166 since 18). Older versions lack the epoch of the
//! last fetched record.

use bytes::Bytes;
use milena_quorum::{Body, FetchOutcome, FetchRequest, LogEnd, ReplicaKey, Request, SnapshotId};
use milena_types::{ErrorCode, HighWatermark, LeaderEpoch, NodeId, Offset};
use milena_wire::messages::fetch_request::{
    FetchPartition, FetchRequest as WireRequest, FetchTopic,
};
use milena_wire::messages::fetch_response::{
    self, EpochEndOffset, FetchResponse as WireResponse, FetchableTopicResponse, LeaderIdAndEpoch,
    PartitionData,
};
use milena_wire::{Records, Str, TOPIC_IDS_SINCE};

use super::{
    Context, PARTITION, ResponseError, check_partition, check_top_level, leader_id, only, take_only,
};
use crate::names::{TOPIC, TOPIC_ID};
use crate::peers::Reply;

/// The oldest version that a replica can use.
pub const OLDEST: i16 = 12;
/// The first version with a replica state (KIP-903).
const STATE_SINCE: i16 = 15;
/// The first version with the leader's endpoint in the response (KIP-951).
const ENDPOINTS_SINCE: i16 = 16;
/// The first version with the replica's directory id (KIP-853).
const DIRECTORY_SINCE: i16 = 17;
/// The first version with the replica's high watermark (KIP-1166).
const WATERMARK_SINCE: i16 = 18;
/// The high watermark that a replica sends if it does not support KIP-1166.
const NO_WATERMARK: i64 = i64::MAX;

/// How long a fetch waits, and how much it returns.
#[derive(Clone, Copy, Debug)]
pub struct FetchLimits {
    /// The maximum wait for records, in milliseconds. Kafka's controllers use 500.
    pub max_wait_ms: i32,
    /// The maximum size of the batches.
    pub max_bytes: i32,
}

/// Converts the core's request.
pub fn request_to_wire(
    context: Context,
    version: i16,
    request: &FetchRequest,
    limits: FetchLimits,
) -> WireRequest {
    let mut partition = FetchPartition {
        partition: PARTITION,
        current_leader_epoch: request.epoch.get(),
        fetch_offset: request.log.end.get(),
        last_fetched_epoch: request.log.epoch.get(),
        partition_max_bytes: limits.max_bytes,
        high_watermark: NO_WATERMARK,
        ..Default::default()
    };
    if version >= DIRECTORY_SINCE {
        partition.replica_directory_id = request.replica.directory;
    }
    if version >= WATERMARK_SINCE
        && let Some(known) = request.high_watermark
    {
        partition.high_watermark = known.get();
    }

    let mut topic = FetchTopic {
        partitions: vec![partition],
        ..Default::default()
    };
    if version < TOPIC_IDS_SINCE {
        topic.topic = Str::from(TOPIC);
    } else {
        topic.topic_id = TOPIC_ID;
    }

    let mut fetch = WireRequest {
        cluster_id: context.cluster_id(),
        replica_id: NodeId::NONE.get(),
        max_wait_ms: if request.may_wait {
            limits.max_wait_ms
        } else {
            0
        },
        max_bytes: limits.max_bytes,
        topics: vec![topic],
        ..Default::default()
    };
    if version < STATE_SINCE {
        fetch.replica_id = request.replica.id.get();
    } else {
        fetch.replica_state.replica_id = request.replica.id.get();
    }

    fetch
}

/// Converts a request for the core. Fails if the core must not see it.
pub fn request_from_wire(
    context: Context,
    version: i16,
    request: &WireRequest,
) -> Result<Request, ErrorCode> {
    context.check_cluster(request.cluster_id.as_ref())?;
    let topic = only(&request.topics).ok_or(ErrorCode::InvalidRequest)?;
    let partition = only(&topic.partitions).ok_or(ErrorCode::InvalidRequest)?;

    if version < TOPIC_IDS_SINCE {
        check_partition(&topic.topic, partition.partition)?;
    } else {
        check_partition(TOPIC, partition.partition)?;
        if topic.topic_id != TOPIC_ID {
            return Err(ErrorCode::UnknownTopicId);
        }
    }

    // Older versions lack the last fetched epoch, without which a diverging log goes unnoticed.
    if version < OLDEST || request.max_wait_ms < 0 {
        return Err(ErrorCode::InvalidRequest);
    }

    let id = if version < STATE_SINCE {
        request.replica_id
    } else {
        request.replica_state.replica_id
    };

    let high_watermark = match partition.high_watermark {
        NO_WATERMARK => None,
        known => Some(Offset(known)),
    };

    Ok(Request::Fetch(FetchRequest {
        replica: ReplicaKey {
            id: NodeId(id),
            directory: partition.replica_directory_id,
        },
        epoch: LeaderEpoch(partition.current_leader_epoch),
        log: LogEnd {
            end: Offset(partition.fetch_offset),
            epoch: LeaderEpoch(partition.last_fetched_epoch),
        },
        high_watermark,
        may_wait: request.max_wait_ms > 0,
    }))
}

/// Converts the core's response, with the fetched batches.
pub fn response_to_wire(
    context: Context,
    version: i16,
    reply: Reply,
    log_start: Offset,
) -> WireResponse {
    let Reply { response, records } = reply;
    let (high_watermark, outcome) = match response.body {
        Body::Fetch {
            high_watermark,
            outcome,
        } if !response.error.is_error() => (high_watermark, outcome),
        _ => (None, FetchOutcome::Nothing),
    };

    let high_watermark = high_watermark.map_or(-1, |watermark| watermark.offset().get());
    let mut partition = PartitionData {
        partition_index: PARTITION,
        error_code: response.error.code(),
        high_watermark,
        last_stable_offset: high_watermark,
        log_start_offset: log_start.get(),
        current_leader: LeaderIdAndEpoch {
            leader_id: leader_id(response.leader),
            leader_epoch: response.epoch.get(),
            ..Default::default()
        },
        records: Some(Records::from(records)),
        ..Default::default()
    };

    match outcome {
        FetchOutcome::Nothing | FetchOutcome::Records { .. } => {}
        FetchOutcome::Diverging(LogEnd { end, epoch }) => {
            partition.diverging_epoch = EpochEndOffset {
                epoch: epoch.get(),
                end_offset: end.get(),
                ..Default::default()
            };
        }
        FetchOutcome::Snapshot(SnapshotId { end, epoch }) => {
            partition.snapshot_id = fetch_response::SnapshotId {
                end_offset: end.get(),
                epoch: epoch.get(),
                ..Default::default()
            };
        }
    }

    let mut topic = FetchableTopicResponse {
        partitions: vec![partition],
        ..Default::default()
    };
    if version < TOPIC_IDS_SINCE {
        topic.topic = Str::from(TOPIC);
    } else {
        topic.topic_id = TOPIC_ID;
    }

    let node_endpoints = context.endpoints_to_wire(&response, version >= ENDPOINTS_SINCE);
    WireResponse {
        responses: vec![topic],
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

/// Converts a response for the core. The offsets of its batches are filled in by the driver.
pub fn response_from_wire(
    context: Context,
    response: WireResponse,
) -> Result<Reply, ResponseError> {
    check_top_level(response.error_code)?;
    let topic = take_only(response.responses)?;
    let partition = take_only(topic.partitions)?;

    let records = match partition.records {
        Some(records) => records
            .into_bytes()
            .ok_or(ResponseError::Invalid("it has no records"))?,
        None => Bytes::new(),
    };

    let diverging = &partition.diverging_epoch;
    let snapshot = &partition.snapshot_id;
    let outcome = if diverging.epoch >= 0 && diverging.end_offset >= 0 {
        FetchOutcome::Diverging(LogEnd {
            end: Offset(diverging.end_offset),
            epoch: LeaderEpoch(diverging.epoch),
        })
    } else if diverging.epoch >= 0 || diverging.end_offset >= 0 {
        return Err(ResponseError::Invalid("its diverging epoch is incomplete"));
    } else if snapshot.epoch >= 0 && snapshot.end_offset >= 0 {
        FetchOutcome::Snapshot(SnapshotId {
            end: Offset(snapshot.end_offset),
            epoch: LeaderEpoch(snapshot.epoch),
        })
    } else if snapshot.epoch >= 0 || snapshot.end_offset >= 0 {
        return Err(ResponseError::Invalid("its snapshot id is incomplete"));
    } else if records.is_empty() {
        FetchOutcome::Nothing
    } else {
        FetchOutcome::Records {
            base: Offset::ZERO,
            end: Offset::ZERO,
        }
    };

    let is_known = partition.high_watermark >= 0;
    let high_watermark = is_known.then_some(HighWatermark(Offset(partition.high_watermark)));
    let body = Body::Fetch {
        high_watermark,
        outcome,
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
