//! Walks over the batch headers of a segment, and checks each against its surroundings.

use milena_batch::{BatchHeader, MAGIC};
use milena_probe::reachable;
use milena_types::Offset;

use super::chain::{Chain, Link};
use crate::segment::Segment;
use crate::segment::headers::Headers;
use crate::segment::witness::{Objection, Witness, is_intact};
use crate::{LogView, ReadError};

/// How many index entries are tried before the walk starts at the beginning of the segment.
const HINTS_MAX: usize = 3;

/// An iterator over the batch headers of a segment.
pub(crate) struct Walk {
    headers: Headers,
    size: u64,
    pub position: u64,
    /// `None` if any header is accepted.
    checks: Option<Box<Checks>>,
}

/// What the next header is compared with.
struct Checks {
    chain: Chain,
    witness: Witness,
    /// The position and the header of the previous batch.
    previous: Option<(u64, BatchHeader)>,
}

impl Walk {
    /// A walk from `position`, where a batch must start. Headers are not compared with each other.
    pub fn new(segment: &Segment, position: u32) -> Walk {
        Walk {
            headers: Headers::of(segment),
            size: u64::from(segment.size),
            position: u64::from(position),
            checks: None,
        }
    }

    /// A walk from `position`, where a batch starts about which `next` is known. [`Walk::next`]
    /// fails if a header does not fit.
    fn chained(view: &LogView, segment: &Segment, position: u32, next: Link) -> Walk {
        let checks = Checks {
            chain: Chain::within(view, segment, next),
            witness: Witness::of(segment),
            previous: None,
        };
        Walk {
            checks: Some(Box::new(checks)),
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
        let before = self.checks.as_ref().map(|checks| checks.chain.next);
        self.position = match self.next(offset).await {
            Ok((position, _)) => position,
            Err(ReadError::Corrupt { .. }) => return Ok(None),
            Err(error) => return Err(error),
        };

        // The walk goes back before the batch.
        if let (Some(checks), Some(before)) = (&mut self.checks, before) {
            checks.chain.next = before;
            checks.previous = None;
        }
        Ok(Some(self))
    }

    /// Sets the number of bytes per read for the rest of the walk, while batches are short.
    pub fn widen(&mut self, window: usize) {
        self.headers.widen(window);
    }

    /// Whether offsets may be missing in the segment, as far as the walk has seen.
    pub fn has_holes(&self) -> bool {
        self.checks
            .as_ref()
            .is_none_or(|checks| checks.chain.has_holes)
    }

    /// Whether the walk has reached the end of the segment.
    pub fn is_at_end(&self) -> bool {
        self.position >= self.size
    }

    /// Whether the segment may end at this position, according to the headers so far.
    pub fn may_end(&self) -> bool {
        self.is_at_end()
            && self
                .checks
                .as_ref()
                .is_none_or(|checks| checks.chain.may_end())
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
        let position = self.position;
        if let Some(checks) = &mut self.checks {
            let corrupt = |reason| ReadError::Corrupt {
                offset: for_offset,
                reason,
            };
            if checks.needs_witness(&header)
                && let Some(objection) = Box::pin(checks.ask_witness(position, &header)).await?
            {
                return Err(corrupt(objection.to_string()));
            }
            checks.chain.follow(&header).map_err(corrupt)?;
            checks.previous = Some((position, header));
        }

        self.position += header.total_len() as u64;
        Ok((position, header))
    }

    /// The header at the current position, which must be in the segment. For a wrapper of format v0
    /// or v1, the base offset is the last offset.
    pub async fn header(&mut self, for_offset: Offset) -> Result<BatchHeader, ReadError> {
        self.headers.at(self.position, for_offset).await
    }
}

impl Checks {
    /// Whether the chain alone cannot confirm the offset of the next batch.
    fn needs_witness(&self, header: &BatchHeader) -> bool {
        let is_in_doubt = match self.chain.next {
            Link::From(next) => self.chain.has_holes || header.base_offset > next,
            Link::EndsBy(last) => header.last_offset() < last,
        };
        is_in_doubt && header.magic == MAGIC
    }

    async fn ask_witness(
        &mut self,
        position: u64,
        header: &BatchHeader,
    ) -> Result<Option<Objection>, ReadError> {
        let Link::From(lowest) = self.chain.next else {
            let lowest = self.witness.segment.base;
            return Ok(self.witness.suspicion(position, header, lowest).await?);
        };

        // Nothing may say that this log was once compacted. But a damaged length or record count in
        // the previous batch looks like a hole, too.
        if !self.chain.has_holes && self.witness.proves_hole(position).await? {
            self.chain.has_holes = match &self.previous {
                Some((position, previous)) => {
                    is_intact(&self.witness.segment, *position, previous).await?
                }
                None => true,
            };
        }
        if !self.chain.has_holes {
            return Ok(None);
        }
        Ok(self.witness.objection(position, header, lowest).await?)
    }
}

/// The error for a segment that ends before an offset that it should contain.
pub(crate) fn ends_early(offset: Offset) -> ReadError {
    let reason = "the segment ends before this offset".to_owned();
    ReadError::Corrupt { offset, reason }
}
