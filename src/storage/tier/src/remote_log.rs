//! The remote part of one partition's log: reads across its segments.

use std::sync::Arc;

use bytes::Bytes;
use milena_batch::{HEADER_LEN, MAGIC, parse_stored_header};
use milena_probe::reachable;
use milena_types::{LeaderEpoch, Offset, Timestamp};

use crate::block::Block;
use crate::error::TierError;
use crate::index::{AbortedSearch, RemoteAborted, SegmentIndex};
use crate::keys::SegmentKey;
use crate::reader::Reader;

/// A segment as a part of a log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogSegment {
    /// Its objects.
    pub key: SegmentKey,
    /// The offset after its last record that belongs to the log. After an unclean election the
    /// object may have more.
    pub end: Offset,
    /// The largest timestamp in the object.
    pub max_timestamp: Timestamp,
    /// False if the object is known to have no marker of an aborted transaction.
    pub may_have_aborted: bool,
    /// The leader epoch that readers see in place of the stored ones. A restored topic counts its
    /// epochs anew, and consumers distrust records from an epoch that their leader has not reached.
    pub shown_epoch: Option<LeaderEpoch>,
}

/// Tells which segments make up a log. They may overlap.
pub trait Segments: Send + Sync {
    /// The segment to read at `offset`. Its end is above that offset.
    fn containing(&self, offset: Offset) -> Option<LogSegment>;
}

/// The offsets of a log that are read from the store. Every future may be dropped, and is ready at
/// once if the cache has what it needs.
pub struct RemoteLog<'a> {
    /// The cache.
    pub reader: &'a Reader,
    /// The segments.
    pub segments: &'a dyn Segments,
    /// The log start offset.
    pub start: Offset,
    /// The first offset that is read from the local disk.
    pub end: Offset,
}

/// Whole batches that passed their checks.
#[derive(Clone, Default, Debug)]
pub struct RemoteBatches {
    /// The batches, in pieces of the cache. No batch spans two pieces.
    pub pieces: Vec<Bytes>,
    /// The offset after the last batch; `None` without batches.
    pub next_offset: Option<Offset>,
    /// Whether any batch belongs to a transaction.
    pub has_transactions: bool,
    /// Set if there are no batches because compaction had removed all up to the local log. The read
    /// continues there, at this offset.
    pub continues_at: Option<Offset>,
}

impl RemoteBatches {
    /// The size of all batches in bytes.
    pub fn bytes(&self) -> usize {
        self.pieces.iter().map(Bytes::len).sum()
    }
}

/// Whether a reader comes back for the following batches.
#[derive(Clone, Copy)]
enum Purpose {
    Stream { max_bytes: usize },
    Peek,
}

