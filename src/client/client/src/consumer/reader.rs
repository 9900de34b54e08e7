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
use crate::fetch::partition_reader::read_with_epochs;
use crate::fetch::session_fetch::{self, FetchLimits, FetchPosition, Key, Session};
use crate::metadata::Leader;
use crate::{ClientError, ConsumerError};

/// The capacity of the queue of ended jobs. The reader takes them at once.
const ENDED_JOBS_MAX: usize = 16;

/// Something that the reader does in a task of its own. Each job runs once at a time, and rests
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
struct Rest {
    failures: u32,
    until: Instant,
}

struct Reader {
    inner: Arc<Inner>,
    running: BTreeSet<Job>,
    rests: BTreeMap<Job, Rest>,
    sessions: BTreeMap<NodeId, Session>,
    ended: mpsc::Sender<Ended>,
}

/// The partitions to fetch from a broker, with their leaders.
type Asked = Vec<(Wanted, Leader)>;

/// Runs until the consumer is closed.
pub(super) async fn run(inner: Arc<Inner>) {
    let (sender, mut ended) = mpsc::channel(ENDED_JOBS_MAX);
    let mut reader = Reader {
        inner: inner.clone(),
        running: BTreeSet::new(),
        rests: BTreeMap::new(),
        sessions: BTreeMap::new(),
        ended: sender,
    };

    while !inner
        .control
        .with(|control| control.close.is_some() || control.is_closed)
        .await
    {
        let now = inner.client.runtime.clock.now();
        reader.start_jobs(now).await;
        let rested = reader
            .rests
            .iter()
            .filter(|(job, _)| !reader.running.contains(job));

        let timer = match rested
            .map(|(_, rest)| rest.until)
            .filter(|until| *until > now)
            .min()
        {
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

        let partitions: Vec<TopicPartition> = wanted.iter().map(|one| one.at.clone()).collect();
        let (leaders, stale) = inner.client.known_leaders(&partitions).await;
        if !stale.is_empty() && self.may_start(Job::RefreshMetadata, now) {
            self.start(
                Job::RefreshMetadata,
                refresh(inner.clone(), stale.into_iter().collect()),
            );
        }

        let (to_fetch, to_check) = self.by_leader(wanted, &leaders).await;
        for (node, asked) in to_check {
            if self.may_start(Job::CheckPositions(node), now) {
                let inner = inner.clone();
                let check = async move { positions::check(&inner, node, &asked).await };
                self.start(Job::CheckPositions(node), check);
            }
        }

        for (node, asked) in to_fetch {
            if has_room && self.may_start(Job::Fetch(node), now) {
                self.start_fetch(node, asked).await;
            }
        }
    }

    /// Groups the partitions by the broker to fetch from, and those whose position must be checked
    /// first.
    async fn by_leader(
        &self,
        wanted: Vec<Wanted>,
        leaders: &BTreeMap<TopicPartition, Leader>,
    ) -> (BTreeMap<NodeId, Asked>, BTreeMap<NodeId, Asked>) {
        let mut to_fetch = BTreeMap::<_, Asked>::new();
        let mut to_check = BTreeMap::<_, Asked>::new();
        let mut changed = Vec::new();
        for one in wanted {
            let Some(leader) = leaders.get(&one.at).copied() else {
                continue;
            };

            if one.topic_id != leader.topic_id {
                changed.push((one.at.clone(), leader.topic_id));
                if !one.topic_id.is_zero() {
                    continue;
                }
            }

            let is_checked = leader.epoch <= one.checked || one.from.epoch.get() < 0;
            if is_checked || one.from.epoch >= leader.epoch {
                let (source, _) = self.inner.client.source(&one.at, leader.node).await;
                to_fetch.entry(source).or_default().push((one, leader));
            } else {
                to_check.entry(leader.node).or_default().push((one, leader));
            }
        }

        if !changed.is_empty() {
            let identify = |(at, id): (TopicPartition, TopicId), inbox: &mut super::Inbox| {
                inbox.identify(&at, id)
            };
            self.inner
                .inbox
                .with(|inbox| changed.into_iter().for_each(|one| identify(one, inbox)))
                .await;
            self.inner.wanted.notify_one();
        }

        (to_fetch, to_check)
    }

    async fn start_fetch(&mut self, node: NodeId, asked: Asked) {
        let inner = self.inner.clone();
        let ended = self.ended.clone();
        let mut session = self.sessions.remove(&node).unwrap_or_default();
        let job = Job::Fetch(node);
        self.running.insert(job);

        self.inner.spawn("consumer-fetch", async move {
            let result = fetch(&inner, node, &mut session, asked).await;

            // fails only if the reader has ended
            let _ = ended
                .send(Ended {
                    job,
                    result,
                    session: Some(session),
                })
                .await;
        });
    }

    fn may_start(&self, job: Job, now: Instant) -> bool {
        !self.running.contains(&job) && self.rests.get(&job).is_none_or(|rest| rest.until <= now)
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

            // fails only if the reader has ended
            let _ = ended
                .send(Ended {
                    job,
                    result,
                    session: None,
                })
                .await;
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
            self.rests.remove(&job);
            return;
        };

        self.inner.report_denial(&error);
        let runtime = &self.inner.client.runtime;
        let config = &self.inner.client.config;
        let failures = self.rests.get(&job).map_or(0, |rest| rest.failures);
        let random = runtime.entropy.next_u64();
        let wait = backoff(
            config.retry_backoff,
            config.retry_backoff_max,
            failures,
            random,
        );

        let until = runtime.clock.now().after(wait);
        self.rests.insert(
            job,
            Rest {
                failures: failures.saturating_add(1),
                until,
            },
        );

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
    asked: Asked,
) -> Result<(), ClientError> {
    let positions: BTreeMap<Key, FetchPosition> = asked
        .iter()
        .map(|(one, leader)| {
            let position = FetchPosition {
                from: one.from.offset,
                leader_epoch: leader.epoch,
            };
            ((leader.topic_id, one.at.clone()), position)
        })
        .collect();

    let limits = limits(inner, node, &asked).await;
    let fetched = async {
        let connection = inner.client.connection_for(node, Purpose::Fetch).await?;
        session_fetch::fetch(&connection, session, &positions, &limits).await
    };

    let reply = match fetched.await {
        Ok(reply) => reply,
        Err(error) => {
            for (one, leader) in &asked {
                let is_follower =
                    leader.node != node && inner.client.read_from_leader(&one.at).await;
                if !is_follower && error.is_stale_metadata() {
                    inner.client.mark_stale(&one.at.topic).await;
                }
            }

            return Err(error);
        }
    };

    let names: BTreeMap<TopicId, TopicName> = asked
        .iter()
        .map(|(one, leader)| (leader.topic_id, one.at.topic.clone()))
        .collect();
    let mut asked: BTreeMap<TopicPartition, (Wanted, Leader)> = asked
        .into_iter()
        .map(|one| (one.0.at.clone(), one))
        .collect();

    let mut failed = None;
    for topic in reply.responses {
        let name = if topic.topic_id.is_zero() {
            TopicName::new(&topic.topic).ok()
        } else {
            names.get(&topic.topic_id).cloned()
        };
        let Some(topic_name) = name else { continue };

        for data in topic.partitions {
            let at = TopicPartition {
                topic: topic_name.clone(),
                partition: PartitionIndex(data.partition_index),
            };

            // ignore partitions that were not requested
            let Some((wanted, leader)) = asked.remove(&at) else {
                continue;
            };

            let taken = match data.error_code {
                0 => take(inner, &wanted, data).await,
                code => refused(inner, &wanted, leader, code).await,
            };
            if let Err(error) = taken {
                failed = Some(error);
            }
        }
    }

    failed.map_or(Ok(()), Err)
}

async fn limits(inner: &Inner, node: NodeId, asked: &Asked) -> FetchLimits {
    let mut may_redirect = inner.client.config.rack.is_some();
    for (one, leader) in asked.iter().filter(|(_, leader)| leader.node == node) {
        may_redirect = may_redirect && inner.client.source(&one.at, leader.node).await.1;
    }

    let config = &inner.config;
    FetchLimits {
        max_wait: config.fetch_max_wait,
        min_bytes: config.fetch_min_bytes,
        max_bytes: config.fetch_max_bytes,
        partition_max_bytes: config.partition_max_bytes,
        isolation: config.isolation,
        rack: inner
            .client
            .config
            .rack
            .clone()
            .filter(|_| may_redirect)
            .unwrap_or_default(),
    }
}

/// Stores the records of a partition. An error means that the broker should rest.
async fn take(inner: &Inner, wanted: &Wanted, data: PartitionData) -> Result<(), ClientError> {
    if data.preferred_read_replica >= 0 {
        inner
            .client
            .set_read_replica(&wanted.at, NodeId(data.preferred_read_replica))
            .await;
        return Ok(());
    }

    let has_records = data
        .records
        .as_ref()
        .is_some_and(|records| !records.is_empty());

    if has_records {
        // the response may be much larger when it is decompressed
        let is_ready = || {
            inner.inbox.with_now(|inbox| inbox.has_room())
                || inner.control.with_now(|c| c.close.is_some() || c.is_closed)
        };
        inner.progress.until(is_ready).await;
    }

    let decoded = read_with_epochs(data, wanted.from.offset, inner.config.isolation);
    let now = inner.client.runtime.clock.now();
    inner
        .inbox
        .with(|inbox| match decoded {
            Ok((fetched, epochs)) => drop(inbox.store(wanted, fetched, epochs, now)),
            Err(error) => inbox.fault(&wanted.at, wanted.stamp, error.into(), now),
        })
        .await;

    inner.available.notify_one();
    if has_records {
        inner.client.runtime.tasks.yield_now().await;
    }

    Ok(())
}

async fn refused(
    inner: &Inner,
    wanted: &Wanted,
    leader: Leader,
    code: i16,
) -> Result<(), ClientError> {
    let Wanted {
        at, stamp, from, ..
    } = wanted;
    let error = ClientError::api(format!("fetching {at} from offset {}", from.offset), code);
    if inner.client.read_from_leader(at).await {
        // the follower may only be behind
        return Ok(());
    }

    if error.code() == Some(ErrorCode::OffsetOutOfRange) {
        if from.is_newer_than(leader.epoch) {
            // a reset would repeat or skip records
            sometimes!("a consumer keeps its position although a replaced leader lacks it");
            tracing::warn!(
                "offset {} of {at} is from leader epoch {}, and broker {} is still in {}; looking for the new leader",
                from.offset,
                from.epoch,
                leader.node,
                leader.epoch
            );

            inner.client.mark_stale(&at.topic).await;
            return Err(error);
        }

        let now = inner.client.runtime.clock.now();
        let reset = positions::reset(inner);
        tracing::info!(
            "offset {} of {at} does not exist; the next one is chosen by {reset:?}",
            from.offset
        );

        inner
            .inbox
            .with(|inbox| match reset {
                Some(spec) => inbox.restart(at, *stamp, Start::Find(spec)),
                None => {
                    let error = ConsumerError::OffsetOutOfRange {
                        partition: at.clone(),
                        offset: from.offset,
                    };
                    inbox.fault(at, *stamp, error, now);
                }
            })
            .await;

        inner.available.notify_one();
        return Ok(());
    }

    if error.is_stale_metadata() {
        inner.client.mark_stale(&at.topic).await;
    }

    if error.is_retriable() || error.code() == Some(ErrorCode::UnknownServerError) {
        return Err(error);
    }

    let now = inner.client.runtime.clock.now();
    inner
        .inbox
        .with(|inbox| inbox.fault(at, *stamp, error.into(), now))
        .await;
    inner.available.notify_one();
    Ok(())
}
