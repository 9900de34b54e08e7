//! One round of the group commit: the tickets that end together. They become durable either by one
//! group in the journal, or by a sync of their own files.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::future::join_all;
use milena_probe::always;
use milena_runtime::{Disk, io};
use milena_types::LogEndOffset;

use crate::commit_queue::{Route, Ticket};
use crate::journal::format::GroupBuilder;
use crate::{Journal, SyncFailed, Unsynced};

/// The sync of a directory takes a descriptor from the node's reserve.
const DIRS_AT_ONCE_MAX: usize = 16;

/// Called at the end of a commit with the end offset of the durable log.
pub type Committed = Box<dyn FnOnce(Result<LogEndOffset, SyncFailed>) + Send>;

/// What a log has submitted.
pub(crate) struct Work {
    pub unsynced: Unsynced,
    pub done: Committed,
}

/// Tickets in the order of submission.
pub(crate) struct Round {
    pub tickets: Vec<Ticket<Work>>,
}

impl Round {
    /// Writes the entries to `journal` as one group, and syncs it. Returns false if there is no room.
    pub async fn sync_journal(&mut self, journal: &Journal) -> io::Result<bool> {
        let bytes = |Ticket { work, .. }: &Ticket<Work>| {
            work.unsynced.kept_bytes as usize + work.unsynced.submission.writer.dir.len()
        };
        let bytes = self.tickets.iter().map(bytes).sum();
        let mut builder = GroupBuilder::with_capacity(self.tickets.len(), bytes);

        let mut tickets = Vec::with_capacity(self.tickets.len());
        for Ticket { work, .. } in &mut self.tickets {
            let unsynced = &mut work.unsynced;
            let entry = unsynced.entry.take().expect("its route is the journal");
            builder.add(&unsynced.submission.writer.dir, &entry.place, &entry.pieces);
            tickets.push(&*unsynced);
        }
        journal.commit(builder, &tickets).await
    }

    /// Syncs the files, and then the directories that contain them.
    pub async fn sync_segments(
        &mut self,
        disk: &Arc<dyn Disk>,
        journal: Option<&Journal>,
    ) -> io::Result<()> {
        // addresses identify files. The set is only used for membership, so their order affects
        // nothing
        let mut seen = BTreeSet::new();
        let mut files = Vec::new();
        let mut writers = BTreeMap::new();
        let mut dirs = BTreeSet::new();
        for Ticket { work, .. } in &mut self.tickets {
            work.unsynced.entry = None;
            let writer = &work.unsynced.submission.writer;
            writers.insert(writer.id, writer.clone());
            for file in &work.unsynced.files {
                let address = Arc::as_ptr(file).cast::<()>() as usize;
                if seen.insert(address) {
                    files.push(file.clone());
                }
            }
            dirs.extend(work.unsynced.dirs.iter().cloned());
        }

        if let Some(journal) = journal {
            let mut turns = Vec::new();
            for writer in writers.values() {
                turns.push(writer.turn.lock().await);
            }
            journal.sync_logs(&files).await?;

            // None of them got an entry meanwhile, because a log is in one round at a time.
            journal.forget(writers.keys().copied());
        } else {
            let results = disk.sync_many(&files).await;
            always!(results.len() == files.len(), "one result per file");
            for result in results {
                result?;
            }
        }

        for chunk in Vec::from_iter(dirs).chunks(DIRS_AT_ONCE_MAX) {
            for result in join_all(chunk.iter().map(|dir| disk.sync_dir(dir))).await {
                result?;
            }
        }
        Ok(())
    }

    /// Ends the tickets after their sync has succeeded.
    pub fn succeed(self, route: Route) {
        for Ticket { work, .. } in self.tickets {
            let Unsynced {
                submission, end, ..
            } = work.unsynced;
            if route == Route::Segments {
                submission.writer.raise(end.offset());
            }
            submission.committed();
            (work.done)(Ok(end));
        }
    }

    /// Ends the tickets with an error. That fences the directory, so the other route fails too.
    pub fn fail(self, failed: &SyncFailed) {
        for Ticket { work, .. } in self.tickets {
            work.unsynced.submission.writer.points.fence(&failed.cause);
            drop(work.unsynced);
            (work.done)(Err(failed.clone()));
        }
    }
}
