//! The fetches of a follower and their responses, in versions 12 to 18.
//! This module only translates; the replica core decides what an answer means.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use milena_config::ReplicationConfig;
use milena_probe::{always, sometimes};
use milena_replica::{EpochEnd, FetchAnswer};
use milena_rpc::{FetchSession, RpcClient, RpcError, SessionRequest, forgotten_topics};
use milena_types::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, TopicIdPartition};
use milena_wire::messages::fetch_request::{
    FetchPartition, FetchRequest, FetchTopic, ReplicaState,
};
use milena_wire::messages::fetch_response::{FetchResponse, PartitionData};
use milena_wire::{Records, Str, TOPIC_IDS_SINCE};

use crate::fetch::ahead_tags;
use crate::partition::Partition;
use crate::partition::follower::{FetchPosition, LeaderAnswer};
use crate::peer_connection::NotConnected;
use crate::registration::Registration;
use crate::replication::fetch_order::FetchOrder;

/// The oldest version with the epoch of the last record.
const OLDEST: i16 = 12;
/// The first version with the broker epoch of the follower (KIP-903).
const STATE_SINCE: i16 = 15;
/// The first version with the log directory of the follower.
const DIRECTORY_SINCE: i16 = 17;
/// The first version with the high watermark of the follower (KIP-1166).
const WATERMARK_SINCE: i16 = 18;
/// The high watermark of a follower that does not send one.
const NO_WATERMARK: i64 = i64::MAX;

/// A partition to fetch.
#[derive(Clone)]
pub(crate) struct PartitionToFetch {
    pub partition: Arc<Partition>,
    pub position: FetchPosition,
}

/// The partitions that a fetcher asks for, named in the request or remembered by the leader.
pub(crate) type Wanted = BTreeMap<TopicIdPartition, PartitionToFetch>;

/// The state of the fetches from one leader.
#[derive(Default)]
pub(crate) struct LeaderSession {
    /// The id and the epoch of the session (KIP-227). It gets no partitions, because it would compare
    /// all of them for each request.
    pub session: FetchSession<TopicIdPartition, FetchPosition>,
    /// The order of partitions where the leader remembers none.
    pub order: FetchOrder,
    /// Whether the last response said that the follower may fetch while it syncs.
    pub serves_ahead: bool,
    /// The partitions that were added, moved or removed since the last request.
    unsent: BTreeSet<TopicIdPartition>,
}

impl LeaderSession {
    /// Notes that the leader must be told of a new position of a partition, or of its removal.
    pub(crate) fn changed(&mut self, id: TopicIdPartition) {
        if self.session.is_kept() {
            self.unsent.insert(id);
        }
    }

    /// What the next request must say, so that the leader knows `partitions`.
    fn next_request(
        &mut self,
        partitions: &Wanted,
        by_id: bool,
    ) -> SessionRequest<TopicIdPartition, FetchPosition> {
        let unsent = std::mem::take(&mut self.unsent);
        let mut request = self.session.next_request(Vec::new());
        if !by_id {
            // Older versions cannot name the partitions to remove from a session.
            request = SessionRequest::without_session(Vec::new());
        }

        if request.is_whole() {
            for (id, wanted) in partitions {
                request.wanted.push((*id, wanted.position));
            }
            // Within a session the leader changes the order itself.
            self.order.sort(&mut request.wanted, |(id, _)| *id);
            return request;
        }

        for id in unsent {
            match partitions.get(&id) {
                Some(wanted) => request.wanted.push((id, wanted.position)),
                None => request.forgotten.push(id),
            }
        }
        request
    }
}

/// Why a leader did not answer.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FetchError {
    #[error("{0}")]
    Rpc(#[from] RpcError),
    #[error("{0}")]
    NotConnected(#[from] NotConnected),
    #[error("it answers on an open connection, but not to a new one")]
    ConnectionIgnored,
    #[error("it rejected the fetch: {0}")]
    Refused(ErrorCode),
    #[error("it supports only version {0} of Fetch, which has no epoch of the last record")]
    OldVersion(i16),
}

/// A follower that fetches.
pub(crate) struct Follower<'a> {
    pub registration: &'a Registration,
    pub config: &'a ReplicationConfig,
    /// How long the leader may wait for records.
    pub wait: Duration,
}

/// Fetches all `partitions` with one request. The leader has nothing new for partitions without
/// an answer.
pub(crate) async fn fetch(
    follower: &Follower<'_>,
    client: &RpcClient,
    leader: &mut LeaderSession,
    partitions: &Wanted,
) -> Result<BTreeMap<TopicIdPartition, LeaderAnswer>, FetchError> {
    let version = client.versions().pick::<FetchRequest>()?;
    if version < OLDEST {
        return Err(FetchError::OldVersion(version));
    }

    let by_id = version >= TOPIC_IDS_SINCE;
    let changes = leader.next_request(partitions, by_id);
    let request = request(follower, partitions, &changes, version);
    let response = client.call_at(version, &request).await?;
    let error = code(response.error_code);
    if by_id {
        let is_session_valid = leader.session.handle_response(response.session_id, error);
        if !is_session_valid {
            sometimes!("a leader had lost a follower's fetch session");
            return Ok(BTreeMap::new());
        }
    }
    if error.is_error() {
        return Err(FetchError::Refused(error));
    }

    leader.serves_ahead = ahead_tags::has_support(&response.unknown_tagged_fields);
    let mut answers = answers(partitions, response, version);

    // Another program may have taken the leader's address, and read from the acknowledged offset.
    if !leader.serves_ahead {
        answers.retain(|id, _| {
            partitions
                .get(id)
                .is_some_and(|wanted| !wanted.position.is_ahead())
        });
    }
    Ok(answers)
}

