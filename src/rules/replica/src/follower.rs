//! The follower's side of replication: what it fetches next, and what it does with the answer. It
//! must ignore answers to fetches that are out of date (KAFKA-7786), and must not use the records
//! of an answer that reports a divergence (KAFKA-14704).

use milena_probe::sometimes;
use milena_types::{ErrorCode, LeaderEpoch, NodeId, Offset};

use crate::truncation::EpochEnd;

/// The next fetch of a follower.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NextFetch {
    /// The leader to fetch from.
    pub leader: NodeId,
    /// The leader epoch of the request.
    pub leader_epoch: LeaderEpoch,
    /// The end of the log: the first offset that is wanted.
    pub from: Offset,
    /// How often the log was truncated before. An answer from before a truncation may report the
    /// same divergence again.
    pub truncations: u64,
}

/// A leader's answer for one partition, without the records.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FetchAnswer {
    /// The error code.
    pub error: ErrorCode,
    /// The diverging epoch, if the logs diverge.
    pub diverging: Option<EpochEnd>,
}

/// What to do with an answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// Ignore it: the follower's state has changed since the request.
    Stale,
    /// Retry later: the metadata is about to change, or the leader has a problem.
    Retry,
    /// Truncate the log to [`crate::truncation_point`] and fetch again. Ignore the records of the
    /// answer.
    Diverges(EpochEnd),
    /// Ask the leader for its log start and log end offset, and follow [`crate::reset`].
    OutOfRange,
    /// The leader has these records only in its object store. Continue the log after a segment
    /// there.
    MovedToTier,
    /// Append the records, then report the leader's high watermark.
    Append,
}

/// Evaluates the answer to the fetch `sent`, where `next` is the fetch that would be sent now.
pub(crate) fn check_answer(
    next: Option<NextFetch>,
    sent: NextFetch,
    answer: FetchAnswer,
) -> Verdict {
    if next != Some(sent) {
        sometimes!("a fetch response arrived after the follower's state had changed");
        return Verdict::Stale;
    }

    match (answer.error, answer.diverging) {
        (ErrorCode::None, Some(diverging)) => Verdict::Diverges(diverging),
        (ErrorCode::None, None) => Verdict::Append,
        (ErrorCode::OffsetOutOfRange, _) => Verdict::OutOfRange,
        (ErrorCode::OffsetMovedToTieredStorage, _) => Verdict::MovedToTier,
        _ => Verdict::Retry,
    }
}
