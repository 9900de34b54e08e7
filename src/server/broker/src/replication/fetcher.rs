//! One fetcher: fetches the records of several partitions from one leader. Steps of a round:
//! 1. wait until appended records are synced, but not long, because one slow log must not delay
//!    all partitions;
//! 2. fetch, which tells the leader what is durable. A partition that is still syncing takes part
//!    only if the leader can tell its two ends apart (`ahead_tags`, `syncing_answers`);
//! 3. pass the answers to the partitions, whose replica cores decide what they mean
//!    (`answer_appends`).
//!
//! A fetcher never has two requests under way. A round visits only the partitions that have changed.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use milena_history::EventKind;
use milena_machine::exponential_backoff;
use milena_probe::sometimes;
use milena_rpc::{RpcClient, RpcConfig, Traffic};
use milena_runtime::{Lane, Runtime, Shared, select};
use milena_types::{Instant, LeaderEpoch, NodeId, TopicIdPartition};

use crate::broker_config::BrokerConfig;
use crate::log_directories::LogDirectories;
use crate::metadata_view::MetadataView;
use crate::partition::Partition;
use crate::partition::fetcher_link::FetcherChanges;
use crate::partition::follower::{FetchPosition, LeaderAnswer};
use crate::partition::next_step::NextStep;
use crate::peer_connection;
use crate::recorder::Recorder;
use crate::registration::Registration;
use crate::replication::alarm::Alarm;
use crate::replication::answer_appends::{AnswerAppends, Applied};
use crate::replication::fetch_backoff::{self, FetchBackoff};
use crate::replication::fetch_requests::{
    self, FetchError, Follower, LeaderSession, PartitionToFetch, Wanted,
};
use crate::replication::followed_partitions::{FollowedPartitions, Inbox};
use crate::replication::leader_addresses::LeaderAddresses;
use crate::replication::leader_offsets::LeaderOffsets;
use crate::replication::syncing_answers::{SyncingAnswers, SyncingEnds};
use crate::replication::tiered_start::TieredStarts;
use crate::replication::working_fetchers::WorkingFetchers;
use crate::replication_throttles::Throttle;
use crate::sickness::peer_probes::PeerProbes;
use crate::tier::Tier;

/// The longest wait before a throttled fetcher checks the rate again.
const THROTTLED_MAX: Duration = Duration::from_secs(1);
/// An answer is late this long after the time for which the leader may wait for records.
const LATE: Duration = Duration::from_millis(500);

/// What all fetchers on a node use.
#[derive(Clone)]
pub(crate) struct FetcherContext {
    pub(crate) runtime: Runtime,
    pub(crate) config: Arc<BrokerConfig>,
    pub(crate) metadata: MetadataView,
    pub(crate) registration: Registration,
    pub(crate) directories: LogDirectories,
    /// The throttle of followers.
    pub(crate) throttle: Throttle,
    pub(crate) recorder: Recorder,
    /// The logged failure of each leader that does not answer. Another fetcher than the one that failed
    /// may be the first to reach it again.
    pub(crate) unreachable: Shared<BTreeMap<NodeId, String>>,
    pub(crate) addresses: LeaderAddresses,
    pub(crate) working: WorkingFetchers,
    pub(crate) peers: PeerProbes,
    pub(crate) tier: Option<Tier>,
}

struct Fetcher {
    context: FetcherContext,
    leader: NodeId,
    /// Whether it is for replicas in the ISR.
    is_in_sync: bool,
    followed: FollowedPartitions,
    /// Those of them that can be fetched now.
    wanted: Wanted,
    client: Option<RpcClient>,
    /// What all its connections have received.
    traffic: Shared<Traffic>,
    session: LeaderSession,
    appends: AnswerAppends,
    syncing: SyncingAnswers,
    /// For the short waits for the disk.
    alarm: Alarm,
    /// For late answers of the leader.
    late_alarm: Alarm,
    backoff: FetchBackoff,
    tiered_starts: TieredStarts,
    /// Some partitions are left out until then because of the throttle.
    throttled_until: Option<Instant>,
    /// The number of requests in a row without an answer.
    failures: u32,
    /// When the first of its attempts in a row to connect has failed.
    unconnected_since: Option<Instant>,
    /// When its connection got the first answer.
    answered_since: Option<Instant>,
}

