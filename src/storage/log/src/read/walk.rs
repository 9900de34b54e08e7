//! Reads the batch headers of a segment in a few reads of limited size. It never reads records.

use std::sync::Arc;

use milena_batch::{BatchHeader, HEADER_LEN, STORED_LEN_MIN, parse_stored_header};
use milena_probe::reachable;
use milena_runtime::File;
use milena_types::Offset;

use super::chain::{Chain, Link};
use crate::segment::Segment;
use crate::{LogView, ReadError};

/// Bytes per read by default. This covers the headers of many small batches, or of a single large
/// one, at low cost.
const CHUNK: usize = 4096;
/// If batches are at least this long, each header is read alone, because a larger read would copy
/// useless data (`docs/internals/decisions/0010-header-checks-on-reads.md`).
const LONG_BATCH: usize = 4096;
/// How many index entries are tried before the walk starts at the beginning of the segment.
const HINTS_MAX: usize = 3;

/// An iterator over the batch headers of a segment.
pub(crate) struct Walk {
    file: Arc<dyn File>,
    size: u64,
    pub position: u64,
    /// The expected next batch, or none if any header is accepted.
    chain: Option<Chain>,
    /// The bytes of the last read, and their position in the file.
    chunk: Vec<u8>,
    chunk_at: u64,
    /// Bytes per read while batches are short.
    window: usize,
    /// The length of the previous batch.
    last_len: usize,
}

impl Walk {
    /// A walk from `position`, where a batch must start. Headers are not compared with each other.
    pub fn new(segment: &Segment, position: u32) -> Walk {
        Walk {
            file: segment.file.clone(),
            size: u64::from(segment.size),
            position: u64::from(position),
            chain: None,
            chunk: Vec::new(),
            chunk_at: 0,
            window: CHUNK,
            last_len: 0,
        }
    }

    /// A walk from `position`, where a batch starts about which `next` is known. [`Walk::next`]
    /// fails if a header does not fit.
    fn chained(view: &LogView, segment: &Segment, position: u32, next: Link) -> Walk {
        Walk {
            chain: Some(Chain::within(view, segment, next)),
            ..Walk::new(segment, position)
        }
    }

    /// A walk with checked headers from the start of the segment.
    pub fn from_start(view: &LogView, segment: &Segment) -> Walk {
        Walk::chained(view, segment, 0, Link::From(segment.base))
    }

    /// A walk with checked headers that starts near `offset`: at an index entry, or at a known
    /// batch after damage. Both are verified, so a corrupted index only makes the walk longer.
    pub async fn towards(
        view: &LogView,
        segment: &Segment,
        offset: Offset,
    ) -> Result<Walk, ReadError> {
        let resume = view.damaged.resume_before(segment.base, offset);
        let mut upto = offset;
        for _ in 0..HINTS_MAX {
            let entry = segment.entry_for(upto).await?;
            let last = entry.map(|entry| segment.at(entry.relative_offset));

            // A known batch after damage is the better start, unless the index entry is after it.
            if let Some((next, position)) = resume
                && last.is_none_or(|last| last < next)
            {
                let walk = Walk::chained(view, segment, position, Link::From(next));
                if let Some(walk) = walk.if_it_fits(offset).await? {
                    return Ok(walk);
                }
            }

            let (Some(entry), Some(last)) = (entry, last) else {
                break;
            };

            let walk = Walk::chained(view, segment, entry.position, Link::EndsBy(last));
            if let Some(walk) = walk.if_it_fits(offset).await? {
                return Ok(walk);
            }

            reachable!("log: an index entry did not point at its batch");
            if last <= segment.base {
                break;
            }

            upto = last.plus(-1);
        }

        Ok(Walk::from_start(view, segment))
    }

    /// The walk, if the batch at its position fits.
    async fn if_it_fits(mut self, offset: Offset) -> Result<Option<Walk>, ReadError> {
        let header = match self.header(offset).await {
            Ok(header) => header,
            Err(ReadError::Corrupt { .. }) => return Ok(None),
            Err(error) => return Err(error),
        };

        // The walk has not passed the batch yet, so a copy of the chain follows it.
        let fits = match self.chain.clone() {
            Some(mut chain) => chain.follow(&header).is_ok(),
            None => true,
        };
        Ok(fits.then_some(self))
    }

