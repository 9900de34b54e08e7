//! Confirms the age of a segment before retention deletes it, or tiering records that age for its
//! copy. The age of an adopted segment is the last entry of its time index. If that file is old or
//! cut short, a later batch can be newer.

use std::ops::Range;

use milena_types::{Offset, Timestamp};

use crate::read::walk::Walk;
use crate::segment::{Segment, SegmentIndex};
use crate::{Log, LogError, LogView, ReadError};

impl Log {
    /// Compares the ages of the segments that overlap `offsets` with their batches. Returns
    /// true as soon as it has corrected one; then publish a new view, and call it again.
    pub async fn correct_ages(&mut self, offsets: Range<Offset>) -> Result<bool, LogError> {
        let bases: Vec<Offset> = self
            .rolled
            .ending_after(offsets.start)
            .map(|segment| segment.base)
            .chain([self.active.base])
            .take_while(|base| *base < offsets.end)
            .collect();

        for base in bases {
            // An error in a later segment must not keep the caller from publishing this one.
            if self.confirm_age(base).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether the age of the active segment must be confirmed before a batch with `timestamp` is
    /// appended. The batch would get an entry in the time index, which claims that no earlier batch
    /// is newer. Nothing would look at those batches again.
    pub(crate) fn would_hide_age(&self, timestamp: Timestamp) -> bool {
        let index = self.active.growing();
        !index.is_max_confirmed() && index.max().is_some_and(|(indexed, _)| timestamp > indexed)
    }

    /// Compares the age of the segment at `base` with its batches. Returns whether it had
    /// to be corrected. The only error is [`LogError::ReadFailed`].
    pub(crate) async fn confirm_age(&mut self, base: Offset) -> Result<bool, LogError> {
        let segment = self.segment_at(base);
        let is_confirmed = match &segment.index {
            SegmentIndex::Growing(index) => index.is_max_confirmed(),
            SegmentIndex::Files(files) => files.is_max_confirmed(),
        };
        let Some(indexed) = segment.max_timestamp().filter(|_| !is_confirmed) else {
            return Ok(false);
        };

        // Damaged batches do not count, or they would keep the log from ever shrinking.
        let mut newest = indexed;
        if let Err(ReadError::Io(error)) = raise_to_newest(&self.view(), segment, &mut newest).await
        {
            return Err(LogError::ReadFailed {
                dir: self.dir.clone(),
                what: "reading the age of a segment failed",
                error,
            });
        }
        if newest != indexed {
            tracing::warn!(
                log = %self.dir,
                segment = %segment.base,
                "the time index lacks the newest timestamp; retention uses the batches instead"
            );
        }

        let mut segment = segment.clone();
        match &mut segment.index {
            SegmentIndex::Growing(index) => index.confirm_max(newest),
            SegmentIndex::Files(files) => files.confirm_max(newest),
        }
        self.replace_segment(segment);
        Ok(newest != indexed)
    }
}

/// Raises `newest`, an entry of the time index, to the largest timestamp from its batch on. No
/// earlier batch is newer than an entry, so usually only the last few headers are read.
async fn raise_to_newest(
    view: &LogView,
    segment: &Segment,
    newest: &mut (Timestamp, Offset),
) -> Result<(), ReadError> {
    let (_, from) = *newest;
    let mut walk = Walk::towards(view, segment, from).await?;
    while !walk.is_at_end() {
        let (_, header) = walk.next(from).await?;
        if header.max_timestamp > newest.0 {
            *newest = (header.max_timestamp, header.last_offset());
        }
    }
    Ok(())
}
