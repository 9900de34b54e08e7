//! One partition on this node: its log and its replica core. The core decides; this module applies
//! its decisions.
//!
//! # Rules
//!
//! 1. **There is one way to the log** (`writer`). Its guard checks for every caller that the partition is
//!    in service. Code outside this module has neither the writer nor the state.
//! 2. **The log changes only while the writer is locked, and so does the leader.** No append is
//!    therefore under way in an epoch that ends. The one exception is a leader whose disk hangs: it can
//!    be deposed without the writer, and then acknowledges nothing more (`deposition`).
//! 3. **Readers never wait for the writer.** They take the view in the state, which does not change.
//!    Whoever changes the log calls [`Partition::publish`] before it unlocks the writer.
//! 4. **The view and the core change under one lock of the state.** Otherwise a reader could find a high
//!    watermark beyond the end of its view.
//! 5. **Every append of a client or a coordinator is admitted in one place** (`admission`), and every
//!    refusal gets its answer in one (`refusal`).
//! 6. **A closed log is gone.** Closing or removing it takes it out of the writer, so a task that still
//!    holds the partition cannot write to a later log with the same name (`closing`).
//! 7. **A broken invariant stops this partition alone.** Its log then saves nothing that it has
//!    derived, and the next start recovers it (`violations`).
//!
//! To follow a record, read `append`, `flush`, `leader`, `follower`, `acknowledgement` and `read`. The
//! additions to Kafka keep their state in their own files: `copying`, `restoring`, `deposition`,
//! `condition` and `tail`.
//!
//! # Locks
//!
//! A task takes `maintenance` before `writer`, and `writer` before `state`. The first two may be held
//! while the disk works. The state is locked only for a closure that does not wait.

mod acknowledgement;
pub(crate) mod admission;
pub(crate) mod append;
pub(crate) mod audit;
mod awaited_markers;
pub(crate) mod batch_chunks;
pub(crate) mod cleaning;
mod closing;
pub(crate) mod condition;
pub(crate) mod copying;
pub(crate) mod counters;
pub(crate) mod deletion;
pub(crate) mod deposition;
pub(crate) mod fetcher_link;
mod first_sequence;
pub(crate) mod flush;
pub(crate) mod follower;
pub(crate) mod follower_cache;
pub(crate) mod holds;
pub(crate) mod leader;
pub(crate) mod metadata_changes;
pub(crate) mod moving;
pub(crate) mod next_step;
mod place;
pub(crate) mod producer_memory;
pub(crate) mod read;
mod read_errors;
pub(crate) mod refusal;
pub(crate) mod refused;
mod repair;
pub(crate) mod report_queue;
mod restoring;
mod scrubbing;
mod set_aside;
pub(crate) mod settings;
mod tail;
pub(crate) mod tiering;
pub(crate) mod traffic;
pub(crate) mod transactions;
mod truncation;
pub(crate) mod verifications;
mod violations;
mod waiting_produces;
pub(crate) mod writer;

use std::sync::{Arc, OnceLock};

use milena_log::producers::Producers;
use milena_log::{Log, LogView};
use milena_machine::React;
use milena_probe::{Violation, always, audit, contain, verify};
use milena_replica::{Action, ActiveBrokers, Alteration, Event, OpenedLog, Replica};
use milena_runtime::sync::Mutex;
use milena_runtime::{Runtime, Shared, Signal};
use milena_types::{
    DirectoryId, HighWatermark, LeaderEpoch, LogEndOffset, NodeId, PartitionEpoch,
    TopicIdPartition, TopicPartition,
};

use self::audit::PartitionStep;
use crate::fetch::purgatory::Purgatory;
use crate::fetch::waiters::{Kind, Waiters};
use crate::log_directories::log_directory::LogDirectory;
use crate::replication_throttles::{Throttled, Throttles};
use awaited_markers::AwaitedMarkers;
use cleaning::Cleanings;
use condition::Condition;
use copying::CopyState;
use counters::PartitionCounters;
use deposition::Handover;
use fetcher_link::FetcherLink;
use flush::FlushState;
use follower_cache::{CacheMemory, FollowerCache};
use holds::Holds;
use metadata_changes::{MetadataChange, PendingChange};
use place::Place;
use producer_memory::{HeldProducers, ProducerMemory};
use report_queue::ReportQueue;
use restoring::Restore;
use settings::PartitionSettings;
use tail::TailWatch;
use traffic::Traffic;
use verifications::Verifications;
use waiting_produces::{Answers, WaitingProduces};
use writer::{Change, Unavailable, WriterLock};

