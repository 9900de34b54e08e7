//! Fetches records ahead of the application: one request at a time from each broker, in a fetch
//! session, with all partitions that it leads. Also finds the starts of new partitions and
//! refreshes the metadata that this needs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_probe::sometimes;
use milena_runtime::sync::mpsc;
use milena_types::{
    ErrorCode, Instant, NodeId, PartitionIndex, TopicId, TopicName, TopicPartition,
};
use milena_wire::messages::fetch_response::PartitionData;

use super::inbox::Wanted;
use super::partition::Start;
use super::{Inner, positions};
use crate::connection::backoff::backoff;
use crate::connection::pool::Purpose;
use crate::error::forbidden_topic;
use crate::fetch::partition_reader::read_with_facts;
use crate::fetch::session_fetch::{self, FetchLimits, FetchPosition, Key, Session};
use crate::metadata::Leader;
use crate::{ClientError, ConsumerError};

/// The capacity of the queue of ended jobs. The reader takes them at once.
const ENDED_JOBS_MAX: usize = 16;

/// Something that the reader does in a task of its own. Each job runs once at a time, and backs off
/// after an error.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Job {
    FindPositions,
    RefreshMetadata,
    /// Asks a new leader whether it has the records that were read.
    CheckPositions(NodeId),
    Fetch(NodeId),
}

struct Ended {
    job: Job,
    result: Result<(), ClientError>,
    session: Option<Session>,
}

/// How often a job has failed in a row, and when it may start again.
#[derive(Clone, Copy)]
struct Backoff {
    failures: u32,
    until: Instant,
}

struct Reader {
    inner: Arc<Inner>,
    running: BTreeSet<Job>,
    backoffs: BTreeMap<Job, Backoff>,
    sessions: BTreeMap<NodeId, Session>,
    ended: mpsc::Sender<Ended>,
}

/// The partitions to fetch from a broker, with their leaders.
type Partitions = Vec<(Wanted, Leader)>;

/// Runs until the consumer is closed.
pub(super) async fn run(inner: Arc<Inner>) {
    let (sender, mut ended) = mpsc::channel(ENDED_JOBS_MAX);
    let mut reader = Reader {
        inner: inner.clone(),
        running: BTreeSet::new(),
        backoffs: BTreeMap::new(),
        sessions: BTreeMap::new(),
        ended: sender,
    };

    while !inner.control.with(|control| control.is_closing()).await {
        let now = inner.client.runtime.clock.now();
        reader.start_jobs(now).await;

        let timer = match reader.next_retry(now) {
            Some(until) => inner.client.runtime.sleep_until(until),
            None => Box::pin(std::future::pending()),
        };

        milena_runtime::select! {
            Some(ended) = ended.recv() => reader.end(ended),
            () = inner.wanted.notified() => {}
            () = timer => {}
        }
    }
}

impl Reader {
    /// When the next backoff ends.
    fn next_retry(&self, now: Instant) -> Option<Instant> {
        self.backoffs
            .iter()
            .filter(|(job, backoff)| backoff.until > now && !self.running.contains(job))
            .map(|(_, backoff)| backoff.until)
            .min()
    }

    /// Starts everything that can be done now.
    async fn start_jobs(&mut self, now: Instant) {
        let inner = self.inner.clone();
        let (unknown, wanted, has_room) = inner
            .inbox
            .with(|inbox| (inbox.unknown(), inbox.wanted(), inbox.has_room()))
            .await;

        if !unknown.is_empty() && self.may_start(Job::FindPositions, now) {
            let inner = inner.clone();
            self.start(Job::FindPositions, async move {
                positions::find(&inner, unknown).await
            });
        }

        let partitions: Vec<TopicPartition> = wanted
            .iter()
            .map(|wanted| wanted.topic_partition.clone())
            .collect();
        let (leaders, stale) = inner.client.known_leaders(&partitions).await;
        if !stale.is_empty() && self.may_start(Job::RefreshMetadata, now) {
            let topics = stale.into_iter().collect();
            self.start(Job::RefreshMetadata, refresh(inner.clone(), topics));
        }

        let (to_fetch, to_check) = self.by_leader(wanted, &leaders).await;
        for (node, partitions) in to_check {
            if self.may_start(Job::CheckPositions(node), now) {
                let inner = inner.clone();
                let check = async move { positions::check(&inner, node, &partitions).await };
                self.start(Job::CheckPositions(node), check);
            }
        }

        for (node, partitions) in to_fetch {
            if has_room && self.may_start(Job::Fetch(node), now) {
                self.start_fetch(node, partitions).await;
            }
        }
    }

