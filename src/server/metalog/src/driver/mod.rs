//! The only task that writes to the log. It passes events to the core and executes the actions in
//! order. For a sole voter it waits only for writes to the page cache; with peers, also for the
//! batches that an answer returns and for truncations. Syncs and writes of the election state are
//! reported when they are done.

mod comparison;
mod fetched;
pub(crate) mod inbox;
pub(crate) mod messages;
pub(crate) mod quorum_state_writer;
pub(crate) mod snapshots;

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use milena_log::{Committer, Log, RecoveryPoints, Reserve};
use milena_machine::React;
use milena_probe::{always, buggify, sometimes};
use milena_quorum::{
    Action, ControlRecord, Event, NotLeader, Quorum, VoterSet, Voters, VotersOrigin,
};
use milena_runtime::sync::{mpsc, oneshot};
use milena_runtime::{Disk, Runtime};
use milena_types::{Instant, LeaderEpoch, LogEndOffset, Offset};

use crate::driver::inbox::Inbox;
use crate::driver::messages::Messages;
use crate::driver::quorum_state_writer::QuorumStateWriter;
use crate::driver::snapshots::Snapshots;
use crate::peers::Incoming;
use crate::published::Published;
use crate::{AppendError, MetaLogConfig, MetaLogError, batches, space};

/// How long a stopping node tells other voters that it has resigned.
const HANDOVER_MAX: std::time::Duration = std::time::Duration::from_secs(1);

/// The records of one decision, appended atomically.
pub(crate) struct Append {
    pub(crate) epoch: LeaderEpoch,
    /// The encoded records, at least one.
    pub(crate) values: Vec<Bytes>,
    pub(crate) reply: oneshot::Sender<Result<Offset, AppendError>>,
}

/// The task's state.
pub(crate) struct Driver {
    pub(crate) rt: Runtime,
    pub(crate) directory: String,
    pub(crate) config: MetaLogConfig,
    /// Whether this node stops if its log names no voters even after it has caught up.
    pub(crate) expects_voters: bool,
    pub(crate) quorum: Quorum,
    pub(crate) log: Log,
    pub(crate) committer: Committer,
    pub(crate) quorum_state: QuorumStateWriter,
    /// Space that may be freed on a full disk.
    pub(crate) reserve: Reserve,
    pub(crate) inbox: Inbox,
    pub(crate) appends: mpsc::Receiver<Append>,
    pub(crate) messages: Messages,
    pub(crate) incoming: mpsc::Receiver<Incoming>,
    pub(crate) published: Arc<Published>,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) points: RecoveryPoints,
    pub(crate) snapshots: Snapshots,
    pub(crate) uncommitted: Uncommitted,
    /// When the leader of a recovered quorum next looks for another one.
    pub(crate) next_search: Option<Instant>,
}

/// The appended batches that are not committed: the end offset and size of each.
#[derive(Default)]
pub(crate) struct Uncommitted {
    batches: VecDeque<(Offset, usize)>,
    bytes: usize,
}

impl Uncommitted {
    fn add(&mut self, end: Offset, bytes: usize) {
        always!(self.batches.back().is_none_or(|(last, _)| *last < end));
        self.batches.push_back((end, bytes));
        self.bytes += bytes;
    }

    pub(crate) fn truncated(&mut self, end: Offset) {
        while let Some((_, bytes)) = self.batches.pop_back_if(|(last, _)| *last > end) {
            self.bytes -= bytes;
        }
    }

    /// Removes the committed batches and returns their total size.
    fn committed(&mut self, to: Offset) -> usize {
        let before = self.bytes;
        while let Some((_, bytes)) = self.batches.pop_front_if(|(end, _)| *end <= to) {
            self.bytes -= bytes;
        }
        always!(self.batches.is_empty() == (self.bytes == 0));
        before - self.bytes
    }
}

impl Driver {
    /// Runs until the node stops or the log fails.
    pub(crate) async fn run(mut self) {
        let served = self.serve().await;
        if let Err(cause) = served {
            self.log.fence(cause.to_string());
            self.published.fail(cause).await;
            return reject_pending(self.appends, &self.published).await;
        }

        always!(self.is_durable(), "the log is closed before it is durable");
        let Driver {
            log,
            appends,
            published,
            directory,
            ..
        } = self;

        match log.close().await {
            Ok(_) => published.change(|state| state.stopped = true).await,
            Err(error) => {
                let cause = MetaLogError::log(&directory, "closing", &error);
                published.fail(cause).await;
            }
        }

        reject_pending(appends, &published).await;
    }

