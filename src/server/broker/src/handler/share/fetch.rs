//! ShareFetch: applies a member's acknowledgements, waits until they are durable, and locks the next
//! records for it. If there are none, it waits for some.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_probe::sometimes;
use milena_rpc::{FileRange, Reply, ReplyFuture, Request, Response};
use milena_security::acl::{Access, Operation, ResourceType};
use milena_share::partition::{Acknowledgement, AcquireMode};
use milena_share::session::{FINAL_EPOCH, FetchChanges, INITIAL_EPOCH};
use milena_types::{ErrorCode, Instant, Isolation, Offset, TopicIdPartition};
use milena_wire::messages::share_fetch_request::ShareFetchRequest;
use milena_wire::messages::share_fetch_response::{
    AcquiredRecords, PartitionData, ShareFetchResponse, ShareFetchableTopicResponse,
};
use milena_wire::{Piece, Records};

use super::{Acknowledgements, apply, find, lock_timeout_ms, member, partition_id};
use crate::broker::Broker;
use crate::fetch::purgatory::WaitingRequest;
use crate::fetch::waiters::Kind;
use crate::handler::{leader_hints, undecodable};
use crate::partition::traffic::Count;
use crate::quotas::Account;
use crate::share::BatchPlace;
use crate::share::Session;
use crate::share::delivery::{Delivery, ShareError};
use crate::share::read::{Delivered, Demand};
use crate::snapshot::Snapshot;
use crate::work_budget::WorkBudget;

/// The parameters of a fetch. They do not refer to the memory of the request.
struct ShareFetch {
    session: Session,
    partitions: Vec<TopicIdPartition>,
    access: Access,
    mode: AcquireMode,
    isolation: Isolation,
    max_records: u32,
    batch_size: u32,
    min_bytes: usize,
    max_bytes: usize,
    deadline: Instant,
}

/// The deliveries that a fetch has read. It keeps them while it waits, so that it gets the error of
/// one that ends. Otherwise it would start the next one, which may fail to load in the same way.
type Deliveries = BTreeMap<TopicIdPartition, Arc<Delivery>>;

/// The answers for the partitions of a fetch.
#[derive(Default)]
struct Answers {
    partitions: BTreeMap<TopicIdPartition, PartitionData>,
    files: Vec<FileRange>,
    records: u32,
    bytes: usize,
    has_errors: bool,
    /// Whether to read again without waiting.
    has_more: bool,
}

/// Answers. The wait ends with the connection.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: ShareFetchRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    let acknowledgements = acknowledgements(&body);
    let has_acknowledgements = !acknowledgements.is_empty();
    let wait = Duration::from_millis(u64::try_from(body.max_wait_ms).unwrap_or(0));
    let deadline = broker.runtime.clock.now().after(wait);

    let opened = open(broker, access, &request, &body, has_acknowledgements).await;
    let (session, partitions, mode) = match opened {
        Ok(opened) => opened,
        Err(code) => return refuse(broker, &request, code, deadline),
    };

    let applied = apply(
        broker,
        access,
        &session,
        acknowledgements,
        body.is_renew_ack,
    )
    .await;
    let epoch = body.share_session_epoch;
    if epoch == FINAL_EPOCH {
        broker.shares.close(&session);
    }

    let account = broker.quotas.consumer_account(&request);
    let quota_bytes = account
        .as_ref()
        .map_or(usize::MAX, Account::fetch_bytes_max);
    let bytes_max = quota_bytes.max(1).min(broker.config.server.fetch_max_bytes);
    let max_bytes = usize::try_from(body.max_bytes).unwrap_or(0).min(bytes_max);
    let config = broker.snapshot().await.group_config(&session.key.group_id);
    let fetch = ShareFetch {
        session,
        partitions,
        access: access.clone(),
        mode,
        isolation: config.share.isolation_level,
        max_records: u32::try_from(body.max_records).unwrap_or(0),
        batch_size: u32::try_from(body.batch_size).unwrap_or(0),
        min_bytes: usize::try_from(body.min_bytes).unwrap_or(0).min(max_bytes),
        max_bytes,
        deadline,
    };

    let broker = broker.clone();
    let ticket = request.ticket();
    let connection = request.connection.clone();
    Box::pin(async move {
        // Locks begin only after this wait, and the acknowledgements may have made room for more.
        let acknowledged = applied.durable().await;

        let wants_records = epoch != FINAL_EPOCH && fetch.max_records > 0 && fetch.max_bytes > 0;
        let mut answers = Answers::default();
        if wants_records {
            answers = read_or_wait(&broker, &fetch).await;
        }

        // The first response of a session names all partitions, and later ones those with news.
        if epoch == INITIAL_EPOCH && wants_records {
            for id in &fetch.partitions {
                answers.of(*id);
            }
        }
        for (id, outcome) in acknowledged {
            let data = answers.of(id);
            if let Err(error) = outcome {
                data.acknowledge_error_code = error.code.code();
                data.acknowledge_error_message = error.message;
            }
        }

        let mut response = response(answers.partitions);
        response.acquisition_lock_timeout_ms = lock_timeout_ms(&config);
        if let Some(account) = account {
            let time = account.charge_share_fetch(answers.bytes);
            response.throttle_time_ms = i32::try_from(time.as_millis()).unwrap_or(i32::MAX);
        }

        let snapshot = broker.snapshot().await;
        leader_hints::of_share_fetch(&snapshot, &connection.listener, &mut response);
        Reply::from(Response::with_files(ticket, &response, answers.files))
    })
}

