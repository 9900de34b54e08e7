//! Group commit: a log directory syncs a round of pending tickets, while the next round accumulates.
//! A writer appends, takes a ticket ([`crate::Log::take_unsynced`]) and submits it; the result says
//! that the data is durable.
//!
//! Each route has a task: one syncs segments, and one the [`Journal`], if there is one. So a ticket
//! in the journal never waits for the segments of other logs. This file is the shell: `commit_queue`
//! chooses the route and forms the rounds.
//!
//! While the journal syncs, a small ticket nearly always waits for its next round. So it is put on one
//! of several *shelves*, and the queue takes all of them when a round ends. Otherwise every core would
//! take the lock of the queue for each batch.
//!
//! After one failed sync the directory stays fenced: nothing is retried, and every later commit
//! fails.

use std::sync::Arc;
use std::time::Duration;

use milena_metrics::{Latency, Metric, Report};
use milena_probe::{buggify, reachable, sometimes};
use milena_runtime::sync::oneshot;
use milena_runtime::{Disk, Lane, Padded, Runtime, Shared, Signal, io};
use milena_types::{Instant, LogEndOffset};

use crate::commit_queue::{BULK_BYTES_MIN, Queue, Route, logs_of};
use crate::commit_round::{Committed, Round, Work};
use crate::{Journal, SyncFailed, Unsynced};

/// The largest number of tickets in one round.
const ROUND_TICKETS_MAX: usize = 4096;
const SHELVES: usize = 16;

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
    /// A log always uses the same one, which keeps its tickets in order.
    shelves: [Shelf; SHELVES],
    /// For each route: raised when its task may go on.
    wake: [Signal; 2],
    sync_times: Latency,
}

/// `None` while it is closed. It is opened and closed under the lock of the [`State`].
type Shelf = Shared<Padded<Option<Vec<Work>>>>;

