//! The open files of one log directory: how many there may be, and which ones are closed to make
//! room.
//!
//! A clock hand picks files that were not used since it last passed them. Those without unsynced
//! changes are closed at once. The others are synced together and then closed, by a task of its own,
//! because whoever needs the room may stop waiting for it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_probe::{always, sometimes};
use milena_runtime::sync::Mutex;
use milena_runtime::{Disk, File, Lane, Runtime, Shared, Signal, io};
use milena_types::Instant;

use crate::entry::{Access, Closed, Entry, Purpose};
use crate::metrics::Counters;
use crate::shares::{FILES_MIN, Settings};

/// A full set closes an eighth of its files, but at most this many. One sync covers them all.
const BATCH_MAX: usize = 256;
/// How long the set stays smaller after the process has run out of descriptors.
const SHRUNK_FOR: Duration = Duration::from_secs(1);

/// The open files of one log directory.
pub(crate) struct FileSet {
    runtime: Runtime,
    disk: Arc<dyn Disk>,
    settings: Settings,
    counters: Counters,
    table: Shared<Table>,
    /// Held by the one who gets the next place, so that places are given in order.
    turn: Mutex<()>,
    /// Raised when a place may have become free, a file can be closed, or a batch has ended.
    changed: Arc<Signal>,
}

#[derive(Default)]
struct Table {
    /// The open files that may be closed, by id.
    ring: BTreeMap<u64, Entry>,
    /// The id at which the search for files to close goes on.
    hand: u64,
    /// Open files that were removed, and so could not be opened again.
    removed: BTreeMap<u64, Entry>,
    /// The places of files that are being opened.
    opening: usize,
    /// The numbers of batches that were begun and that have ended. One runs at a time.
    batches_begun: u64,
    batches_ended: u64,
    /// The error of the first batch whose sync failed.
    failure: Option<String>,
    /// A lower capacity, and when it ends.
    shrunk: Option<(usize, Instant)>,
}

/// A place in the set for a file that is about to be opened.
pub(crate) struct Place<'s>(&'s FileSet);

impl FileSet {
    pub(crate) fn new(
        runtime: &Runtime,
        disk: Arc<dyn Disk>,
        settings: Settings,
        counters: Counters,
    ) -> Arc<FileSet> {
        Arc::new(FileSet {
            runtime: runtime.clone(),
            disk,
            settings,
            counters,
            table: runtime.shared(Table::default()),
            turn: Mutex::new(()),
            changed: Arc::default(),
        })
    }

    /// The number of files that are open or being opened.
    pub(crate) fn count(&self) -> usize {
        self.table.with_now(|table| table.count())
    }

