//! Which offset a group or a queue gets in a copy.
//!
//! An offset outside of the copy would skip the records that clients write after a cut-over. And an
//! offset that a consumer has committed here must not be taken back, or it would read records twice.
//! A commit does not say who made it, so only an offset that the mirror remembers as its own goes
//! back or is deleted. The audit names the others.

use std::ops::Range;

use milena_probe::{always, reachable};
use milena_types::Offset;

/// What is known about one group in one partition.
#[derive(Clone, Debug)]
pub struct Facts {
    /// Its offset at the source.
    pub there: Option<Offset>,
    /// Its offset in the copy.
    pub here: Option<Offset>,
    /// Whether the mirror has written `here`.
    pub is_mirrored: bool,
    /// The start and the end of the copy.
    pub copied: Range<Offset>,
}

/// What becomes of the offset in the copy.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// It must have this value, and may have it already.
    Set(Offset),
    /// Delete the offset, because the source has deleted its own.
    Delete,
    /// Keep the offset, although the source has a lower one.
    Ahead,
    /// Keep the offset. The source has none.
    Unrelated,
}

/// Decides about one offset.
pub fn decide(facts: Facts) -> Verdict {
    let Facts {
        there,
        here,
        is_mirrored,
        copied,
    } = facts;
    always!(here.is_some() || !is_mirrored, "a mirrored offset exists");

    let Some(there) = there else {
        if !is_mirrored {
            return Verdict::Unrelated;
        }
        reachable!("mirror: the deletion of an offset followed");
        return Verdict::Delete;
    };

    let wanted = there.min(copied.end).max(copied.start);
    if here > Some(there.max(wanted)) && !is_mirrored {
        reachable!("mirror: a group has read further in the copy");
        return Verdict::Ahead;
    }
    Verdict::Set(wanted)
}

/// The offset below which a queue has finished all records. Kafka may tell an old `start` with a
/// `lag` of 0. `earlier_end` is an end that the partition had before that answer.
pub fn queue_start(start: Offset, lag: Option<u64>, earlier_end: Offset) -> Offset {
    match lag {
        Some(0) => start.max(earlier_end),
        _ => start,
    }
}