    /// Sets the number of bytes per read for the rest of the walk, while batches are short.
    pub fn widen(&mut self, window: usize) {
        self.window = window.max(HEADER_LEN);
    }

    /// Whether the walk has reached the end of the segment.
    pub fn is_at_end(&self) -> bool {
        self.position >= self.size
    }

    /// Whether the segment may end at this position, according to the headers so far.
    pub fn may_end(&self) -> bool {
        self.is_at_end() && self.chain.as_ref().is_none_or(Chain::may_end)
    }

    /// The position and header of the first batch for which `wanted` is true. The walk continues
    /// after it. `for_offset` is used in the error if there is no such batch.
    pub async fn find(
        &mut self,
        for_offset: Offset,
        wanted: impl Fn(&BatchHeader) -> bool,
    ) -> Result<(u64, BatchHeader), ReadError> {
        self.find_or_end(for_offset, wanted)
            .await?
            .ok_or_else(|| ends_early(for_offset))
    }

    /// Like [`Walk::find`], but returns `None` if there is no such batch.
    pub async fn find_or_end(
        &mut self,
        for_offset: Offset,
        wanted: impl Fn(&BatchHeader) -> bool,
    ) -> Result<Option<(u64, BatchHeader)>, ReadError> {
        while !self.is_at_end() {
            let (position, header) = self.next(for_offset).await?;
            if wanted(&header) {
                return Ok(Some((position, header)));
            }
        }
        Ok(None)
    }

    /// Reads the next header, which must fit, and returns it with its position. After an error, the
    /// walk does not move.
    pub async fn next(&mut self, for_offset: Offset) -> Result<(u64, BatchHeader), ReadError> {
        let header = self.header(for_offset).await?;
        if let Some(chain) = &mut self.chain {
            let follows = chain.follow(&header);
            follows.map_err(|reason| ReadError::Corrupt {
                offset: for_offset,
                reason,
            })?;
        }

        let position = self.position;
        self.last_len = header.total_len();
        self.position += header.total_len() as u64;
        Ok((position, header))
    }

    /// The header at the current position, which must be in the segment. For a wrapper of format v0
    /// or v1, the base offset is the last offset.
    pub async fn header(&mut self, for_offset: Offset) -> Result<BatchHeader, ReadError> {
        let corrupt = |reason: String| ReadError::Corrupt {
            offset: for_offset,
            reason,
        };
        let left = self.size.saturating_sub(self.position);
        if left < STORED_LEN_MIN as u64 {
            return Err(corrupt(format!(
                "no whole header at position {}",
                self.position
            )));
        }

        let end = self.position + left.min(HEADER_LEN as u64);
        let is_in_chunk =
            self.chunk_at <= self.position && end <= self.chunk_at + self.chunk.len() as u64;
        if !is_in_chunk {
            let want = if self.last_len >= LONG_BATCH {
                HEADER_LEN
            } else {
                self.window
            };
            self.chunk.resize((want as u64).min(left) as usize, 0);
            self.chunk_at = self.position;

            let file = self.file.clone();
            let mut chunk = std::mem::take(&mut self.chunk);
            let read = file.read_up_to_at(self.position, &mut chunk).await?;
            chunk.truncate(read);
            self.chunk = chunk;

            let file_end = self.position + read as u64;
            if file_end < end {
                reachable!("log: a segment's file was too short");
                return Err(corrupt(format!(
                    "the file ends at position {file_end}, but the segment ends at {}",
                    self.size
                )));
            }
        }

        let within = (self.position - self.chunk_at) as usize;
        let header = parse_stored_header(&self.chunk[within..])
            .map_err(|error| corrupt(error.to_string()))?;
        if self.position + header.total_len() as u64 > self.size {
            return Err(corrupt(format!(
                "the batch at position {} is longer than its segment",
                self.position
            )));
        }

        Ok(header)
    }
}

/// The error for a segment that ends before an offset that it should contain.
pub(crate) fn ends_early(offset: Offset) -> ReadError {
    let reason = "the segment ends before this offset".to_owned();
    ReadError::Corrupt { offset, reason }
}
