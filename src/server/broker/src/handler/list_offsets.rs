//! ListOffsets: the start and the end of a log, and the offset for a timestamp. Clients never get
//! an offset that a new leader could take back (KIP-207).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use milena_rpc::{Reply, ReplyFuture, Request};
use milena_runtime::BoxFuture;
use milena_security::acl::{Access, Operation};
use milena_tier::FoundRecord;
use milena_types::{ErrorCode, HighWatermark, Isolation, LeaderEpoch, Offset, Timestamp};
use milena_wire::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use milena_wire::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsResponse, ListOffsetsTopicResponse,
};

use crate::broker::Broker;
use crate::coordinators::broker_connections::CLIENT_ID_PREFIX;
use crate::coordinators::end_offsets::DEBUGGING_REPLICA;
use crate::partition::Partition;
use crate::partition::read::Readable;
use crate::tier::reads::has_remote_part;

/// The replica id of an ordinary client.
const CONSUMER_REPLICA: i32 = -1;

const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
/// The record with the newest timestamp (KIP-734).
const MAX_TIMESTAMP: i64 = -3;
/// The first offset on local disks (KIP-405).
const EARLIEST_LOCAL: i64 = -4;
/// The last offset in tiered storage (KIP-1005).
const LATEST_TIERED: i64 = -5;
/// The first offset that is not in tiered storage yet (KIP-1023).
const EARLIEST_PENDING_UPLOAD: i64 = -6;

/// The first version with the leader epoch in the response (KIP-320).
const LEADER_EPOCH_SINCE: i16 = 4;
/// The first version in which clients know `OFFSET_NOT_AVAILABLE` (KIP-207).
const OFFSET_NOT_AVAILABLE_SINCE: i16 = 5;

/// The first version with a timeout (KIP-1075).
const TIMEOUT_SINCE: i16 = 10;
/// The most partitions of one request that are searched in the object store at a time.
const SEARCHES_AT_ONCE: usize = 8;

/// What a request says for all its partitions.
#[derive(Clone, Copy)]
struct Asker {
    /// `None` for a follower or a debugging tool, which also see records that are not committed.
    isolation: Option<Isolation>,
    /// Whether a follower answers too, with its own offsets.
    accepts_followers: bool,
}

/// The result for a partition.
enum Lookup {
    Found(Found),
    /// It needs the object store.
    Remote(Search),
}

type Search = BoxFuture<'static, Result<Found, ErrorCode>>;

struct Found {
    timestamp: Timestamp,
    offset: Offset,
    leader_epoch: LeaderEpoch,
}

const NOTHING: Found = Found {
    timestamp: Timestamp::NONE,
    offset: Offset(-1),
    leader_epoch: LeaderEpoch::UNKNOWN,
};

