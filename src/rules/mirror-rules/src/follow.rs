//! What the leader of a copy does with the answers of its source.
//!
//! A source can lose records and write others at their offsets, but only with a new leader or a new
//! process. So a [`Follower`] lasts for one connection and one leader epoch on each side, and begins
//! by fetching the last batch of the copy again. That needs no stored epochs of the source.

use std::ops::Range;

use milena_batch::{Batch, BatchBuilder, Compression};
use milena_probe::{always, reachable};
use milena_types::{Offset, Timestamp};

use crate::compare::{Likeness, likeness};
use crate::cut_over::abort_markers;
use crate::report::CopyError;
use crate::state::{OpenTransaction, Position};

/// The most offsets that one empty batch spans. A segment spans twice as many.
const FILLER_OFFSETS_MAX: i64 = 1 << 30;

/// Where a leader reads its source.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Follower {
    /// At the last batch of the copy, to compare it.
    Checking,
    /// At the end of the copy.
    Following,
    /// At this start of the source, beyond the end of the copy.
    Skipping(Offset),
}

/// What a leader knows of its own partition.
#[derive(Clone, Copy, Debug)]
pub struct Local<'a> {
    /// Where the log stands.
    pub position: Position,
    /// While checking: the last batch, unless it has left the disk.
    pub last: Option<&'a Batch>,
    /// The user has accepted a loss that begins below this offset.
    pub accepted_below: Offset,
    /// Whether the topic is compacted, and the copy was last complete more than
    /// `delete.retention.ms` ago.
    pub may_miss_tombstones: bool,
}

/// What a leader appends.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Append {
    /// The offset up to which nothing can be copied. An empty log starts there, and another one
    /// gets a [`bridge`].
    pub skip_to: Option<Offset>,
    /// The batches after that.
    pub batches: Vec<Batch>,
}

impl Follower {
    /// The follower of a new connection or leader.
    pub fn new(position: Position) -> Follower {
        if position.start < position.end {
            Follower::Checking
        } else {
            Follower::Following
        }
    }

    /// The offset to fetch for a copy that ends at `end`.
    pub fn fetch_offset(self, end: Offset) -> Offset {
        match self {
            Follower::Checking => end.plus(-1),
            Follower::Following => end,
            Follower::Skipping(start) => start,
        }
    }

    /// Takes the offsets that the source has, after a fetch was outside of them.
    pub fn out_of_range(
        &mut self,
        local: Local<'_>,
        source: Range<Offset>,
    ) -> Result<(), CopyError> {
        let end = local.position.end;
        if source.end < end {
            return Err(CopyError::Truncated(source.end.get()));
        }

        if source.start == end {
            // Nothing is missing, and nothing is left to compare.
            *self = Follower::Following;
        } else if source.start > end {
            let is_new = end == Offset::ZERO;
            if !is_new && end >= local.accepted_below {
                return Err(CopyError::Gap(source.start.get()));
            }
            reachable!("mirror: a copy skipped to the start of its source");
            *self = Follower::Skipping(source.start);
        }
        Ok(())
    }

    /// Takes the `batches` of a source that ends at `source_end`. If the result cannot be appended,
    /// this follower must be dropped.
    pub fn fetched(
        &mut self,
        local: Local<'_>,
        mut batches: Vec<Batch>,
        source_end: Offset,
    ) -> Result<Append, CopyError> {
        let Position { start, end, .. } = local.position;
        always!(start <= end, "a log starts before its end");
        let is_empty = start == end;
        let first = batches.first().map(|batch| batch.header.base_offset);

        let mut skip_to = None;
        match (*self, first) {
            (Follower::Skipping(to), None) if to >= source_end => skip_to = Some(to),
            // Other partitions may have filled the response.
            (_, None) => return Ok(Append::default()),
            (Follower::Skipping(to), Some(_)) if is_empty => skip_to = Some(to),
            // The source may start inside a batch, which is copied whole.
            (Follower::Skipping(_), Some(first)) => skip_to = (first > end).then_some(first),
            (Follower::Checking, Some(first)) if first < end => check(local, &batches.remove(0))?,
            // While checking, this means that compaction has removed the batch from the source.
            (Follower::Checking | Follower::Following, Some(_)) => {}
        }

        if !is_empty {
            check_continuation(local, skip_to.unwrap_or(end), &batches)?;
        }
        *self = Follower::Following;
        Ok(Append { skip_to, batches })
    }
}

/// Checks that the batch of the source around the copy's last offset is the one that was copied.
fn check(local: Local<'_>, of_source: &Batch) -> Result<(), CopyError> {
    let is_same = match local.last {
        Some(last) => {
            let compared = likeness(last, of_source);
            compared.map_err(|error| CopyError::Unavailable(error.to_string()))?
                != Likeness::Different
        }
        None => of_source.header.next_offset() == local.position.end,
    };
    if !is_same {
        return Err(CopyError::Differs(of_source.header.base_offset.get()));
    }
    reachable!("mirror: the source had the last batch of a copy");
    Ok(())
}

/// Checks that `batches` can follow the records below `next`.
fn check_continuation(
    local: Local<'_>,
    mut next: Offset,
    batches: &[Batch],
) -> Result<(), CopyError> {
    for Batch { header, .. } in batches {
        if header.base_offset < next {
            return Err(CopyError::Differs(header.base_offset.get()));
        }

        // What is missing may have deleted a key of the copy, or ended one of its transactions.
        let lacks_records = header.next_offset().since(next) > i64::from(header.records_count);
        if lacks_records && local.may_miss_tombstones && next >= local.accepted_below {
            return Err(CopyError::Compacted(next.get()));
        }
        next = header.next_offset();
    }
    Ok(())
}

/// The batches that stand for the lost offsets `gap`. They abort the transactions `open`, whose
/// markers may be lost too: otherwise a later commit of the same producer would cover them.
pub fn bridge(
    gap: Range<Offset>,
    open: &[OpenTransaction],
    now: Timestamp,
) -> Result<Vec<Batch>, CopyError> {
    let left = gap.end.since(gap.start) - open.len() as i64;
    if left < 0 {
        let reason = "the gap has too few offsets to abort the open transactions; delete the copy";
        return Err(CopyError::Unavailable(reason.to_owned()));
    }

    let mut batches = abort_markers(open, gap.start, now);
    if left > 0 {
        let span = left.min(FILLER_OFFSETS_MAX);
        let mut builder = BatchBuilder::new(Compression::None);
        builder.append(Timestamp::NONE, None, None, &[]);
        let mut filler =
            Batch::parse(builder.build(gap.end.plus(-span))).expect("a new batch is valid");
        filler.header.last_offset_delta = (span - 1) as i32;
        batches.push(filler.emptied());
    }
    Ok(batches)
}
