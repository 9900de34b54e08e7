//! Deletes files and directories after `file.delete.delay.ms`. They have been renamed to Kafka's
//! `.deleted` and `-delete` names before. The queue is in memory only: the next start finds the
//! remaining ones by their names. Anything without such a name is never removed.
//!
//! The empty folder of a deleted log stays until the journal has freed the log's entries
//! (`journal_progress`), and the checkpoint of high watermarks no longer names the log. After a crash, it
//! tells the start that the log was not taken away by hand.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use milena_probe::{always, reachable};
use milena_runtime::{Clock, Disk, EntryKind, Open, Runtime, Shared, Signal, io, select};
use milena_types::Instant;

use super::journal_progress::JournalProgress;
use crate::OffsetCheckpoint;
use crate::names::{DELETED_SUFFIX, is_deleted_dir, join};

/// How often a folder that must stay is looked at again.
const FOLDER_WAIT: Duration = Duration::from_secs(1);

/// A file or directory that will be removed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Deletion {
    /// A file.
    File(String),
    /// A directory and the files in it.
    Directory(String),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Pace {
    AtOnce,
    Slow,
}

/// The deletion queue of one log directory. Clones share it.
#[derive(Clone)]
pub struct DeletionQueue {
    disk: Arc<dyn Disk>,
    clock: Arc<dyn Clock>,
    state: Shared<State>,
    /// Raised when a deletion is queued.
    queued: Arc<Signal>,
    journal: Arc<JournalProgress>,
}

struct Queued {
    what: Deletion,
    /// The groups of the journal below this number may have its records.
    journaled_below: u64,
}

#[derive(Default)]
struct State {
    /// Keeps deletions that are due at the same time apart, in the order of queuing.
    next: u64,
    by_due: BTreeMap<(Instant, u64), Queued>,
    /// What has left `by_due`, and is being removed slowly.
    under_way: Option<Deletion>,
    /// See [`DeletionQueue::keep_folders_named_in`].
    high_watermarks: Option<OffsetCheckpoint>,
}

impl fmt::Debug for DeletionQueue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DeletionQueue({})", self.disk.path())
    }
}

impl DeletionQueue {
    /// An empty queue.
    pub fn new(rt: &Runtime, disk: &Arc<dyn Disk>) -> DeletionQueue {
        DeletionQueue {
            disk: disk.clone(),
            clock: rt.clock.clone(),
            state: rt.shared(State::default()),
            queued: Arc::default(),
            journal: Arc::default(),
        }
    }

    /// Keeps the folder of each deleted log until the file of `high_watermarks` is written without that
    /// log. Otherwise a start would take a new topic of the same name for one that has lost its log.
    pub fn keep_folders_named_in(&self, high_watermarks: &OffsetCheckpoint) {
        self.state
            .with_now(|state| state.high_watermarks = Some(high_watermarks.clone()));
    }

    /// Whether `queued` is a folder that must stay for now, without its files.
    fn keeps_folder(&self, queued: &Queued) -> bool {
        let Deletion::Directory(path) = &queued.what else {
            return false;
        };

        let is_in_journal = self.journal.freed() < queued.journaled_below;
        let (log, _) = path.rsplit_once('.').unwrap_or_default();
        let checkpoint = self.state.with_now(|state| state.high_watermarks.clone());
        is_in_journal || checkpoint.is_some_and(|checkpoint| checkpoint.may_still_name(log))
    }

    pub(crate) fn journal(&self) -> &JournalProgress {
        &self.journal
    }

    /// Removes `what` after `delay_ms`.
    pub fn delete_later(&self, what: Deletion, delay_ms: i64) {
        match &what {
            Deletion::File(path) => {
                always!(path.ends_with(DELETED_SUFFIX), "`{path}` was not renamed")
            }
            Deletion::Directory(path) => always!(is_deleted_dir(path), "`{path}` was not renamed"),
        }

        let delay = Duration::from_millis(u64::try_from(delay_ms).unwrap_or(0));
        let queued = Queued {
            what,
            journaled_below: self.journal.written(),
        };
        self.add(queued, delay);
    }

    fn add(&self, queued: Queued, delay: Duration) {
        let due = self.clock.now().after(delay);
        self.state.with_now(|state| {
            state.by_due.insert((due, state.next), queued);
            state.next += 1;
        });
        self.queued.raise();
    }

    /// The number of queued files and directories.
    pub fn len(&self) -> usize {
        self.state.with_now(|state| state.by_due.len())
    }