/// Answers.
pub async fn handle(
    broker: &Arc<Broker>,
    access: &Access,
    request: Request,
    body: ListOffsetsRequest,
) -> ReplyFuture {
    // Brokers ask each other for the lag of groups, which ends at the high watermark. They need no
    // permission for each topic, since they may fetch all records anyway.
    let is_broker = body.replica_id == DEBUGGING_REPLICA && is_from_broker(&request, access);
    let open = Access::OPEN;
    let access = if is_broker { &open } else { access };

    let asker = super::isolation(body.isolation_level).map(|isolation| Asker {
        isolation: (body.replica_id == CONSUMER_REPLICA || is_broker).then_some(isolation),
        accepts_followers: body.replica_id == DEBUGGING_REPLICA,
    });
    let snapshot = broker.snapshot().await;
    let mut response = ListOffsetsResponse::default();
    let ranks = ranks(&body.topics);
    let twice = named_twice(&body.topics, &ranks);

    let mut searches = Vec::new();
    let mut rejected = BTreeSet::new();
    for (topic, rank) in body.topics.iter().zip(ranks) {
        let mut answers = ListOffsetsTopicResponse {
            name: topic.name.clone(),
            ..Default::default()
        };
        let allowed = snapshot.allowed_topic_named(access, Operation::Describe, &topic.name);

        for partition in &topic.partitions {
            let index = partition.partition_index;

            // A partition that is named more than once gets one answer, which is an error.
            let is_twice = twice.contains(&(rank, index));
            if is_twice && !rejected.insert((rank, index)) {
                continue;
            }

            let found = match allowed.and_then(|topic| snapshot.partition_of(topic, index)) {
                Err(code @ ErrorCode::TopicAuthorizationFailed) => Err(code),
                _ if is_twice => Err(ErrorCode::InvalidRequest),
                _ if !is_supported(partition.timestamp, request.version) => {
                    Err(ErrorCode::UnsupportedVersion)
                }
                Ok((hosted, settings)) => {
                    let is_tiered = settings.tiering.is_enabled;
                    match asker {
                        Ok(asker) => find(broker, &hosted, is_tiered, partition, asker).await,
                        Err(code) => Err(code),
                    }
                }
                Err(code) => Err(code),
            };

            let found = found.and_then(|lookup| match lookup {
                Lookup::Found(found) => Ok(found),
                Lookup::Remote(search) => {
                    // This answer stays unless the search ends in time.
                    let place = (response.topics.len(), answers.partitions.len());
                    searches.push((place, search));
                    Err(ErrorCode::RequestTimedOut)
                }
            });
            answers
                .partitions
                .push(respond(index, found, request.version));
        }

        if !answers.partitions.is_empty() {
            response.topics.push(answers);
        }
    }

    if searches.is_empty() {
        return Reply::of(&request, &response).ready();
    }

    let timeout = match u64::try_from(body.timeout_ms) {
        Ok(millis) if millis > 0 && request.version >= TIMEOUT_SINCE => {
            Duration::from_millis(millis)
        }
        _ => snapshot.config.tiering.list_offsets_timeout,
    };
    let runtime = broker.runtime.clone();
    Box::pin(async move {
        let searched = run_searches(searches, &mut response, request.version);
        let _ = runtime.timeout(timeout, searched).await;
        Reply::of(&request, &response)
    })
}

/// Whether another broker asks, for the lag of its groups.
pub(super) fn is_from_broker(request: &Request, access: &Access) -> bool {
    let client_id = request.client_id.as_deref().unwrap_or_default();
    client_id.starts_with(CLIENT_ID_PREFIX) && access.allows_cluster(Operation::ClusterAction)
}

/// Runs searches in the object store, and puts each result at its place in `response`.
async fn run_searches(
    searches: Vec<((usize, usize), Search)>,
    response: &mut ListOffsetsResponse,
    version: i16,
) {
    let mut placed = Vec::new();
    for (place, search) in searches {
        placed.push(async move { (place, search.await) });
    }

    let mut results = stream::iter(placed).buffer_unordered(SEARCHES_AT_ONCE);
    while let Some(((topic, partition), found)) = results.next().await {
        let answer = &mut response.topics[topic].partitions[partition];
        *answer = respond(answer.partition_index, found, version);
    }
}

/// For each topic the index of the first one with the same name. Names can be long, so they are
/// compared once for each topic.
fn ranks(topics: &[ListOffsetsTopic]) -> Vec<usize> {
    let mut first = BTreeMap::new();
    let mut ranks = Vec::with_capacity(topics.len());
    for (position, topic) in topics.iter().enumerate() {
        let rank = first.entry(topic.name.as_bytes()).or_insert(position);
        ranks.push(*rank);
    }
    ranks
}

/// The partitions that a request names more than once. Kafka rejects them.
fn named_twice(topics: &[ListOffsetsTopic], ranks: &[usize]) -> BTreeSet<(usize, i32)> {
    let mut once = BTreeSet::new();
    let mut twice = BTreeSet::new();
    for (topic, rank) in topics.iter().zip(ranks) {
        for partition in &topic.partitions {
            let place = (*rank, partition.partition_index);
            if !once.insert(place) {
                twice.insert(place);
            }
        }
    }

    twice
}