/// One partition on this node. Its parts are locked separately.
pub struct Partition {
    /// Its topic id and index.
    pub id: TopicIdPartition,
    /// Its name, which is also the name of its directory.
    pub name: TopicPartition,
    pub(crate) runtime: Runtime,
    writer: WriterLock,
    state: Shared<State>,
    /// Set when the core gives up its role after a violation. The guard of the writer asks this for
    /// every append, so it takes no lock.
    has_resigned: OnceLock<()>,
    /// The requests and fetch sessions that wait for a change.
    pub(crate) waiters: Waiters,
    /// The producers whose transactions are being verified.
    pub(crate) verifications: Shared<Verifications>,
    /// The markers that their coordinators may repeat.
    pub(crate) awaited_markers: Shared<AwaitedMarkers>,
    /// A change of the metadata that is not applied yet.
    pending_change: Shared<PendingChange>,
    /// Raised when all changes are applied.
    changes_applied: Signal,
    /// Raised when the leader is deposed without the writer.
    deposed: Signal,
    /// Raised when a submission to the group commit has ended.
    pub(crate) synced: Signal,
    /// The log directory that holds the log.
    place: Place,
    /// Locked while another task than the writer works on the files of the log: compaction, or a
    /// copy to another directory.
    maintenance: Mutex<()>,
    /// Locked while records are read into the cache for followers. An append wakes all followers at
    /// once, and without it each would find the cache empty.
    cache_fill: Mutex<()>,
    /// Whether the log was created although this node should have had one already, so that it may
    /// lack committed records.
    pub(crate) is_recreated: bool,
    /// Its part of the counts of its topic.
    pub(crate) traffic: Arc<Traffic>,
    pub(crate) services: PartitionServices,
}

/// Services that all partitions of a node share.
#[derive(Clone)]
pub(crate) struct PartitionServices {
    pub(crate) node_id: NodeId,
    /// The deadlines of waiting requests.
    pub(crate) purgatory: Purgatory,
    /// The ISR changes that leaders on this node ask for.
    pub(crate) isr_changes: ReportQueue<Alteration>,
    /// The partitions whose log directory may differ from the metadata.
    pub(crate) directory_reports: ReportQueue<()>,
    pub(crate) throttles: Throttles,
    pub(crate) cache_memory: CacheMemory,
    pub(crate) producer_memory: Arc<ProducerMemory>,
    pub(crate) counters: Arc<PartitionCounters>,
    pub(crate) holds: Arc<Holds>,
}

/// The parts of a partition that can be used while its writer is locked.
struct State {
    replica: Replica,
    /// What the core has decided at the last event.
    actions: Vec<Action>,
    produces: WaitingProduces,
    view: Arc<LogView>,
    held_producers: HeldProducers,
    flush: FlushState,
    /// The fetcher that fetches for this follower.
    fetcher: FetcherLink,
    follower_cache: FollowerCache,
    /// Whether replication is throttled.
    throttled: Throttled,
    /// The replicas outside the ISR that have all committed records (KIP-966).
    elr: Vec<NodeId>,
    /// The first invariant that the core or the log has broken.
    violation: Option<Violation>,

    cleanings: Cleanings,
    condition: Condition,
    copy: CopyState,
    handover: Handover,
    restore: Restore,
    tail: TailWatch,
}

impl State {
    /// Shows readers `log` as it is now.
    fn show(&mut self, log: &Log) {
        let start = self.view.log_start_offset;
        let (_, violation) = contain(|| {
            verify!(
                log.log_start_offset() >= start,
                "L17: a log start only grows, and it was {start}"
            )
        });
        self.violation = self.violation.take().or(violation);

        self.show_replacement(log);
    }

    /// As [`State::show`], for a new log that replaced this one and can start at a lower offset.
    fn show_replacement(&mut self, log: &Log) {
        if self.violation.is_none() {
            self.violation = log.violation().cloned();
        }

        log.renew_view(&mut self.view);
        self.held_producers.set(self.view.producers.count);
        // A follower sends its log start and its last epoch to the leader.
        self.fetcher.notify();
        self.show_view();
    }

    /// The view that readers see.
    fn view(&self) -> Arc<LogView> {
        self.view.clone()
    }