impl RemoteLog<'_> {
    /// The batches from the one that contains `from`, which all end below `below`. They have at
    /// most `max_bytes`, unless the first batch is larger.
    pub async fn read(
        &self,
        from: Offset,
        below: Offset,
        max_bytes: usize,
    ) -> Result<RemoteBatches, TierError> {
        self.read_for(Purpose::Stream { max_bytes }, from, below)
            .await
    }

    /// As [`RemoteLog::read`] for one batch, without reading ahead.
    pub async fn peek(&self, from: Offset, below: Offset) -> Result<RemoteBatches, TierError> {
        self.read_for(Purpose::Peek, from, below).await
    }

    async fn read_for(
        &self,
        purpose: Purpose,
        from: Offset,
        below: Offset,
    ) -> Result<RemoteBatches, TierError> {
        let mut position = from;
        while position < self.end.min(below) {
            let segment = self.segment_at(position)?;
            if let Some(batches) = self.read_in(&segment, position, below, purpose).await? {
                return Ok(batches);
            }

            // Compaction removed the rest of this segment before the topic was tiered.
            position = segment.end;
        }

        Ok(RemoteBatches {
            continues_at: (position >= self.end).then_some(self.end),
            ..RemoteBatches::default()
        })
    }

    /// The aborted transactions with records in `from..upto`. A marker may lie many segments after
    /// the records that it aborts, and also in the local log.
    pub async fn aborted_transactions(
        &self,
        from: Offset,
        upto: Offset,
    ) -> Result<RemoteAborted, TierError> {
        let mut aborted = RemoteAborted::default();
        let mut position = from;
        while position < self.end && !aborted.is_complete {
            // Segments overlap, so each one counts only for the markers that come next.
            let segment = self.segment_at(position)?;
            let markers = position..segment.end.min(self.end);
            position = markers.end;
            if !segment.may_have_aborted {
                continue;
            }

            let search = AbortedSearch {
                segment: segment.key,
                markers_from: markers.start,
                markers_below: markers.end,
                records_below: upto,
            };
            let of_segment = self.reader.aborted(&search).await?;
            aborted.found.extend(&of_segment.found);
            aborted.is_complete = of_segment.is_complete;
        }
        Ok(aborted)
    }

    pub(crate) fn segment_at(&self, offset: Offset) -> Result<LogSegment, TierError> {
        let segment = self.segments.containing(offset);
        segment
            .filter(|segment| segment.end > offset)
            .ok_or(TierError::NoSegment(offset))
    }

    /// `None` if the segment has no batch at or after `from`.
    async fn read_in(
        &self,
        segment: &LogSegment,
        from: Offset,
        below: Offset,
        purpose: Purpose,
    ) -> Result<Option<RemoteBatches>, TierError> {
        let max_bytes = match purpose {
            Purpose::Stream { max_bytes } => max_bytes,
            Purpose::Peek => 1,
        };

        let index = self.reader.index(&segment.key).await?;
        let Some((mut number, mut block)) = self.first_block(&index, from, segment.end).await?
        else {
            return Ok(None);
        };

        let below = below.min(segment.end);
        let mut batches = RemoteBatches::default();
        while take(&block, from, below, max_bytes, &mut batches) {
            self.reader.release(&index, number);
            number += 1;

            // A further block is added only whole and without a wait. Then the next read starts
            // with a block, and no half-read blocks fill the cache.
            let room = max_bytes.saturating_sub(batches.bytes());
            match self.reader.cached_block(&index, number) {
                Some(next) if next.intact.len() <= room => block = next,
                _ => break,
            }
        }

        if let Some(epoch) = segment.shown_epoch {
            for piece in &mut batches.pieces {
                *piece = with_epoch(piece, epoch);
            }
        }

        if matches!(purpose, Purpose::Stream { .. }) {
            self.reader.read_ahead(&index, number, || {
                let next = self.segments.containing(segment.end)?;
                (segment.end < self.end).then_some(next.key)
            });
        }
        Ok(Some(batches))
    }

    /// The block with the first batch that ends at or after `from`, and its number. `None` if no
    /// such batch starts below `end`.
    async fn first_block(
        &self,
        index: &Arc<SegmentIndex>,
        from: Offset,
        end: Offset,
    ) -> Result<Option<(usize, Arc<Block>)>, TierError> {
        for number in index.block_for(from)..index.blocks.len() {
            let block = self.reader.block(index, number).await?;
            let first = block
                .batches()
                .find(|(_, header)| header.last_offset() >= from);
            if let Some((_, header)) = first {
                return Ok((header.base_offset < end).then_some((number, block)));
            }

            self.reader.release(index, number);
            if let Some(damage) = &block.damage {
                reachable!("tier: a damaged batch was not served");
                return Err(damage.clone());
            }
        }
        Ok(None)
    }
}

/// Adds the batches of `block` that fit the bounds. Returns whether the read can continue in the
/// next block.
fn take(
    block: &Arc<Block>,
    from: Offset,
    below: Offset,
    max_bytes: usize,
    batches: &mut RemoteBatches,
) -> bool {
    let room = max_bytes.saturating_sub(batches.bytes());
    let mut start = 0;
    let mut end = 0;
    for (position, header) in block.batches() {
        let batch_end = position + header.total_len();
        if header.last_offset() < from {
            start = batch_end;
            continue;
        }

        let is_first = batches.next_offset.is_none();
        if header.last_offset() >= below || (batch_end - start > room && !is_first) {
            break;
        }

        end = batch_end;
        batches.next_offset = Some(header.next_offset());
        batches.has_transactions |= header.attributes.is_transactional();
    }

    if end > start {
        let whole = Bytes::from_owner(SharedBlock(block.clone()));
        batches.pieces.push(whole.slice(start..end));
    }
    end == block.intact.len() && block.damage.is_none()
}

/// A copy of `batches` with another leader epoch. Their CRCs do not cover it.
fn with_epoch(batches: &[u8], epoch: LeaderEpoch) -> Bytes {
    let mut copy = batches.to_vec();
    let mut position = 0;
    while let Ok(mut header) = parse_stored_header(&copy[position..]) {
        if header.magic == MAGIC {
            header.partition_leader_epoch = epoch;
            copy[position..position + HEADER_LEN].copy_from_slice(&header.encode());
        }
        position += header.total_len();
    }
    copy.into()
}

/// Lets the cache see that a response still refers to a block.
struct SharedBlock(Arc<Block>);

impl AsRef<[u8]> for SharedBlock {
    fn as_ref(&self) -> &[u8] {
        &self.0.intact
    }
}
