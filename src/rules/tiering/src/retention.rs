//! Decides where a tiered log starts. Retention only raises the log start offset; each tier then
//! deletes what lies below it.

use milena_probe::expensive;
use milena_types::{Offset, Timestamp};

use crate::replica::Replica;
use crate::segment::RemoteSegment;

/// The retention of a topic over both tiers. A negative limit means no limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Retention {
    /// `retention.ms`.
    pub ms: i64,
    /// `retention.bytes`.
    pub bytes: i64,
}

impl Retention {
    /// Keeps everything.
    pub const NONE: Retention = Retention { ms: -1, bytes: -1 };

    pub(crate) fn has_expired(self, newest: Timestamp, now: Timestamp) -> bool {
        self.ms >= 0 && now.get().saturating_sub(newest.get()) > self.ms
    }
}

/// A segment of either tier with records of the log.
struct Piece {
    start: Offset,
    end: Offset,
    /// At most its bytes in the log.
    bytes: u64,
    newest: Timestamp,
}

impl Replica<'_> {
    /// The log start offset that the leader should have now.
    pub fn retained_start(&self, retention: Retention, now: Timestamp) -> Offset {
        let start = self.first_readable();
        if retention == Retention::NONE {
            return start;
        }

        let readable_from = start;
        let mut pieces = self.pieces();
        pieces.retain(|piece| piece.end > start);
        pieces.sort_by_key(|piece| (piece.end, piece.start));

        let by_size = start_by_size(&pieces, retention.bytes).min(self.high_watermark);
        let ends = pieces.iter().map(|piece| piece.end);
        let mut start = ends.rev().find(|end| *end <= by_size).unwrap_or(start);

        // The oldest segments go first, and none is skipped.
        for piece in &pieces {
            let is_next = (piece.start..piece.end).contains(&start);
            let is_committed = piece.end <= self.high_watermark;
            if is_next && is_committed && retention.has_expired(piece.newest, now) {
                start = piece.end;
            }
        }

        expensive!(
            start <= self.high_watermark.max(readable_from),
            "L17: retention deletes only committed records, and not those below {start}"
        );

        start
    }

    /// The finished remote segments of this log, and the local ones. Uploads that have not finished
    /// do not count (KAFKA-17062).
    fn pieces(&self) -> Vec<Piece> {
        let mut pieces = Vec::new();
        for segment in self.catalogue.finished() {
            let end = self.history.shared_end(segment);
            if end > segment.start {
                let is_whole = end == segment.end;
                pieces.push(Piece {
                    start: segment.start,
                    end,
                    bytes: if is_whole { segment.size.into() } else { 0 },
                    newest: newest_of(segment),
                });
            }
        }

        for segment in self.local.iter().filter(|local| local.end > local.base) {
            pieces.push(Piece {
                start: segment.base,
                end: segment.end,
                bytes: segment.size.into(),
                newest: segment.newest,
            });
        }

        pieces
    }

    /// The offset after the records that an earlier leader has deleted from the store. That leader
    /// may have failed before this replica learned its new log start offset.
    ///
    /// A log whose start was not recorded begins at offset 0. It moves on to the first record that
    /// its leader epochs or the catalogue know.
    ///
    /// Other missing offsets move nothing, and no segment falls below the start because of them:
    /// their metadata is lost, and an operator must look at it.
    fn first_readable(&self) -> Offset {
        let deleted = self.catalogue.deleted();
        let first_epoch = self.history.epochs.first();
        let first_known = first_epoch.map_or(self.local_start, |(_, start)| *start);
        let explained_to = deleted.end().max(first_known).min(self.local_start);

        let mut start = self.history.start;
        while start < explained_to {
            let missing = self.catalogue.copied_to(&self.history, start);
            if missing >= explained_to {
                break;
            }

            let mut segments = self.catalogue.finished();
            let passes_segment =
                segments.any(|segment| segment.start <= missing && segment.end > start);
            if passes_segment && !deleted.contains(&self.history, missing) {
                break;
            }

            let starts = self.catalogue.finished().map(|segment| segment.start);
            let next = starts.filter(|next| *next > missing).min();
            start = next.map_or(explained_to, |next| next.min(explained_to));
        }

        start
    }
}

/// The largest timestamp of `segment`, or the time of its copy if its records have none.
pub(crate) fn newest_of(segment: &RemoteSegment) -> Timestamp {
    if segment.max_timestamp.get() < 0 {
        return segment.event_time;
    }
    segment.max_timestamp
}

/// An offset from which on the log has at least `limit` bytes; 0 if it has less.
///
/// The same records may be on the disk and in several remote segments. Counting them twice would
/// delete records within retention on every replica (KAFKA-20732). So this walks back from the end
/// of the log, and counts only segments that lie wholly before the last counted one.
fn start_by_size(pieces: &[Piece], limit: i64) -> Offset {
    let Ok(limit) = u64::try_from(limit) else {
        return Offset::ZERO;
    };

    let mut counted_from = Offset(i64::MAX);
    let mut bytes = 0;
    for piece in pieces.iter().rev() {
        if bytes >= limit {
            break;
        }
        if piece.end <= counted_from {
            counted_from = piece.start;
            bytes += piece.bytes;
        }
    }

    if bytes < limit {
        return Offset::ZERO;
    }
    counted_from
}
