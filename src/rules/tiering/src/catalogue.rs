//! The segments of one partition in the store: the result of replaying its metadata records.
//!
//! Leaders roll their segments at different offsets, so segments overlap. After an unclean
//! election some have records that the log does not have. So every question about offsets comes
//! with the [`History`] of the replica that asks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_probe::{always, expensive};
use milena_types::{LeaderEpoch, NodeId, Offset, Timestamp, Uuid};

use crate::deleted::Deleted;
use crate::history::History;
use crate::record::{Change, Record};
use crate::segment::{RemoteSegment, SegmentState};

/// The segments of a partition whose deletion has not finished.
#[derive(Clone, Debug, Default)]
pub struct Catalogue {
    segments: BTreeMap<Uuid, Arc<RemoteSegment>>,
    /// The finished segments, by end offset.
    finished: BTreeMap<(Offset, Uuid), Arc<RemoteSegment>>,
    /// The most offsets that a finished segment has spanned. It limits a search.
    longest: i64,
    /// The records of finished segments that were deleted later.
    deleted: Deleted,
    /// The finished segments that a leader has given up too late.
    given_up_late: BTreeSet<Uuid>,
}

/// The part of a finished segment that belongs to a log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Part {
    /// The segment.
    pub segment: Arc<RemoteSegment>,
    /// The first offset that is wanted from it.
    pub from: Offset,
    /// Its batches from this offset on are not the log's, and must not be served.
    pub end: Offset,
}

impl Catalogue {
    /// Applies a record of this partition. A record that comes too late or twice changes nothing.
    pub fn apply(&mut self, record: Record) {
        match record {
            Record::Segment(segment) => {
                self.given_up_late.remove(&segment.id.id);
                if !self.segments.contains_key(&segment.id.id) {
                    self.insert(segment);
                }
            }
            Record::Change(change) => self.change(&change),
        }

        expensive!(
            self.segments()
                .filter(|segment| segment.state == SegmentState::CopyFinished)
                .count()
                == self.finished.len(),
            "readers find all finished segments, and no others"
        );
        expensive!(
            self.finished()
                .all(|segment| segment.end.since(segment.start) <= self.longest),
            "a search reaches back to the start of every segment"
        );
    }

    fn change(&mut self, change: &Change) {
        let Some(known) = self.segments.get(&change.id.id).cloned() else {
            return;
        };

        // A leader gave up on an upload, but it finished first. Replicas may have deleted their
        // local copies since.
        let was_finished = known.state == SegmentState::CopyFinished;
        if was_finished && change.only_if_unfinished {
            self.given_up_late.insert(known.id.id);
            return;
        }
        if change.state <= known.state {
            return;
        }

        self.given_up_late.remove(&known.id.id);
        self.segments.remove(&known.id.id);
        if was_finished {
            let listed = self.finished.remove(&(known.end, known.id.id));
            always!(
                listed.is_some(),
                "every finished segment is listed under its end"
            );
            self.deleted.add(&known);
        }

        self.insert(RemoteSegment {
            state: change.state,
            ..Arc::unwrap_or_clone(known)
        });
    }

    fn insert(&mut self, segment: RemoteSegment) {
        if segment.state == SegmentState::DeleteFinished {
            return;
        }

        expensive!(segment.start < segment.end, "{} has offsets", segment.id);
        expensive!(
            segment
                .epochs
                .is_sorted_by(|earlier, later| earlier.0 < later.0 && earlier.1 <= later.1),
            "the epochs of {} ascend: {:?}",
            segment.id,
            segment.epochs
        );

        let segment = Arc::new(segment);
        let id = segment.id.id;
        if segment.state == SegmentState::CopyFinished {
            self.longest = self.longest.max(segment.end.since(segment.start));
            self.finished.insert((segment.end, id), segment.clone());
        }
        let replaced = self.segments.insert(id, segment);
        always!(
            replaced.is_none(),
            "a known segment is removed before it changes"
        );
    }

