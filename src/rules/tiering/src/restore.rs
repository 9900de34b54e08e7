//! Decides which segments of another topic a restored partition adopts.

use milena_types::{LeaderEpoch, Offset};

use crate::segment::RemoteSegment;

/// The leader epoch of all restored records. The new partition starts at epoch 0, and the epochs of
/// a log must never fall.
pub const RESTORED_EPOCH: LeaderEpoch = LeaderEpoch(0);

/// The newest run of `segments` without a gap, newest first. It ends at `end` if that is given,
/// because an earlier leader has begun the restore there.
///
/// After an unclean election the store may have two versions of the same offsets. The run ends with
/// the latest leader epoch, and goes back only over segments that agree with it.
pub fn newest_run(mut segments: Vec<RemoteSegment>, end: Option<Offset>) -> Vec<RemoteSegment> {
    segments.retain(|segment| end.is_none_or(|end| segment.end <= end));
    segments.sort_by_key(|segment| {
        let last_epoch = segment.epoch_at(segment.last_offset());
        (last_epoch, segment.end, std::cmp::Reverse(segment.start))
    });

    let mut run: Vec<RemoteSegment> = Vec::new();
    while let Some(segment) = segments.pop() {
        let fits = match run.last() {
            None => end.is_none_or(|end| segment.end == end),
            Some(next) => precedes(&segment, next),
        };
        if fits {
            run.push(segment);
        }
    }

    run
}

/// Whether `segment` adds older records to `next`, without a gap and without contradicting it.
fn precedes(segment: &RemoteSegment, next: &RemoteSegment) -> bool {
    if segment.start >= next.start || segment.end < next.start || segment.end > next.end {
        return false;
    }

    let last = segment.last_offset();
    next.epoch_at(last)
        .is_none_or(|epoch| Some(epoch) == segment.epoch_at(last))
}
