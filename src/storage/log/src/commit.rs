//! Group commit: one task per log directory syncs everything that is pending, while the next group
//! accumulates. A writer appends, takes a ticket ([`crate::Log::take_unsynced`]) and submits it;
//! the result says that the data is durable. The disk decides how to sync a group
//! ([`Disk::sync_many`]). A group has no time limit and takes all pending tickets, up to
//! `GROUP_MAX`, because larger groups cost less per ticket.
//!
//! After one failed sync the directory stays fenced: nothing is retried, and every later commit
//! fails.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use milena_metrics::{Latency, Metric, Report};
use milena_probe::{always, buggify, reachable};
use milena_runtime::sync::{mpsc, oneshot};
use milena_runtime::{Clock, Disk, File, Lane, Runtime, Shared, io};
use milena_types::{Instant, LogEndOffset};

use crate::{SyncFailed, Unsynced};

/// The largest number of submissions in one group.
pub const GROUP_MAX: usize = 4096;

const FSYNC: Metric = Metric::histogram(
    "milena_fsync_seconds",
    "The time to sync the files of one group commit.",
);
const FSYNC_RUNNING: Metric = Metric::gauge(
    "milena_fsync_running_seconds",
    "How long the sync that is under way has taken so far.",
);

/// Called at the end of a commit with the end offset of the durable log.
pub type Committed = Box<dyn FnOnce(Result<LogEndOffset, SyncFailed>) + Send>;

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

struct Work {
    unsynced: Unsynced,
    done: Committed,
}

impl Committer {
    /// Starts the committer of `disk`.
    pub fn start(rt: &Runtime, lane: Lane, disk: Arc<dyn Disk>) -> Committer {
        let (sender, receiver) = mpsc::unbounded_channel();
        let times = SyncTimes {
            clock: rt.clock.clone(),
            ended: Latency::default(),
            running_since: rt.shared(None),
        };

        let task = run(disk.clone(), receiver, times.clone());
        drop(rt.spawn(lane, "log committer", task));
        Committer {
            sender,
            disk,
            times,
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
        let work = Work {
            unsynced: work,
            done,
        };
        if let Err(refused) = self.sender.send(work) {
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

async fn run(disk: Arc<dyn Disk>, mut queue: mpsc::UnboundedReceiver<Work>, times: SyncTimes) {
    let mut failed: Option<SyncFailed> = None;
    let mut group = Vec::new();
    loop {
        // in tests, groups end anywhere, because the guarantees of two partitions must not depend
        // on a common sync
        let group_max = if buggify!("committer: a group of one") {
            1
        } else {
            GROUP_MAX
        };
        if queue.recv_many(&mut group, group_max).await == 0 {
            return;
        }

        let (files, dirs) = targets(&group);
        if failed.is_none()
            && let Err(error) = times.measure(sync_all(&disk, files, dirs)).await
        {
            reachable!("log: a sync failed");
            tracing::error!(
                directory = disk.path(),
                %error,
                "a sync failed: the log directory is fenced"
            );
            failed = Some(SyncFailed {
                directory: disk.path().to_owned(),
                cause: error.to_string(),
            });
        }

        for Work { unsynced, done } in group.drain(..) {
            match &failed {
                Some(failed) => {
                    unsynced.submission.failed(&failed.cause);
                    done(Err(failed.clone()));
                }
                None => {
                    unsynced.submission.committed(unsynced.end.offset());
                    done(Ok(unsynced.end));
                }
            }
        }
    }
}

/// Each file of the group once, and each directory once.
fn targets(group: &[Work]) -> (Vec<Arc<dyn File>>, BTreeSet<String>) {
    always!(!group.is_empty() && group.len() <= GROUP_MAX);

    // addresses identify files. The set is only used for membership, so their order affects nothing
    let mut seen = BTreeSet::new();
    let mut files = Vec::new();
    let mut dirs = BTreeSet::new();
    for Work { unsynced, .. } in group {
        for file in &unsynced.files {
            let address = Arc::as_ptr(file).cast::<()>() as usize;
            if seen.insert(address) {
                files.push(file.clone());
            }
        }
        dirs.extend(unsynced.dirs.iter().cloned());
    }

    (files, dirs)
}

/// Syncs all files, then the directories that contain them.
async fn sync_all(
    disk: &Arc<dyn Disk>,
    files: Vec<Arc<dyn File>>,
    dirs: BTreeSet<String>,
) -> io::Result<()> {
    let results = disk.sync_many(&files).await;
    always!(results.len() == files.len(), "one result per file");
    for result in results {
        result?;
    }

    for dir in &dirs {
        disk.sync_dir(dir).await?;
    }
    Ok(())
}