    /// The size of the queued files and directories. They can be removed at any moment, so one that
    /// cannot be read counts as empty.
    pub async fn bytes(&self) -> u64 {
        let queued = self
            .state
            .with(|state| {
                let waiting = state.by_due.values().map(|queued| &queued.what);
                Vec::from_iter(waiting.chain(&state.under_way).cloned())
            })
            .await;

        let mut paths = Vec::new();
        for what in queued {
            match what {
                Deletion::File(path) => paths.push(path),
                Deletion::Directory(path) => {
                    let entries = self.disk.list(&path).await.unwrap_or_default();
                    paths.extend(entries.iter().map(|entry| join(&path, &entry.name)));
                }
            }
        }

        let mut bytes = 0;
        for path in paths {
            if let Ok(file) = self.disk.open(&path, Open::Read).await {
                bytes += file.len().await.unwrap_or(0);
            }
        }
        bytes
    }

    /// Whether the queue is empty.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Waits until a file or directory must be removed.
    pub async fn until_due(&self) {
        loop {
            let Some(due) = self.next_due() else {
                self.queued.until(|| self.next_due().is_some()).await;
                continue;
            };
            if due <= self.clock.now() {
                return;
            }

            select! {
                () = self.clock.sleep_until(due) => {}
                () = self.queued.until(|| self.next_due() != Some(due)) => {}
            }
        }
    }

    /// Removes everything that is due, and returns how many files and directories were removed.
    /// After an error, the file stays until the next start, with a warning.
    pub async fn remove_due(&self) -> usize {
        self.remove_due_at(Pace::AtOnce).await
    }

    /// Like `remove_due`, without holding up the commits on this disk. That can take seconds for each
    /// gigabyte, so it needs a task that nothing waits for.
    pub async fn remove_due_slowly(&self) -> usize {
        self.remove_due_at(Pace::Slow).await
    }

    async fn remove_due_at(&self, pace: Pace) -> usize {
        let mut removed = 0;
        while let Some(queued) = self.pop_due(pace) {
            let what = &queued.what;
            let keeps_folder = self.keeps_folder(&queued);

            match remove(&self.disk, what, pace, keeps_folder).await {
                Ok(()) if keeps_folder => {
                    reachable!("log: a deleted folder waited for the journal or a checkpoint");
                    self.add(queued, FOLDER_WAIT);
                }
                Ok(()) => removed += 1,
                Err(error) => {
                    let directory = self.disk.path();
                    tracing::warn!(
                        directory,
                        ?what,
                        %error,
                        "a deleted file could not be removed; the next start tries again"
                    );
                }
            }
        }

        removed
    }

    fn next_due(&self) -> Option<Instant> {
        self.state
            .with_now(|state| state.by_due.first_key_value().map(|((due, _), _)| *due))
    }

    fn pop_due(&self, pace: Pace) -> Option<Queued> {
        let now = self.clock.now();
        self.state.with_now(|state| {
            let first = state.by_due.first_entry();
            let due = first
                .filter(|first| first.key().0 <= now)
                .map(|first| first.remove());
            if pace == Pace::Slow {
                state.under_way = due.as_ref().map(|queued| queued.what.clone());
            }
            due
        })
    }
}

async fn remove(
    disk: &Arc<dyn Disk>,
    what: &Deletion,
    pace: Pace,
    keeps_folder: bool,
) -> io::Result<()> {
    reachable!("log: a deleted file was removed");
    let removed = match what {
        Deletion::File(path) => remove_file(disk, path, pace).await,
        Deletion::Directory(path) => remove_tree(disk, path, pace, keeps_folder).await,
    };

    match removed {
        // it was already removed by an operator
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}

async fn remove_file(disk: &Arc<dyn Disk>, path: &str, pace: Pace) -> io::Result<()> {
    if pace == Pace::AtOnce {
        return disk.remove(path).await;
    }

    if let Some(freeing) = disk.remove_slowly(path).await? {
        freeing.await;
    }
    Ok(())
}

/// Removes a directory with files. It fails if the directory contains another one, because logs do
/// not have subdirectories.
async fn remove_tree(
    disk: &Arc<dyn Disk>,
    path: &str,
    pace: Pace,
    keeps_folder: bool,
) -> io::Result<()> {
    // A file that cannot be removed must not keep the space of the others.
    let mut all_removed = Ok(());
    for entry in disk.list(path).await? {
        if entry.kind != EntryKind::Directory {
            let removed = remove_file(disk, &join(path, &entry.name), pace).await;
            all_removed = all_removed.and(removed);
        }
    }

    all_removed?;
    if keeps_folder {
        return Ok(());
    }
    disk.remove_dir(path).await
}