    async fn serve(&mut self) -> Result<(), MetaLogError> {
        self.event(Event::Started).await?;

        let mut stopping = false;
        // The deadline for telling other voters that this node has resigned.
        let mut handover: Option<Instant> = None;
        loop {
            if stopping && handover.is_none() && self.is_durable() {
                handover = Some(self.rt.now().monotonic.after(HANDOVER_MAX));
                self.event(Event::Resign).await?;
            }

            if handover.is_some_and(|until| self.has_handed_over(until)) {
                return Ok(());
            }

            // The queue of appends may be full at any time, as long as a commit under way makes
            // room again.
            let is_full =
                self.uncommitted.bytes > 0 && buggify!("metalog: no room for another append");
            let is_full = is_full || self.uncommitted.bytes >= self.config.uncommitted_bytes_max;

            // A node that does not lead rejects appends at once.
            let has_room = !stopping && (!is_full || !self.quorum.leadership().is_self);
            sometimes!("metalog: appends wait for commits", !has_room && !stopping);

            self.search_other_recovery();

            let rt = &self.rt;
            let handover = handover.filter(|until| *until > rt.now().monotonic);
            let due = [self.quorum.next_deadline(), handover, self.next_search]
                .into_iter()
                .flatten()
                .min();
            let timer = async {
                match due {
                    Some(due) => rt.sleep_until(due).await,
                    None => std::future::pending().await,
                }
            };

            milena_runtime::select! {
                () = self.inbox.arrived() => {
                    let reports = self.inbox.take().await;
                    stopping |= reports.stop;
                    if let Some(cause) = reports.failed {
                        return Err(cause);
                    }
                    if let Some(state) = reports.persisted {
                        self.event(Event::Persisted(state)).await?;
                    }
                    if let Some(end) = reports.synced {
                        self.event(Event::Synced(end)).await?;
                    }
                    if let Some(taken) = reports.taken {
                        self.snapshot_taken(taken).await?;
                    }
                }
                () = timer, if due.is_some() => self.event(Event::Timer).await?,
                Some(incoming) = self.incoming.recv() => self.take(incoming).await?,
                Some(append) = self.appends.recv(), if has_room => self.append(append).await?,
            }
        }
    }

    /// Whether a node that resigned may stop: the other voters know or the deadline has passed, and
    /// the log is durable.
    fn has_handed_over(&self, until: Instant) -> bool {
        let waited = self.rt.now().monotonic >= until;
        (self.quorum.has_handed_over() || waited) && self.is_durable()
    }

    /// Whether the whole log is durable.
    fn is_durable(&self) -> bool {
        self.quorum.durable_end() == self.log.log_end_offset()
    }

    /// Passes an event to the core and executes the resulting actions.
    pub(crate) async fn event(&mut self, event: Event) -> Result<(), MetaLogError> {
        let mut events = VecDeque::from([event]);
        while let Some(event) = events.pop_front() {
            let mut actions = Vec::new();
            self.quorum.on_event(event, self.rt.now(), &mut actions);
            self.published.metrics.note_state(&self.quorum);

            // This comes before any commit, so that a subscriber that starts after the commit knows
            // the high watermark to reach.
            self.publish_quorum_info().await;
            for action in actions {
                match action {
                    Action::Persist(state) => self.quorum_state.persist(state).await,
                    Action::AppendControl { epoch, records } => {
                        let base = self.log.log_end_offset().offset();
                        self.add_voter_sets(&records, base)?;
                        let batch = batches::control(&records, base, epoch, self.rt.now().wall);
                        events.push_back(self.write(batch, epoch).await?);
                    }
                    Action::LeadershipChanged {
                        leadership,
                        epoch_start,
                    } => {
                        tracing::info!(%leadership, "metadata log");
                        self.published
                            .change(|state| {
                                state.leadership = leadership;
                                state.epoch_start = epoch_start;
                            })
                            .await;
                    }
                    Action::Commit(watermark) => {
                        self.check_voters_are_known()?;

                        let bytes = self.uncommitted.committed(watermark.offset());
                        self.snapshots.trigger.committed(bytes);
                        self.published.metrics.note_commit(watermark.offset());

                        let view = self.log.view();
                        let due = self.is_snapshot_due();
                        self.published
                            .change(|state| {
                                state.view = view;
                                state.snapshot_due = due;
                                state.high_watermark = Some(watermark);
                            })
                            .await;
                    }
                    Action::AppendFetched { base, end, .. } => {
                        self.append_fetched(base, end, &mut events).await?;
                    }
                    Action::Truncate { to } => self.truncate(to, &mut events).await?,
                    Action::Send {
                        to,
                        endpoints,
                        correlation,
                        request,
                    } => {
                        self.send(to, endpoints, correlation, request);
                    }
                    Action::Answer { token, response } => self.answer(token, response).await?,
                    Action::ReportFault(fault) => tracing::error!(%fault, "metadata log"),
                    Action::StoreSnapshot {
                        id,
                        position,
                        is_last,
                        ..
                    } => {
                        self.store_chunk(id, position, is_last, &mut events).await?;
                    }
                }
            }
        }

        Ok(())
    }