/// Starts a fetcher for partitions of `leader`.
pub(crate) fn start(context: &FetcherContext, leader: NodeId, is_in_sync: bool) -> Inbox {
    let inbox = Inbox::new(&context.runtime);
    let changed = inbox.changes.clone();
    let mut fetcher = Fetcher {
        context: context.clone(),
        leader,
        is_in_sync,
        followed: FollowedPartitions::new(inbox.clone()),
        wanted: Wanted::new(),
        client: None,
        traffic: context.peers.add_fetcher(leader),
        session: LeaderSession::default(),
        appends: AnswerAppends::new(&context.runtime, changed.clone()),
        syncing: SyncingAnswers::default(),
        alarm: Alarm::new(&context.runtime),
        late_alarm: Alarm::new(&context.runtime),
        backoff: FetchBackoff::default(),
        tiered_starts: TieredStarts::new(&context.runtime, context.tier.clone(), changed),
        throttled_until: None,
        failures: 0,
        unconnected_since: None,
        answered_since: None,
    };

    context
        .runtime
        .spawn(Lane::Data, "replica-fetcher", async move {
            loop {
                fetcher.run_round().await;
            }
        });
    inbox
}

impl Fetcher {
    async fn run_round(&mut self) {
        // This comes before the pause, which forgets the answers that have become durable.
        for id in self.syncing.partitions() {
            self.followed.look_again(id);
        }
        let longest = self.context.config.server.replication.fetch_wait_max;
        let serves_ahead = self.session.serves_ahead;
        self.syncing
            .pause(&mut self.alarm, longest, serves_ahead)
            .await;

        let now = self.context.runtime.clock.now();
        self.update_wanted(now).await;

        if self.followed.is_empty() {
            self.client = None;
            self.failures = 0;
            self.unconnected_since = None;
        }
        if self.wanted.is_empty() {
            self.syncing.clear();
            return self.until_fetchable(now).await;
        }

        let was_connected = self.client.is_some();
        // This is asked before the attempt: one that began during an outage can fail after its end.
        let working_fetcher = self.working_fetcher();
        let result = self.fetch().await;
        self.note_connection(&result);

        let substitute = match result {
            Err(FetchError::NotConnected(_)) => working_fetcher,
            Err(FetchError::ConnectionIgnored) => {
                self.context.working.answered_after(self.leader, now)
            }
            _ => None,
        };
        if let Some(other) = substitute {
            return self.pass_partitions_to(&other).await;
        }

        match result {
            Ok(()) => {
                self.failures = 0;
                if !was_connected && self.client.is_some() {
                    self.log_recovery();
                }
            }
            Err(reason) => {
                self.client = None;
                self.context.addresses.forget(self.leader);
                self.log_failure(&reason);
                self.context.peers.suspect(self.leader, &self.traffic).await;
                let wait =
                    exponential_backoff(fetch_backoff::FIRST, self.backoff_max(), self.failures);
                self.failures = self.failures.saturating_add(1);
                self.context.runtime.sleep(wait).await;
            }
        }
    }

    /// Another fetcher that the leader has answered since this one has been unable to connect.
    fn working_fetcher(&self) -> Option<Inbox> {
        let since = self.unconnected_since?;
        self.context.working.answered_after(self.leader, since)
    }

    /// Only fetchers of in-sync replicas share connections. A replica that catches up would hold
    /// back the others, and no writer waits for it.
    fn note_connection(&mut self, result: &Result<(), FetchError>) {
        if !self.is_in_sync {
            return;
        }

        let now = self.context.runtime.clock.now();
        self.unconnected_since = match result {
            Err(FetchError::NotConnected(_)) => self.unconnected_since.or(Some(now)),
            _ => None,
        };
        if result.is_ok() && self.client.is_some() {
            let own = &self.followed.inbox;
            let since = *self.answered_since.get_or_insert(now);
            self.context
                .working
                .note_answer(self.leader, own, since, now);
        }
    }