fn request(
    Follower {
        registration,
        config,
        wait,
    }: &Follower<'_>,
    partitions: &Wanted,
    changes: &SessionRequest<TopicIdPartition, FetchPosition>,
    version: i16,
) -> FetchRequest {
    let node = registration.node_id.get();
    let by_id = version >= TOPIC_IDS_SINCE;
    let mut topics: Vec<FetchTopic> = Vec::new();

    // the order counts, so a topic can be in the request more than once, as in Kafka
    for (id, position) in &changes.wanted {
        let partition = &partitions[id].partition;
        let data = FetchPartition {
            partition: id.partition.get(),
            current_leader_epoch: position.next.leader_epoch.get(),
            fetch_offset: position.acknowledged.get(),
            last_fetched_epoch: position.last_fetched.get(),
            log_start_offset: position.log_start.get(),
            partition_max_bytes: config.fetch_max_bytes,
            replica_directory_id: if version >= DIRECTORY_SINCE {
                partition.directory().id()
            } else {
                Default::default()
            },
            high_watermark: if version >= WATERMARK_SINCE {
                position.high_watermark.get()
            } else {
                NO_WATERMARK
            },
            unknown_tagged_fields: if position.is_ahead() {
                sometimes!("a follower fetched while it synced");
                ahead_tags::of_log_end(position.next.from)
            } else {
                Default::default()
            },
        };

        let name = partition.name.topic.as_str();
        match topics.last_mut() {
            Some(last) if by_id && last.topic_id == id.topic_id => last.partitions.push(data),
            Some(last) if !by_id && last.topic.as_str() == name => last.partitions.push(data),
            _ => {
                let mut topic = FetchTopic {
                    partitions: vec![data],
                    ..Default::default()
                };
                if by_id {
                    topic.topic_id = id.topic_id;
                } else {
                    topic.topic = Str::copy_from(name);
                }
                topics.push(topic);
            }
        }
    }

    let replica_epoch = registration.epoch().get();
    always!(replica_epoch >= 0, "a follower is registered (KIP-903)");
    let state = ReplicaState {
        replica_id: node,
        replica_epoch,
        ..Default::default()
    };

    FetchRequest {
        replica_id: if version >= STATE_SINCE { -1 } else { node },
        replica_state: if version >= STATE_SINCE {
            state
        } else {
            ReplicaState::default()
        },
        max_wait_ms: i32::try_from(wait.as_millis()).unwrap_or(i32::MAX),
        min_bytes: config.fetch_min_bytes,
        max_bytes: config.fetch_response_max_bytes,
        session_id: changes.id,
        session_epoch: changes.epoch,
        topics,
        forgotten_topics_data: forgotten_topics(&changes.forgotten),
        unknown_tagged_fields: ahead_tags::support(),
        ..Default::default()
    }
}

fn answers(
    partitions: &Wanted,
    response: FetchResponse,
    version: i16,
) -> BTreeMap<TopicIdPartition, LeaderAnswer> {
    let mut answers = BTreeMap::new();
    for topic in response.responses {
        let topic_id = if version >= TOPIC_IDS_SINCE {
            Some(topic.topic_id)
        } else {
            partitions
                .values()
                .find(|wanted| wanted.partition.name.topic.as_str() == topic.topic.as_str())
                .map(|wanted| wanted.partition.id.topic_id)
        };
        let Some(topic_id) = topic_id else { continue };

        for data in topic.partitions {
            let id = TopicIdPartition {
                topic_id,
                partition: PartitionIndex(data.partition_index),
            };
            answers.insert(id, answer(data));
        }
    }

    answers
}

fn answer(data: PartitionData) -> LeaderAnswer {
    let end = &data.diverging_epoch;
    let diverging = (end.epoch >= 0 && end.end_offset >= 0).then_some(EpochEnd {
        epoch: LeaderEpoch(end.epoch),
        end: Offset(end.end_offset),
    });

    LeaderAnswer {
        answer: FetchAnswer {
            error: code(data.error_code),
            diverging,
        },
        records: data
            .records
            .and_then(Records::into_bytes)
            .unwrap_or_default(),
        high_watermark: Offset(data.high_watermark.max(0)),
        log_start: Offset(data.log_start_offset.max(0)),
    }
}

fn code(code: i16) -> ErrorCode {
    ErrorCode::from_wire(code).unwrap_or(ErrorCode::UnknownServerError)
}