fn respond(
    partition_index: i32,
    found: Result<Found, ErrorCode>,
    version: i16,
) -> ListOffsetsPartitionResponse {
    let (code, found) = match found {
        Ok(found) => (ErrorCode::None, found),
        Err(ErrorCode::OffsetNotAvailable) if version < OFFSET_NOT_AVAILABLE_SINCE => {
            (ErrorCode::LeaderNotAvailable, NOTHING)
        }
        Err(code) => (code, NOTHING),
    };

    ListOffsetsPartitionResponse {
        partition_index,
        error_code: code.code(),
        timestamp: found.timestamp.get(),
        offset: found.offset.get(),
        leader_epoch: if version >= LEADER_EPOCH_SINCE {
            found.leader_epoch.get()
        } else {
            LeaderEpoch::UNKNOWN.get()
        },
        ..Default::default()
    }
}

/// Whether a request of `version` can contain `timestamp`.
fn is_supported(timestamp: i64, version: i16) -> bool {
    match timestamp {
        LATEST | EARLIEST => true,
        MAX_TIMESTAMP => version >= 7,
        EARLIEST_LOCAL => version >= 8,
        LATEST_TIERED => version >= 9,
        EARLIEST_PENDING_UPLOAD => version >= 11,
        time => time >= 0,
    }
}

async fn find(
    broker: &Broker,
    partition: &Arc<Partition>,
    is_tiered: bool,
    query: &ListOffsetsPartition,
    asker: Asker,
) -> Result<Lookup, ErrorCode> {
    let current = LeaderEpoch(query.current_leader_epoch);
    let readable = match partition.readable(current).await {
        Err(ErrorCode::NotLeaderOrFollower) if asker.accepts_followers => {
            partition.readable_at_any_replica(current).await?
        }
        as_leader => as_leader?,
    };
    let view = &readable.view;
    let log_start = view.log_start_offset.offset();
    let below = match asker.isolation {
        Some(isolation) => readable.limit(isolation),
        None => view.log_end_offset.offset(),
    };

    let found = match query.timestamp {
        LATEST => {
            let latest = latest(partition, asker).await?.offset();
            let offset = match asker.isolation {
                Some(Isolation::ReadUncommitted) => latest,
                Some(Isolation::ReadCommitted) | None => below,
            };
            Found {
                timestamp: Timestamp::NONE,
                offset,
                leader_epoch: readable.leader_epoch,
            }
        }
        EARLIEST => at(&readable, log_start),
        EARLIEST_LOCAL => at(&readable, view.local_start()),
        LATEST_TIERED | EARLIEST_PENDING_UPLOAD if !is_tiered => NOTHING,
        LATEST_TIERED | EARLIEST_PENDING_UPLOAD => {
            let search = tiered_end(broker, partition, readable, query.timestamp);
            return Ok(Lookup::Remote(search));
        }
        time => return search(broker, partition, &readable, time, below, asker).await,
    };
    Ok(Lookup::Found(found))
}

/// The high watermark that `asker` may be told.
async fn latest(partition: &Partition, asker: Asker) -> Result<HighWatermark, ErrorCode> {
    match partition.latest().await {
        Err(_) if asker.isolation.is_none() => Ok(partition.committed_here().await?.high_watermark),
        Err(ErrorCode::NotLeaderOrFollower) if asker.accepts_followers => {
            let readable = partition
                .readable_at_any_replica(LeaderEpoch::UNKNOWN)
                .await?;
            Ok(readable.high_watermark)
        }
        as_leader => as_leader,
    }
}

/// Finds [`LATEST_TIERED`] or [`EARLIEST_PENDING_UPLOAD`].
fn tiered_end(
    broker: &Broker,
    partition: &Arc<Partition>,
    readable: Readable,
    time: i64,
) -> Search {
    let remote = broker.remote_reads.clone();
    let partition = partition.clone();
    Box::pin(async move {
        let copied_to = remote.copied_to(&partition, &readable.view).await?;
        Ok(if time == EARLIEST_PENDING_UPLOAD {
            at(&readable, copied_to)
        } else if copied_to > readable.view.log_start_offset.offset() {
            at(&readable, copied_to.plus(-1))
        } else {
            NOTHING
        })
    })
}

