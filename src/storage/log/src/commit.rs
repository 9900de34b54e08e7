//! Group commit: one task per log directory syncs everything that is pending, while the next group
//! accumulates. A writer appends, takes a ticket ([`crate::Log::take_unsynced`]) and submits it;
//! the result says that the data is durable. The disk decides how to sync a group
//! ([`Disk::sync_many`]). A group has no time limit and takes all pending tickets, up to
//! `GROUP_MAX`, because larger groups cost less per ticket.
//!
//! With a [`Journal`], small tickets are written there, and one sync of it covers them all. Between
//! two syncs the task may wait briefly for more tickets (`commit_gathering`).
//!
//! After one failed sync the directory stays fenced: nothing is retried, and every later commit
//! fails.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use milena_metrics::{Latency, Metric, Report};
use milena_probe::{buggify, reachable};
use milena_runtime::sync::{mpsc, oneshot};
use milena_runtime::{Clock, Disk, Lane, Runtime, Shared, io, select};
use milena_types::{Instant, LogEndOffset};

use crate::commit_gathering::{Gathering, PendingTickets, Wait};
use crate::commit_round::{Committed, Round, Targets, Work};
use crate::journal::format::GroupBuilder;
use crate::{Journal, SyncFailed, Unsynced};

/// The largest number of submissions in one group.
pub const GROUP_MAX: usize = 4096;
/// During a sync, entries are written to the journal once they have this many bytes. Fewer wait for
/// the end of the sync, because each write fills at least one block.
const EARLY_GROUP_BYTES: u64 = 64 << 10;
/// After a round that is too large for the journal, this many more bypass it. Under a heavy load,
/// smaller rounds lie between the large ones, and the next large one would write their bytes again.
const ROUNDS_AFTER_LARGE: u32 = 4;

const FSYNC: Metric = Metric::histogram(
    "milena_fsync_seconds",
    "The time to sync the files of one group commit.",
);
const FSYNC_RUNNING: Metric = Metric::gauge(
    "milena_fsync_running_seconds",
    "How long the sync that is under way has taken so far.",
);

/// Makes appended data durable and raises the recovery points of the logs. The caller flushes the
/// recovery points. Clones share the task, which ends when the last clone is dropped and all work
/// is done.
///
/// The queue has no limit of its own. Each log must limit its pending submissions
/// ([`crate::Log::pending_syncs`]) and keep the rest in the log, where it costs nothing.
#[derive(Clone)]
pub struct Committer {
    sender: mpsc::UnboundedSender<Work>,
    disk: Arc<dyn Disk>,
    times: SyncTimes,
    pending: PendingTickets,
}

/// How long syncs take. Clones share the times.
#[derive(Clone)]
struct SyncTimes {
    clock: Arc<dyn Clock>,
    ended: Latency,
    /// A sync on a disk that hangs never ends, so the histogram alone would not show it.
    running_since: Shared<Option<Instant>>,
}

impl SyncTimes {
    async fn measure<T>(&self, sync: impl Future<Output = T>) -> T {
        let started = self.clock.now();
        self.running_since.with_now(|since| *since = Some(started));

        let result = sync.await;

        self.running_since.with_now(|since| *since = None);
        self.ended.observe(self.clock.now().since(started));
        result
    }

    fn running(&self) -> Duration {
        let since = self.running_since.with_now(|since| *since);
        since.map_or(Duration::ZERO, |since| self.clock.now().since(since))
    }
}

impl Committer {
    /// Starts the committer of `disk`.
    pub fn start(rt: &Runtime, lane: Lane, disk: Arc<dyn Disk>) -> Committer {
        Committer::spawn(rt, lane, disk, None)
    }

    /// Starts the committer of `disk` for logs that use its `journal`. A journal has only one.
    pub fn with_journal(rt: &Runtime, disk: Arc<dyn Disk>, journal: &Journal) -> Committer {
        let journal = journal.is_enabled().then(|| journal.clone());
        Committer::spawn(rt, Lane::Data, disk, journal)
    }

    fn spawn(rt: &Runtime, lane: Lane, disk: Arc<dyn Disk>, journal: Option<Journal>) -> Committer {
        let (sender, receiver) = mpsc::unbounded_channel();
        let times = SyncTimes {
            clock: rt.clock.clone(),
            ended: Latency::default(),
            running_since: rt.shared(None),
        };

        let pending = PendingTickets::new(rt);
        let task = Task {
            disk: disk.clone(),
            journal,
            queue: receiver,
            times: times.clone(),
            gathering: Gathering::new(rt, pending.clone()),
            next: Round::default(),
            builder: GroupBuilder::default(),
            rounds_to_bypass: 0,
            failed: None,
        };
        let name = "log committer";
        match lane {
            Lane::Data => rt.tasks.spawn_for_syncs(name, Box::pin(task.run())),
            Lane::Control => rt.spawn(lane, name, task.run()),
        };

        Committer {
            sender,
            disk,
            times,
            pending,
        }
    }

    /// Reports how long syncs take. `log` says what is synced: `partitions` or `metadata`.
    pub fn report_metrics(&self, report: &mut Report, log: &str) {
        let labels = [("directory", self.disk.path()), ("log", log)];
        report.add_latency(&FSYNC, &labels, &self.times.ended);
        report.add(&FSYNC_RUNNING, &labels, self.times.running().as_secs_f64());
    }