    /// Groups the partitions by broker. Returns those that can be fetched, and those whose position
    /// must be checked first. Also tells the inbox of topic ids that it does not know yet.
    async fn by_leader(
        &self,
        wanted: Vec<Wanted>,
        leaders: &BTreeMap<TopicPartition, Leader>,
    ) -> (BTreeMap<NodeId, Partitions>, BTreeMap<NodeId, Partitions>) {
        let mut to_fetch = BTreeMap::<_, Partitions>::new();
        let mut to_check = BTreeMap::<_, Partitions>::new();
        let mut new_topic_ids = Vec::new();
        for wanted in wanted {
            let Some(leader) = leaders.get(&wanted.topic_partition).copied() else {
                continue;
            };

            if wanted.topic_id != leader.topic_id {
                new_topic_ids.push((wanted.topic_partition.clone(), leader.topic_id));

                // The topic was deleted and created again, so the position belongs to the old one.
                if !wanted.topic_id.is_zero() {
                    continue;
                }
            }

            // Only a leader that was elected after the last record was written can lack it.
            let has_epoch = wanted.from.epoch.get() >= 0;
            let is_leader_newer = has_epoch && leader.epoch > wanted.from.epoch;
            let is_checked = leader.epoch <= wanted.checked;
            if is_checked || !is_leader_newer {
                let (source, _) = self
                    .inner
                    .client
                    .source(&wanted.topic_partition, leader.node)
                    .await;
                to_fetch.entry(source).or_default().push((wanted, leader));
            } else {
                to_check
                    .entry(leader.node)
                    .or_default()
                    .push((wanted, leader));
            }
        }

        if !new_topic_ids.is_empty() {
            self.inner
                .inbox
                .with(|inbox| {
                    for (partition, topic_id) in new_topic_ids {
                        inbox.identify(&partition, topic_id);
                    }
                })
                .await;
            self.inner.wanted.notify_one();
        }

        (to_fetch, to_check)
    }

    async fn start_fetch(&mut self, node: NodeId, partitions: Partitions) {
        let inner = self.inner.clone();
        let ended = self.ended.clone();
        let mut session = self.sessions.remove(&node).unwrap_or_default();
        let job = Job::Fetch(node);
        self.running.insert(job);

        self.inner.spawn("consumer-fetch", async move {
            let result = fetch(&inner, node, &mut session, partitions).await;
            let report = Ended {
                job,
                result,
                session: Some(session),
            };

            // This fails only if the reader has ended.
            let _ = ended.send(report).await;
        });
    }

    fn may_start(&self, job: Job, now: Instant) -> bool {
        let is_backing_off = self
            .backoffs
            .get(&job)
            .is_some_and(|backoff| backoff.until > now);
        !self.running.contains(&job) && !is_backing_off
    }

    fn start(
        &mut self,
        job: Job,
        work: impl Future<Output = Result<(), ClientError>> + Send + 'static,
    ) {
        let ended = self.ended.clone();
        self.running.insert(job);

        self.inner.spawn("consumer-job", async move {
            let result = work.await;
            let report = Ended {
                job,
                result,
                session: None,
            };

            // This fails only if the reader has ended.
            let _ = ended.send(report).await;
        });
    }

