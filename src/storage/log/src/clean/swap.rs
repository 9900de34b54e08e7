//! Replaces segments by their cleaned version, with Kafka's steps and file names.
//!
//! 1. The `.cleaned` files are written and synced.
//! 2. They are renamed to `.swap`, the batches last. From then on the swap counts: if there is a
//!    crash, the next opening of the log finishes it (`resume`).
//! 3. The other segments of the group are removed, then the `.swap` files are renamed over the
//!    files of the first segment, the batches last.
//!
//! The directory is synced before and after each renaming of the batches, because a file system
//! without a journal may persist names in any order. The `.swap` file with the batches must exist
//! from when all other files have been renamed until the swap is complete.
//!
//! Readers continue to use the files that they have open. The old and the new segments must never
//! both be part of the log.

use std::sync::Arc;

use milena_probe::{always, audit, expensive, reachable, sometimes};
use milena_runtime::{Disk, File, io};
use milena_types::Offset;

use super::error::CleanError;
use crate::Log;
use crate::audit::LogStep;
use crate::folder::{InFolder, LogFolder};
use crate::names::{SegmentFile, join, segment_file};
use crate::segment::index::IndexFiles;
use crate::segment::remove::remove_segment;
use crate::segment::txn_index::{AbortedTxn, TxnIndex};
use crate::segment::{Segment, SegmentIndex};

/// The suffix of a file that a cleaning writes.
pub const CLEANED: &str = ".cleaned";
/// The suffix of a file that replaces old segments.
pub const SWAP: &str = ".swap";
/// The files of a swap, in the order of renaming. The transaction index exists only if it has
/// entries, or replaces an old one.
pub(super) const KINDS: [SegmentFile; 4] = [
    SegmentFile::Index,
    SegmentFile::TimeIndex,
    SegmentFile::TxnIndex,
    SegmentFile::Log,
];

/// A cleaned segment that is ready to replace the old ones. Pass it to [`Log::swap_in`] at once.
pub struct NewSegment {
    pub(super) folder: LogFolder,
    /// The segments that it replaces.
    pub(super) old: Vec<Arc<Segment>>,
    pub(super) segment: Segment,
    /// The offset after its last batch.
    pub(super) next: Offset,
    /// How often the log had been truncated when its keys were read.
    pub(super) cuts: u64,
}

impl NewSegment {
    fn path(&self, dir: &str, kind: SegmentFile, suffix: &str) -> String {
        format!(
            "{}{suffix}",
            join(dir, &segment_file(self.segment.base, kind))
        )
    }

    fn as_step(&self, dir: &str) -> LogStep {
        let has_index = self.segment.aborted.is_some();
        LogStep::Swaps {
            offsets: self.segment.base..self.segment.end,
            batches: self.path(dir, SegmentFile::Log, CLEANED),
            aborted: has_index.then(|| self.path(dir, SegmentFile::TxnIndex, CLEANED)),
        }
    }

    /// Writes the index files and the transaction index with `aborted`, and syncs everything.
    pub(super) async fn seal(&mut self, aborted: &[AbortedTxn]) -> Result<(), CleanError> {
        self.segment.save_age().await;
        self.segment.growing_mut().finish();
        self.segment.has_holes |= self.next < self.segment.end;

        let folder = self.folder.clone();
        let inside = folder.enter().await.ok_or(CleanError::LogGone)?;
        let files = self
            .write_indexes(&inside, aborted)
            .await
            .map_err(CleanError::of_write)?;
        drop(inside);

        folder.sync(&files).await.map_err(CleanError::of_write)
    }

    /// Returns all files of the segment, for a sync.
    async fn write_indexes(
        &mut self,
        folder: &InFolder<'_>,
        aborted: &[AbortedTxn],
    ) -> io::Result<Vec<Arc<dyn File>>> {
        let index =
            IndexFiles::write_as(folder.disk, folder.dir, self.segment.growing(), CLEANED).await?;
        let mut files: Vec<Arc<dyn File>> = vec![self.segment.file.clone()];
        files.extend(index.handles());
        self.segment.index = SegmentIndex::Files(index);

        // without a new file, the first segment's transaction index would stay. An empty file
        // replaces it, because if it were deleted, a later attempt to finish the swap could not
        // tell whether the file had been renamed already
        if !aborted.is_empty() || self.old[0].aborted.is_some() {
            let range = self.segment.base..self.segment.end;
            always!(aborted.iter().all(|txn| range.contains(&txn.last_offset)));
            let path = self.path(folder.dir, SegmentFile::TxnIndex, CLEANED);
            let index = TxnIndex::write_as(folder.disk, &path, aborted).await?;
            files.push(index.handle());
            self.segment.aborted = Some(index);
        }

        Ok(files)
    }

    /// Removes the files of the new segment. The next opening of the log removes those that remain.
    pub async fn discard(&self) {
        // If the log is gone, the files went with its directory.
        let Some(folder) = self.folder.enter().await else {
            return;
        };

        for kind in KINDS {
            if let Err(error) = folder
                .disk
                .remove(&self.path(folder.dir, kind, CLEANED))
                .await
                && error.kind() != io::ErrorKind::NotFound
            {
                tracing::warn!(
                    log = folder.dir,
                    %error,
                    "a file of a stopped cleaning could not be removed; the next start removes it"
                );
            }
        }
    }

