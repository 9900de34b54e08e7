//! Resume points let an opening after a crash continue in the middle of a segment. Without one it
//! reads the whole active segment, and finds the producers again that have expired since.
//!
//! # Rules
//!
//! 1. **A resume point is synced only if it records a new expiry.** Any other one only saves work,
//!    and the one before it stays for another round. If its checksum is wrong, the segment is read.
//! 2. **It stands in only for batches below the recovery point.** Those above may be torn, and are
//!    read. There it only tells which producers had expired.
//! 3. **It is removed, durably, before other records can take the place of its own:** by a
//!    truncation, and by an opening that finds the log shorter.
//! 4. **It counts only if its last batch is in the segment.** Apache Kafka and earlier releases do
//!    not keep rule 3.

use milena_probe::{buggify, reachable};
use milena_runtime::{Open, io};
use milena_types::Offset;

use crate::files::remove_if_present;
use crate::names::{join, resume_point_file};
use crate::read::walk::Walk;
use crate::resume_point::{Fingerprint, ResumePoint};
use crate::segment::Segment;
use crate::segment::index::{OFFSET_ENTRY_LEN, TIME_ENTRY_LEN, position_for};
use crate::segment::txn_index::{ABORTED_TXN_LEN, TxnIndex};
use crate::{Log, ReadError};

/// Fewer bytes of batches are read faster than one more file.
const DISTANCE_MIN: u64 = 256 << 10;
/// A resume point is due after batches of this many times its own size, which limits the extra
/// writes.
const DISTANCE_FACTOR: u64 = 8;
/// The usual size of a producer in the file.
const PRODUCER_BYTES: usize = 100;

impl Log {
    /// Writes a resume point if enough was appended since the last one, or if producers have
    /// expired. Call this after [`crate::RecoveryPoints::flush`]. A failed sync fences the log, and
    /// other failures are only logged.
    pub async fn save_resume_point(&mut self) {
        if self.fenced.is_none()
            && self.violation.is_none()
            && let Err(error) = self.renew_resume_points().await
        {
            tracing::warn!(
                log = %self.dir,
                %error,
                "no resume point was saved, so a start after a crash reads more of the log"
            );
        }
    }

    async fn renew_resume_points(&mut self) -> Result<(), ReadError> {
        // Only an opening that reads the segment finds its damage again.
        let damage = self.damaged.ranges().last();
        if damage.is_some_and(|range| range.end > self.active.base) {
            return Ok(self.remove_resume_points(|_| true).await?);
        }

        // An opening starts at the newest point or segment that the recovery point covers.
        let synced = self.writer.points().written(&self.dir);
        let mut needed = self.resume_points.range(..=synced).next_back().copied();
        if synced > self.active.base {
            needed = needed.max(Some(self.active.base));
        }
        self.remove_resume_points(|end| Some(end) < needed).await?;

        let is_disk_full = self.writer.points().reserve().is_released();
        if is_disk_full || !(self.has_unsaved_expiry || self.is_resume_point_due(synced)) {
            return Ok(());
        }

        self.write_resume_point().await?;

        let newest = self.active.end;
        self.remove_resume_points(|end| synced < end && end < newest)
            .await?;
        Ok(())
    }

    fn is_resume_point_due(&self, synced: Offset) -> bool {
        // If each point replaced one that still waits for the recovery point, none would be used.
        let newest = self.resume_points.last().copied().unwrap_or_default();
        if newest > synced || newest.max(self.active.base) >= self.active.end {
            return false;
        }

        let index = self.active.growing();
        let aborted = self.active.aborted.as_ref().map_or(0, TxnIndex::len);
        let file_bytes = index.offsets().len() * OFFSET_ENTRY_LEN
            + index.times().len() * TIME_ENTRY_LEN
            + aborted as usize * ABORTED_TXN_LEN
            + self.producers.entries().len() * PRODUCER_BYTES;

        let covered = position_for(index.offsets(), self.active.base, newest);
        let distance = u64::from(self.active.size.saturating_sub(covered));
        distance >= DISTANCE_MIN.max(DISTANCE_FACTOR * file_bytes as u64)
            || buggify!("log: a resume point before it is due")
    }

    /// Writes a resume point at the log end offset, whether or not one is due.
    pub async fn write_resume_point(&mut self) -> Result<(), ReadError> {
        let active = &self.active;
        let mut epochs = (*self.epochs).clone();
        epochs.truncate_from_start(active.base);
        epochs.truncate_from_end(active.end);

        let point = ResumePoint {
            end: active.end,
            size: active.size,
            log_start: self.log_start_offset().offset(),
            has_holes: active.has_holes,
            last_batch: last_batch(active).await?,
            index: active.growing().clone(),
            aborted: active.aborted_transactions().await?,
            epochs,
        };
        let content = point.encode(&self.producers);
        let len = content.len() as u64;

        // Even a write that fails may leave a valid file, which a truncation must remove.
        self.resume_points.insert(point.end);
        let path = join(&self.dir, &resume_point_file(point.end));
        let file = self.disk.open(&path, Open::Write).await?;
        file.write_at(0, &[content]).await?;
        file.set_len(len).await?;

        if self.has_unsaved_expiry {
            let mut synced = self.disk.sync(&file).await;
            if synced.is_ok() {
                synced = self.disk.sync_dir(&self.dir).await;
            }

            // The system reports an error only once, and it may concern the name of a segment.
            synced.inspect_err(|error| self.fence(format!("syncing a resume point: {error}")))?;
            self.has_unsaved_expiry = false;
        }

        reachable!("log: a resume point was written");
        Ok(())
    }

    /// Removes the resume points from `offset` on. The caller syncs the directory before it changes
    /// any records.
    pub(crate) async fn revoke_resume_points(&mut self, offset: Offset) -> io::Result<()> {
        self.has_unsaved_expiry |= self.resume_points.last() >= Some(&offset);
        self.remove_resume_points(|end| end >= offset).await
    }

    async fn remove_resume_points(
        &mut self,
        is_obsolete: impl Fn(Offset) -> bool,
    ) -> io::Result<()> {
        for end in self.resume_points.clone() {
            if is_obsolete(end) {
                remove_if_present(&self.disk, &join(&self.dir, &resume_point_file(end))).await?;
                self.resume_points.remove(&end);
            }
        }
        Ok(())
    }
}

/// The last batch of `segment`, whose index is in memory.
pub(crate) async fn last_batch(segment: &Segment) -> Result<Fingerprint, ReadError> {
    let indexed = segment.growing().offsets().last();
    let mut walk = Walk::new(segment, indexed.map_or(0, |entry| entry.position));
    let mut last = Fingerprint::NONE;
    while !walk.is_at_end() {
        let (_, header) = walk.next(segment.end).await?;
        last = Fingerprint::of(&header);
    }
    Ok(last)
}
