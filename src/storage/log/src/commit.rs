//! Group commit: a log directory syncs a round of pending tickets, while the next round accumulates.
//! A writer appends, takes a ticket ([`crate::Log::take_unsynced`]) and submits it; the result says
//! that the data is durable.
//!
//! Each route has a task: one syncs segments, and one the [`Journal`], if there is one. So a ticket
//! in the journal never waits for the segments of other logs. This file is the shell: `commit_policy`
//! chooses the route, and `commit_queue` forms the rounds.
//!
//! After one failed sync the directory stays fenced: nothing is retried, and every later commit
//! fails.

use std::sync::Arc;
use std::time::Duration;

use milena_metrics::{Latency, Metric, Report};
use milena_probe::{buggify, reachable, sometimes};
use milena_runtime::sync::oneshot;
use milena_runtime::{Disk, Lane, Runtime, Shared, Signal, io};
use milena_types::{Instant, LogEndOffset};

use crate::commit_policy::{Policy, Route};
use crate::commit_queue::{Queue, logs_of};
use crate::commit_round::{Committed, Round, Work};
use crate::journal::format::GroupBuilder;
use crate::{Journal, SyncFailed, Unsynced};

/// The largest number of tickets in one round.
const ROUND_TICKETS_MAX: usize = 4096;

const FSYNC: Metric = Metric::histogram(
    "milena_fsync_seconds",
    "The time to sync the files of one group commit.",
);
const FSYNC_RUNNING: Metric = Metric::gauge(
    "milena_fsync_running_seconds",
    "How long the sync that is under way has taken so far.",
);
const FSYNC_RECENT: Metric = Metric::gauge(
    "milena_fsync_recent_seconds",
    "The shortest of the last four syncs; 0 if none has ended for ten seconds.",
);

/// For this long, the last syncs tell how fast a disk is.
const RECENT: Duration = Duration::from_secs(10);

/// Makes appended data durable and raises the recovery points of the logs. The caller flushes the
/// recovery points. Clones share the tasks, which end when the last clone is dropped and all work
/// is done.
///
/// The queue has no limit of its own. Each log must limit its pending submissions
/// ([`crate::Log::pending_syncs`]) and keep the rest in the log, where it costs nothing.
#[derive(Clone)]
pub struct Committer(Arc<Handle>);

/// Tells the tasks when no more tickets can come.
struct Handle {
    parts: Arc<Parts>,
}

/// What the handle and the tasks share.
struct Parts {
    runtime: Runtime,
    disk: Arc<dyn Disk>,
    journal: Option<Journal>,
    /// `None` once a task has ended.
    state: Shared<Option<State>>,
    /// For each route: raised when its task may go on.
    wake: [Signal; 2],
    sync_times: Latency,
}

struct State {
    queue: Queue<Box<Work>>,
    is_closed: bool,
    /// For each route. A sync on a disk that hangs never ends, so the histogram would not show it.
    running_since: [Option<Instant>; 2],
    /// How long the last syncs took, the newest first.
    last_syncs: [Duration; 4],
    last_sync_ended: Instant,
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
        let routes: &[Route] = match journal {
            Some(_) => &[Route::Segments, Route::Journal],
            None => &[Route::Segments],
        };
        let state = State {
            queue: Queue::new(journal.as_ref().map_or(Policy::new(0), Journal::policy)),
            is_closed: false,
            running_since: [None; 2],
            last_syncs: Default::default(),
            last_sync_ended: Instant::default(),
        };
        let parts = Arc::new(Parts {
            runtime: rt.clone(),
            disk,
            journal,
            state: rt.shared(Some(state)),
            wake: Default::default(),
            sync_times: Latency::default(),
        });

        for &route in routes {
            let task = Task {
                parts: parts.clone(),
                route,
                builder: GroupBuilder::default(),
                failed: None,
            };
            let name = "log committer";
            match lane {
                Lane::Data => rt.tasks.spawn_for_syncs(name, Box::pin(task.run())),
                Lane::Control => rt.spawn(lane, name, task.run()),
            };
        }