    /// Whether there is no segment, in any state.
    pub fn is_empty(&self) -> bool {
        self.segments.is_empty()
    }

    /// The segment with this id.
    pub fn get(&self, id: Uuid) -> Option<&Arc<RemoteSegment>> {
        self.segments.get(&id)
    }

    /// The segments in all states.
    pub fn segments(&self) -> impl Iterator<Item = &Arc<RemoteSegment>> {
        self.segments.values()
    }

    /// The finished segments by end offset, whatever log they belong to.
    pub fn finished(&self) -> impl DoubleEndedIterator<Item = &Arc<RemoteSegment>> {
        self.finished.values()
    }

    /// The segment from which the log with `history` reads `offset`: the one that reaches furthest.
    pub fn find(&self, history: &History, offset: Offset) -> Option<Part> {
        let parts = self.containing(offset).map(|segment| Part {
            segment: segment.clone(),
            from: offset,
            end: history.shared_end(segment),
        });
        parts
            .filter(|part| part.end > offset)
            .max_by_key(|part| part.end)
    }

    /// A finished segment in which the record at `offset` has leader epoch `epoch`: the one that
    /// ends first. For a follower, which does not have the history yet.
    pub fn find_in_epoch(&self, epoch: LeaderEpoch, offset: Offset) -> Option<&Arc<RemoteSegment>> {
        self.containing(offset)
            .find(|segment| segment.epoch_at(offset) == Some(epoch))
    }

    /// The segments that continue each other from `from` on, up to the first offset that the store
    /// lacks.
    pub fn parts<'a>(
        &'a self,
        history: &'a History,
        from: Offset,
    ) -> impl Iterator<Item = Part> + 'a {
        let first = self.find(history, from);
        std::iter::successors(first, |part| self.find(history, part.end))
    }

    /// The first offset at or after `from` that the store lacks.
    pub fn copied_to(&self, history: &History, from: Offset) -> Offset {
        let last = self.parts(history, from).last();
        last.map_or(from, |part| part.end)
    }

    /// Records that change nothing here, but make Kafka read the topic as Milena does.
    ///
    /// Kafka does not know [`Change::only_if_unfinished`], and would delete the objects of a segment
    /// that was given up too late. So that deletion is ended, and the segment is recorded again.
    /// This corrects one segment at a time, so that its records fit into one batch.
    pub fn corrections_for_kafka(&self, broker: NodeId, now: Timestamp) -> Vec<Record> {
        let Some(segment) = self.given_up_late.first().and_then(|id| self.get(*id)) else {
            return Vec::new();
        };

        always!(
            segment.state == SegmentState::CopyFinished,
            "a segment leaves `given_up_late` with every change of its state"
        );

        let finished = Change {
            id: segment.id.clone(),
            state: SegmentState::CopyFinished,
            broker,
            event_time: now,
            only_if_unfinished: false,
        };
        let forgotten = Change {
            state: SegmentState::DeleteFinished,
            only_if_unfinished: true,
            ..finished.clone()
        };
        let started = RemoteSegment {
            state: SegmentState::CopyStarted,
            ..RemoteSegment::clone(segment)
        };
        vec![
            Record::Change(forgotten),
            Record::Segment(started),
            Record::Change(finished),
        ]
    }

    pub(crate) fn deleted(&self) -> &Deleted {
        &self.deleted
    }

    /// The finished segments that contain `offset`, by end offset.
    pub(crate) fn containing(&self, offset: Offset) -> impl Iterator<Item = &Arc<RemoteSegment>> {
        let first_end = Offset(offset.get().saturating_add(1));
        let last_end = Offset(offset.get().saturating_add(self.longest));
        self.finished
            .range((first_end, Uuid::ZERO)..)
            .map(|(_, segment)| segment)
            .take_while(move |segment| segment.end <= last_end)
            .filter(move |segment| segment.start <= offset)
    }
}