    /// Syncs `work` with the next group, then calls `done` from the committer's task. The calls are
    /// in the order of submission, and must be short.
    pub fn submit(&self, work: Unsynced, done: Committed) {
        let send = || self.sender.send(Work::new(work, done)).err();
        if let Some(refused) = self.pending.add(send) {
            let cause = "the committer has stopped with its node".to_owned();
            (refused.0.done)(Err(SyncFailed {
                directory: self.disk.path().to_owned(),
                cause,
            }));
        }
    }

    /// Like `submit`, but waits for the result. Dropping the future does not stop the commit.
    pub async fn commit(&self, work: Unsynced) -> Result<LogEndOffset, SyncFailed> {
        let (sender, receiver) = oneshot::channel();
        self.submit(work, Box::new(move |result| drop(sender.send(result))));

        receiver.await.unwrap_or_else(|_| {
            let cause = "the committer stopped before the sync ended".to_owned();
            Err(SyncFailed {
                directory: self.disk.path().to_owned(),
                cause,
            })
        })
    }
}

/// The committer's task.
struct Task {
    disk: Arc<dyn Disk>,
    journal: Option<Journal>,
    queue: mpsc::UnboundedReceiver<Work>,
    times: SyncTimes,
    gathering: Gathering,
    /// The submissions for the next sync.
    next: Round,
    builder: GroupBuilder,
    /// How many of the next rounds sync their segments, whatever their size.
    rounds_to_bypass: u32,
    failed: Option<SyncFailed>,
}

impl Task {
    async fn run(mut self) {
        loop {
            // in tests, groups end anywhere, because the guarantees of two partitions must not
            // depend on a common sync
            let round_max = if buggify!("committer: a group of one") {
                1
            } else {
                GROUP_MAX
            };

            if self.next.is_empty() {
                let Some(work) = self.queue.recv().await else {
                    return;
                };
                self.next.add(work);
            }
            while self.next.len() < round_max
                && let Ok(work) = self.queue.try_recv()
            {
                self.next.add(work);
            }

            self.write_next().await;
            self.commit_next().await;
        }
    }

    /// Syncs the next round and ends its tickets.
    async fn commit_next(&mut self) {
        let round = std::mem::take(&mut self.next);
        self.rounds_to_bypass = if self.is_too_large(&round) {
            ROUNDS_AFTER_LARGE
        } else {
            self.rounds_to_bypass.saturating_sub(1)
        };

        let targets = round.targets();
        let wait = self.wait_after(&round, &targets);

        let began = self.times.clock.now();
        if self.failed.is_none()
            && let Err(error) = self.sync_and_collect(targets).await
        {
            self.fail(&error);
        }
        let sync_time = self.times.clock.now().since(began);

        self.gathering.note_sync(round.len());
        self.end(round);

        if self.failed.is_none()
            && let Some(wait) = wait
        {
            self.gathering.wait(wait, sync_time).await;
        }
    }

    /// The wait for more tickets after `round`, if there is any.
    fn wait_after(&self, round: &Round, targets: &Targets) -> Option<Wait> {
        if self.rounds_to_bypass > 0 {
            return Some(Wait::AFTER_LARGE);
        }

        // For larger tickets the journal's sync takes its time for their bytes, so sharing it
        // saves little.
        let is_worth_it = targets.is_only_journal() && round.has_small_tickets();
        is_worth_it.then_some(Wait::AFTER_SMALL)
    }

    fn is_too_large(&self, round: &Round) -> bool {
        self.journal
            .as_ref()
            .is_some_and(|journal| round.is_too_large_for(journal))
    }

    /// Writes the entries that wait in the next round to the journal. Those that are not written
    /// get a sync of their segments instead.
    async fn write_next(&mut self) {
        let is_bypassed =
            self.rounds_to_bypass > 0 || self.is_too_large(&self.next) || self.failed.is_some();
        let Some(journal) = self.journal.as_ref().filter(|_| !is_bypassed) else {
            self.next.bypass_journal();
            return;
        };

        if let Err(error) = self.next.write(journal, &mut self.builder).await {
            self.fail(&error);
        }
    }

    /// Syncs `targets`. With a journal, the next round is collected and written in the meantime,
    /// unless the sync blocks this task's own thread.
    async fn sync_and_collect(&mut self, targets: Targets) -> io::Result<()> {
        let disk = self.disk.clone();
        let journal = self.journal.clone();
        let times = self.times.clone();
        let mut sync = pin!(times.measure(targets.sync(&disk, journal.as_ref())));

        while journal.is_some() && self.next.len() < GROUP_MAX {
            let arrived = select! {
                synced = &mut sync => return synced,
                arrived = self.queue.recv() => arrived,
            };
            let Some(work) = arrived else {
                break;
            };
            self.next.add(work);

            // If the round bypasses the journal, `write_next` only frees its bytes.
            let is_worth_a_group = self.next.waiting_bytes() >= EARLY_GROUP_BYTES
                || buggify!("committer: a small group is written during a sync");
            if is_worth_a_group || self.is_too_large(&self.next) {
                self.write_next().await;
            }
        }

        sync.await
    }

    fn fail(&mut self, error: &io::Error) {
        reachable!("log: a sync failed");
        tracing::error!(
            directory = self.disk.path(),
            %error,
            "a sync failed: the log directory is fenced"
        );
        self.failed.get_or_insert_with(|| SyncFailed {
            directory: self.disk.path().to_owned(),
            cause: error.to_string(),
        });
    }

    fn end(&self, round: Round) {
        match &self.failed {
            Some(failed) => round.fail(failed),
            None => round.succeed(self.journal.as_ref()),
        }
    }
}
