//! One fetcher: fetches the records of several partitions from one leader. Steps of a round:
//! 1. fetch for every partition whose appended records are synced, because a fetch tells the leader
//!    that everything below it is durable;
//! 2. pass the answers to the partitions, whose replica cores decide what they mean;
//! 3. wait until the appended records are synced, but not long, because one slow disk must not
//!    delay all partitions.
//!
//! A fetcher never has two requests under way.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_history::EventKind;
use milena_machine::exponential_backoff;
use milena_probe::{buggify, sometimes};
use milena_rpc::{RpcClient, RpcConfig};
use milena_runtime::{Lane, Runtime, select};
use milena_types::{Instant, LeaderEpoch, NodeId, TopicIdPartition};

use crate::broker_config::BrokerConfig;
use crate::metadata_view::MetadataView;
use crate::partition::Partition;
use crate::recorder::Recorder;
use crate::registration::Registration;
use crate::replication::fetch_backoff::{self, FetchBackoff};
use crate::replication::fetch_requests::{
    self, FetchError, Follower, LeaderSession, PartitionToFetch,
};
use crate::replication::followed_partitions::FollowedPartitions;
use crate::replication::follower::{LeaderAnswer, NextStep};
use crate::replication::leader_offsets::LeaderOffsets;
use crate::replication::tiered_start::TieredStarts;
use crate::replication_throttles::Throttle;
use crate::tier::Tier;

/// The longest wait before a throttled fetcher checks the rate again.
const THROTTLED_MAX: Duration = Duration::from_secs(1);

/// What all fetchers on a node use.
#[derive(Clone)]
pub(crate) struct FetcherContext {
    pub(crate) runtime: Runtime,
    pub(crate) config: Arc<BrokerConfig>,
    pub(crate) metadata: MetadataView,
    pub(crate) registration: Registration,
    /// The throttle of followers.
    pub(crate) throttle: Throttle,
    pub(crate) recorder: Recorder,
    pub(crate) tier: Option<Tier>,
}

struct Fetcher {
    context: FetcherContext,
    leader: NodeId,
    followed: Arc<FollowedPartitions>,
    client: Option<RpcClient>,
    /// Why the last attempt failed, if it did. That was logged.
    failure: Option<String>,
    session: LeaderSession,
    backoff: FetchBackoff,
    tiered_starts: TieredStarts,
    /// Some partitions are left out until then because of the throttle.
    throttled_until: Option<Instant>,
    /// The number of requests in a row without an answer.
    failures: u32,
}

type Answers = BTreeMap<TopicIdPartition, LeaderAnswer>;

/// Starts a fetcher that fetches the `followed` partitions from `leader`.
pub(crate) fn start(context: &FetcherContext, leader: NodeId, followed: Arc<FollowedPartitions>) {
    let changed = followed.changed.clone();
    let mut fetcher = Fetcher {
        context: context.clone(),
        leader,
        followed,
        client: None,
        failure: None,
        session: LeaderSession::default(),
        backoff: FetchBackoff::default(),
        tiered_starts: TieredStarts::new(&context.runtime, context.tier.clone(), changed),
        throttled_until: None,
        failures: 0,
    };

    context
        .runtime
        .spawn(Lane::Data, "replica-fetcher", async move {
            loop {
                fetcher.run_round().await;
            }
        });
}

impl Fetcher {
    async fn run_round(&mut self) {
        let partitions = self.fetchable().await;
        if partitions.is_empty() {
            return self.until_fetchable().await;
        }

        match self.fetch(partitions).await {
            Ok(appended) => {
                self.failures = 0;
                if self.failure.take().is_some() {
                    tracing::info!(leader = %self.leader, "a leader answers fetches again");
                    let what = format!("fetches from broker {} again", self.leader);
                    self.record(EventKind::Other, &what);
                }
                self.until_synced(appended).await;
            }
            Err(reason) => {
                self.client = None;
                self.log_failure(&reason);
                let wait =
                    exponential_backoff(fetch_backoff::FIRST, self.backoff_max(), self.failures);
                self.failures = self.failures.saturating_add(1);
                self.context.runtime.sleep(wait).await;
            }
        }
    }

    fn backoff_max(&self) -> Duration {
        let replication = &self.context.config.server.replication;
        replication.fetch_backoff.max(Duration::from_millis(1))
    }

    /// Logs the first of several failures as a warning. The history gets each new reason: a leader
    /// that was down may come back with a wrong address.
    fn log_failure(&mut self, reason: &FetchError) {
        sometimes!("a fetch from a leader failed");
        if self.failure.is_some() {
            tracing::debug!(leader = %self.leader, %reason, "a leader does not answer fetches")
        } else {
            tracing::warn!(
                leader = %self.leader,
                %reason,
                "a leader does not answer fetches; fetching again"
            );
        }

        let what = format!("cannot fetch from broker {}: {reason}", self.leader);
        if self.failure.as_ref() != Some(&what) {
            self.record(EventKind::FetchFailed, &what);
            self.failure = Some(what);
        }
    }