    /// Waits for a place. The caller must not hold an [`Access`] for a write or a sync, because the
    /// file behind it may be the one that has to be closed.
    pub(crate) async fn place(self: &Arc<FileSet>) -> Place<'_> {
        let _turn = self.turn.lock().await;
        self.changed.until(|| self.try_take_place()).await;
        Place(self)
    }

    fn try_take_place(self: &Arc<FileSet>) -> bool {
        let capacity = self.capacity();
        let count = self.count();
        if count >= capacity {
            let batch = (capacity / 8).clamp(1, BATCH_MAX);
            self.close(count - capacity + batch, capacity);
        }

        self.table.with_now(|table| {
            let has_room = table.count() < capacity;
            table.opening += usize::from(has_room);
            has_room
        })
    }

    /// How many files may be open. It follows the process's limit, which an operator can change.
    fn capacity(&self) -> usize {
        let limit = self.runtime.storage.descriptor_limit();
        let share = self.settings.files_per_directory(limit);
        match self.table.with_now(|table| table.shrunk) {
            Some((capacity, until)) if self.runtime.clock.now() < until => share.min(capacity),
            _ => share,
        }
    }

    /// Gives up a quarter of the descriptors for a while, because the process has none left.
    pub(crate) fn shrink(self: &Arc<FileSet>) {
        let count = self.count();
        let given_up = count.div_ceil(4);
        let capacity = (count - given_up).max(FILES_MIN);
        let until = self.runtime.clock.now().after(SHRUNK_FOR);
        self.table
            .with_now(|table| table.shrunk = Some((capacity, until)));

        self.close(given_up, count - given_up);
        self.changed.raise();
    }

    /// Closes up to `wanted` files, now or after their sync, so that `capacity` are left.
    fn close(self: &Arc<FileSet>, wanted: usize, capacity: usize) {
        // Closing a file can take a while, so these are dropped outside the lock.
        let mut closed = Vec::new();
        let mut batch = Vec::new();
        self.table.with_now(|table| {
            table.limit_removed(capacity);
            let may_begin_batch = table.batches_begun == table.batches_ended;
            for entry in table.choose(wanted) {
                match entry.close_if_synced() {
                    Closed::Now(file) => {
                        table.ring.remove(&entry.id);
                        closed.push(file);
                    }
                    Closed::NotYet if may_begin_batch => {
                        entry.begin_closing(&self.changed);
                        batch.push(entry);
                    }
                    Closed::NotYet => {}
                }
            }
            table.batches_begun += u64::from(!batch.is_empty());
        });

        sometimes!("open files: a file was closed", !closed.is_empty());
        self.counters.evictions.inc_by(closed.len() as u64);
        if !batch.is_empty() {
            let closing = self.clone().sync_and_close(batch);
            drop(self.runtime.spawn(Lane::Data, "close-files", closing));
        }
    }

    async fn sync_and_close(self: Arc<FileSet>, batch: Vec<Entry>) {
        // Linux reports a write error once for each descriptor. So this sync must not run beside
        // another one of the same file, which could then succeed without the data.
        self.changed
            .until(|| !batch.iter().any(Entry::is_pinned))
            .await;

        let mut dirty = Vec::new();
        let mut files = Vec::new();
        for entry in &batch {
            if let Some(file) = entry.dirty_file() {
                dirty.push(entry);
                files.push(file);
            }
        }

        if !files.is_empty() {
            sometimes!("open files: a file was synced to be closed");
            for result in self.disk.sync_many(&files).await {
                if let Err(error) = result {
                    self.fail(&error);
                }
            }
        }
        drop(files);

        for entry in dirty {
            entry.note_synced(entry.changes());
        }

        let mut closed = Vec::new();
        self.table
            .with(|table| {
                for entry in &batch {
                    closed.extend(table.close(entry));
                    entry.end_closing();
                }
                table.batches_ended += 1;
            })
            .await;
        self.counters.evictions.inc_by(closed.len() as u64);
        drop(closed);
        self.changed.raise();
    }

    /// Keeps the error of a sync that no log has asked for. The system will not report it again.
    fn fail(&self, error: &io::Error) {
        sometimes!("open files: a sync before a close failed");
        let is_first = self.table.with_now(|table| {
            let is_first = table.failure.is_none();
            table.failure.get_or_insert_with(|| error.to_string());
            is_first
        });

        if is_first {
            let directory = self.disk.path();
            tracing::error!(directory, %error, "the sync before a file was closed failed");
        }
    }

    /// Waits for the batch that runs now, if any. Returns the error if a batch has ever failed.
    pub(crate) async fn after_batch(&self) -> Option<String> {
        let begun = self.table.with(|table| table.batches_begun).await;
        self.changed
            .until(|| self.table.with_now(|table| table.batches_ended >= begun))
            .await;
        self.table.with(|table| table.failure.clone()).await
    }

    /// Keeps an open file open, because it is about to lose its name.
    pub(crate) fn keep(&self, entry: &Entry) {
        let capacity = self.capacity();
        self.table.with_now(|table| {
            if let Some(entry) = table.ring.remove(&entry.id) {
                table.removed.insert(entry.id, entry);
            }
            table.limit_removed(capacity);
        });
    }

    /// Closes a file whose handle was dropped.
    pub(crate) fn forget(&self, entry: &Entry) {
        if let Some(file) = self.table.with_now(|table| table.close(entry)) {
            drop(file);
            self.changed.raise();
        }
    }
}

impl Table {
    fn count(&self) -> usize {
        self.ring.len() + self.removed.len() + self.opening
    }

    fn close(&mut self, entry: &Entry) -> Option<Arc<dyn File>> {
        self.ring.remove(&entry.id);
        self.removed.remove(&entry.id);
        entry.close()
    }

    /// Removed files get at most a quarter of the set, or slow consumers could take all of it. The
    /// oldest ones may be closed like any other file.
    fn limit_removed(&mut self, capacity: usize) {
        while self.removed.len() > capacity / 4
            && let Some((id, entry)) = self.removed.pop_first()
        {
            self.ring.insert(id, entry);
        }
    }

    /// Up to `wanted` files to close. Files in use are chosen only if there are too few others.
    fn choose(&mut self, wanted: usize) -> Vec<Entry> {
        let mut chosen = Vec::new();
        let mut in_use = Vec::new();
        let start = self.hand;
        for (id, entry) in self.ring.range(start..).chain(self.ring.range(..start)) {
            if chosen.len() == wanted {
                break;
            }

            self.hand = id + 1;
            if entry.is_closing() {
                continue;
            }
            if !entry.take_use() {
                chosen.push(entry.clone());
            } else if in_use.len() < wanted {
                in_use.push(entry.clone());
            }
        }

        in_use.truncate(wanted - chosen.len());
        chosen.append(&mut in_use);
        chosen
    }
}

impl Place<'_> {
    /// Puts `file` there as the descriptor of `entry`. `None` if the entry's handle was dropped.
    pub(crate) fn fill(
        self,
        entry: &Entry,
        file: &Arc<dyn File>,
        purpose: Purpose,
    ) -> Option<Access> {
        self.0.table.with_now(|table| {
            let access = entry.opened(file, purpose)?;
            let earlier = table.ring.insert(entry.id, entry.clone());
            always!(earlier.is_none(), "only a closed file is opened");
            Some(access)
        })
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        self.0.table.with_now(|table| table.opening -= 1);
        self.0.changed.raise();
    }
}
