//! ListOffsets by timestamp in the remote part of a log: finds the segment by its largest
//! timestamp, the block by the time index, and the record by decoding its batch.

use std::cell::Cell;
use std::cmp::Reverse;
use std::ops::Range;

use bytes::Bytes;
use milena_batch::{BatchError, Limits, StoredBatch, find_record};
use milena_runtime::OffLane;
use milena_types::{LeaderEpoch, Offset, Timestamp};

use crate::error::TierError;
use crate::keys::ObjectKind;
use crate::remote_log::{LogSegment, RemoteLog};

/// The timestamp, offset and leader epoch of a record.
pub type FoundRecord = (Timestamp, Offset, LeaderEpoch);

/// The offsets that are read from one segment.
struct Span {
    segment: LogSegment,
    offsets: Range<Offset>,
}

/// What a search looks for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Goal {
    /// The first record with at least this timestamp.
    AtLeast(Timestamp),
    /// The first record with the largest timestamp.
    Newest,
}

impl RemoteLog<'_> {
    /// The first record below `below` with at least this timestamp.
    pub async fn offset_for_timestamp(
        &self,
        off_lane: &OffLane,
        timestamp: Timestamp,
        below: Offset,
    ) -> Result<Option<FoundRecord>, TierError> {
        for span in self.spans(below)? {
            let found = self.search(off_lane, &span, Goal::AtLeast(timestamp));
            if let Some(found) = found.await? {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    /// The first record below `below` with the largest timestamp (KIP-734). `local` is that of the
    /// local log: segments that are older need no download.
    pub async fn max_timestamp(
        &self,
        off_lane: &OffLane,
        below: Offset,
        local: Option<FoundRecord>,
    ) -> Result<Option<FoundRecord>, TierError> {
        let rank = |(time, offset, _): FoundRecord| (time, Reverse(offset));
        let best_rank = |span: &Span| (span.segment.max_timestamp, Reverse(span.offsets.start));
        let mut spans = self.spans(below)?;
        spans.sort_by_key(|span| Reverse(best_rank(span)));

        let mut best = local;
        for span in spans {
            if best.map(rank) > Some(best_rank(&span)) {
                break;
            }

            // The newest record of the object may lie outside the span, below the log start for
            // example. Only then are all batches compared.
            let goal = Goal::AtLeast(span.segment.max_timestamp.max(Timestamp(0)));
            let mut newest = self.search(off_lane, &span, goal).await?;
            if newest.is_none() {
                newest = self.search(off_lane, &span, Goal::Newest).await?;
            }

            if newest.map(rank) > best.map(rank) {
                best = newest;
            }
        }
        Ok(best)
    }

    fn spans(&self, below: Offset) -> Result<Vec<Span>, TierError> {
        let end = self.end.min(below);
        let mut spans = Vec::new();
        let mut position = self.start;
        while position < end {
            let segment = self.segment_at(position)?;
            let offsets = position..segment.end.min(end);
            position = offsets.end;
            spans.push(Span { segment, offsets });
        }
        Ok(spans)
    }

    async fn search(
        &self,
        off_lane: &OffLane,
        span: &Span,
        goal: Goal,
    ) -> Result<Option<FoundRecord>, TierError> {
        let mut at_least = match goal {
            Goal::AtLeast(timestamp) => timestamp,
            Goal::Newest => Timestamp(0),
        };
        if span.segment.max_timestamp < at_least {
            return Ok(None);
        }

        let key = &span.segment.key;
        let index = self.reader.index(key).await?;
        let indexed = index.search_start(&*self.reader.store, at_least).await?;

        let mut found = None;
        for number in index.block_for(indexed.max(span.offsets.start))..index.blocks.len() {
            let block = self.reader.block(&index, number).await?;
            self.reader.release(&index, number);

            for (position, header) in block.batches() {
                if header.base_offset >= span.offsets.end {
                    return Ok(found);
                }
                if header.last_offset() < span.offsets.start || header.max_timestamp < at_least {
                    continue;
                }

                let batch = block.intact.slice(position..);
                let offsets = span.offsets.clone();
                let record = off_lane.run(move || search_batch(batch, offsets, goal));
                let record = record
                    .await
                    .map_err(|error| TierError::damaged(&key.object(ObjectKind::Log), error))?;
                let Some((time, offset)) = record.filter(|(time, _)| *time >= at_least) else {
                    continue;
                };

                let shown_epoch = span.segment.shown_epoch;
                let epoch = shown_epoch.unwrap_or(header.partition_leader_epoch);
                found = Some((time, offset, epoch));
                match time.get().checked_add(1) {
                    Some(later) if goal == Goal::Newest => at_least = Timestamp(later),
                    _ => return Ok(found),
                }
            }

            if let Some(damage) = &block.damage {
                return Err(damage.clone());
            }
        }
        Ok(found)
    }
}

/// Searches the records at `offsets` of the batch with which `bytes` start.
fn search_batch(
    mut bytes: Bytes,
    offsets: Range<Offset>,
    goal: Goal,
) -> Result<Option<(Timestamp, Offset)>, BatchError> {
    let batch = StoredBatch::split_first(&mut bytes)?.ok_or(BatchError::NoBatch)?;
    let limits = Limits::default();
    if let Goal::AtLeast(timestamp) = goal {
        let wanted = |time, offset| time >= timestamp && offsets.contains(&offset);
        return find_record(&batch, &limits, wanted);
    }

    // No record is accepted, so all of them are visited.
    let newest = Cell::new(None);
    find_record(&batch, &limits, |time, offset| {
        if offsets.contains(&offset) && newest.get().is_none_or(|(known, _)| time > known) {
            newest.set(Some((time, offset)));
        }
        false
    })?;
    Ok(newest.get())
}