    /// The size of the ISR, if this replica leads.
    fn isr_size(&self) -> Option<usize> {
        self.replica.leadership().map(|leads| leads.isr.len())
    }
}

/// The state of a replica at one moment, for callers that cannot await.
#[derive(Clone, Debug)]
pub struct Standing {
    /// The newest leader epoch that it knows.
    pub leader_epoch: LeaderEpoch,
    /// Its high watermark.
    pub high_watermark: HighWatermark,
    /// The end of its log.
    pub log_end: LogEndOffset,
    /// For a leader: the newest partition epoch that it knows, and the replicas that it waits for
    /// before it calls a record committed.
    pub leads: Option<(PartitionEpoch, Vec<NodeId>)>,
}

/// See [`Partition::figures`].
pub(crate) struct Figures {
    pub(crate) is_leader: bool,
    pub(crate) follower_lag: i64,
    pub(crate) is_damaged: bool,
    pub(crate) cleanings: Cleanings,
}

impl Partition {
    /// A partition over an opened log, without a leader.
    pub(crate) fn new(
        runtime: &Runtime,
        services: &PartitionServices,
        name: TopicPartition,
        mut log: Log,
        settings: PartitionSettings,
        directory: &LogDirectory,
    ) -> Partition {
        log.use_journal(directory.journal());

        let id = TopicIdPartition {
            topic_id: log.topic_id(),
            partition: name.partition,
        };

        let start = log.log_start_offset().offset();
        let known = directory
            .high_watermarks()
            .get(&name.to_string())
            .unwrap_or(start);
        let opened = OpenedLog {
            log_end: log.log_end_offset(),
            high_watermark: HighWatermark(known.max(start)),
        };

        let state = State {
            replica: Replica::new(services.node_id, settings.replica, opened),
            actions: Vec::new(),
            produces: WaitingProduces::default(),
            view: log.view(),
            flush: FlushState::new(settings.flush, log.log_end_offset()),
            held_producers: HeldProducers::new(
                &services.producer_memory,
                log.producers().entries().len(),
            ),
            fetcher: FetcherLink::new(id),
            follower_cache: FollowerCache::default(),
            throttled: settings.throttled,
            elr: Vec::new(),
            violation: log.violation().cloned(),
            cleanings: Cleanings::default(),
            condition: Condition::new(),
            copy: CopyState::NONE,
            handover: Handover::new(log.log_end_offset()),
            restore: Restore::new(settings.is_restored),
            tail: TailWatch::default(),
        };

        audit!(&id, PartitionStep::Opens(name.clone(), services.node_id));
        state.show_view();

        let topics = &services.counters.traffic;
        let traffic = topics.with_now(|topics| topics.of(id.topic_id));

        Partition {
            id,
            name,
            runtime: runtime.clone(),
            writer: WriterLock::new(log),
            state: runtime.shared(state),
            has_resigned: OnceLock::new(),
            waiters: Waiters::new(runtime),
            verifications: runtime.shared(Verifications::default()),
            awaited_markers: runtime.shared(AwaitedMarkers::default()),
            pending_change: runtime.shared(PendingChange::default()),
            changes_applied: Signal::new(),
            deposed: Signal::new(),
            synced: Signal::new(),
            place: Place::new(directory),
            maintenance: Mutex::new(()),
            cache_fill: Mutex::new(()),
            is_recreated: false,
            traffic,
            services: services.clone(),
        }
    }

    /// Tells the core about a change of leadership, and applies its decisions.
    pub(crate) async fn change_leader(&self, event: Event) {
        // the writer is locked so that no append is under way in the epoch that ends
        if let Ok(log) = &mut self.for_new_role().await {
            self.apply_leader(log, event).await;
        }
    }

    /// Applies the settings, then the leader. The caller has locked the writer. Does not wait for a
    /// disk.
    async fn apply(self: &Arc<Partition>, log: &mut Log, change: MetadataChange) {
        self.state
            .with(|state| {
                state.copy.rules = change.copy;
                state.elr = change.elr;
            })
            .await;
        self.apply_settings(log, change.settings).await;
        self.apply_leader(log, change.event).await;
    }

