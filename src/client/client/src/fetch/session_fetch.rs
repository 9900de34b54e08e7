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
pub(crate) type Session = FetchSession<Key, FetchPosition>;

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

/// Fetches all partitions in `asked`, which the broker of `connection` leads. The response has only
/// those with news. It is empty if the broker has forgotten the session; the next request starts a
/// new one.
pub(crate) async fn fetch(
    connection: &RpcClient,
    session: &mut Session,
    asked: &BTreeMap<Key, FetchPosition>,
    limits: &FetchLimits,
) -> Result<FetchResponse, ClientError> {
    let newest = if asked.keys().any(|(id, _)| id.is_zero()) {
        TOPIC_IDS_SINCE - 1
    } else {
        i16::MAX
    };
    let version = connection.versions().pick_up_to::<FetchRequest>(newest)?;
    let wanted = asked
        .iter()
        .map(|(key, wanted)| (key.clone(), *wanted))
        .collect();
    let by_id = version >= TOPIC_IDS_SINCE;
    let news = if by_id {
        session.next_request(wanted)
    } else {
        SessionRequest::without_session(wanted)
    };
    let reply = connection.call_at(version, &request(&news, limits)).await?;
    let error = ErrorCode::from_wire(reply.error_code).unwrap_or(ErrorCode::UnknownServerError);
    if by_id && !session.handle_response(reply.session_id, error) {
        return Ok(FetchResponse::default());
    }

    if error.is_error() {
        Err(ClientError::api("fetching partitions", error.code()))
    } else {
        Ok(reply)
    }
}

pub(crate) fn request(
    news: &SessionRequest<Key, FetchPosition>,
    limits: &FetchLimits,
) -> FetchRequest {
    let partition = |((_, at), wanted): &(Key, FetchPosition)| FetchPartition {
        partition: at.partition.get(),
        current_leader_epoch: wanted.leader_epoch.get(),
        fetch_offset: wanted.from.get(),
        partition_max_bytes: limits.partition_max_bytes,
        ..Default::default()
    };

    let topic = |of: &[(Key, FetchPosition)]| FetchTopic {
        topic: (&of[0].0.1.topic).into(),
        topic_id: of[0].0.0,
        partitions: of.iter().map(partition).collect(),
        ..Default::default()
    };
    let is_same = |((_, one), _): &(Key, FetchPosition), ((_, next), _): &(Key, FetchPosition)| {
        one.topic == next.topic
    };

    let forgotten: Vec<TopicIdPartition> = news
        .forgotten
        .iter()
        .map(|(topic_id, at)| TopicIdPartition {
            topic_id: *topic_id,
            partition: at.partition,
        })
        .collect();

    FetchRequest {
        max_wait_ms: i32::try_from(limits.max_wait.as_millis()).unwrap_or(i32::MAX),
        min_bytes: limits.min_bytes,
        max_bytes: limits.max_bytes,
        isolation_level: limits.isolation.code(),
        session_id: news.id,
        session_epoch: news.epoch,
        rack_id: Str::copy_from(&limits.rack),
        topics: news.wanted.chunk_by(is_same).map(topic).collect(),
        forgotten_topics_data: forgotten_topics(&forgotten),
        ..FetchRequest::default()
    }
}
