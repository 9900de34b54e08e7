//! Fetch: reads records for consumers and followers, and waits until there are enough of them.

mod consumer;
mod follower;
mod hidden;
mod remote;
mod results;

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use milena_metadata::Topic;
use milena_probe::{always, buggify, sometimes};
use milena_rpc::{Call, Reply, Request, Response, Ticket};
use milena_runtime::select;
use milena_security::acl::{Access, Operation};
use milena_security::quota::FetchVerdict;
use milena_types::{ErrorCode, TopicName};
use milena_wire::TOPIC_IDS_SINCE;
use milena_wire::messages::fetch_request::FetchRequest;
use milena_wire::messages::fetch_response::FetchResponse;

use crate::broker::Broker;
use crate::fetch::ahead_tags;
use crate::fetch::purgatory::{Expired, WaitingRequest};
use crate::fetch::review::{Review, Role};
use crate::fetch::session_partitions::{NamedTopic, PartitionFetch, SessionPartitions};
use crate::fetch::sessions::SessionUse;
use crate::fetch::waiters::Kind;
use crate::handler::{leader_hints, undecodable};
use crate::partition::Partition;
use crate::partition::traffic::Count;
use crate::quotas::Account;
use crate::snapshot::Snapshot;
use crate::work_budget::WorkBudget;
use consumer::{Consumer, Sources};
use follower::Follower;
use remote::RemoteFetch;
use results::{FetchResults, PartitionRead, ReadLimit};

/// A response with more errors ends the session: it would contain all of them again each time,
/// although its request is small.
const ERRORS_MAX: usize = 1_000;

/// How long a follower's fetch waits for records when a higher high watermark is its only news.
/// Most fetches of a follower raise the high watermark, so an immediate answer would double their
/// number. Under load, the next records come sooner and take the news along.
const WATERMARK_WAIT: Duration = Duration::from_millis(5);

/// How long the read of one partition may hide from the others what a follower has of them.
const READ_PATIENCE: Duration = Duration::from_secs(1);

/// The parameters of a fetch. They do not refer to the memory of the request, which is freed while
/// the fetch waits.
struct Fetch {
    partitions: SessionPartitions,
    session: SessionUse,
    client: Client,
    access: Access,
    /// `None` for followers, and for consumers without a quota.
    account: Option<Arc<Account>>,
    version: i16,
    max_wait_ms: i32,
    min_bytes: usize,
    max_bytes: usize,
}

/// The sender of a fetch.
enum Client {
    Consumer(Consumer),
    Follower(Follower),
}

impl Client {
    fn kind(&self) -> Kind {
        match self {
            Client::Consumer(_) => Kind::ConsumerFetch,
            Client::Follower(_) => Kind::FollowerFetch,
        }
    }

    /// What Kafka's metrics call its requests.
    fn request_name(&self) -> &'static str {
        match self {
            Client::Consumer(_) => "FetchConsumer",
            Client::Follower(_) => "FetchFollower",
        }
    }

    fn role(&self) -> Role {
        match self {
            Client::Consumer(consumer) => Role::Consumer(consumer.isolation),
            Client::Follower(follower) => Role::Follower(follower.id, follower.broker_epoch),
        }
    }
}