    fn record(&self, kind: EventKind, what: &str) {
        let recorder = &self.context.recorder;
        recorder.record_own(kind, Some(self.leader), what);
    }

    /// The partitions that can be fetched now, in order of their ids.
    async fn fetchable(&mut self) -> Vec<PartitionToFetch> {
        let now = self.context.runtime.clock.now();
        let throttle_delay = self.context.throttle.delay().await;
        self.throttled_until = None;

        let partitions = self.followed.all().await;
        self.backoff.retain(|id| {
            partitions
                .binary_search_by_key(id, |partition| partition.id)
                .is_ok()
        });

        let mut fetchable = Vec::new();
        for partition in partitions {
            let Some(position) = partition.fetch_position().await else {
                continue;
            };

            if throttle_delay > Duration::ZERO && partition.is_throttled().await {
                sometimes!("a follower throttled its own fetches");
                // the rate may change meanwhile
                self.throttled_until = Some(now.after(throttle_delay.min(THROTTLED_MAX)));
                continue;
            }

            let is_delayed = self
                .backoff
                .is_delayed(partition.id, position.next.leader_epoch, now);
            let is_downloading = self.tiered_starts.is_downloading(partition.id);
            if position.next.leader == self.leader && !is_delayed && !is_downloading {
                fetchable.push(PartitionToFetch {
                    partition,
                    position,
                });
            }
        }

        fetchable
    }

    /// Waits until the partitions change, or the first backoff or throttle ends.
    async fn until_fetchable(&self) {
        let now = self.context.runtime.clock.now();
        let wakes_at = [self.backoff.next(now), self.throttled_until]
            .into_iter()
            .flatten()
            .min();
        let changed = self.followed.changed.notified();

        match wakes_at {
            None => changed.await,
            Some(until) => {
                let delayed = self.context.runtime.sleep_until(until);
                select! {
                    () = changed => {}
                    () = delayed => {}
                }
            }
        }
    }

    /// Fetches and applies the answers. Returns the partitions with new records.
    async fn fetch(
        &mut self,
        partitions: Vec<PartitionToFetch>,
    ) -> Result<Vec<Arc<Partition>>, FetchError> {
        let followed = self.followed.clone();
        let answered = select! {
            answered = self.answers(&partitions) => Some(answered?),
            () = until_obsolete(&followed, &partitions) => None,
        };
        let Some((client, answers)) = answered else {
            // a leader that lost its power never answers earlier requests, even after it is back
            sometimes!("a fetcher waited no longer for a leader that was replaced");
            self.client = None;
            return Ok(Vec::new());
        };

        let mut appended = Vec::new();
        let mut out_of_range = Vec::new();
        let mut moved_to_tier = Vec::new();
        for (id, answer) in answers {
            let Ok(index) = partitions.binary_search_by_key(&id, |wanted| wanted.partition.id)
            else {
                continue;
            };

            let partition = partitions[index].partition.clone();
            let position = partitions[index].position;

            // Within a session, the leader rotates the partitions itself.
            if !answer.records.is_empty() && !self.session.session.is_kept() {
                self.session.order.got_records(id);
            }

            match partition.apply_answer(position.next, answer).await {
                NextStep::Fetch => self.backoff.succeeded(partition.id),
                NextStep::Sync => {
                    self.backoff.succeeded(partition.id);
                    appended.push(partition);
                }
                NextStep::BackOff => self.back_off(&partition, position.next.leader_epoch),
                NextStep::FindLogBounds => out_of_range.push(PartitionToFetch {
                    partition,
                    position,
                }),
                NextStep::StartFromTier => moved_to_tier.push(PartitionToFetch {
                    partition,
                    position,
                }),
            }
        }

        for fetched in out_of_range {
            self.reset_position(&client, fetched).await?;
        }
        for fetched in moved_to_tier {
            self.start_from_tier(&client, fetched).await?;
        }

        Ok(appended)
    }

    /// Asks the leader for the bounds of its log after a fetch was out of range, and moves the
    /// follower's log into them.
    async fn reset_position(
        &mut self,
        client: &RpcClient,
        fetched: PartitionToFetch,
    ) -> Result<(), FetchError> {
        let bounds = self.leader_offsets(client, &fetched).log_bounds().await?;
        let partition = fetched.partition;
        let next = fetched.position.next;

        let next_step = match bounds {
            Some((start, end)) => partition.reset(next, start, end).await,
            None => NextStep::BackOff,
        };
        if next_step == NextStep::BackOff {
            self.back_off(&partition, next.leader_epoch);
        }
        Ok(())
    }

