//! The log start offset. It may lie inside a segment (DeleteRecords, KIP-107). It never decreases,
//! and it is durable in `log-start-offset-checkpoint` before readers see it, so that deleted
//! records do not come back after a crash.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_probe::{always, audit, reachable};
use milena_runtime::{Open, io};
use milena_types::{LogStartOffset, Offset};

use super::{snapshots, tiered_restart};
use crate::audit::LogStep;
use crate::epochs::LeaderEpochs;
use crate::error::failed;
use crate::names::{SegmentFile, join, segment_file};
use crate::producers::Producers;
use crate::segment::Segment;
use crate::segment::remove::remove_segments;
use crate::{Log, LogError};

/// The number of segments at the front that a log starting at `start` does not need. `bases`: the
/// base offsets of all segments, ascending. The newest segment always stays. Pure.
pub fn below_start(bases: &[Offset], start: Offset) -> usize {
    bases
        .partition_point(|base| *base <= start)
        .saturating_sub(1)
}

impl Log {
    /// The log start offset.
    pub fn log_start_offset(&self) -> LogStartOffset {
        LogStartOffset(self.remote_start.unwrap_or(self.start))
    }

    /// Raises the log start offset to `to`, durably, and returns the new one. Does nothing if the
    /// log already starts there or later. Later, retention deletes the segments below. Fails if
    /// `to` is above `high_watermark` ([`LogError::StartAboveHighWatermark`]).
    pub async fn raise_start(
        &mut self,
        to: Offset,
        high_watermark: Offset,
    ) -> Result<LogStartOffset, LogError> {
        self.check_not_fenced()?;
        if to > high_watermark {
            return Err(LogError::StartAboveHighWatermark {
                dir: self.dir.clone(),
                high_watermark,
                offset: to,
            });
        }

        always!(
            high_watermark <= self.active.end,
            "the high watermark is not above the log end offset"
        );
        if to <= self.log_start_offset().offset() {
            return Ok(self.log_start_offset());
        }

        audit!(self, LogStep::Starts(to));
        let confirmed = self.confirm_start(to).await;
        confirmed.map_err(failed(&self.dir, "marking its start failed"))?;

        // After an error, the file may have either value. The higher one only deletes what the
        // request asked to delete.
        self.record_start(to).await?;

        reachable!("log: the log start was raised");
        self.remote_start = (to < self.start).then_some(to);
        self.start_at(to.max(self.start));
        Ok(self.log_start_offset())
    }

    /// Writes `start` to the checkpoint, durably.
    pub(crate) async fn record_start(&mut self, start: Offset) -> Result<(), LogError> {
        self.note_change();
        let points = self.writer.points();
        points.log_starts().set(&self.dir, start);

        let mut written = points.log_starts().flush().await;
        if points.reserve().release_if_full(&written).await {
            // this deletion is what frees space on the full disk
            written = points.log_starts().flush().await;
        }

        written.map_err(failed(&self.dir, "writing its log start offset failed"))
    }

    /// Removes all records and continues with an empty log at `at`, which is above the log end
    /// offset: the leader's log start offset. Durable when it returns. Fails if syncs are pending
    /// ([`LogError::SyncPending`]) or if the disk is full ([`LogError::NoSpace`]); then the log is
    /// unchanged.
    pub async fn restart_at(&mut self, at: Offset) -> Result<(), LogError> {
        self.check_no_pending_syncs()?;
        audit!(self, LogStep::Forgets(at));
        self.restart_with(at, at, &Producers::default(), None).await
    }

    /// The steps of a restart at `at`, after which the checkpoint has `start` and the log knows
    /// `producers`. A restart after records in a store has their `remote_epochs`.
    pub(super) async fn restart_with(
        &mut self,
        at: Offset,
        start: Offset,
        producers: &Producers,
        remote_epochs: Option<&LeaderEpochs>,
    ) -> Result<(), LogError> {
        always!(
            at > self.active.end,
            "a log restarts only above its end offset, not at {at}"
        );

        match self.confirm_start(start).await {
            Err(error) if crate::is_no_space(&error) => {
                return Err(LogError::NoSpace {
                    dir: self.dir.clone(),
                });
            }
            confirmed => confirmed.map_err(failed(&self.dir, "marking its start failed"))?,
        }

        self.leave_journal().await?;
        self.cuts += 1;
        let points = self.writer.points().clone();

        // after a crash from here on, a log that ends below `start` is restarted there by the next
        // opening
        points.log_starts().set(&self.dir, start);
        let mut begun = self.start_durably_at(at, producers, remote_epochs).await;
        if points.reserve().release_if_full(&begun).await {
            begun = self.start_durably_at(at, producers, remote_epochs).await;
        }

        if begun.as_ref().is_err_and(crate::is_no_space) {
            // if the checkpoint already has `start`, the next opening applies it, which is fine
            // because the leader no longer has the records below it
            let start_before = self.log_start_offset().offset();
            points.log_starts().set(&self.dir, start_before);

            match tiered_restart::abandon(&self.disk, &self.dir, at).await {
                Ok(()) => {
                    return Err(LogError::NoSpace {
                        dir: self.dir.clone(),
                    });
                }
                Err(error) => begun = Err(error),
            }
        }

        let removed = match begun {
            Ok(gone) => remove_segments(&self.disk, &self.dir, &gone).await,
            Err(error) => Err(error),
        };

        if let Err(error) = removed {
            self.fence(format!("restarting the log failed: {error}"));
            return Err(LogError::Io {
                dir: self.dir.clone(),
                what: "restarting it at another offset failed",
                error,
            });
        }

        always!(
            self.start == at && self.active.end == at,
            "{self:?} is empty after a restart at {at}"
        );
        reachable!("log: a log restarted above its end offset");
        Ok(())
    }

