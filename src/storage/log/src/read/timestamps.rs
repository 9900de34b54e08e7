//! ListOffsets by timestamp: finds the segment by its largest timestamp, the batch by the time
//! index, and the record by decoding that batch. Compressed batches are decoded off the lane,
//! because a small request can cause as much work as the largest batch.

use std::cell::Cell;

use milena_batch::{BatchError, BatchHeader, Compression, Limits, MAGIC, StoredBatch, find_record};
use milena_runtime::OffLane;
use milena_types::{LeaderEpoch, Offset, Timestamp};

use super::walk::Walk;
use crate::segment::index::TimeEntry;
use crate::segment::{Segment, SegmentIndex};
use crate::{FileSlice, LogView, ReadError};

impl LogView {
    /// The first record below `below` with at least this timestamp: its timestamp, offset and
    /// leader epoch.
    pub async fn offset_for_timestamp(
        &self,
        off_lane: &OffLane,
        timestamp: Timestamp,
        below: Offset,
    ) -> Result<Option<(Timestamp, Offset, LeaderEpoch)>, ReadError> {
        let served_from = self.local_start;
        for segment in self.segments().filter(|segment| segment.base < below) {
            if segment
                .max_timestamp()
                .is_none_or(|(newest, _)| newest < timestamp)
            {
                continue;
            }

            let start = segment.offset_for_timestamp(timestamp).await?;
            let mut walk = Walk::towards(self, segment, start).await?;
            while !walk.is_at_end() {
                let (position, header) = walk.next(start).await?;
                if header.base_offset >= below {
                    return Ok(None);
                }
                if header.last_offset() < served_from || header.max_timestamp < timestamp {
                    continue;
                }

                let wanted = move |time, offset| time >= timestamp && offset >= served_from;
                let found = first_record(off_lane, segment, position, &header, wanted).await?;
                if let Some((time, offset)) = found {
                    let epoch = header.partition_leader_epoch;
                    return Ok((offset < below).then_some((time, offset, epoch)));
                }
            }
        }

        Ok(None)
    }

    /// The timestamp of the first record from `from` up to `below`. Transaction markers do not count.
    pub async fn time_of_next_record(
        &self,
        off_lane: &OffLane,
        from: Offset,
        below: Offset,
    ) -> Result<Option<Timestamp>, ReadError> {
        let from = from.max(self.local_start);
        for segment in self.segments_ending_after(from) {
            let start = from.max(segment.base);
            if start >= below {
                break;
            }

            let mut walk = Walk::towards(self, segment, start).await?;
            while !walk.is_at_end() {
                let (position, header) = walk.next(start).await?;
                if header.base_offset >= below {
                    return Ok(None);
                }
                if header.last_offset() < from || header.attributes.is_control() {
                    continue;
                }

                // Compaction may have removed the rest of the batch.
                let wanted = move |_, offset| offset >= from;
                let found = first_record(off_lane, segment, position, &header, wanted).await?;
                if let Some((time, offset)) = found {
                    return Ok((offset < below).then_some(time));
                }
            }
        }

        Ok(None)
    }

    /// A time at most `precision_ms` before the timestamp of the record at `offset`, if the index in
    /// memory knows one. It does where a log is busy, and it assumes that timestamps rise.
    pub fn estimate_time_of(&self, offset: Offset, precision_ms: i64) -> Option<Timestamp> {
        let SegmentIndex::Growing(index) = &self.active.index else {
            return None;
        };
        let offset_of = |entry: TimeEntry| self.active.at(entry.relative_offset);

        let before = index
            .times()
            .last_where(|entry| offset_of(entry) < offset)?;
        let limit = before.timestamp.get().saturating_add(precision_ms);
        let after = index
            .times()
            .last_where(|entry| entry.timestamp.get() <= limit)?;
        (offset_of(after) >= offset).then_some(before.timestamp)
    }

    /// The largest timestamp below `below`, and the first record that has it (KIP-734).
    pub async fn max_timestamp(
        &self,
        off_lane: &OffLane,
        below: Offset,
    ) -> Result<Option<(Timestamp, Offset, LeaderEpoch)>, ReadError> {
        let served_from = self.local_start;
        let mut best: Option<(Timestamp, Offset, &Segment)> = None;
        for segment in self.segments() {
            if segment.base >= below || segment.size == 0 {
                continue;
            }

            let newest = if segment.base < served_from {
                newest_between(off_lane, self, segment, served_from, below).await?
            } else if segment.end <= below {
                segment.max_timestamp()
            } else {
                newest_below(segment, below).await?
            };

            if let Some((time, offset)) = newest
                && best.is_none_or(|(best_time, ..)| time > best_time)
            {
                best = Some((time, offset, segment));
            }
        }

        let Some((newest, offset, segment)) = best else {
            return Ok(None);
        };

        let mut walk = Walk::towards(self, segment, offset).await?;
        let (position, header) = walk
            .find(offset, |header| header.last_offset() >= offset)
            .await?;

        let wanted = move |time, offset| time >= newest && offset >= served_from;
        let found = first_record(off_lane, segment, position, &header, wanted).await?;
        Ok(found.map(|(time, offset)| (time, offset, header.partition_leader_epoch)))
    }
}