fn at(readable: &Readable, offset: Offset) -> Found {
    let leader_epoch = match readable.view.epoch_at(offset) {
        Some(epoch) => epoch,
        // After the loss of their checkpoint, the epochs of remote records take time to recover.
        None if offset < readable.view.local_start() => LeaderEpoch::UNKNOWN,
        None => readable.leader_epoch,
    };
    Found {
        timestamp: Timestamp::NONE,
        offset,
        leader_epoch,
    }
}

/// Searches a record below `below` by its `time`, or with [`MAX_TIMESTAMP`] the newest one.
async fn search(
    broker: &Broker,
    partition: &Arc<Partition>,
    readable: &Readable,
    time: i64,
    below: Offset,
    asker: Asker,
) -> Result<Lookup, ErrorCode> {
    if time == MAX_TIMESTAMP {
        // This fails until a new leader knows what is committed: an earlier leader may have shown a
        // newer record.
        latest(partition, asker).await?;
    }

    // As in Kafka, nothing is found if the newest record is behind the start of an open transaction.
    let newest_below = below.max(readable.high_watermark.offset());
    let is_visible = move |(_, offset, _): &FoundRecord| *offset < below;

    let view = &readable.view;
    if has_remote_part(view) {
        // By the end of the search the leader may know more than it did for `below`.
        let latest = latest(partition, asker).await;
        let remote = broker.remote_reads.clone();
        let partition = partition.clone();
        let view = view.clone();

        return Ok(Lookup::Remote(Box::pin(async move {
            let log = remote.open(&partition, &view).await?;
            let record = match time {
                MAX_TIMESTAMP => log.max_timestamp(newest_below).await?,
                _ => log.offset_for_timestamp(Timestamp(time), below).await?,
            };
            match record.filter(is_visible) {
                Some(record) => Ok(Found::from(record)),
                None => latest.map(|_| NOTHING),
            }
        })));
    }

    let off_lane = &broker.off_lane;
    let record = match time {
        MAX_TIMESTAMP => view.max_timestamp(off_lane, newest_below).await,
        _ => {
            view.offset_for_timestamp(off_lane, Timestamp(time), below)
                .await
        }
    };
    let Some(record) = record.map_err(|error| error.code())?.filter(is_visible) else {
        // This fails until a new leader knows what is committed: an earlier leader may have shown
        // such a record above the current high watermark.
        latest(partition, asker).await?;
        return Ok(Lookup::Found(NOTHING));
    };
    Ok(Lookup::Found(record.into()))
}

impl From<FoundRecord> for Found {
    fn from((timestamp, offset, leader_epoch): FoundRecord) -> Found {
        Found {
            timestamp,
            offset,
            leader_epoch,
        }
    }
}

#[cfg(test)]
mod tests {
    use milena_wire::Str;

    use super::*;

    #[test]
    fn a_partition_can_be_named_twice_in_one_topic_or_in_two_of_the_same_name() {
        let topic = |name: &str, partitions: &[i32]| ListOffsetsTopic {
            name: Str::copy_from(name),
            partitions: partitions
                .iter()
                .map(|index| ListOffsetsPartition {
                    partition_index: *index,
                    ..Default::default()
                })
                .collect(),
            ..Default::default()
        };

        let topics = [
            topic("a", &[0, 1, 1]),
            topic("b", &[0]),
            topic("a", &[0, 2]),
            topic("b", &[]),
        ];
        let ranks = ranks(&topics);
        assert_eq!(ranks, [0, 1, 0, 1]);
        assert_eq!(
            named_twice(&topics, &ranks),
            BTreeSet::from([(0, 0), (0, 1)])
        );
    }
}