    /// The partitions return with their next change in the metadata.
    async fn pass_partitions_to(&mut self, other: &Inbox) {
        sometimes!("a fetcher that could not connect gave its partitions to another");
        self.client = None;
        self.followed.pass_to(other).await;
        self.log_sharing();

        // The other fetcher takes them when its current fetch has ended.
        let replication = &self.context.config.server.replication;
        let wait = replication.fetch_wait_max.max(fetch_backoff::FIRST);
        self.context.runtime.sleep(wait).await;
    }

    fn backoff_max(&self) -> Duration {
        let replication = &self.context.config.server.replication;
        replication.fetch_backoff.max(Duration::from_millis(1))
    }

    /// Logs the first of several failures as a warning. The history gets each new reason: a leader
    /// that was down may come back with a wrong address.
    fn log_failure(&self, reason: &FetchError) {
        sometimes!("a fetch from a leader failed");
        let what = format!("cannot fetch from broker {}: {reason}", self.leader);
        let unreachable = &self.context.unreachable;
        let earlier = unreachable.with_now(|leaders| leaders.insert(self.leader, what.clone()));

        if earlier.is_some() {
            tracing::debug!(leader = %self.leader, %reason, "a leader does not answer fetches")
        } else {
            tracing::warn!(
                leader = %self.leader,
                %reason,
                "a leader does not answer fetches; fetching again"
            );
        }

        if earlier.as_ref() != Some(&what) {
            self.record(EventKind::FetchFailed, &what);
        }
    }

    fn log_recovery(&self) {
        let unreachable = &self.context.unreachable;
        let failure = unreachable.with_now(|leaders| leaders.remove(&self.leader));
        if failure.is_some() {
            tracing::info!(leader = %self.leader, "a leader answers fetches again");
            let what = format!("fetches from broker {} again", self.leader);
            self.record(EventKind::Other, &what);
        }
    }

    fn log_sharing(&self) {
        // The leader does answer, so its next failure is news again.
        let unreachable = &self.context.unreachable;
        unreachable.with_now(|leaders| leaders.remove(&self.leader));

        tracing::warn!(
            leader = %self.leader,
            "a leader accepts no new connection; fetching over an open one"
        );
        let what = format!(
            "fetches from broker {} over an open connection, because it accepts no new one",
            self.leader
        );
        self.record(EventKind::Other, &what);
    }

    fn record(&self, kind: EventKind, what: &str) {
        let recorder = &self.context.recorder;
        recorder.record_own(kind, Some(self.leader), what);
    }

    /// Looks at the partitions that are due, and notes what the leader must be told. A partition
    /// that is left out for an append or a sync is due again when that has ended.
    async fn update_wanted(&mut self, now: Instant) {
        self.throttled_until = None;

        for id in self.followed.take_due(&self.context.directories).await {
            match self.appends.take_result(id) {
                Some((_, NextStep::Fetch)) => self.backoff.clear(id),
                // The leader gives the same answer again.
                Some((epoch, _)) => self.back_off(id, epoch),
                None => {}
            }

            let mut fetchable = None;
            let mut is_slow = false;
            match self.followed.claim(id).await {
                Some(partition) => match partition.fetch_position().await {
                    Some(position) if self.is_slow(id, position) => is_slow = true,
                    Some(position) => fetchable = self.fetchable(partition, position, now).await,
                    None => {}
                },
                None => self.backoff.clear(id),
            }
            self.syncing.set_left_out(id, is_slow, now);

            let position = fetchable.as_ref().map(|wanted| wanted.position);
            let before = match fetchable {
                Some(wanted) => self.wanted.insert(id, wanted),
                None => self.wanted.remove(&id),
            };

            if before.map(|wanted| wanted.position) != position {
                self.session.changed(id);
            }
        }
    }

