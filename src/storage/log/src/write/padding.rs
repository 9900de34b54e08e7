//! Zeroes behind the last batch of a log that is written fast.
//!
//! Linux caches a file in pieces no larger than the writes that created them, and writing many small
//! pieces to the disk can take twice as long as writing one large piece. So an append that begins a
//! new unit of the file fills the rest of it with zeroes. The next appends overwrite these, mostly
//! before they reach the disk.
//!
//! Zeroes are not a batch, so a recovery cuts them off, as Kafka's does. But it also drops the
//! segments after them, and expects none after a clean stop. So they are cut off durably before a
//! roll, and before the log leaves the journal.

use std::ops::Range;

use bytes::Bytes;
use milena_probe::{always, reachable};
use milena_runtime::io;

use crate::journal::units;
use crate::{AppendError, Log};

/// A write into a cached piece goes through all its blocks. That is not worth it for appends so
/// small that the largest unit takes more than this many.
const APPENDS_PER_UNIT_MAX: u64 = 64;

static ZEROES: [u8; 16 << 10] = [0; _];

impl Log {
    /// The length of the active segment's file, if it ends with padding.
    pub fn padded_len(&self) -> Option<u64> {
        let padded_to = self.journaling.as_ref()?.padded_to;
        (padded_to > u64::from(self.active.size)).then_some(padded_to)
    }

    /// Cuts the padding off, so that tools which read the file find only batches. Call this when the
    /// log has calmed down. A failure fences the log.
    pub async fn remove_padding(&mut self) -> Result<(), AppendError> {
        if self.fenced.is_some() {
            return Err(self.storage_error());
        }

        let cut = self.cut_padding().await;
        cut.map_err(|error| self.fence_io("cutting off its padding failed", &error))
    }

    /// Leaves the active segment without padding, durably.
    pub(crate) async fn cut_padding(&mut self) -> io::Result<()> {
        if self.padded_len().is_some() {
            reachable!("log: padding was cut off");
            let size = u64::from(self.active.size);
            self.active.file.set_len(size).await?;

            // A failed sync must fence the log, so it may not pass for a mere lack of space.
            self.sync_active().await.map_err(io::Error::other)?;
        }

        if let Some(journaling) = &mut self.journaling {
            journaling.padded_to = 0;
        }
        Ok(())
    }

    /// Writes `pieces`, which have `bytes` bytes, behind the batches of the active segment.
    pub(crate) async fn write_padded(&mut self, pieces: &[Bytes], bytes: u64) -> io::Result<()> {
        let position = u64::from(self.active.size);
        let end = position + bytes;
        let padding_unit = self.plan_padding(position, end);

        // This comes first, because the kernel takes a while to prepare the memory for the padding.
        self.write_back_full_units(position..end, padding_unit);

        let Some(unit) = padding_unit else {
            return self.active.file.write_at(position, pieces).await;
        };
        always!(
            self.is_in_journal(),
            "only a log with a marker is padded, since leaving the journal cuts that off"
        );
        reachable!("log: an append was padded");
        let mut padded = pieces.to_vec();
        let mut missing = (end.next_multiple_of(unit) - end) as usize;
        while missing > 0 {
            let len = missing.min(ZEROES.len());
            padded.push(Bytes::from_static(&ZEROES[..len]));
            missing -= len;
        }
        self.active.file.write_at(position, &padded).await
    }

    /// Lets the disk write full units between two commits, also those of a log without padding. Left
    /// to the journal's upkeep, they would hold up a commit all at once.
    fn write_back_full_units(&self, append: Range<u64>, padding_unit: Option<u64>) {
        let Some(journaling) = &self.journaling else {
            return;
        };

        let unit = padding_unit.unwrap_or_else(|| journaling.journal.unit_bytes());
        if self.is_in_journal()
            && let Some(full) = units::full_before(append, unit)
        {
            self.active.file.start_write_back(full);
        }
    }

    /// The unit to which an append from `position` to `end` is padded, if it is. Notes the new length.
    fn plan_padding(&mut self, position: u64, end: u64) -> Option<u64> {
        let journaling = self.journaling.as_mut()?;

        // Rule 6 of the journal: no padding without a marker. Tickets that were pending when the log
        // left the journal can give it a unit again.
        journaling.marker?;

        let is_small = (end - position) * APPENDS_PER_UNIT_MAX < journaling.journal.unit_bytes();
        if is_small || end <= journaling.padded_to || self.config.preallocate {
            return None;
        }

        let unit = journaling.journal.padding_unit(self.writer.id())?;
        let begins_unit = position.next_multiple_of(unit) < end;
        let padded_to = end.next_multiple_of(unit);
        let limit = self.config.segment_bytes.min(i32::MAX as u32);
        if !begins_unit || padded_to > u64::from(limit) {
            return None;
        }

        // This stays if the write finds no space, so that the retry goes without zeroes.
        journaling.padded_to = padded_to;
        Some(unit)
    }
}