    fn end(&mut self, ended: Ended) {
        let Ended {
            job,
            result,
            session,
        } = ended;
        self.running.remove(&job);
        if let (Job::Fetch(node), Some(session)) = (job, session) {
            self.sessions.insert(node, session);
        }

        let Err(error) = result else {
            self.backoffs.remove(&job);
            return;
        };

        self.inner.report_denial(&error);

        let runtime = &self.inner.client.runtime;
        let config = &self.inner.client.config;
        let failures = self
            .backoffs
            .get(&job)
            .map_or(0, |backoff| backoff.failures);
        let random = runtime.entropy.next_u64();
        let wait = backoff(
            config.retry_backoff,
            config.retry_backoff_max,
            failures,
            random,
        );

        let until = runtime.clock.now().after(wait);
        let failures = failures.saturating_add(1);
        self.backoffs.insert(job, Backoff { failures, until });

        tracing::debug!("{job:?} of a consumer failed, and is tried again in {wait:?}: {error}");
    }
}

async fn refresh(inner: Arc<Inner>, topics: Vec<TopicName>) -> Result<(), ClientError> {
    let create = inner.client.config.allow_auto_create_topics;
    let (_, missing) = inner.client.ask_metadata(Some(&topics), create).await?;
    forbidden_topic(&missing)?;

    match missing.into_iter().next() {
        Some((topic, code)) => Err(ClientError::api(
            format!("asking about topic {topic}"),
            code.code(),
        )),
        None => Ok(()),
    }
}

/// Fetches once from broker `node` and stores the records.
async fn fetch(
    inner: &Inner,
    node: NodeId,
    session: &mut Session,
    partitions: Partitions,
) -> Result<(), ClientError> {
    let mut positions = BTreeMap::<Key, FetchPosition>::new();
    for (wanted, leader) in &partitions {
        let position = FetchPosition {
            from: wanted.from.offset,
            leader_epoch: leader.epoch,
        };
        positions.insert((leader.topic_id, wanted.topic_partition.clone()), position);
    }

    let limits = limits(inner, node, &partitions).await;
    let fetched = async {
        let connection = inner.client.connection_for(node, Purpose::Fetch).await?;
        session_fetch::fetch(&connection, session, &positions, &limits).await
    };

    let reply = match fetched.await {
        Ok(reply) => reply,
        Err(error) => {
            // If a follower has failed, the next fetch goes to the leader, whose metadata may still
            // be right.
            for (wanted, leader) in &partitions {
                let is_follower = leader.node != node
                    && inner.client.read_from_leader(&wanted.topic_partition).await;
                if !is_follower && error.is_stale_metadata() {
                    inner.client.mark_stale(&wanted.topic_partition.topic).await;
                }
            }

            return Err(error);
        }
    };

    let mut names = BTreeMap::<TopicId, TopicName>::new();
    let mut requested = BTreeMap::new();
    for (wanted, leader) in partitions {
        names.insert(leader.topic_id, wanted.topic_partition.topic.clone());
        requested.insert(wanted.topic_partition.clone(), (wanted, leader));
    }

    let mut failed = None;
    for topic in reply.responses {
        let name = if topic.topic_id.is_zero() {
            TopicName::new(&topic.topic).ok()
        } else {
            names.get(&topic.topic_id).cloned()
        };
        let Some(topic_name) = name else { continue };

        for data in topic.partitions {
            let topic_partition = TopicPartition {
                topic: topic_name.clone(),
                partition: PartitionIndex(data.partition_index),
            };

            let Some((wanted, leader)) = requested.remove(&topic_partition) else {
                continue;
            };

            let result = match data.error_code {
                0 => store(inner, &wanted, data).await,
                code => on_partition_error(inner, &wanted, leader, code).await,
            };
            if let Err(error) = result {
                failed = Some(error);
            }
        }
    }

    failed.map_or(Ok(()), Err)
}

async fn limits(inner: &Inner, node: NodeId, partitions: &Partitions) -> FetchLimits {
    // A leader names a follower only if the request has a rack. So the rack is left out while one
    // of its partitions must not be redirected.
    let mut rack = inner.client.config.rack.as_ref();
    for (wanted, leader) in partitions {
        if rack.is_some() && leader.node == node {
            let (_, may_redirect) = inner
                .client
                .source(&wanted.topic_partition, leader.node)
                .await;
            if !may_redirect {
                rack = None;
            }
        }
    }

    let config = &inner.config;
    FetchLimits {
        max_wait: config.fetch_max_wait,
        min_bytes: config.fetch_min_bytes,
        max_bytes: config.fetch_max_bytes,
        partition_max_bytes: config.partition_max_bytes,
        isolation: config.isolation,
        rack: rack.cloned().unwrap_or_default(),
    }
}