        Committer(Arc::new(Handle { parts }))
    }

    /// Reports how long syncs take. `log` says what is synced: `partitions` or `metadata`.
    pub fn report_metrics(&self, report: &mut Report, log: &str) {
        let parts = &self.0.parts;
        let starts = parts.enter(|state| state.running_since).unwrap_or_default();
        let running = match starts.into_iter().flatten().min() {
            Some(since) => parts.runtime.clock.now().since(since),
            None => Duration::ZERO,
        };

        let labels = [("directory", parts.disk.path()), ("log", log)];
        report.add_latency(&FSYNC, &labels, &parts.sync_times);
        report.add(&FSYNC_RUNNING, &labels, running.as_secs_f64());

        let now = parts.runtime.clock.now();
        let shortest = parts.enter(|state| {
            let is_recent = now < state.last_sync_ended.after(RECENT);
            state.last_syncs.into_iter().min().filter(|_| is_recent)
        });
        report.add(
            &FSYNC_RECENT,
            &labels,
            shortest.flatten().unwrap_or_default().as_secs_f64(),
        );
    }

    /// Syncs `unsynced` with a later round, then calls `done` from a task of the committer. The calls
    /// for one log are in the order of submission. They must be short.
    pub fn submit(&self, mut unsynced: Unsynced, done: Committed) {
        let parts = &self.0.parts;
        if unsynced.entry.is_some() && buggify!("committer: a small ticket syncs its segment") {
            unsynced.entry = None;
        }

        let log = unsynced.submission.writer();
        let entry_bytes = unsynced.entry.is_some().then_some(unsynced.kept_bytes);
        let mut work = Some(Box::new(Work { unsynced, done }));
        parts.change(|state| {
            let work = work.take().expect("it is added once");
            state.queue.add(log, entry_bytes, work);
        });

        if let Some(refused) = work {
            (refused.done)(Err(parts.error("the committer has stopped with its node")));
        }
    }

    /// Like `submit`, but waits for the result. Dropping the future does not stop the commit.
    pub async fn commit(&self, work: Unsynced) -> Result<LogEndOffset, SyncFailed> {
        let (sender, receiver) = oneshot::channel();
        self.submit(work, Box::new(move |result| drop(sender.send(result))));

        let cause = "the committer stopped before the sync ended";
        receiver
            .await
            .unwrap_or_else(|_| Err(self.0.parts.error(cause)))
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.parts.change(|state| state.is_closed = true);
    }
}

impl State {
    /// Whether the task of `route` has a round to begin, or may end.
    fn may_go_on(&self, route: Route) -> bool {
        let is_done = self.is_closed && self.queue.is_empty();
        self.queue.is_ready(route) || is_done
    }
}

impl Parts {
    /// Calls `enter`, unless the committer has stopped.
    fn enter<T>(&self, enter: impl FnOnce(&mut State) -> T) -> Option<T> {
        self.state.with_now(|state| state.as_mut().map(enter))
    }

    /// Changes the state, and wakes the tasks that can go on because of that.
    fn change(&self, change: impl FnOnce(&mut State)) {
        let woken = self.enter(|state| {
            let before =
                [Route::Journal, Route::Segments].map(|route| (route, state.may_go_on(route)));
            change(state);
            before.map(|(route, could)| (!could && state.may_go_on(route)).then_some(route))
        });

        for route in woken.unwrap_or_default().into_iter().flatten() {
            self.wake[route as usize].raise();
        }
    }

    async fn until_ready(&self, route: Route) {
        let may_go_on = || self.enter(|state| state.may_go_on(route)).unwrap_or(true);
        self.wake[route as usize].until(may_go_on).await;
    }

    fn error(&self, cause: &str) -> SyncFailed {
        SyncFailed {
            directory: self.disk.path().to_owned(),
            cause: cause.to_owned(),
        }
    }
}

/// The task of one route.
struct Task {
    parts: Arc<Parts>,
    route: Route,
    builder: GroupBuilder,
    failed: Option<SyncFailed>,
}

impl Task {
    async fn run(mut self) {
        while let Some(round) = self.next_round().await {
            // Since this task woke up, a new ticket may have sent its only log to the other route.
            if !round.tickets.is_empty() {
                self.commit(round).await;
            }
        }
    }