/// Answers a request that has no session. Clients ask again at once if there is no room for another
/// one, so they get that answer only at the `deadline`, as in Kafka.
fn refuse(broker: &Broker, request: &Request, code: ErrorCode, deadline: Instant) -> ReplyFuture {
    let response = ShareFetchResponse {
        error_code: code.code(),
        ..Default::default()
    };
    let reply = Reply::of(request, &response);
    if code != ErrorCode::ShareSessionLimitReached {
        return reply.ready();
    }

    let purgatory = broker.purgatory.clone();
    Box::pin(async move {
        let waiting = purgatory.add(Kind::ShareFetch, &[], deadline).await;
        while waiting.changed().await.is_ok() {}
        reply
    })
}

/// Checks the request, and opens or continues its session.
async fn open(
    broker: &Broker,
    access: &Access,
    request: &Request,
    body: &ShareFetchRequest,
    has_acknowledgements: bool,
) -> Result<(Session, Vec<TopicIdPartition>, AcquireMode), ErrorCode> {
    let snapshot = broker.snapshot().await;
    let key = member(
        &snapshot,
        access,
        body.group_id.as_deref(),
        body.member_id.as_deref(),
    )?;

    let mode = match body.share_acquire_mode {
        0 => AcquireMode::BatchOptimized,
        1 => AcquireMode::RecordLimit,
        _ => return Err(ErrorCode::InvalidRequest),
    };

    // A request that renews locks must not wait while they expire (KIP-1222).
    let limits = [
        body.max_wait_ms,
        body.min_bytes,
        body.max_bytes,
        body.max_records,
    ];
    if body.is_renew_ack && limits != [0; 4] {
        return Err(ErrorCode::InvalidRequest);
    }

    let mut changes = FetchChanges {
        has_acknowledgements,
        ..Default::default()
    };
    for topic in &body.topics {
        for partition in &topic.partitions {
            changes
                .added
                .insert(partition_id(topic.topic_id, partition.partition_index));
        }
    }
    for topic in &body.forgotten_topics_data {
        for index in &topic.partitions {
            changes.forgotten.push(partition_id(topic.topic_id, *index));
        }
    }

    let epoch = body.share_session_epoch;
    let opened = broker
        .shares
        .session_for_fetch(key, epoch, &request.connection, changes);
    let (session, partitions) = opened.await?;
    Ok((session, partitions, mode))
}

fn acknowledgements(body: &ShareFetchRequest) -> Acknowledgements<'_> {
    let mut by_partition = Acknowledgements::new();
    for topic in &body.topics {
        for partition in &topic.partitions {
            let id = partition_id(topic.topic_id, partition.partition_index);
            for batch in &partition.acknowledgement_batches {
                by_partition.entry(id).or_default().push(Acknowledgement {
                    first_offset: Offset(batch.first_offset),
                    last_offset: Offset(batch.last_offset),
                    types: &batch.acknowledge_types,
                });
            }
        }
    }
    by_partition
}

/// Adds `fetch` to the waiters of its partitions. One that is not open here ends it with an error.
async fn watch(broker: &Broker, snapshot: &Snapshot, fetch: &ShareFetch) -> WaitingRequest {
    let mut watched = Vec::new();
    for id in &fetch.partitions {
        if let Some(partition) = snapshot.open_partition(*id) {
            watched.push(&partition.waiters);
        }
    }

    broker
        .purgatory
        .add(Kind::ShareFetch, &watched, fetch.deadline)
        .await
}

async fn read_or_wait(broker: &Broker, fetch: &ShareFetch) -> Answers {
    // The first read uses the same snapshot. In a later one it could find a partition that has just
    // opened, and then wait for it without being among its waiters.
    let mut snapshot = broker.snapshot().await;
    let waiting = watch(broker, &snapshot, fetch).await;

    let mut deliveries = Deliveries::new();
    let mut is_expired = false;
    while broker.shares.is_open(&fetch.session) {
        is_expired |= broker.runtime.clock.now() >= fetch.deadline;
        let answers = read(broker, snapshot, fetch, &mut deliveries, is_expired).await;
        if answers.records > 0 || answers.has_errors || is_expired {
            return answers;
        }

        if answers.has_more {
            broker.runtime.tasks.yield_now().await;
        } else {
            is_expired = waiting.changed().await.is_err();
            sometimes!("a share fetch waited and read again");
        }
        snapshot = broker.snapshot().await;
    }

    sometimes!("the session of a share fetch ended while it waited");
    Answers::default()
}

