//! Scrubbing: segments are read again slowly from time to time, to find corrupted data before the
//! other replicas are lost too. Normal reads do not find it, because sendfile does not check
//! checksums.
//!
//! The order of segments (`rounds`) and the check of index entries (`entries`) are pure. `segment`
//! reads one segment without blocking the log's writer. The writer marks the damage
//! ([`Log::apply_scrub`]). The only files that are ever changed are indexes ([`Log::repair_indexes`]).

mod aborts;
mod entries;
mod rounds;
mod segment;

use std::sync::Arc;

use milena_probe::{always, reachable};
use milena_runtime::io;
use milena_types::Offset;

pub use rounds::{Next, Rounds, Target};
pub use segment::{Damage, Scrub, Scrubbed};

use crate::error::failed;
use crate::journal::tail::Tail;
use crate::names::{SegmentFile, join, segment_file};
use crate::segment::index::{IndexBuilder, IndexFiles};
use crate::segment::txn_index::TxnIndex;
use crate::segment::{Segment, SegmentIndex};
use crate::{Log, LogError};

impl Log {
    /// The base offsets of all segments with data, the active one last.
    pub fn segments_to_scrub(&self) -> impl Iterator<Item = Offset> + '_ {
        let active = (self.active.size > 0).then_some(self.active.base);
        self.rolled.iter().map(|segment| segment.base).chain(active)
    }

    /// Prepares a scrub of the segment at `base`. Of the active segment, the current data is
    /// scrubbed. `None` if the segment no longer exists.
    pub fn begin_scrub(&self, base: Offset) -> Option<Scrub> {
        let segment = match self.rolled.get(base) {
            Some(rolled) => rolled.clone(),
            None if self.active.base == base && self.active.size > 0 => {
                Arc::new(self.active.clone())
            }
            None => return None,
        };
        Some(Scrub::new(self, segment))
    }

    /// Applies the results of a scrub: damaged offsets are no longer served, and a wrong index is
    /// replaced by a correct one in memory. Each problem is logged once. Returns the number of new
    /// damaged ranges. The results are ignored if the segment was replaced or deleted, or the log
    /// was truncated, in the meantime, because the file may have other data now.
    pub fn apply_scrub(&mut self, scrubbed: Scrubbed) -> usize {
        let segment = self.segment_at(scrubbed.base);
        let base = segment.base;
        let end = segment.end;
        let is_same = base == scrubbed.base && has_same_file(segment, &scrubbed);
        if self.cuts != scrubbed.cuts || !is_same {
            reachable!("log: a segment had changed when its scrub ended");
            return 0;
        }

        if scrubbed.has_unexpected_holes && !self.config.compacted {
            self.config.compacted = true;
            self.writer.points().cleaned().set(&self.dir, self.start);
        }

        let mut newly_damaged = 0;
        for Damage {
            offsets,
            resume,
            reason,
        } in scrubbed.damage
        {
            always!(offsets.start >= base && offsets.end <= end);
            let is_known = self.damaged.covers(&offsets) || offsets.end <= self.start;
            if !is_known {
                reachable!("log: the scrubber found damage");
                tracing::error!(
                    log = %self.dir,
                    segment = %scrubbed.base,
                    reason,
                    "the scrubber found damage"
                );
                self.mark_damaged(offsets, resume);
                newly_damaged += 1;
            }
        }

        if let Some(rolled) = self.rolled.get(base)
            && let Some((index, reason)) = scrubbed.right_index
        {
            reachable!("log: the scrubber found a wrong index");
            tracing::error!(
            log = %self.dir,
            segment = %scrubbed.base,
            reason,
            "an index file does not match the batches. It is replaced in memory until the \
             next start. To have it built again, stop the broker and remove the .index and \
             .timeindex files of this segment"
                );

            let segment = Segment {
                index: SegmentIndex::Growing(index),
                ..Segment::clone(rolled)
            };
            self.rolled.insert(segment);
        }

        self.check_invariants();
        newly_damaged
    }

    /// Replaces the index files of the scrubbed segment that lack entries, and a wrong transaction
    /// index. Like [`Log::apply_scrub`], it ignores outdated results.
    pub async fn repair_indexes(&mut self, scrubbed: &Scrubbed) -> Result<(), LogError> {
        let segment = self.segment_at(scrubbed.base);
        if self.cuts != scrubbed.cuts || !has_same_file(segment, scrubbed) {
            return Ok(());
        }

        self.repair_transaction_index(scrubbed).await?;
        if let Some(index) = &scrubbed.fuller_index {
            self.check_not_fenced()?;
            let replaced = self.replace_index(index).await;
            if replaced.is_err() {
                // The disk may be full, and the old index still works.
                for path in self.index_paths(index.base()) {
                    let _ = self.disk.remove(&format!("{path}.tmp")).await;
                }
            }
            replaced.map_err(failed(&self.dir, "replacing an index failed"))?;
        }
        Ok(())
    }

    /// The offset index comes last, so that the next scrub completes an interrupted replacement.
    fn index_paths(&self, base: Offset) -> [String; 2] {
        [SegmentFile::TimeIndex, SegmentFile::Index]
            .map(|kind| join(&self.dir, &segment_file(base, kind)))
    }

    /// Stores `index` for its rolled segment.
    async fn replace_index(&mut self, index: &IndexBuilder) -> io::Result<()> {
        let files = IndexFiles::write_as(&self.disk, &self.dir, index, ".tmp").await?;
        for file in files.handles() {
            self.disk.sync(&file).await?;
        }

        for path in self.index_paths(index.base()) {
            self.disk.rename(&format!("{path}.tmp"), &path).await?;
            self.disk.sync_dir(&self.dir).await?;
        }

        let indexed = Segment {
            index: SegmentIndex::Files(files),
            has_holes: true,
            ..self.segment_at(index.base()).clone()
        };
        self.replace_segment(indexed);
        Ok(())
    }

    /// Replaces a wrong transaction index, durably. Otherwise consumers would see aborted records.
    async fn repair_transaction_index(&mut self, scrubbed: &Scrubbed) -> Result<(), LogError> {
        let Some(mut entries) = scrubbed.right_aborted.clone() else {
            return Ok(());
        };
        self.check_not_fenced()?;
        let segment = self.segment_at(scrubbed.base);

        // Transactions may have been aborted since the scrub began.
        if let Some(index) = &segment.aborted {
            for number in scrubbed.aborted_len..index.len() {
                let entry = index.get(number).await;
                entries.extend(
                    entry.map_err(failed(&self.dir, "reading a transaction index failed"))?,
                );
            }
        }

        tracing::error!(
            log = %self.dir,
            segment = %scrubbed.base,
            "the transaction index does not match the batches, and is built again; consumers with \
             read_committed may have got wrong records"
        );
        let dir = self.dir.clone();
        let io = || failed(&dir, "replacing a transaction index failed");
        let index = TxnIndex::replace(&self.disk, &dir, scrubbed.base, &entries)
            .await
            .map_err(io())?;

        let repaired = Segment {
            aborted: Some(index),
            ..segment.clone()
        };
        self.replace_segment(repaired);

        // They may have a copy of the wrong entries.
        self.revoke_resume_points(scrubbed.base)
            .await
            .map_err(io())?;
        self.disk.sync_dir(&dir).await.map_err(io())
    }
}

fn has_same_file(segment: &Segment, scrubbed: &Scrubbed) -> bool {
    Arc::ptr_eq(
        Tail::file_behind(&segment.file),
        Tail::file_behind(&scrubbed.file),
    )
}
