//! Judges the base offset of a batch where the previous batch cannot confirm it: beside a hole that
//! compaction has left, and after damage. No checksum covers a base offset.
//!
//! The offset index is a second copy of the offsets, and has the batches on both sides of each hole.
//! Any other batch touches both its neighbours, so it cannot move without overlapping one of them.
//!
//! The index has no checksum either, and an entry that Kafka wrote may have the position of one
//! batch and the offset of a later one. So an entry contradicts its batch only if the batch would fit
//! between its neighbours at that offset. If the batch also fits where its header says, either may be
//! damaged, and a third copy decides: a repeated entry, or the time index. Without one the header
//! counts, as in Kafka.

use std::ops::RangeInclusive;

use bytes::BytesMut;
use milena_batch::{BatchHeader, MAGIC, StoredBatch};
use milena_runtime::io;
use milena_types::Offset;

use super::Segment;
use super::headers::Headers;
use super::index::{HOLE_COPIES, OffsetEntry};
use crate::ReadError;

/// So many batches in a row are not all moved by accident.
const RUN_MAX: usize = 64;
/// Batches are checked by their checksum up to this size. Requests of the usual maximum size cannot
/// contain larger ones.
const CHECKED_MAX: usize = 100 << 20;

/// Why a batch is not served at the offset in its header.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum Objection {
    /// The index has the batch at this base offset.
    #[error("the index has the next batch at offset {0}, but its header has another offset")]
    BelongsAt(Offset),
    /// The batch follows a hole, and reaches into the next batch.
    #[error("a batch after missing offsets overlaps the following one")]
    Overlaps,
}

/// What the indexes and the later batches of a segment say about a batch.
pub(crate) struct Witness {
    pub segment: Segment,
    headers: Headers,
    /// The entries of the offset index for the positions `loaded`.
    entries: Vec<OffsetEntry>,
    loaded: Option<RangeInclusive<u64>>,
}

impl Witness {
    /// A witness for `segment`. It reads only when it is asked.
    pub fn of(segment: &Segment) -> Witness {
        Witness {
            segment: segment.clone(),
            headers: Headers::of(segment),
            entries: Vec::new(),
            loaded: None,
        }
    }

    /// What speaks against the batch at `position`, if the previous batch ends before `lowest`.
    pub async fn objection(
        &mut self,
        position: u64,
        header: &BatchHeader,
        lowest: Offset,
    ) -> io::Result<Option<Objection>> {
        let Some(objection) = self.suspicion(position, header, lowest).await? else {
            return Ok(None);
        };

        let following = self.base_at(position + header.total_len() as u64).await?;
        let fits = lowest <= header.base_offset && Some(header.next_offset()) <= following;
        if fits
            && let Objection::BelongsAt(base) = objection
            && !Box::pin(self.has_second_entry(position, header, base)).await?
        {
            return Ok(None);
        }
        Ok(Some(objection))
    }

    /// Like [`Witness::objection`], if unknown batches may lie between `lowest` and this one.
    pub async fn suspicion(
        &mut self,
        position: u64,
        header: &BatchHeader,
        lowest: Offset,
    ) -> io::Result<Option<Objection>> {
        let indexed = self.indexed(position).await?;
        let is_confirmed = match indexed {
            Some(last) => last == header.last_offset(),
            None => header.base_offset <= lowest,
        };
        // The header of a wrapper of format v0 or v1 has only the last offset.
        if is_confirmed || header.magic != MAGIC {
            return Ok(None);
        }

        let following = self.base_at(position + header.total_len() as u64).await?;
        let limit = following
            .filter(|next| *next > lowest)
            .unwrap_or(self.segment.end);

        // Kafka 0.11 to 1.1 index the first offset of a batch.
        if let Some(last) = indexed.filter(|offset| *offset != header.base_offset) {
            let base = last.plus(-i64::from(header.last_offset_delta));
            if lowest <= base && last < limit {
                return Ok(Some(Objection::BelongsAt(base)));
            }
        }

        // If the next batch leaves no room for this one at all, the next batch is the one that moved.
        let has_room = lowest.plus(header.last_offset_delta.into()) < limit;
        Ok((has_room && header.next_offset() > limit).then_some(Objection::Overlaps))
    }

    /// Whether the offsets before the batch at `position` are really missing, in a segment that is not
    /// known to be compacted. If the batch had moved, the batches from there on would lack room.
    pub async fn proves_hole(&mut self, position: u64) -> io::Result<bool> {
        self.is_anchored(position, true).await
    }