    async fn apply_leader(&self, log: &mut Log, event: Event) {
        // the content of a failed log is unknown, and nothing reads it any more
        let is_sound = !self.directory().has_failed() && log.fenced().is_none();

        // The core and the log change in one step: a follower that asks a new leader must find the
        // start of its epoch (KAFKA-7415).
        self.state
            .with(|state| {
                self.react(state, event);
                for action in state.actions.drain(..) {
                    if let Action::AssignEpochStart {
                        leader_epoch,
                        start,
                    } = action
                        && is_sound
                    {
                        let end = log.log_end_offset();
                        always!(
                            start == end,
                            "{}: an epoch starts where the log ends",
                            self.name
                        );
                        log.assign_epoch(leader_epoch);
                    }
                }

                if is_sound {
                    self.publish_in(state, log, Change::Rearranged);
                }
            })
            .await;
    }

    /// Tells the core which brokers are active.
    pub(crate) async fn change_active_brokers(&self, active: Arc<ActiveBrokers>) {
        self.state
            .with(|state| {
                self.react(state, Event::BrokersChanged(active));
            })
            .await;
    }

    /// Records that must be synced under the new settings are submitted immediately, as there may
    /// be no further append: a follower may wait for that sync before it fetches more.
    async fn apply_settings(self: &Arc<Partition>, log: &mut Log, mut settings: PartitionSettings) {
        // Records that are acknowledged without a sync must survive a kill, which those in a tail do
        // not. So the syncs go on until the tail has ended.
        let mut settings_after_tail = None;
        if log.has_tail() && !settings.replica.durable_acks {
            settings_after_tail = Some(Box::new(settings));
            settings.replica.durable_acks = true;
            settings.flush.messages = 1;
        }

        self.state
            .with(|state| {
                state.tail.next_settings = settings_after_tail;
                state
                    .flush
                    .change(settings.flush, state.view.log_end_offset);
                state.throttled = settings.throttled;
                state.restore.is_asked = settings.is_restored;
                self.react(state, Event::ConfigChanged(settings.replica));
            })
            .await;

        if !self.directory().has_failed() {
            log.set_config(settings.log);
            self.sync_later(log).await;
        }
    }

    /// Removes the leader, because the partition is about to be deleted here. Waiting requests fail
    /// with `NOT_LEADER_OR_FOLLOWER`.
    pub(crate) async fn stop_leading(&self) {
        let leader_epoch = self.state.with(|state| state.replica.leader_epoch()).await;
        let event = Event::Follow {
            leader_epoch,
            leader: None,
        };
        self.change_leader(event).await;
    }

    /// Passes `event` to the core, and wakes the requests that may be complete now.
    fn react(&self, state: &mut State, event: Event) {
        self.react_without_answering(state, event).send();
    }

    /// As [`Partition::react`], but returns the answers to produces. The fetch sessions know of the
    /// change by then, so a client that fetches after its answer finds its records.
    fn react_without_answering(&self, state: &mut State, event: Event) -> Answers {
        tracing::trace!(partition = %self.name, ?event, "replica");
        milena_probe::tell!(self, &event);
        if let Event::Truncated { log_end } = &event {
            state.handover.truncated(*log_end);
        }

        let is_append = matches!(event, Event::Appended { .. });
        let is_progress = is_progress_of_replicas(&event, &state.replica);
        let isr_before = state.isr_size();
        state.actions.clear();
        if state.violation.is_none() {
            let now = self.runtime.now();
            let State {
                replica, actions, ..
            } = state;
            ((), state.violation) = contain(|| replica.on_event(event, now, actions));
        }
        if state.violation.is_some() {
            return self.stop_if_violated(state);
        }
        state.show_view();

        let counters = &self.services.counters;
        counters.isr_resized(isr_before, state.isr_size());

        if state.replica.is_leader() {
            let high_watermark = state.replica.high_watermark().offset();
            state.follower_cache.drop_below(high_watermark);
        } else {
            // A follower may truncate its log, and get other records for the same offsets.
            state.follower_cache = FollowerCache::default();
        }

        let mut has_advanced = false;
        let mut must_review = false;
        for action in &state.actions {
            tracing::trace!(partition = %self.name, ?action, "replica");
            milena_probe::tell!(self, action);
            match action {
                Action::AlterPartition(alteration) => {
                    self.services.isr_changes.add(self.id, alteration.clone());
                }
                Action::AdvanceHighWatermark { .. } => {
                    has_advanced = true;
                    if let Some(leads) = state.replica.leadership() {
                        audit!(&self.id, PartitionStep::Commits(leads.isr.to_vec()));
                    }
                    state.fetcher.notify();
                }
                Action::ReviewFetch => state.fetcher.notify(),
                Action::ReviewWaiters => must_review = true,
                _ => {}
            }
        }

        if has_advanced || (must_review && !is_progress) {
            self.waiters.wake_all();
        } else if must_review {
            // This can complete a produce or a deletion, and changes nothing for a fetch.
            self.waiters.wake(Kind::Replication);
        } else {
            // Followers get records before they are durable.
            let leadership = state.replica.leadership();
            if is_append && leadership.is_some_and(|leads| leads.replicas.len() > 1) {
                self.waiters.wake(Kind::FollowerFetch);
            }
            return Answers::default();
        }
        state
            .produces
            .take_answered(|wait| self.answer_of(&state.replica, wait))
    }

