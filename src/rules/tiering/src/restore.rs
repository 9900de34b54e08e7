//! Decides which segments of another topic a restored partition adopts.

use milena_types::{LeaderEpoch, Offset};

use crate::history::History;
use crate::segment::RemoteSegment;

/// The leader epoch of all restored records. The new partition starts at epoch 0, and the epochs of
/// a log must never fall.
pub const RESTORED_EPOCH: LeaderEpoch = LeaderEpoch(0);

/// The segment with which a restore ends: the last one of the latest leader epoch. It must end at
/// `end` if that is given, because an earlier leader has begun the restore there.
pub fn newest_segment(segments: &[RemoteSegment], end: Option<Offset>) -> Option<&RemoteSegment> {
    segments
        .iter()
        .filter(|segment| end.is_none_or(|end| segment.end == end))
        .max_by_key(|segment| (segment.epoch_at(segment.last_offset()), segment.end))
}

/// `newest` and the `segments` that lead up to it without a gap, newest first. `history` is that of
/// the log from which `newest` was copied, and decides what belongs to it, as in a running cluster.
///
/// An unclean election may have replaced the last records of a segment. The restored log cannot see
/// that in its one leader epoch, so such a segment gets an earlier end.
pub fn restored_run(
    segments: &[RemoteSegment],
    newest: &RemoteSegment,
    history: &History,
) -> Vec<RemoteSegment> {
    let mut older = Vec::from_iter(segments);
    older.sort_by_key(|segment| {
        (
            history.shared_end(segment),
            std::cmp::Reverse(segment.start),
        )
    });

    let mut run = vec![newest.clone()];
    let mut start = newest.start;
    while start > history.start
        && let Some(segment) = older.pop()
    {
        let shared_end = history.shared_end(segment);
        if segment.start >= start || shared_end < start {
            continue;
        }

        let mut adopted = segment.clone();
        if shared_end < segment.end {
            // Its share of the bytes is not known, and retention must not count too many.
            adopted.size = 0;
            adopted.end = start;
        }
        start = segment.start;
        run.push(adopted);
    }

    run
}