/// Reads, waits if there are too few records, and answers. The wait ends with the connection.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> Call {
    let body: FetchRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error).into(),
    };

    let isolation = match super::isolation(body.isolation_level) {
        Ok(isolation) => isolation,
        Err(code) => return Call::ready(Reply::of(&request, &results::reject_all(&body, code))),
    };

    let owner = access.caller().map(|caller| &caller.principal);
    let opened = broker
        .fetch_sessions
        .open(&body, request.version, owner)
        .await;
    let (partitions, session) = match opened {
        Ok(opened) => opened,
        Err(code) => {
            let response = FetchResponse {
                error_code: code.code(),
                ..Default::default()
            };
            return Call::ready(Reply::of(&request, &response));
        }
    };

    let client = match Follower::of(&body, &broker.metadata) {
        Some(follower) => Client::Follower(follower),
        None => Client::Consumer(Consumer {
            isolation,
            rack: body.rack_id.detached(),
            sidelined: broker.metadata.sidelined(),
            hides_resets: hidden::hides_resets(broker, request.version),
            version: request.version,
        }),
    };
    let name = client.request_name();
    let account = match client {
        Client::Follower(_) => None,
        Client::Consumer(_) => broker.quotas.consumer_account(&request),
    };

    // more than the quota of a whole window could not be sent, so it is neither read nor waited for
    let quota_bytes = account
        .as_ref()
        .map_or(usize::MAX, Account::fetch_bytes_max);
    let within_quota = |bytes: i32| usize::try_from(bytes).unwrap_or(0).min(quota_bytes);
    let mut fetch = Fetch {
        partitions,
        session,
        client,
        access: access.clone(),
        account: account.map(Arc::new),
        version: request.version,
        max_wait_ms: body.max_wait_ms,
        min_bytes: within_quota(body.min_bytes),
        max_bytes: within_quota(body.max_bytes),
    };
    drop(body);

    let wait = Duration::from_millis(u64::try_from(fetch.max_wait_ms).unwrap_or(0));
    let received_at = broker.runtime.clock.now();
    let mut remote = RemoteFetch::new(broker.remote_reads.clone());
    let mut results = read(broker, &mut fetch, &mut remote).await;
    let ticket = request.ticket();
    let connection = request.connection.clone();

    // clients must accept less than `min_bytes`: a broker that stops, or does not lead any more,
    // answers immediately
    if is_enough(&results, &fetch, &remote) || buggify!("fetch: answered before there is enough") {
        let reply = respond(broker, &connection.listener, ticket, fetch, results).await;
        return Call::ready(reply).also_named(name);
    }

    // A consumer with a short wait would never see the answer of a distant store.
    let deadline = if remote.is_waiting() {
        let limits = &broker.snapshot().await.config.tiering;
        received_at.after(limits.fetch_max_wait)
    } else {
        received_at.after(wait)
    };

    let broker = broker.clone();
    Call::barrier(Box::pin(async move {
        // The session watches the partitions, so the purgatory has only the deadline.
        let kind = fetch.client.kind();
        let mut waiting = broker.purgatory.add(kind, &[], deadline).await;

        while !is_enough(&results, &fetch, &remote) {
            if results.has_newer_watermark {
                let soon = broker.runtime.clock.now().after(WATERMARK_WAIT);
                waiting.expire_by(soon).await;
            }
            if until_news(&waiting, &fetch, &mut remote).await.is_err() {
                break;
            }

            sometimes!("a fetch waited and read again");
            results = read(&broker, &mut fetch, &mut remote).await;
        }

        respond(&broker, &connection.listener, ticket, fetch, results).await
    }))
    .also_named(name)
}

/// Waits until a partition has changed, or the object store has answered.
async fn until_news(
    waiting: &WaitingRequest,
    fetch: &Fetch,
    remote: &mut RemoteFetch,
) -> Result<(), Expired> {
    select! {
        () = remote.until_progress() => return Ok(()),
        () = waiting.next_change() => {}
        () = fetch.partitions.until_changed() => {}
    }
    waiting.check_deadline().await
}

async fn respond(
    broker: &Broker,
    listener: &str,
    ticket: Ticket,
    mut fetch: Fetch,
    mut results: FetchResults,
) -> Reply {
    if results.errors > 0 {
        let snapshot = broker.snapshot().await;
        leader_hints::of_fetch(&snapshot, listener, ticket.version, &mut results.response);
    }

    always!(
        results.files.iter().map(|file| file.len).sum::<usize>() <= results.bytes,
        "a fetch promises as many bytes as it has file ranges for"
    );
    if let Some(account) = &fetch.account {
        throttle(account, ticket, &mut fetch.session, &mut results);
    }

    if matches!(&fetch.client, Client::Follower(follower) if follower.can_fetch_ahead) {
        results.response.unknown_tagged_fields = ahead_tags::support();
    }

    let bytes_out = match fetch.client {
        Client::Consumer(_) => Count::BytesOut,
        Client::Follower(_) => Count::ReplicationBytesOut,
    };
    for (traffic, bytes) in &results.bytes_by_partition {
        traffic.add(bytes_out, *bytes as u64);
    }

    if fetch.session != SessionUse::None {
        if results.errors <= ERRORS_MAX {
            fetch.partitions.answered(&results.response.responses);
        } else {
            // A session without partitions ends.
            fetch.partitions = SessionPartitions::default();
        }

        // any client can claim to be a follower, but a real one fetches only partitions on this
        // node
        let snapshot = broker.metadata.snapshot_of_core().await;
        let hosted = snapshot.hosted.len() + snapshot.opening.len();
        let is_follower = matches!(fetch.client, Client::Follower(_))
            && fetch.partitions.len() <= hosted
            && fetch.access.allows_cluster(Operation::ClusterAction);
        let owner = fetch.access.caller().map(|caller| &caller.principal);
        results.response.session_id = broker
            .fetch_sessions
            .close(fetch.session, fetch.partitions, is_follower, owner)
            .await;
    }

    Reply::from(Response::with_files(
        ticket,
        &results.response,
        results.files,
    ))
}