    /// Stops a fixed voter that has lost `controller.quorum.voters`. As an observer it would look
    /// healthy, and a rolling update would go on until no voter is left.
    fn check_voters_are_known(&self) -> Result<(), MetaLogError> {
        let has_caught_up = self.quorum.high_watermark() == self.quorum.known_high_watermark();
        if self.expects_voters && has_caught_up && self.quorum.voters().set.count() == 0 {
            return Err(MetaLogError::FixedVoters {
                directory: self.directory.clone(),
            });
        }
        Ok(())
    }

    /// Remembers the voter sets in the leader's own batch at `base`.
    fn add_voter_sets(
        &mut self,
        records: &[ControlRecord],
        base: Offset,
    ) -> Result<(), MetaLogError> {
        let mut kraft_version = self.quorum.voters().kraft_version;
        for (index, record) in records.iter().enumerate() {
            match record {
                ControlRecord::KRaftVersion(record) => kraft_version = record.k_raft_version,
                ControlRecord::Voters(record) => {
                    let set = VoterSet::from_wire(record)?;
                    self.snapshots.add_voters(Voters {
                        set,
                        kraft_version,
                        origin: VotersOrigin::Log(base.plus(index as i64)),
                    });
                }
                ControlRecord::LeaderChange(_) => {}
            }
        }

        Ok(())
    }

    /// Appends the records of one decision.
    async fn append(&mut self, append: Append) -> Result<(), MetaLogError> {
        if let Err(rejected) = self.quorum.may_append(append.epoch) {
            // The caller may have stopped waiting.
            let _ = append.reply.send(Err(rejected.into()));
            return Ok(());
        }

        let base = self.log.log_end_offset().offset();
        let batch = batches::data(&append.values, base, append.epoch, self.rt.now().wall);
        let appended = self.write(batch, append.epoch).await?;

        let last = Offset(self.log.log_end_offset().offset().get() - 1);
        always!(
            last.since(base) + 1 == append.values.len() as i64,
            "each record must have its own offset"
        );

        self.published.metrics.note_append(base, last.next());
        let _ = append.reply.send(Ok(last));
        self.event(appended).await
    }

    /// Writes one batch and passes it to the committer.
    pub(crate) async fn write(
        &mut self,
        batch: Bytes,
        epoch: LeaderEpoch,
    ) -> Result<Event, MetaLogError> {
        let len = batch.len();
        let appended = loop {
            let error = match self.log.append_raw(batch.clone(), self.rt.now().wall).await {
                Ok(appended) => break appended,
                Err(error) => error,
            };

            // The log is unchanged, so the append can be repeated.
            let can_wait = matches!(error, milena_log::AppendError::NoSpace { .. });
            if !can_wait || self.inbox.is_to_stop() {
                return Err(MetaLogError::Io {
                    directory: self.directory.clone(),
                    what: "an append failed".to_owned(),
                    cause: error.to_string(),
                });
            }

            space::make_room(&self.rt, &self.reserve).await;
        };

        // A node cannot go on without this partition.
        if let Some(violation) = self.log.violation() {
            return Err(MetaLogError::Io {
                directory: self.directory.clone(),
                what: "the log is inconsistent".to_owned(),
                cause: violation.to_string(),
            });
        }

        let end = LogEndOffset(appended.last_offset.next());
        always!(!appended.duplicate && end == self.log.log_end_offset());
        self.uncommitted.add(end.offset(), len);

        if let Some(unsynced) = self.log.take_unsynced() {
            let inbox = self.inbox.clone();
            let directory = self.directory.clone();
            let on_synced = move |result: Result<LogEndOffset, milena_log::SyncFailed>| {
                inbox.report(|reports| match result {
                    Ok(end) => reports.synced = reports.synced.max(Some(end)),
                    Err(error) => {
                        reports.failed.get_or_insert(MetaLogError::Io {
                            directory,
                            what: "a sync failed".to_owned(),
                            cause: error.cause,
                        });
                    }
                });
            };
            self.committer.submit(unsynced, Box::new(on_synced));
        }

        Ok(Event::Appended {
            base: appended.base_offset,
            end,
            epoch,
        })
    }
}

/// Rejects the appends that still wait.
async fn reject_pending(mut appends: mpsc::Receiver<Append>, published: &Published) {
    appends.close();
    let leadership = published.read(|state| state.leadership).await;

    while let Some(append) = appends.recv().await {
        let rejected = NotLeader {
            asked: append.epoch,
            leadership,
        };
        let _ = append.reply.send(Err(rejected.into()));
    }
}
