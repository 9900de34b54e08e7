//! The steps of a cleaning that need the writer. `maintenance/cleaner.rs` chooses the partitions, and
//! does the reading and writing in between.

use std::sync::Arc;

use milena_log::clean::{CleanError, CleanRules, Cleaning, DirtySection, NewSegment};
use milena_probe::audit;
use milena_types::{Offset, Timestamp};

use crate::partition::Partition;
use crate::partition::writer::{Change, Unavailable};

/// How the cleanings of a log go, for the metrics.
#[derive(Clone, Copy, Default)]
pub(crate) struct Cleanings {
    /// The dirty part of the log, from 0 to 1, when the cleaner measured it last.
    pub(crate) dirty_ratio: f64,
    /// Whether the cleaner has given the log up until the next start.
    pub(crate) is_given_up: bool,
    /// Whether the log is due, and its last cleaning lacked space or could not read it.
    pub(crate) has_failed: bool,
}

/// A partition that may be cleaned, and its measurements.
pub(crate) struct Candidate {
    pub(crate) partition: Arc<Partition>,
    pub(crate) rules: CleanRules,
    pub(crate) dirt: DirtySection,
    pub(crate) high_watermark: Offset,
    /// How often its log had been truncated.
    pub(crate) cuts: u64,
}

impl Candidate {
    /// Whether the log was deleted or replaced since it was measured.
    pub(crate) async fn is_gone(&self) -> bool {
        match self.partition.for_upkeep().await {
            Ok(log) => log.cuts() != self.cuts,
            Err(unavailable) => unavailable == Unavailable::Closed,
        }
    }
}

impl From<Unavailable> for CleanError {
    fn from(_: Unavailable) -> CleanError {
        CleanError::Stopped("the log is closed or out of service")
    }
}

impl Partition {
    /// Measures the committed part of the log. `None` if it is out of service.
    pub(crate) async fn measure(
        self: &Arc<Partition>,
        cleaned_to: Option<Offset>,
        rules: CleanRules,
    ) -> Option<Candidate> {
        let log = &*self.for_upkeep().await.ok()?;

        let committed = self.committed_here().await.ok()?;
        let high_watermark = committed.high_watermark.offset();
        let stable = committed.last_stable_offset().offset();
        let dirt = log.dirty_section(cleaned_to, stable, &rules, self.runtime.clock.wall());
        audit!(log, (rules, dirt));
        self.state
            .with(|state| {
                state.cleanings.dirty_ratio = dirt.ratio();
                state.cleanings.has_failed &= dirt.is_due(&rules);
            })
            .await;

        Some(Candidate {
            partition: self.clone(),
            rules,
            dirt,
            high_watermark,
            cuts: log.cuts(),
        })
    }

    /// Begins to clean `candidate`. Markers and tombstones are removed only if `is_in_sync`: a
    /// replica that has the records of a transaction and never gets its marker would keep it open
    /// for ever, or give it the result of the producer's next one.
    pub(crate) async fn begin_cleaning(
        &self,
        candidate: &Candidate,
        is_in_sync: bool,
    ) -> Result<Cleaning, CleanError> {
        let log = &*self.for_upkeep().await?;
        if log.cuts() != candidate.cuts {
            return Err(CleanError::Stopped("the log was truncated"));
        }

        let mut now = self.runtime.clock.wall();
        let mut rules = candidate.rules;
        audit!(log, (rules, candidate.dirt, now));
        if !is_in_sync {
            // The cleaning runs as if it were time 0, when no delete horizon has passed. The
            // retention grows by as much, so that new horizons are the same as with the real time.
            rules.delete_retention_ms = rules.delete_retention_ms.saturating_add(now.get());
            now = Timestamp(0);
        }

        // the markers of transactions to be cleaned may lie after an open transaction
        Ok(log.begin_cleaning(candidate.dirt, candidate.high_watermark, rules, now))
    }

    /// Replaces the original segments with a cleaned one, and shows readers the new log.
    pub(crate) async fn swap_in(&self, new: NewSegment) -> Result<(), CleanError> {
        let mut log = match self.for_upkeep().await {
            Ok(writer) => writer,
            // The files that are left are removed when the log is opened next.
            Err(Unavailable::DirectoryFailed) => return Err(Unavailable::DirectoryFailed.into()),
            Err(unavailable) => {
                new.discard().await;
                return Err(unavailable.into());
            }
        };

        log.swap_in(new).await?;
        self.publish(&log, Change::Rearranged).await;
        Ok(())
    }

    /// Notes whether the last cleaning has failed for lack of space, or at a read.
    pub(crate) async fn note_cleaning(&self, has_failed: bool) {
        self.state
            .with(|state| state.cleanings.has_failed = has_failed)
            .await;
    }

    /// Notes that the cleaner leaves the log alone until the next start.
    pub(crate) fn note_uncleanable(&self) {
        self.state
            .with_now(|state| state.cleanings.is_given_up = true);
    }

    /// Writes the end of the clean part to the checkpoint. If that fails, the log is only cleaned
    /// once more.
    pub(crate) async fn note_cleaned(&self, end: Offset, cuts: u64) -> Result<(), CleanError> {
        {
            // while the writer is locked the log cannot be deleted: a later log of this name must
            // not get this offset
            let log = self.for_upkeep().await?;

            // records that were appended after a truncation are not clean
            if log.cuts() != cuts || !log.note_cleaned(end) {
                return Err(CleanError::Stopped("the log was truncated"));
            }
        }

        self.directory()
            .points()
            .cleaned()
            .flush()
            .await
            .map_err(CleanError::of_write)
    }
}