/// Charges the response, and empties it if the consumer is above its quota.
fn throttle(
    account: &Account,
    ticket: Ticket,
    session: &mut SessionUse,
    results: &mut FetchResults,
) {
    let encoded = Response::with_files(ticket, &results.response, results.files.clone());
    let time = match account.charge_fetch(encoded.map_or(0, |encoded| encoded.len())) {
        FetchVerdict::Send(time) => time,
        FetchVerdict::Withhold(time) => {
            sometimes!("the records of a throttled fetch were withheld");
            *results = FetchResults::default();
            // a session starts only with an answer for every partition
            if let SessionUse::Begin { .. } = session {
                *session = SessionUse::None;
            }
            time
        }
    };
    results.response.throttle_time_ms = i32::try_from(time.as_millis()).unwrap_or(i32::MAX);
}

/// Whether the fetch is answered with `results`, and does not wait for more.
fn is_enough(results: &FetchResults, fetch: &Fetch, remote: &RemoteFetch) -> bool {
    results.errors > results.remote_errors
        || results.has_more
        || results.bytes >= fetch.min_bytes
        || fetch.partitions.len() == 0
        || (fetch.max_wait_ms <= 0 && (results.bytes > 0 || !remote.is_waiting()))
}

/// Reads the due partitions once, at the cost of the consumer's request time.
async fn read(broker: &Broker, fetch: &mut Fetch, remote: &mut RemoteFetch) -> FetchResults {
    match fetch.account.clone() {
        Some(account) => Box::pin(account.timed(read_due(broker, fetch, remote))).await,
        None => read_due(broker, fetch, remote).await,
    }
}

async fn read_due(broker: &Broker, fetch: &mut Fetch, remote: &mut RemoteFetch) -> FetchResults {
    remote.start_results();
    let snapshot = broker.metadata.snapshot_of_core().await;

    // a fetch that has waited gets no records that were written after its permission was revoked
    let access = fetch.access.under(snapshot.image.acls());
    let is_follower = matches!(fetch.client, Client::Follower(_));
    let is_broker = is_follower && access.check_cluster(Operation::ClusterAction).is_ok();

    // A broker needs no permission for each topic.
    let open = Access::OPEN;
    let topic_access = if is_broker { &open } else { &access };
    let version = fetch.version;
    let look_up = |topic: &NamedTopic| {
        if is_follower && !is_broker {
            return Err(ErrorCode::TopicAuthorizationFailed);
        }
        topic_of(&snapshot, topic_access, topic, version)
    };

    let due = fetch.partitions.begin_read(Review {
        at: broker.runtime.clock.now(),
        lag_time_max: broker.config.server.replication.lag_time_max,
        metadata_end: snapshot.fetch_rules_end,
        role: fetch.client.role(),
        caller: access.caller().cloned(),
    });

    let mut results = FetchResults::default();
    let max_bytes = fetch.max_bytes.min(broker.config.server.fetch_max_bytes);
    let mut previous: Option<(Arc<NamedTopic>, Result<&Topic, ErrorCode>)> = None;
    let mut budget = WorkBudget::new();
    let mut has_unnoted_positions = is_broker;
    for (done, &number) in due.iter().enumerate() {
        budget.next_partition(&broker.runtime).await;
        let entry = fetch.partitions.entry(number);

        // A topic is looked up once for consecutive partitions, because its name can be as long as
        // a request.
        let topic = match previous {
            Some((name, topic)) if name == entry.topic => topic,
            _ => look_up(&entry.topic),
        };
        previous = Some((entry.topic.clone(), topic));

        let index = entry.params.partition;
        let found = match (topic, &entry.known_name) {
            (Ok(topic), _) => {
                fetch.partitions.note_name(number, &topic.name);
                snapshot.online(topic, index)
            }
            (Err(ErrorCode::UnknownTopicId), Some(name)) => {
                Err(deleted_topic_error(&snapshot, topic_access, name, index))
            }
            (Err(code), _) => Err(code),
        };
        if let Ok(partition) = found {
            let session = &mut fetch.partitions;
            session.watch(
                &broker.runtime,
                number,
                fetch.client.kind(),
                &partition.waiters,
            );
            let requests = session.take_uncounted_requests(number);
            partition.traffic.add(Count::Fetches, requests);
        }

        let limit = ReadLimit {
            bytes: max_bytes.saturating_sub(results.bytes),
            at_least_one_batch: results.bytes == 0,
        };

        let sources = Sources {
            server: &broker.config.server,
            image: &snapshot.image,
            remote: &mut *remote,
        };
        let entry = fetch.partitions.entry(number);
        let read = {
            let reading = read_partition(sources, fetch, found, &entry.params, limit, &mut results);
            let mut reading = pin!(reading);
            let later = &due[done + 1..];

            let has_limit = has_unnoted_positions && !later.is_empty();
            match within_patience(broker, has_limit, &mut reading).await {
                Some(read) => read,
                None => {
                    note_positions(&snapshot, fetch, later).await;
                    has_unnoted_positions = false;
                    reading.await
                }
            }
        };

        results.has_more |= is_follower && entry.starts_later(&read.data);
        if entry.must_send(&read.data) {
            results.add(&entry.topic, read.data);
        } else if read.is_idle {
            fetch.partitions.set_idle(number);
        }
    }

    // Consumers that read from followers wait for the high watermark there.
    results.has_more |= results.has_newer_watermark && broker.config.server.rack_aware_reads;
    results
}