    /// Whether the partition `id` still appends or syncs, and must not be fetched meanwhile. Its
    /// previous fetcher may have begun the sync.
    fn is_slow(&self, id: TopicIdPartition, position: FetchPosition) -> bool {
        let may_be_ahead = self.session.serves_ahead && self.syncing.contains(id);
        self.appends.is_slow(id) || (position.is_ahead() && !may_be_ahead)
    }

    /// The `partition` with its `position`, if it can be fetched now.
    async fn fetchable(
        &mut self,
        partition: Arc<Partition>,
        position: FetchPosition,
        now: Instant,
    ) -> Option<PartitionToFetch> {
        let id = partition.id;
        if position.next.leader != self.leader || self.tiered_starts.is_downloading(id) {
            return None;
        }

        // A partition reports neither the end of a backoff nor the state of the throttle.
        if self.backoff.is_delayed(id, position.next.leader_epoch, now) {
            self.followed.look_again(id);
            return None;
        }
        if partition.is_throttled().await {
            self.followed.look_again(id);

            let delay = self.context.throttle.delay().await;
            if delay > Duration::ZERO {
                sometimes!("a follower throttled its own fetches");
                // the rate may change meanwhile
                self.throttled_until = Some(now.after(delay.min(THROTTLED_MAX)));
                return None;
            }
        }

        Some(PartitionToFetch {
            partition,
            position,
        })
    }

