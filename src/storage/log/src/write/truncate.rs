//! Truncates a log to an offset, for a follower whose log diverges from the leader's (KIP-101). The
//! truncation is durable before it returns, so that no removed record comes back.

use std::sync::Arc;

use milena_probe::{always, audit, expensive, sometimes, verify};
use milena_runtime::{Open, io};
use milena_types::{LogEndOffset, Offset};

use super::replay::{InDamage, Replayed};
use super::snapshots;
use crate::audit::LogStep;
use crate::names::{TRUNCATING, join};
use crate::segment::aside::{copy_aside, set_aside};
use crate::segment::remove::{remove_segment, remove_segments};
use crate::{Log, LogError};

/// What becomes of the records that leave a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Removal {
    /// They are deleted.
    Delete,
    /// They stay on the disk, under names that are not served and that only an operator removes.
    SetAside,
}

impl Log {
    /// Removes all records from `offset` on, and returns the new log end offset. The batch that
    /// contains `offset` is removed completely, so the log may end earlier. If the log ends at or
    /// before `offset`, only epochs without records are removed.
    ///
    /// Fails if syncs are pending ([`LogError::SyncPending`]), or if the disk is full
    /// ([`LogError::NoSpace`]). Damage below `offset` stays in the log if an identifiable batch
    /// remains after it. Otherwise the truncation fails ([`LogError::TruncateInDamage`]), unless
    /// `offset` is the log start offset, because then no record stays.
    pub async fn truncate_to(&mut self, offset: Offset) -> Result<LogEndOffset, LogError> {
        self.truncate_with(offset, Removal::Delete).await
    }

    /// As [`Log::truncate_to`]. To set records aside takes the space of at most one segment.
    pub async fn truncate_with(
        &mut self,
        offset: Offset,
        removal: Removal,
    ) -> Result<LogEndOffset, LogError> {
        self.check_no_pending_syncs()?;
        let start = self.local_start();
        if offset < start {
            return Err(LogError::TruncateBelowStart {
                dir: self.dir.clone(),
                start,
                offset,
            });
        }

        if offset >= self.active.end {
            // remove an epoch that this node led without records, because records of another leader
            // will follow
            match self.remove_epochs_from(self.active.end).await {
                Ok(()) => Arc::make_mut(&mut self.epochs).truncate_from_end(self.active.end),
                Err(error) if crate::is_no_space(&error) => {
                    return Err(LogError::NoSpace {
                        dir: self.dir.clone(),
                    });
                }
                Err(error) => {
                    self.fence(format!("writing its leader epochs failed: {error}"));
                    return Err(LogError::Io {
                        dir: self.dir.clone(),
                        what: "writing its leader epochs failed",
                        error,
                    });
                }
            }

            return Ok(self.log_end_offset());
        }

        self.remove_tail().await?;
        let replayed = match self.replay(offset).await {
            Ok(Ok(replayed)) => replayed,
            Ok(Err(InDamage { offset, reason })) => {
                return Err(LogError::TruncateInDamage {
                    dir: self.dir.clone(),
                    offset,
                    reason,
                });
            }
            Err(error) => {
                return Err(LogError::ReadFailed {
                    dir: self.dir.clone(),
                    what: "truncating it failed",
                    error,
                });
            }
        };

        sometimes!(
            "journal: a log that used it was truncated",
            self.is_in_journal()
        );

        // otherwise a replay would bring the removed records back, or write them over later ones
        self.leave_journal().await?;

        self.cuts += 1;
        let mut lowered = self.prepare_cut(&replayed, removal).await;
        if self
            .writer
            .points()
            .reserve()
            .release_if_full(&lowered)
            .await
        {
            lowered = self.prepare_cut(&replayed, removal).await;
        }

        let cut = match lowered {
            Err(error) if crate::is_no_space(&error) => {
                return Err(LogError::NoSpace {
                    dir: self.dir.clone(),
                });
            }
            Ok(()) => self.cut_to(replayed, removal).await,
            Err(error) => Err(error),
        };

        if let Err(error) = cut {
            self.fence(format!("truncating failed: {error}"));
            return Err(LogError::Io {
                dir: self.dir.clone(),
                what: "truncating it failed",
                error,
            });
        }

        self.contained(|log| {
            verify!(
                log.active.end <= offset,
                "L10: {log:?} was truncated to {offset}"
            );
            verify!(
                log.start == start,
                "L17: a truncation moved the start of {log:?}"
            );
        });
        self.check_invariants();
        audit!(self, LogStep::Rebuilt);
        Ok(self.log_end_offset())
    }