    /// Turns the `.cleaned` files into `.swap` files. Only the writer of `log` does that.
    async fn mark_as_swap(&self, log: &Log) -> io::Result<()> {
        let Log { disk, dir, .. } = log;
        for kind in KINDS {
            if kind == SegmentFile::TxnIndex && self.segment.aborted.is_none() {
                continue;
            }
            if kind == SegmentFile::Log {
                disk.sync_dir(dir).await?;
            }
            disk.rename(&self.path(dir, kind, CLEANED), &self.path(dir, kind, SWAP))
                .await?;
        }

        disk.sync_dir(dir).await
    }
}

impl Log {
    /// Replaces the old segments by `new`. If they are not in the log any more (it was truncated,
    /// or its oldest segments were deleted), `new` is discarded and the log is unchanged. A disk
    /// error fences the log; when it is opened again it has either the old segments or the new one.
    pub async fn swap_in(&mut self, new: NewSegment) -> Result<(), CleanError> {
        audit!(self, LogStep::Compacts(new.segment.end));
        // a truncation may have removed the newer value because of which an older one was dropped;
        // then the key would be lost
        let is_as_read = self.fenced.is_none() && self.cuts == new.cuts;
        if !is_as_read || !self.has_all(&new.old) {
            new.discard().await;
            return Err(CleanError::Stopped("the log has changed in the meantime"));
        }

        audit!(self, new.as_step(&self.dir));

        if let Err(error) = self.expect_holes().await {
            new.discard().await;
            return Err(CleanError::of_write(error));
        }

        sometimes!(
            "journal: a log that used it was cleaned",
            self.is_in_journal()
        );

        // The new segment has the name of an old one, and a replay would write old bytes into it.
        if let Err(error) = self.leave_journal().await {
            return Err(CleanError::Write(io::Error::other(error)));
        }

        if let Err(error) = self.swap_files(&new).await {
            self.fence(format!("swapping in a cleaned segment failed: {error}"));
            return Err(CleanError::Write(error));
        }

        reachable!("log: a cleaned segment was swapped in");
        let start = self.log_start_offset();
        let end = self.log_end_offset();
        for other in &new.old[1..] {
            self.snapshots.remove(&other.base);
            self.rolled.remove(other.base);
        }
        always!(new.segment.base == new.old[0].base);
        always!(
            Some(new.segment.end) == new.old.last().map(|last| last.end),
            "a cleaned segment covers the offsets of those that it replaces"
        );
        expensive!(
            new.next <= new.segment.end,
            "a cleaned segment has no batch of its successor"
        );
        self.rolled.insert(new.segment);
        self.note_change();

        self.check_invariants();
        always!(self.log_start_offset() == start && self.log_end_offset() == end);
        Ok(())
    }

    /// Whether the log still has all of these rolled `segments`.
    fn has_all(&self, segments: &[Arc<Segment>]) -> bool {
        segments.iter().all(|old| {
            let current = self.rolled.get(old.base);
            current.is_some_and(|current| Arc::ptr_eq(current, old))
        })
    }

    /// Sets the log's offset in the cleaner checkpoint to `to`; the caller flushes the checkpoint.
    /// Returns false and does nothing if the log was truncated below `to`.
    pub fn note_cleaned(&self, to: Offset) -> bool {
        // only rolled segments are cleaned
        if to > self.active.base {
            return false;
        }

        audit!(self, LogStep::Cleaned(to));
        self.writer.points().cleaned().set(&self.dir, to);
        true
    }

    /// Records durably, before offsets are removed, that some may be missing. Otherwise they would
    /// count as damage when the log is opened after its topic is no longer compacted.
    pub(crate) async fn expect_holes(&self) -> io::Result<()> {
        let cleaned = self.writer.points().cleaned();
        if cleaned.get(&self.dir).is_none() {
            cleaned.set(&self.dir, self.log_start_offset().offset());
        }
        cleaned.flush().await
    }

    async fn swap_files(&self, new: &NewSegment) -> io::Result<()> {
        new.mark_as_swap(self).await?;
        let others: Vec<Offset> = new.old[1..].iter().map(|segment| segment.base).collect();
        finish(&self.disk, &self.dir, new.segment.base, &others).await
    }
}

/// The last step: removes the segments at `others`, which the segment at `base` replaces, and
/// renames the `.swap` files. It can be repeated after a crash.
pub(super) async fn finish(
    disk: &Arc<dyn Disk>,
    dir: &str,
    base: Offset,
    others: &[Offset],
) -> io::Result<()> {
    for other in others {
        always!(*other > base);
        remove_segment(disk, dir, *other).await?;
    }

    for kind in KINDS {
        if kind == SegmentFile::Log {
            disk.sync_dir(dir).await?;
        }

        let path = join(dir, &segment_file(base, kind));
        match disk.rename(&format!("{path}{SWAP}"), &path).await {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
    }

    disk.sync_dir(dir).await
}