    /// Whether reading may go on with the batch at `position`, after a damaged one at `damaged_at`
    /// where the offset `expected` was due.
    pub async fn confirms_after_damage(
        &mut self,
        position: u64,
        header: &BatchHeader,
        (damaged_at, expected): (u64, Offset),
    ) -> io::Result<bool> {
        if self.suspicion(position, header, expected).await?.is_some() {
            return Ok(false);
        }
        if self.is_anchored(position, false).await? {
            return Ok(true);
        }

        // Most damage is in the records, and leaves the header readable.
        let damaged = self.header_at(damaged_at).await?;
        let previous =
            damaged.filter(|damaged| damaged_at + damaged.total_len() as u64 == position);
        match previous {
            Some(previous) if !self.segment.has_holes => {
                Ok(header.base_offset == expected.plus(previous.last_offset_delta.into()).next())
            }
            Some(previous) if header.base_offset < previous.next_offset() => Ok(false),
            _ => Ok(self.segment.has_holes && self.is_anchored(position, true).await?),
        }
    }

    /// Whether the batches from `position` on follow each other up to an offset that is known: an
    /// entry of the index, or the end of the segment.
    async fn is_anchored(&mut self, mut position: u64, allows_holes: bool) -> io::Result<bool> {
        for _ in 0..RUN_MAX {
            let Some(header) = self.header_at(position).await? else {
                return Ok(false);
            };
            if self.indexed(position).await? == Some(header.last_offset()) {
                return Ok(true);
            }

            position += header.total_len() as u64;
            let end = header.next_offset();
            match self.base_at(position).await? {
                Some(next) if next == end || (allows_holes && next > end) => {}
                _ => return Ok(false),
            }
            if position == u64::from(self.segment.size) {
                break;
            }
        }
        Ok(true)
    }

    /// The last offset that the index has for the batch at `position`.
    async fn indexed(&mut self, position: u64) -> io::Result<Option<Offset>> {
        if !self
            .loaded
            .as_ref()
            .is_some_and(|loaded| loaded.contains(&position))
        {
            self.entries = Box::pin(self.segment.entries_from(position)).await?;

            // Kafka fills the unused part of an index with zeroes.
            while self
                .entries
                .pop_if(|last| last.position == 0 && last.relative_offset == 0)
                .is_some()
            {}

            let upto = self.entries.last().map_or(u32::MAX, |last| last.position);
            self.loaded = Some(position..=upto.into());
        }

        let found = self
            .entries
            .binary_search_by_key(&position, |entry| entry.position.into());
        Ok(found
            .ok()
            .map(|number| self.segment.at(self.entries[number].relative_offset)))
    }

    /// Whether another entry agrees that the batch at `position` belongs at `base`.
    async fn has_second_entry(
        &self,
        position: u64,
        header: &BatchHeader,
        base: Offset,
    ) -> io::Result<bool> {
        let last = base.plus(header.last_offset_delta.into());
        let entries = self.segment.entries_from(position).await?;
        let copies = entries
            .iter()
            .filter(|entry| {
                u64::from(entry.position) == position
                    && self.segment.at(entry.relative_offset) == last
            })
            .count();

        // A longer run of equal entries is a block of zeroes.
        if copies == HOLE_COPIES {
            return Ok(true);
        }

        // Between the neighbours, an entry of the time index can only be for this batch.
        let indexed = self.segment.indexed_timestamp(last).await?;
        Ok(indexed == Some(header.max_timestamp))
    }

    /// The base offset of the batch at `position`, or at the end that of the next segment.
    async fn base_at(&mut self, position: u64) -> io::Result<Option<Offset>> {
        if position == u64::from(self.segment.size) {
            return Ok(Some(self.segment.end));
        }
        Ok(self
            .header_at(position)
            .await?
            .map(|header| header.base_offset))
    }

    async fn header_at(&mut self, position: u64) -> io::Result<Option<BatchHeader>> {
        match self.headers.at(position, self.segment.base).await {
            Err(ReadError::Io(error)) => Err(error),
            read => Ok(read.ok()),
        }
    }
}

/// Whether the batch at `position` passes its checksum. The next header does not fit, and either of
/// them may be corrupted.
pub(crate) async fn is_intact(
    segment: &Segment,
    position: u64,
    header: &BatchHeader,
) -> Result<bool, ReadError> {
    if header.total_len() > CHECKED_MAX {
        return Ok(false);
    }

    let mut bytes = BytesMut::zeroed(header.total_len());
    if segment.file.read_up_to_at(position, &mut bytes).await? < header.total_len() {
        return Ok(false);
    }

    let batch = StoredBatch::split_first(&mut bytes.freeze());
    Ok(matches!(batch, Ok(Some(batch)) if batch.check_crc().is_ok()))
}