    /// The state of this replica.
    pub fn standing(&self) -> Standing {
        self.state.with_now(|state| {
            let replica = &state.replica;
            let leads = replica.leadership().map(|leadership| {
                let mut awaited = leadership.replicas.to_vec();
                awaited.retain(|id| replica.may_be_in_sync(*id));
                (leadership.partition_epoch, awaited)
            });

            Standing {
                leader_epoch: replica.leader_epoch(),
                high_watermark: replica.high_watermark(),
                log_end: state.view.log_end_offset,
                leads,
            }
        })
    }

    /// The log directory that holds the log. It does not change while the writer is locked.
    pub(crate) fn directory(&self) -> &LogDirectory {
        self.place.directory()
    }

    /// The id of the log directory that holds the log.
    pub fn directory_id(&self) -> DirectoryId {
        self.directory().id()
    }

    /// Whether this replica leads, and there is no other one.
    pub(crate) fn is_only_replica(&self) -> bool {
        self.state.with_now(|state| {
            let leadership = state.replica.leadership();
            leadership.is_some_and(|leadership| leadership.replicas.len() == 1)
        })
    }

    /// What the metrics say about this replica, beside its log.
    pub(crate) fn figures(&self) -> Figures {
        self.state.with_now(|state| Figures {
            is_leader: state.replica.is_leader(),
            follower_lag: state.replica.follower_lag(),
            is_damaged: state.is_damaged(),
            cleanings: state.cleanings,
        })
    }

    /// Adds the high watermark to the directory's next checkpoint.
    pub(crate) async fn note_high_watermark(&self) {
        // Nothing is noted of a log that is closed or deleted.
        let Ok(_writer) = self.for_upkeep().await else {
            return;
        };

        let high_watermark = self
            .state
            .with(|state| state.replica.high_watermark())
            .await;
        self.directory()
            .high_watermarks()
            .set(&self.name.to_string(), high_watermark.offset());
    }

    /// Calls `read` with the state of the partition's producers.
    pub(crate) async fn producers<R>(
        &self,
        read: impl FnOnce(&Producers) -> R,
    ) -> Result<R, Unavailable> {
        let log = self.for_upkeep().await?;
        Ok(read(log.producers()))
    }

    /// Saves the state of the log if that is due, so that a start after a crash reads less.
    pub(crate) async fn save_resume_point(&self) {
        if let Ok(log) = &mut self.for_upkeep().await {
            self.save_resume_point_of(log).await;
        }
    }

    /// Returns whether the disk still works.
    async fn save_resume_point_of(&self, log: &mut Log) -> bool {
        let high_watermark = self
            .state
            .with(|state| state.replica.high_watermark())
            .await;
        log.replicated_up_to(high_watermark.offset());
        log.save_resume_point().await;
        self.check_disk(log).is_ok()
    }

    /// Removes the state of producers that have been inactive for too long.
    pub(crate) async fn expire_producers(&self) {
        let Ok(log) = &mut self.for_upkeep().await else {
            return;
        };

        log.expire_producers(self.runtime.clock.wall());
        if log.violation().is_some() || self.save_resume_point_of(log).await {
            // The view has the number of producers, and no append may follow that renews it.
            self.publish(log, Change::Rearranged).await;
        }
    }
}

/// Whether `event` tells `replica` only how far its disk or its followers are, and leaves the leader
/// as it is.
fn is_progress_of_replicas(event: &Event, replica: &Replica) -> bool {
    match event {
        Event::Durable { .. }
        | Event::Fetched(_)
        | Event::SidelinedFetched(_)
        | Event::Altered { .. } => true,
        // the same leader with another ISR
        Event::BecomeLeader(leadership) => {
            replica.is_leader() && leadership.leader_epoch == replica.leader_epoch()
        }
        _ => false,
    }
}