/// Reads all partitions once. Until the wait is over, it locks nothing unless there are `min_bytes`.
async fn read(
    broker: &Broker,
    snapshot: Arc<Snapshot>,
    fetch: &ShareFetch,
    known: &mut Deliveries,
    is_expired: bool,
) -> Answers {
    let group_id = &fetch.session.key.group_id;
    let mut answers = Answers::default();

    // A fetch that has waited gets no records after its permission was revoked. The next request
    // gets the error for the group.
    let access = fetch.access.under(snapshot.image.acls());
    if !access.allows(Operation::Read, ResourceType::Group, group_id) {
        return answers;
    }

    let mut deliveries = Vec::new();
    let mut budget = WorkBudget::new();
    for id in &fetch.partitions {
        budget.next_partition(&broker.runtime).await;
        let delivery = match (find(&snapshot, &access, *id), known.get(id)) {
            (Err(code), _) => Err(code),
            (Ok(_), Some(delivery)) => Ok(delivery.clone()),
            (Ok((partition, _)), None) => broker.shares.delivery(group_id, &partition).await,
        };
        match delivery {
            Ok(delivery) => {
                known.insert(*id, delivery.clone());
                deliveries.push(delivery);
            }
            Err(code) => answers.fail(*id, code.into()),
        }
    }

    if !is_expired && !answers.has_errors && !has_min_bytes(fetch, &deliveries).await {
        return answers;
    }

    for delivery in deliveries {
        if answers.records >= fetch.max_records || answers.bytes >= fetch.max_bytes {
            break;
        }

        let demand = Demand {
            session: &fetch.session,
            max_records: fetch.max_records - answers.records,
            max_bytes: fetch.max_bytes - answers.bytes,
            at_least_one_batch: answers.bytes == 0,
            mode: fetch.mode,
            batch_size: fetch.batch_size,
            isolation: fetch.isolation,
        };
        match delivery.fetch(&demand).await {
            Ok(delivered) => answers.add(&delivery, delivered),
            Err(error) => answers.fail(delivery.partition.id, error),
        }
    }

    broker
        .shares
        .counters
        .acquired
        .inc_by(answers.records.into());
    answers
}

async fn has_min_bytes(fetch: &ShareFetch, deliveries: &[Arc<Delivery>]) -> bool {
    // Any batch has one byte.
    if fetch.min_bytes <= 1 {
        return true;
    }

    let mut missing = fetch.min_bytes;
    for delivery in deliveries {
        match delivery.available_bytes(fetch.isolation, missing).await {
            Ok(bytes) if bytes < missing => missing -= bytes,
            // The read reports an error.
            Ok(_) | Err(_) => return true,
        }
    }
    false
}

impl Answers {
    fn of(&mut self, id: TopicIdPartition) -> &mut PartitionData {
        self.partitions.entry(id).or_insert_with(|| PartitionData {
            partition_index: id.partition.get(),
            ..Default::default()
        })
    }

    fn fail(&mut self, id: TopicIdPartition, error: ShareError) {
        self.has_errors = true;
        let data = self.of(id);
        data.error_code = error.code.code();
        data.error_message = error.message;
    }

    fn add(&mut self, delivery: &Delivery, delivered: Delivered) {
        self.has_more |= delivered.has_more;
        if delivered.acquired.is_empty() {
            return;
        }

        let mut pieces = Vec::new();
        for place in delivered.batches {
            let traffic = &delivery.partition.traffic;
            traffic.add(Count::BytesOut, place.bytes() as u64);
            self.bytes += place.bytes();

            match place {
                BatchPlace::Memory(bytes) => pieces.push(Piece::Bytes(bytes)),
                BatchPlace::File(range) => {
                    let id = u32::try_from(self.files.len());
                    pieces.push(Piece::Hole {
                        id: id.expect("each range has at least one batch"),
                        len: u32::try_from(range.len).expect("a range lies in one segment"),
                    });
                    self.files.push(range);
                }
            }
        }

        let mut acquired_records = Vec::new();
        for acquired in delivered.acquired {
            let count = acquired.last_offset.since(acquired.first_offset) + 1;
            let count = u32::try_from(count).expect("a share partition has a small window");
            self.records = self.records.saturating_add(count);
            acquired_records.push(AcquiredRecords {
                first_offset: acquired.first_offset.get(),
                last_offset: acquired.last_offset.get(),
                delivery_count: acquired.delivery_count,
                ..Default::default()
            });
        }

        let data = self.of(delivery.partition.id);
        data.records = Records::from_pieces(pieces);
        data.acquired_records = acquired_records;
    }
}

fn response(partitions: BTreeMap<TopicIdPartition, PartitionData>) -> ShareFetchResponse {
    let mut response = ShareFetchResponse::default();
    for (id, data) in partitions {
        match response.responses.last_mut() {
            Some(topic) if topic.topic_id == id.topic_id => topic.partitions.push(data),
            _ => response.responses.push(ShareFetchableTopicResponse {
                topic_id: id.topic_id,
                partitions: vec![data],
                ..Default::default()
            }),
        }
    }
    response
}