/// The largest timestamp of a segment's batches that end below `below`, and the last offset of the
/// first batch that has it.
async fn newest_below(
    segment: &Segment,
    below: Offset,
) -> Result<Option<(Timestamp, Offset)>, ReadError> {
    // the time index covers every batch up to the last indexed one below the bound
    let (from, seen) = segment.indexed_below(below).await?;
    let mut newest = seen.map(|time| (time.timestamp, segment.at(time.relative_offset)));

    let mut walk = Walk::new(segment, from.map_or(0, |entry| entry.position));
    while !walk.is_at_end() {
        let (_, header) = walk.next(below).await?;
        if header.last_offset() >= below {
            break;
        }

        let known = newest.map_or(Timestamp::NONE, |(time, _)| time);
        if header.max_timestamp > known {
            newest = Some((header.max_timestamp, header.last_offset()));
        }
    }

    Ok(newest)
}

/// Like `newest_below`, but only for offsets from `from` on. It is for the segment that contains
/// the log start offset, whose indexes include deleted records. In the batch that contains the log
/// start offset, the records are checked one by one.
async fn newest_between(
    off_lane: &OffLane,
    view: &LogView,
    segment: &Segment,
    from: Offset,
    below: Offset,
) -> Result<Option<(Timestamp, Offset)>, ReadError> {
    let mut newest: Option<(Timestamp, Offset)> = None;
    let mut walk = Walk::towards(view, segment, from).await?;
    while !walk.is_at_end() {
        let (position, header) = walk.next(below).await?;
        if header.last_offset() >= below {
            break;
        }

        let known = newest.map_or(Timestamp::NONE, |(time, _)| time);
        if header.last_offset() < from || header.max_timestamp <= known {
            continue;
        }

        // the header of a wrapper of format v0 or v1 has only the last offset
        let newest_in_batch = if header.base_offset < from || header.magic != MAGIC {
            newest_record(off_lane, segment, position, &header, from).await?
        } else {
            Some((header.max_timestamp, header.last_offset()))
        };
        if let Some((time, _)) = newest_in_batch
            && time > known
        {
            newest = newest_in_batch;
        }
    }

    Ok(newest)
}

/// The timestamp and offset of the first record with the largest timestamp, among a batch's records
/// from `from` on.
async fn newest_record(
    off_lane: &OffLane,
    segment: &Segment,
    position: u64,
    header: &BatchHeader,
    from: Offset,
) -> Result<Option<(Timestamp, Offset)>, ReadError> {
    search_batch(off_lane, segment, position, header, move |batch| {
        // No record is accepted, so all of them are visited.
        let newest = Cell::new(None);
        find_record(batch, &Limits::default(), |time, offset| {
            let is_newer = newest.get().is_none_or(|(known, _)| time > known);
            if offset >= from && is_newer {
                newest.set(Some((time, offset)));
            }
            false
        })?;

        Ok(newest.get())
    })
    .await
}

/// The timestamp and offset of the first record of a batch for which `wanted` is true.
async fn first_record(
    off_lane: &OffLane,
    segment: &Segment,
    position: u64,
    header: &BatchHeader,
    wanted: impl Fn(Timestamp, Offset) -> bool + Send + 'static,
) -> Result<Option<(Timestamp, Offset)>, ReadError> {
    search_batch(off_lane, segment, position, header, move |batch| {
        find_record(batch, &Limits::default(), wanted)
    })
    .await
}

/// Reads the batch at `position` and applies `find` to it.
async fn search_batch<T: Send + 'static>(
    off_lane: &OffLane,
    segment: &Segment,
    position: u64,
    header: &BatchHeader,
    find: impl FnOnce(&StoredBatch) -> Result<T, BatchError> + Send + 'static,
) -> Result<T, ReadError> {
    let base = header.base_offset;
    let corrupt = move |error| ReadError::corrupt(base, error);

    let slice = FileSlice {
        file: segment.file.clone(),
        position,
        len: header.total_len(),
        base_offset: base,
        next_offset: header.next_offset(),
        more: false,
        partial_len: 0,
        has_empty_batches: false,
    };
    let mut bytes = slice.bytes().await?;
    let batch = StoredBatch::split_first(&mut bytes).map_err(corrupt)?;
    let batch = batch.ok_or_else(|| corrupt(BatchError::NoBatch))?;
    batch.check_crc().map_err(corrupt)?;

    let is_plain = header.magic == MAGIC
        && header.attributes.compression().map_err(corrupt)? == Compression::None;
    let find = move || find(&batch);
    let found = if is_plain {
        find()
    } else {
        off_lane.run(find).await
    };
    found.map_err(corrupt)
}