/// The result of `reading`, or `None` if it `has_limit` and takes longer than [`READ_PATIENCE`].
async fn within_patience<T>(
    broker: &Broker,
    has_limit: bool,
    mut reading: impl Future<Output = T> + Unpin,
) -> Option<T> {
    if !has_limit {
        return Some(reading.await);
    }

    // Most reads end at once, and need no timer.
    if let Some(read) = (&mut reading).now_or_never() {
        return Some(read);
    }
    broker.runtime.timeout(READ_PATIENCE, reading).await.ok()
}

/// Tells the partitions with these `numbers` how far the follower has come, without reading them.
/// Otherwise one read on a disk that hangs would keep them from committing, and so from a handover.
async fn note_positions(snapshot: &Snapshot, fetch: &Fetch, numbers: &[u64]) {
    let Client::Follower(follower) = &fetch.client else {
        return;
    };

    sometimes!("a follower's positions were noted during a slow read");
    for &number in numbers {
        let entry = fetch.partitions.entry(number);
        if let Ok(topic) = topic_of(snapshot, &Access::OPEN, &entry.topic, fetch.version)
            && let Ok(partition) = snapshot.online(topic, entry.params.partition)
        {
            let request = follower.request(&snapshot.image, partition, &entry.params);
            partition.note_position(request).await;
        }
    }
}

fn topic_of<'a>(
    snapshot: &'a Snapshot,
    access: &Access,
    topic: &NamedTopic,
    version: i16,
) -> Result<&'a Topic, ErrorCode> {
    if version >= TOPIC_IDS_SINCE {
        snapshot.allowed_topic_of_id(access, Operation::Read, topic.id)
    } else {
        snapshot.allowed_topic_named(access, Operation::Read, &topic.name)
    }
}

/// The error for the id of a topic that was deleted during a session. As in Kafka, it depends on what
/// has become of the topic's `name`.
fn deleted_topic_error(
    snapshot: &Snapshot,
    access: &Access,
    name: &TopicName,
    index: i32,
) -> ErrorCode {
    let successor = snapshot.allowed_topic_named(access, Operation::Read, name.as_str());
    let found = successor.and_then(|topic| snapshot.partition_of(topic, index));
    found.err().unwrap_or(ErrorCode::InconsistentTopicId)
}

async fn read_partition(
    sources: Sources<'_>,
    fetch: &Fetch,
    found: Result<&Arc<Partition>, ErrorCode>,
    params: &PartitionFetch,
    limit: ReadLimit,
    results: &mut FetchResults,
) -> PartitionRead {
    let partition = match found {
        Ok(partition) => partition,
        Err(code) => return results.reject(params, code),
    };

    let bytes_before = results.bytes;
    let read = match &fetch.client {
        Client::Follower(follower) => {
            follower
                .read(sources.image, partition, params, limit, results)
                .await
        }
        Client::Consumer(consumer) => {
            consumer
                .read(sources, partition, params, limit, results)
                .await
        }
    };

    let traffic = &partition.traffic;
    results.note_bytes(traffic, results.bytes - bytes_before);

    read.unwrap_or_else(|code| {
        traffic.fetch_refused(code);
        results.reject(params, code)
    })
}