/// Stores the records of a partition. An error means that fetches from the broker should back off.
async fn store(inner: &Inner, wanted: &Wanted, data: PartitionData) -> Result<(), ClientError> {
    if data.preferred_read_replica >= 0 {
        let follower = NodeId(data.preferred_read_replica);
        inner
            .client
            .set_read_replica(&wanted.topic_partition, follower)
            .await;
        return Ok(());
    }

    let has_records = data
        .records
        .as_ref()
        .is_some_and(|records| !records.is_empty());

    if has_records {
        // Wait for room before decoding, because the records may be much larger when they are
        // decompressed.
        let is_ready = || {
            inner.inbox.with_now(|inbox| inbox.has_room())
                || inner.control.with_now(|control| control.is_closing())
        };
        inner.progress.until(is_ready).await;
    }

    let decoded = read_with_facts(data, wanted.from.offset, inner.config.isolation);
    let now = inner.client.runtime.clock.now();
    inner
        .inbox
        .with(|inbox| match decoded {
            Ok((fetched, facts)) => {
                if facts.has_uncommitted {
                    inbox.uncommitted_topic = Some(wanted.topic_partition.topic.clone());
                }
                inbox.store(wanted, fetched, facts.epochs, now);
            }
            Err(error) => inbox.fault(&wanted.topic_partition, wanted.stamp, error.into(), now),
        })
        .await;

    inner.available.notify_one();
    if has_records {
        inner.client.runtime.tasks.yield_now().await;
    }

    Ok(())
}

/// Handles the error `code` of a partition. An error means that fetches from the broker should back
/// off.
async fn on_partition_error(
    inner: &Inner,
    wanted: &Wanted,
    leader: Leader,
    code: i16,
) -> Result<(), ClientError> {
    let Wanted {
        topic_partition,
        stamp,
        from,
        ..
    } = wanted;
    let error = ClientError::api(
        format!("fetching {topic_partition} from offset {}", from.offset),
        code,
    );
    if inner.client.read_from_leader(topic_partition).await {
        // The follower may only be behind.
        return Ok(());
    }

    if error.code() == Some(ErrorCode::OffsetOutOfRange) {
        if from.is_newer_than(leader.epoch) {
            // The broker is no longer the leader, so a reset would repeat or skip records.
            sometimes!("a consumer keeps its position although a replaced leader lacks it");
            tracing::warn!(
                "offset {} of {topic_partition} is from leader epoch {}, and broker {} is still \
                 in {}; looking for the new leader",
                from.offset,
                from.epoch,
                leader.node,
                leader.epoch
            );

            inner.client.mark_stale(&topic_partition.topic).await;
            return Err(error);
        }

        let now = inner.client.runtime.clock.now();
        let reset = positions::reset(inner);
        tracing::info!(
            "offset {} of {topic_partition} does not exist; the next one is chosen by {reset:?}",
            from.offset
        );

        inner
            .inbox
            .with(|inbox| match reset {
                Some(spec) => inbox.restart(topic_partition, *stamp, Start::Find(spec)),
                None => {
                    let error = ConsumerError::OffsetOutOfRange {
                        partition: topic_partition.clone(),
                        offset: from.offset,
                    };
                    inbox.fault(topic_partition, *stamp, error, now);
                }
            })
            .await;

        inner.available.notify_one();
        return Ok(());
    }

    if error.is_stale_metadata() {
        inner.client.mark_stale(&topic_partition.topic).await;
    }

    if error.is_retriable() || error.code() == Some(ErrorCode::UnknownServerError) {
        return Err(error);
    }

    let now = inner.client.runtime.clock.now();
    inner
        .inbox
        .with(|inbox| inbox.fault(topic_partition, *stamp, error.into(), now))
        .await;
    inner.available.notify_one();
    Ok(())
}