    /// Waits for the next round. `None` if there will be none.
    async fn next_round(&self) -> Option<Round> {
        // in tests, rounds end anywhere, because the guarantees of two partitions must not depend on
        // a common sync
        let tickets_max = if buggify!("committer: a group of one") {
            1
        } else {
            ROUND_TICKETS_MAX
        };

        self.parts.until_ready(self.route).await;

        let bytes_max = match (self.route, &self.parts.journal) {
            (Route::Journal, Some(journal)) => journal.group_bytes(),
            _ => u64::MAX,
        };
        self.parts.enter(|state| {
            if state.is_closed && state.queue.is_empty() {
                return None;
            }
            let tickets = state.queue.begin_round(self.route, tickets_max, bytes_max);
            Some(Round { tickets })
        })?
    }

    /// Syncs `round` and ends its tickets.
    async fn commit(&mut self, mut round: Round) {
        let logs = logs_of(&round.tickets);
        if self.failed.is_none() {
            match self.sync(&mut round).await {
                Ok(Some(took)) => self.learn(&round, logs.len(), took),
                Ok(None) => {
                    // Moved out only if there is a queue, so that no ticket is dropped under the lock.
                    let tickets = &mut round.tickets;
                    self.parts
                        .change(|state| state.queue.divert_round(std::mem::take(tickets)));
                    return;
                }
                Err(error) => self.fail(&error),
            }
        }

        // In this order, or the other task could end a later ticket of these logs first.
        self.end(round);
        self.parts.change(|state| state.queue.end_round(&logs));
    }

    /// Makes `round` durable, and returns how long that took. `None` if the journal has no room.
    async fn sync(&mut self, round: &mut Round) -> io::Result<Option<Duration>> {
        let parts = &self.parts;
        let route = self.route;
        let began = parts.runtime.clock.now();
        parts.enter(|state| {
            state.running_since[route as usize] = Some(began);
            sometimes!(
                "committer: both routes synced at once",
                state.running_since.iter().all(Option::is_some)
            );
        });

        let journal = parts.journal.as_ref();
        let has_synced = match route {
            Route::Journal => {
                let journal = journal.expect("only a journal has this route");
                round.sync_journal(journal, &mut self.builder).await
            }
            Route::Segments => round
                .sync_segments(&parts.disk, journal)
                .await
                .map(|()| true),
        };

        let took = parts.runtime.clock.now().since(began);
        let was_empty = matches!(has_synced, Ok(false));
        parts.enter(|state| {
            state.running_since[route as usize] = None;
            if !was_empty {
                state.last_syncs.rotate_right(1);
                state.last_syncs[0] = took;
                state.last_sync_ended = began.after(took);
            }
        });
        if was_empty {
            return Ok(None);
        }

        parts.sync_times.observe(took);
        has_synced.map(|_| Some(took))
    }

    /// Tells the policy what `round` has cost.
    fn learn(&self, round: &Round, logs: usize, took: Duration) {
        let Some(journal) = &self.parts.journal else {
            return;
        };

        let bytes = round.bytes();
        let policy = journal.change_policy(|policy| match self.route {
            Route::Journal => policy.note_journal(bytes, took),
            Route::Segments => policy.note_segments(logs, bytes, took),
        });
        self.parts.enter(|state| state.queue.set_policy(policy));
    }

    fn fail(&mut self, error: &io::Error) {
        reachable!("log: a sync failed");
        tracing::error!(
            directory = self.parts.disk.path(),
            %error,
            "a sync failed: the log directory is fenced"
        );
        self.failed = Some(self.parts.error(&error.to_string()));
    }

    fn end(&self, round: Round) {
        match &self.failed {
            Some(failed) => round.fail(failed),
            None => round.succeed(self.route),
        }
    }
}

impl Drop for Task {
    /// If the node stops, the tickets that wait are lost. They are dropped outside the lock, because
    /// their callbacks may hold the last handle.
    fn drop(&mut self) {
        drop(self.parts.state.with_now(Option::take));
    }
}
