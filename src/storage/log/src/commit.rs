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

use milena_probe::{always, buggify, reachable};
use milena_runtime::sync::{mpsc, oneshot};
use milena_runtime::{Disk, File, Lane, Runtime, io};
use milena_types::LogEndOffset;

use crate::{SyncFailed, Unsynced};

/// The largest number of submissions in one group.
pub const GROUP_MAX: usize = 4096;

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
}

struct Work {
    unsynced: Unsynced,
    done: Committed,
}

impl Committer {
    /// Starts the committer of `disk`.
    pub fn start(rt: &Runtime, lane: Lane, disk: Arc<dyn Disk>) -> Committer {
        let (sender, receiver) = mpsc::unbounded_channel();
        drop(rt.spawn(lane, "log committer", run(disk.clone(), receiver)));
        Committer { sender, disk }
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

async fn run(disk: Arc<dyn Disk>, mut queue: mpsc::UnboundedReceiver<Work>) {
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
            && let Err(error) = sync_all(&disk, files, dirs).await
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