    async fn start_durably_at(
        &mut self,
        at: Offset,
        producers: &Producers,
        remote_epochs: Option<&LeaderEpochs>,
    ) -> io::Result<Vec<Offset>> {
        self.prepare_change().await?;
        if let Some(epochs) = remote_epochs {
            tiered_restart::prepare(&self.disk, &self.dir, at, producers, epochs).await?;
        }

        self.writer.points().log_starts().flush().await?;
        self.restart_empty_with(at, producers).await
    }

    /// Sets the first offset on this disk to `start`, in memory.
    pub(crate) fn start_at(&mut self, start: Offset) {
        always!(start >= self.start, "the log start offset never decreases");
        always!(
            start <= self.active.end,
            "the log start offset is not above the log end offset"
        );
        self.start = start;
        let log_start = self.log_start_offset().offset();
        Arc::make_mut(&mut self.epochs).truncate_from_start(log_start);
        self.check_invariants();
    }

    /// Restarts the log at `start` with an empty segment and no producers, because a crash or a
    /// truncation left it with an end offset below its start offset. Durable when it returns.
    /// Returns the old segments, which the caller removes.
    pub(crate) async fn restart_empty(&mut self, start: Offset) -> io::Result<Vec<Offset>> {
        audit!(self, LogStep::Forgets(start));
        self.restart_empty_with(start, &Producers::default()).await
    }

    async fn restart_empty_with(
        &mut self,
        start: Offset,
        producers: &Producers,
    ) -> io::Result<Vec<Offset>> {
        always!(
            self.active.end < start,
            "the log has no records above its start offset"
        );
        tracing::warn!(
            log = %self.dir,
            end = %self.active.end,
            %start,
            "the log ends below its log start offset and restarts there"
        );

        let path = join(&self.dir, &segment_file(start, SegmentFile::Log));
        let file = self.disk.open(&path, Open::Write).await?;
        file.set_len(0).await?;

        // with this snapshot, segments that come back below the start are not read for their
        // producers
        let mut files = snapshots::write(&self.disk, &self.dir, start, producers).await?;
        files.push(file.clone());
        for result in self.disk.sync_many(&files).await {
            result?;
        }

        self.disk.sync_dir(&self.dir).await?;

        // until here, a full disk leaves the log unchanged
        self.producers = producers.clone();
        let empty = Segment::empty(start, file, self.config.index_interval_bytes);
        let active = std::mem::replace(&mut self.active, empty);
        let rolled = std::mem::take(&mut self.rolled);

        // the old segments are now below the start offset, so the next opening removes them after a
        // crash
        let gone = rolled
            .iter()
            .map(|segment| segment.base)
            .chain([active.base])
            .collect();
        let snapshots = std::mem::replace(&mut self.snapshots, BTreeSet::from([start]));
        for snapshot in snapshots.into_iter().filter(|offset| *offset != start) {
            snapshots::remove_at(&self.disk, &self.dir, snapshot).await?;
        }

        self.unsynced_others.clear();
        self.damaged = Arc::default();
        self.unsynced.clear();
        self.unsynced_dirs.clear();
        self.start = start;
        self.remote_start = None;

        // the next records have their own epoch
        self.epochs = Arc::default();
        self.check_invariants();
        Ok(gone)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn only_segments_completely_below_the_start_are_removed(
            bases in prop::collection::btree_set(0i64..50, 0..8),
            start in 0i64..60,
        ) {
            let bases: Vec<Offset> = bases.into_iter().map(Offset).collect();
            let gone = below_start(&bases, Offset(start));
            prop_assert!(
                gone == 0 || bases[gone] <= Offset(start),
                "a segment ends where the next begins"
            );
            prop_assert!(bases.is_empty() || gone < bases.len(), "the newest stays");
            prop_assert!(
                bases.get(gone + 1).is_none_or(|next| *next > Offset(start)),
                "no further segment could be removed"
            );
        }
    }
}