    /// Waits until the partitions change, or the first backoff or throttle ends. `now` is when they
    /// were looked at: with a later time, a backoff that has ended since would wake nobody.
    async fn until_fetchable(&mut self, now: Instant) {
        let wakes_at = [self.backoff.next(now), self.throttled_until]
            .into_iter()
            .flatten()
            .min();
        let changed = self.followed.inbox.changes.until_any();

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

    /// Fetches and applies the answers.
    async fn fetch(&mut self) -> Result<(), FetchError> {
        let config = &self.context.config.server.replication;
        let sent_at = self.context.runtime.clock.now();
        let wait = self.syncing.wait_at_leader(config.fetch_wait_max, sent_at);

        let request = async {
            let working = &self.context.working;
            let connecting = connect(
                &self.context,
                self.leader,
                &self.traffic,
                &mut self.client,
                &mut self.answered_since,
            );
            let client = select! {
                client = connecting => client?,
                () = working.until_attempt_is_ignored(self.leader, sent_at), if self.is_in_sync => {
                    return Err(FetchError::ConnectionIgnored);
                }
            };

            let follower = Follower {
                registration: &self.context.registration,
                config,
                wait,
            };
            let answers =
                fetch_requests::fetch(&follower, &client, &mut self.session, &self.wanted).await?;
            Ok::<_, FetchError>((client, answers))
        };
        let answered = select! {
            answered = request => Some(answered?),
            () = until_obsolete(&self.followed.inbox.changes, &self.wanted) => None,
            never = suspect_while_late(&self.context, self.leader, &self.traffic, &mut self.late_alarm) => match never {},
        };
        let Some((client, answers)) = answered else {
            // a leader that lost its power never answers earlier requests, even after it is back
            sometimes!("a fetcher waited no longer for a leader that was replaced");
            self.client = None;
            return Ok(());
        };

        self.syncing
            .note_fetch(self.context.runtime.clock.now().since(sent_at));
        let applied = self.apply_answers(answers).await;
        let ends = syncing_ends(&applied).await;
        self.syncing.add(ends, self.context.runtime.clock.now());

        let mut out_of_range = Vec::new();
        let mut moved_to_tier = Vec::new();
        for (fetched, next_step) in applied {
            let id = fetched.partition.id;
            match next_step {
                NextStep::Fetch => self.backoff.clear(id),
                NextStep::BackOff => self.back_off(id, fetched.position.next.leader_epoch),
                NextStep::FindLogBounds => out_of_range.push(fetched),
                NextStep::StartFromTier => moved_to_tier.push(fetched),
            }
        }

        for fetched in out_of_range {
            self.reset_position(&client, fetched).await?;
        }
        for fetched in moved_to_tier {
            self.start_from_tier(&client, fetched).await?;
        }

        Ok(())
    }

    /// Passes the answers to their partitions.
    async fn apply_answers(
        &mut self,
        answers: BTreeMap<TopicIdPartition, LeaderAnswer>,
    ) -> Applied {
        let mut expected = Vec::with_capacity(answers.len());
        for (id, answer) in answers {
            let Some(fetched) = self.wanted.get(&id).cloned() else {
                continue;
            };
            self.followed.look_again(id);

            // Within a session, the leader rotates the partitions itself.
            if !answer.records.is_empty() && !self.session.session.is_kept() {
                self.session.order.got_records(id);
            }
            expected.push((fetched, answer));
        }

        self.appends.apply(expected, &mut self.alarm).await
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
            self.back_off(partition.id, next.leader_epoch);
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
        self.back_off(fetched.partition.id, position.next.leader_epoch);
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

    fn back_off(&mut self, id: TopicIdPartition, epoch: LeaderEpoch) {
        let now = self.context.runtime.clock.now();
        let max = self.backoff_max();
        self.backoff.failed(id, epoch, now, max);
    }
}

/// Those of the `applied` partitions that got records, and are syncing them.
async fn syncing_ends(applied: &[(PartitionToFetch, NextStep)]) -> SyncingEnds {
    let mut ends = SyncingEnds::new();
    for (fetched, _) in applied {
        let partition = &fetched.partition;
        if let Some(current) = partition.fetch_position().await
            && current.next.from > fetched.position.next.from
            && current.is_ahead()
        {
            ends.insert(partition.id, (partition.clone(), current.next.from));
        }
    }
    ends
}

/// The connection to the leader, which is opened if there is none that works.
async fn connect(
    context: &FetcherContext,
    leader: NodeId,
    traffic: &Shared<Traffic>,
    kept: &mut Option<RpcClient>,
    answered_since: &mut Option<Instant>,
) -> Result<RpcClient, FetchError> {
    if let Some(client) = kept.as_ref()
        && client.broken().is_none()
    {
        return Ok(client.clone());
    }

    let server = &context.config.server;
    let rpc = RpcConfig {
        // the leader may wait for records before it answers
        request_timeout: server.replication.socket_timeout + server.replication.fetch_wait_max,
        lane: Lane::Data,
        traffic: Some(traffic.clone()),
        ..RpcConfig::new(&format!("broker-{}-fetcher", server.node_id))
    };

    let image = &context.metadata.snapshot().await.image;
    let registered = image.broker(leader);
    let known = registered.and_then(|broker| context.addresses.get(broker));
    let client = peer_connection::connect_with_fallback(
        &context.runtime,
        &context.config,
        image,
        leader,
        known,
        rpc,
    )
    .await?;

    if let Some(broker) = registered {
        context.addresses.remember(broker, client.peer());
    }
    *kept = Some(client.clone());
    *answered_since = None;
    Ok(client)
}

/// Has the leader probed while its answer is late. The fetch itself waits much longer.
async fn suspect_while_late(
    context: &FetcherContext,
    leader: NodeId,
    traffic: &Shared<Traffic>,
    alarm: &mut Alarm,
) -> Infallible {
    let usual_wait = context.config.server.replication.fetch_wait_max;
    loop {
        alarm.until(alarm.now().after(usual_wait + LATE)).await;
        context.peers.suspect(leader, traffic).await;
    }
}

/// Waits until the answer to a fetch of `partitions` cannot be used any more, because all their
/// positions have changed.
async fn until_obsolete(fetcher: &FetcherChanges, partitions: &Wanted) {
    loop {
        fetcher.until_added().await;
        if !is_any_current(fetcher, partitions).await {
            return;
        }
    }
}

/// Whether any of `partitions` is still followed, from the position that was fetched. Usually the
/// first one is, so that the others need not be checked.
async fn is_any_current(fetcher: &FetcherChanges, partitions: &Wanted) -> bool {
    for fetched in partitions.values() {
        if fetched.partition.is_fetched_by(fetcher).await
            && let Some(position) = fetched.partition.fetch_position().await
            && position.next == fetched.position.next
        {
            return true;
        }
    }

    false
}