struct State {
    queue: Queue<Work>,
    open_shelves: Vec<Shelf>,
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
            queue: Queue::new(journal.as_ref().map_or(0, Journal::commit_bytes_max)),
            open_shelves: Vec::new(),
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
            shelves: std::array::from_fn(|_| rt.shared(Padded(None))),
            wake: Default::default(),
            sync_times: Latency::default(),
        });

        for &route in routes {
            let task = Task {
                parts: parts.clone(),
                route,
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
        let now = parts.runtime.clock.now();
        let times = parts.enter(|state| {
            let oldest_start = state.running_since.into_iter().flatten().min();
            let is_recent = now < state.last_sync_ended.after(RECENT);
            let shortest = state.last_syncs.into_iter().min().filter(|_| is_recent);
            [oldest_start.map(|start| now.since(start)), shortest]
        });
        let [running, shortest] = times.unwrap_or_default().map(Option::unwrap_or_default);

        let labels = [("directory", parts.disk.path()), ("log", log)];
        report.add_latency(&FSYNC, &labels, &parts.sync_times);
        report.add(&FSYNC_RUNNING, &labels, running.as_secs_f64());
        report.add(&FSYNC_RECENT, &labels, shortest.as_secs_f64());
    }

    /// Syncs `unsynced` with a later round, then calls `done` from a task of the committer. The calls
    /// for one log are in the order of submission. They must be short.
    pub fn submit(&self, mut unsynced: Unsynced, done: Committed) {
        let parts = &self.0.parts;
        if unsynced.entry.is_some() && buggify!("committer: a small ticket syncs its segment") {
            unsynced.entry = None;
        }

        let shelf = &parts.shelves[unsynced.submission.writer.id as usize % SHELVES];
        let is_small = unsynced.entry.is_some() && unsynced.kept_bytes <= BULK_BYTES_MIN;
        let mut work = Some(Work { unsynced, done });
        if is_small {
            shelf.with_now(|Padded(shelf)| shelf.as_mut().map(|open| open.extend(work.take())));
        }
        if work.is_none() {
            return reachable!("committer: a ticket waited on a shelf");
        }

        parts.change(|state| {
            // An earlier ticket of this log may be on its shelf.
            if !is_small {
                state.close_shelves();
            }
            state.add(work.take().expect("it is added once"));
            if is_small && state.running_since[Route::Journal as usize].is_some() {
                state.open(shelf);
            }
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
    fn add(&mut self, work: Work) {
        let unsynced = &work.unsynced;
        let log = unsynced.submission.writer.id;
        let entry_bytes = unsynced.entry.is_some().then_some(unsynced.kept_bytes);
        self.queue.add(log, entry_bytes, work);
    }

    /// Another log may have opened `shelf` a moment ago. Then it is listed twice, which does no harm.
    fn open(&mut self, shelf: &Shelf) {
        shelf.with_now(|Padded(shelf)| _ = shelf.get_or_insert_default());
        self.open_shelves.push(shelf.clone());
    }

    /// Moves the tickets from all shelves to the queue.
    fn close_shelves(&mut self) {
        for shelf in std::mem::take(&mut self.open_shelves) {
            let shelved = shelf.with_now(|Padded(shelf)| shelf.take());
            for work in shelved.unwrap_or_default() {
                self.add(work);
            }
        }
    }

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
    failed: Option<SyncFailed>,
}

impl Task {
    async fn run(mut self) {
        while let Some(round) = self.next_round().await {
            self.commit(round).await;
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

        let parts = &self.parts;
        let mut tickets = Vec::new();
        let has_begun = || {
            let bytes_max = match (self.route, &parts.journal) {
                (Route::Journal, Some(journal)) => journal.group_bytes(),
                _ => u64::MAX,
            };
            let begin = |state: &mut State| {
                if !state.may_go_on(self.route) {
                    return false;
                }

                tickets = state.queue.begin_round(self.route, tickets_max, bytes_max);
                state.running_since[self.route as usize] = Some(parts.runtime.clock.now());
                sometimes!(
                    "committer: both routes synced at once",
                    !state.is_closed && state.running_since.iter().all(Option::is_some)
                );
                true
            };
            parts.enter(begin).unwrap_or(true)
        };
        parts.wake[self.route as usize].until(has_begun).await;
        (!tickets.is_empty()).then_some(Round { tickets })
    }

    /// Syncs `round` and ends its tickets.
    async fn commit(&mut self, mut round: Round) {
        if self.failed.is_none() {
            match self.sync(&mut round).await {
                Ok(true) => {}
                Ok(false) => {
                    // Moved out only if there is a queue, so that no ticket is dropped under the lock.
                    return self.parts.change(|state| {
                        state.running_since[self.route as usize] = None;
                        state.close_shelves();
                        state.queue.divert_round(std::mem::take(&mut round.tickets));
                    });
                }
                Err(error) => self.fail(&error),
            }
        }

        // The tickets end before the round, or the other task could end a later ticket of these logs first.
        let now = self.parts.runtime.clock.now();
        let logs = logs_of(&round.tickets);
        match &self.failed {
            Some(failed) => round.fail(failed),
            None => round.succeed(self.route),
        }

        self.parts.change(|state| {
            let began = state.running_since[self.route as usize].take();
            let took = now.since(began.expect("the round has begun"));
            self.parts.sync_times.observe(took);
            state.last_syncs.rotate_right(1);
            state.last_syncs[0] = took;
            state.last_sync_ended = now;
            state.close_shelves();
            state.queue.note_sync(self.route, logs.len(), took);
            state.queue.end_round(&logs);
        });
    }

    /// Makes `round` durable. Returns false if the journal has no room.
    async fn sync(&self, round: &mut Round) -> io::Result<bool> {
        let Parts { disk, journal, .. } = &*self.parts;
        if let (Route::Journal, Some(journal)) = (self.route, journal) {
            return round.sync_journal(journal).await;
        }
        round.sync_segments(disk, journal.as_ref()).await?;
        Ok(true)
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
}

impl Drop for Task {
    /// If the node stops, the tickets that wait are lost. They are dropped outside the lock, because
    /// their callbacks may hold the last handle.
    fn drop(&mut self) {
        let state = self.parts.state.with_now(Option::take);
        if let Some(mut state) = state {
            state.close_shelves();
        }
    }
}