    /// Begins to move a follower's log behind the records that its leader has only in the store.
    async fn start_from_tier(
        &mut self,
        client: &RpcClient,
        fetched: PartitionToFetch,
    ) -> Result<(), FetchError> {
        let position = fetched.position;
        let limits = &self.context.metadata.snapshot().await.config.tiering;
        let is_empty = position.log_start == position.next.from;
        let at_last_tiered = is_empty && limits.follower_starts_at_last_tiered;

        let leader = self.leader_offsets(client, &fetched);
        self.tiered_starts
            .begin(&fetched.partition, &leader, at_last_tiered)
            .await?;

        // If the start fails, the leader gives the same answer again.
        self.back_off(&fetched.partition, position.next.leader_epoch);
        Ok(())
    }

    fn leader_offsets<'a>(
        &self,
        client: &'a RpcClient,
        fetched: &'a PartitionToFetch,
    ) -> LeaderOffsets<'a> {
        LeaderOffsets {
            follower: self.context.registration.node_id,
            client,
            partition: &fetched.partition.name,
            fetch: fetched.position.next,
        }
    }

    fn back_off(&mut self, partition: &Partition, epoch: LeaderEpoch) {
        let now = self.context.runtime.clock.now();
        let max = self.backoff_max();
        self.backoff.failed(partition.id, epoch, now, max);
    }

    /// Waits until the records of the `appended` partitions are synced. Partitions that take too
    /// long are left out of the next fetch.
    async fn until_synced(&self, appended: Vec<Arc<Partition>>) {
        // a fetch may leave out any partition
        if buggify!("fetcher: the next request does not wait for the disk") {
            return;
        }

        let all = async {
            for partition in &appended {
                partition.until_fetchable().await;
            }
        };
        let timeout = self.context.config.server.replication.fetch_wait_max;
        if self.context.runtime.timeout(timeout, all).await.is_err() {
            sometimes!("a fetcher went on without a partition that the disk was slow with");
        }
    }

    /// Sends one fetch. Also returns the connection that it used.
    async fn answers(
        &mut self,
        partitions: &[PartitionToFetch],
    ) -> Result<(RpcClient, Answers), FetchError> {
        let client = self.client().await?;
        let follower = Follower {
            registration: &self.context.registration,
            config: &self.context.config.server.replication,
        };
        let answers =
            fetch_requests::fetch(&follower, &client, &mut self.session, partitions).await?;
        Ok((client, answers))
    }

    /// The connection to the leader, which is opened if there is none that works.
    async fn client(&mut self) -> Result<RpcClient, FetchError> {
        if let Some(client) = &self.client
            && client.broken().is_none()
        {
            return Ok(client.clone());
        }

        let server = &self.context.config.server;
        let listener = server.inter_broker_listener_name.as_str();
        let snapshot = self.context.metadata.snapshot().await;
        let leader = snapshot.image.broker(self.leader);
        let endpoint = leader.and_then(|leader| leader.endpoint(listener)).cloned();
        let endpoint = endpoint.ok_or_else(|| FetchError::NoAddress(listener.to_owned()))?;

        let config = RpcConfig {
            connect_timeout: server.replication.socket_timeout,
            // the leader may wait for records before it answers
            request_timeout: server.replication.socket_timeout + server.replication.fetch_wait_max,
            lane: Lane::Data,
            security: self.context.config.inter_broker.clone(),
            ..RpcConfig::new(&format!("broker-{}-fetcher", server.node_id))
        };

        let runtime = &self.context.runtime;
        let client =
            RpcClient::connect_with(runtime, &endpoint.host, endpoint.port, &config).await?;
        self.client = Some(client.clone());
        Ok(client)
    }
}

/// Waits until the answer to a fetch of `partitions` cannot be used any more, because all their
/// positions have changed.
async fn until_obsolete(followed: &FollowedPartitions, partitions: &[PartitionToFetch]) {
    loop {
        followed.changed.notified().await;
        if !is_any_current(followed, partitions).await {
            return;
        }
    }
}

/// Whether any of `partitions` is still followed, from the position that was fetched. Usually the
/// first one is, so that the others need not be checked.
async fn is_any_current(followed: &FollowedPartitions, partitions: &[PartitionToFetch]) -> bool {
    for fetched in partitions {
        if followed.contains(fetched.partition.id).await
            && let Some(position) = fetched.partition.fetch_position().await
            && position.next == fetched.position.next
        {
            return true;
        }
    }

    false
}
