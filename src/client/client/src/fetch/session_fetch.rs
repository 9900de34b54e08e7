//! One request of an incremental fetch session (KIP-227), for readers of many partitions.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_rpc::{FetchSession, RpcClient, SessionRequest, forgotten_topics};
use milena_types::{
    ErrorCode, Isolation, LeaderEpoch, Offset, TopicId, TopicIdPartition, TopicPartition,
};
use milena_wire::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use milena_wire::messages::fetch_response::FetchResponse;
use milena_wire::{Str, TOPIC_IDS_SINCE};

use crate::{ClientError, FetchOptions};

/// A partition with its topic id, which is zero if the brokers do not support topic ids.
pub(crate) type Key = (TopicId, TopicPartition);

/// The partitions that a broker remembers for a reader.
#[derive(Default)]
pub(crate) struct Session {
    remembered: FetchSession<Key, FetchPosition>,
    whole_requests: usize,
}

impl Session {
    /// A broker fills its answer in the order of a whole request, and takes turns only within a session.
    /// If it keeps forgetting the session, the first partition would starve the others.
    fn take_turns(&mut self, request: &mut SessionRequest<Key, FetchPosition>) {
        if request.is_whole() && !request.wanted.is_empty() {
            let first = self.whole_requests % request.wanted.len();
            request.wanted.rotate_left(first);
            self.whole_requests += 1;
        }
    }
}

/// The fetch position of a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct FetchPosition {
    pub(crate) from: Offset,
    pub(crate) leader_epoch: LeaderEpoch,
}

/// The limits of a fetch request.
#[derive(Clone, Debug)]
pub(crate) struct FetchLimits {
    pub(crate) max_wait: Duration,
    pub(crate) min_bytes: i32,
    pub(crate) max_bytes: i32,
    pub(crate) partition_max_bytes: i32,
    pub(crate) isolation: Isolation,
    /// The reader's rack, if brokers may redirect it to a follower there; otherwise empty.
    pub(crate) rack: String,
}

impl From<&FetchOptions> for FetchLimits {
    fn from(options: &FetchOptions) -> FetchLimits {
        FetchLimits {
            max_wait: options.max_wait,
            min_bytes: options.min_bytes,
            max_bytes: options.max_bytes,
            partition_max_bytes: options.max_bytes,
            isolation: options.isolation,
            rack: String::new(),
        }
    }
}

/// Fetches all partitions in `positions`, which the broker of `connection` leads. The response has
/// only those with news. It is empty if the broker has forgotten the session; the next request
/// starts a new one.
pub(crate) async fn fetch(
    connection: &RpcClient,
    session: &mut Session,
    positions: &BTreeMap<Key, FetchPosition>,
    limits: &FetchLimits,
) -> Result<FetchResponse, ClientError> {
    let newest = if positions.keys().any(|(id, _)| id.is_zero()) {
        TOPIC_IDS_SINCE - 1
    } else {
        i16::MAX
    };
    let version = connection.versions().pick_up_to::<FetchRequest>(newest)?;

    let wanted = positions
        .iter()
        .map(|(key, position)| (key.clone(), *position))
        .collect();
    let by_id = version >= TOPIC_IDS_SINCE;
    let mut changes = if by_id {
        session.remembered.next_request(wanted)
    } else {
        SessionRequest::without_session(wanted)
    };
    session.take_turns(&mut changes);
    let reply = connection
        .call_at(version, &request(&changes, limits))
        .await?;

    let error = ErrorCode::from_wire(reply.error_code).unwrap_or(ErrorCode::UnknownServerError);
    if by_id {
        let has_session = session.remembered.handle_response(reply.session_id, error);
        if !has_session {
            return Ok(FetchResponse::default());
        }
    }

    if error.is_error() {
        Err(ClientError::api("fetching partitions", error.code()))
    } else {
        Ok(reply)
    }
}

pub(crate) fn request(
    changes: &SessionRequest<Key, FetchPosition>,
    limits: &FetchLimits,
) -> FetchRequest {
    let mut topics: Vec<FetchTopic> = Vec::new();
    for ((topic_id, topic_partition), position) in &changes.wanted {
        let partition = FetchPartition {
            partition: topic_partition.partition.get(),
            current_leader_epoch: position.leader_epoch.get(),
            fetch_offset: position.from.get(),
            partition_max_bytes: limits.partition_max_bytes,
            ..Default::default()
        };

        match topics.last_mut() {
            Some(last) if last.topic == topic_partition.topic.as_str() => {
                last.partitions.push(partition)
            }
            _ => topics.push(FetchTopic {
                topic: Str::from(&topic_partition.topic),
                topic_id: *topic_id,
                partitions: vec![partition],
                ..Default::default()
            }),
        }
    }

    let forgotten: Vec<TopicIdPartition> = changes
        .forgotten
        .iter()
        .map(|(topic_id, topic_partition)| TopicIdPartition {
            topic_id: *topic_id,
            partition: topic_partition.partition,
        })
        .collect();

    FetchRequest {
        max_wait_ms: i32::try_from(limits.max_wait.as_millis()).unwrap_or(i32::MAX),
        min_bytes: limits.min_bytes,
        max_bytes: limits.max_bytes,
        isolation_level: limits.isolation.code(),
        session_id: changes.id,
        session_epoch: changes.epoch,
        rack_id: Str::copy_from(&limits.rack),
        topics,
        forgotten_topics_data: forgotten_topics(&forgotten),
        ..FetchRequest::default()
    }
}