    /// The steps of a truncation that need disk space. They leave the records unchanged.
    async fn prepare_cut(&mut self, replayed: &Replayed, removal: Removal) -> io::Result<()> {
        self.prepare_change().await?;

        // If the process is killed before the cut is durable, the log looks as if it had always
        // ended at its recovery point. The marker tells the next opening to sync it.
        let marker = join(&self.dir, TRUNCATING);
        self.disk.open(&marker, Open::Write).await?;

        let copy = match removal {
            Removal::Delete => None,
            Removal::SetAside => copy_aside(&self.disk, &self.dir, &replayed.last).await?,
        };

        let lowered = self.lower_checkpoints(replayed.last.end).await;
        if lowered.is_err()
            && let Some(copy) = copy
        {
            // The records are still in the log, and the next attempt copies them again.
            self.disk.remove(&join(&self.dir, &copy)).await?;
        }
        lowered
    }

    /// Limits everything outside the log's segments to `end`: the recovery point, the cleaner
    /// checkpoint and the epochs.
    async fn lower_checkpoints(&self, end: Offset) -> io::Result<()> {
        // after a crash, the recovery point must not be above the new end of the log
        self.writer.lower(end).await?;

        // records that are appended from here on were not cleaned
        let cleaned = self.writer.points().cleaned();
        if cleaned.get(&self.dir).is_some_and(|to| to > end) {
            cleaned.set(&self.dir, end);
        }

        cleaned.flush().await?;
        self.remove_epochs_from(end).await
    }

    /// Removes the epochs that start at or after `end` from the checkpoint, because the next
    /// records may come from another leader with an older epoch.
    async fn remove_epochs_from(&self, end: Offset) -> io::Result<()> {
        let mut epochs = self.epochs.clone();
        Arc::make_mut(&mut epochs).truncate_from_end(end);
        if epochs == self.epochs {
            return Ok(());
        }
        self.write_epochs(&epochs).await
    }

    /// Truncates the files to the state `replayed`, durably, and then the state in memory.
    async fn cut_to(&mut self, replayed: Replayed, removal: Removal) -> io::Result<()> {
        always!(
            !self.is_in_journal(),
            "the log has left the journal, whose replay would undo the cut"
        );

        let Replayed {
            mut last,
            keep,
            mut producers,
            damaged,
        } = replayed;

        self.revoke_resume_points(last.end.next()).await?;
        for base in self.segment_bases()[keep..].iter().rev() {
            match removal {
                Removal::Delete => remove_segment(&self.disk, &self.dir, *base).await?,
                Removal::SetAside => _ = set_aside(&self.disk, &self.dir, *base).await?,
            }
        }

        for snapshot in self.snapshots.split_off(&last.end.next()) {
            snapshots::remove_at(&self.disk, &self.dir, snapshot).await?;
        }

        self.disk.sync_dir(&self.dir).await?;
        last.file.set_len(u64::from(last.size)).await?;

        let mut files: Vec<_> = std::mem::take(&mut self.unsynced).into_values().collect();
        files.push(last.file.clone());
        files.append(&mut self.unsynced_others);

        if let Some(aborted) = &last.aborted {
            aborted.trim().await?;
            files.push(aborted.handle());
        }

        for result in self.disk.sync_many(&files).await {
            result?;
        }

        self.disk.remove(&join(&self.dir, TRUNCATING)).await?;

        self.unsynced_dirs.clear();
        std::mem::swap(&mut self.active, &mut last);
        self.rolled.truncate(self.active.base);
        Arc::make_mut(&mut self.epochs).truncate_from_end(self.active.end);

        for (range, resume) in damaged {
            if !self.damaged.covers(&range) {
                self.mark_damaged(range, resume);
            }
        }

        Arc::make_mut(&mut self.damaged).truncate(self.active.end);
        always!(
            self.snapshots
                .last()
                .is_none_or(|last| *last <= self.active.end),
            "the snapshots of removed records went with them"
        );
        expensive!(
            self.resume_points
                .last()
                .is_none_or(|last| *last <= self.active.end),
            "no opening resumes among the removed records"
        );

        self.contained(|log| producers.restore_age(&log.producers));
        self.producers = producers;

        if self.active.end < self.start {
            // the removed batch contained both the offset and the log start offset
            let gone = self.restart_empty(self.start).await?;
            remove_segments(&self.disk, &self.dir, &gone).await?;
        }

        Ok(())
    }
}
