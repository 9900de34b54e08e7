//! Decides which segments are removed from the store.
//!
//! A broker may act on old metadata: it may have been deposed, or not know a new topic yet. So each
//! decision comes with the offset of the metadata log that it rests on, and leaves out segments
//! whose broker had seen more.

use std::sync::Arc;

use milena_types::{Offset, Timestamp};

use crate::catalogue::Catalogue;
use crate::quorums::recoveries;
use crate::record::Record;
use crate::replica::Replica;
use crate::retention::{Retention, newest_of};
use crate::segment::{RemoteSegment, SegmentState};

/// Why a segment is removed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reason {
    /// An earlier removal did not finish.
    Interrupted,
    /// Its upload failed, or its leader was replaced during it.
    Unfinished,
    /// It ends at or below the log start offset.
    BelowStart,
    /// Another segment has all its records.
    Covered,
    /// An unclean election has replaced all its records.
    Unreferenced,
    /// Its topic was deleted, or has switched tiering off.
    Dropped,
}

/// A segment to remove.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Removal {
    /// The segment.
    pub segment: Arc<RemoteSegment>,
    /// The reason.
    pub reason: Reason,
}

fn is_of_same_quorum(segment: &RemoteSegment, metadata_offset: Offset) -> bool {
    recoveries(segment.metadata_offset) == recoveries(metadata_offset)
}

impl Catalogue {
    /// The removals for a topic that does not exist at `metadata_offset`. Segments from before a
    /// recovery of the quorum stay: the topic may have been forgotten, and not deleted. Only a
    /// removal that has begun is finished, since its reason was recorded.
    pub fn drop_unknown(&self, metadata_offset: Offset) -> Vec<Removal> {
        self.removals(metadata_offset, |segment| {
            if is_of_same_quorum(segment, metadata_offset) {
                Some(Reason::Dropped)
            } else {
                (segment.state == SegmentState::DeleteStarted).then_some(Reason::Interrupted)
            }
        })
    }

    /// The removal of all segments, for a topic that is deleted or not tiered at `metadata_offset`.
    pub fn drop_all(&self, metadata_offset: Offset) -> Vec<Removal> {
        self.removals(metadata_offset, |_| Some(Reason::Dropped))
    }

    /// The removals that `reason_for` asks for, oldest first: an interrupted series of them leaves
    /// no gap in the log.
    fn removals(
        &self,
        metadata_offset: Offset,
        reason_for: impl Fn(&RemoteSegment) -> Option<Reason>,
    ) -> Vec<Removal> {
        let mut removals = Vec::new();
        for segment in self.segments() {
            if segment.metadata_offset <= metadata_offset
                && let Some(reason) = reason_for(segment)
            {
                let segment = segment.clone();
                removals.push(Removal { segment, reason });
            }
        }

        removals.sort_by_key(|removal| removal.segment.end);
        removals
    }
}

impl Replica<'_> {
    /// The segments that the log does not need. This replica leads at `metadata_offset`, and has no
    /// upload under way.
    pub fn removals(
        &self,
        metadata_offset: Offset,
        retention: Retention,
        now: Timestamp,
    ) -> Vec<Removal> {
        self.catalogue
            .removals(metadata_offset, |segment| match segment.state {
                SegmentState::CopyStarted => Some(Reason::Unfinished),
                SegmentState::CopyFinished => {
                    self.why_unneeded(segment, metadata_offset, retention, now)
                }
                SegmentState::DeleteStarted => Some(Reason::Interrupted),
                SegmentState::DeleteFinished => None,
            })
    }

    /// Whether the store has as much of this log after `removals` as before.
    pub fn keeps_its_records(&self, removals: &[Removal]) -> bool {
        let is_removed = |segment: &Arc<RemoteSegment>| {
            removals.iter().any(|removal| removal.segment == *segment)
        };

        let mut kept = Catalogue::default();
        for segment in self.catalogue.finished() {
            if !is_removed(segment) {
                kept.apply(Record::Segment(RemoteSegment::clone(segment)));
            }
        }

        let start = self.history.start;
        kept.copied_to(&self.history, start) == self.catalogue.copied_to(&self.history, start)
    }

    fn why_unneeded(
        &self,
        segment: &RemoteSegment,
        metadata_offset: Offset,
        retention: Retention,
        now: Timestamp,
    ) -> Option<Reason> {
        // also one that no read would choose, because another overlaps it (KAFKA-16511)
        if segment.end <= self.history.start {
            return Some(Reason::BelowStart);
        }

        let first_served = segment.start.max(self.history.start);
        if self.history.shared_end(segment) > first_served {
            return self.is_covered(segment).then_some(Reason::Covered);
        }

        // After a recovery, it may be the only copy of what the lost replicas had acknowledged.
        let is_replaced = is_of_same_quorum(segment, metadata_offset) && self.is_replaced(segment);
        let can_go = is_replaced || retention.has_expired(newest_of(segment), now);
        let is_known = self.history.epoch_at(first_served).is_some();
        (can_go && is_known).then_some(Reason::Unreferenced)
    }

    /// Whether an unclean election has put other records at all offsets of `segment`.
    fn is_replaced(&self, segment: &RemoteSegment) -> bool {
        // A log that began after the segment's last epoch may just have lost its disk. It must not
        // empty the store as well, which has the only copy of the old records.
        let first_epoch = self.history.epochs.first().map(|(epoch, _)| *epoch);
        if segment.epoch_at(segment.last_offset()) < first_epoch {
            return false;
        }

        // The leader epochs alone prove nothing, since they come from a file that may be old.
        let first_served = segment.start.max(self.history.start);
        let copied_to = self.catalogue.copied_to(&self.history, first_served);
        copied_to >= segment.end.min(self.local_start) && segment.end <= self.high_watermark
    }

    /// Whether another segment has all records of `segment`. Of two with the same offsets, every
    /// leader keeps the same one.
    fn is_covered(&self, segment: &RemoteSegment) -> bool {
        let rank = |segment: &RemoteSegment| (segment.end.since(segment.start), segment.id.id);
        self.catalogue.containing(segment.start).any(|other| {
            rank(other) > rank(segment) && self.history.shared_end(other) >= segment.end
        })
    }
}
