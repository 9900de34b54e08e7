//! How a saved log follows its partition: by the rule of mirrors, [`Follower`]. Pure.
//!
//! Where a mirror would stop and ask, a backup copies the partition anew under another id. Older
//! checkpoints keep the old copy.

use milena_batch::{Batch, BatchHeader};
use milena_mirror_rules::follow::{Follower, Local};
use milena_mirror_rules::{CopyError, Position};
use milena_types::Offset;

use crate::format::{Fingerprint, SavedLog};

/// What is known about a fetch beside its batches.
#[derive(Clone, Copy)]
pub(super) struct Fetch {
    /// Where it began.
    pub follower: Follower,
    /// The end of the partition in the cut.
    pub goal: i64,
    /// The end of the source's log, as the fetch response gives it.
    pub high_watermark: i64,
    /// Compaction may have removed the tombstones and markers that were written before this time.
    pub horizon_ms: i64,
}

pub(super) enum Step {
    /// The log has grown by these batches.
    Append {
        batches: Vec<Batch>,
        /// Compaction may have replaced a record of the cut by a later one. A checkpoint of this
        /// cut would have neither.
        spoils_cut: bool,
    },
    /// The partition does not continue the log, for this reason.
    CopyAnew(CopyError),
}

impl SavedLog {
    /// An empty log, which takes `next_id`.
    pub(super) fn begin(next_id: &mut u64, start: i64, now_ms: i64) -> SavedLog {
        let id = *next_id;
        *next_id += 1;
        SavedLog {
            id,
            start,
            end: start,
            current_ms: now_ms,
            ..SavedLog::default()
        }
    }

    pub(super) fn position(&self) -> Position {
        Position {
            start: Offset(self.start),
            committed: Offset(self.end),
            end: Offset(self.end),
        }
    }

    /// Takes the answer to `fetch`, which has at least one batch.
    pub(super) fn follow(&mut self, fetch: Fetch, mut batches: Vec<Batch>) -> Step {
        // The last batch is in the store, so its fingerprint stands in for it.
        if fetch.follower == Follower::Checking && !self.ends_with(&batches[0].header) {
            let is_removed = batches[0].header.base_offset.get() >= self.end;
            let error = if is_removed {
                CopyError::Compacted
            } else {
                CopyError::Differs
            };
            return Step::CopyAnew(error(self.end - 1));
        }
        let last = batches
            .iter()
            .position(|batch| batch.header.next_offset().get() >= fetch.goal);
        batches.truncate(last.map_or(batches.len(), |last| last + 1));

        // A copy that is too slow to get through once would fare no better the next time, so it goes
        // on in spite of compaction, and checkpoints list it.
        let is_late = self.start < self.end && self.current_ms < fetch.horizon_ms;
        let local = Local {
            position: self.position(),
            last: None,
            accepted_below: Offset::ZERO,
            may_miss_tombstones: is_late && self.was_complete,
        };
        let mut follower = fetch.follower;
        let batches = match follower.fetched(local, batches, Offset(fetch.high_watermark)) {
            Ok(append) => append.batches,
            Err(error) => return Step::CopyAnew(error),
        };

        let mut end = self.end;
        let mut has_gaps = false;
        for Batch { header, .. } in &batches {
            let next = header.next_offset().get();
            if next <= end {
                return Step::CopyAnew(CopyError::Differs(end));
            }
            // A log may start inside its first batch.
            has_gaps |= next - end.min(header.base_offset.get()) > i64::from(header.records_count);
            end = next;
        }

        self.may_lack_tombstones |= has_gaps && is_late;
        self.end = end;
        self.last = batches
            .last()
            .map(|batch| fingerprint(&batch.header))
            .or(self.last);
        let spoils_cut = end > fetch.goal || (has_gaps && fetch.high_watermark > fetch.goal);
        Step::Append {
            batches,
            spoils_cut,
        }
    }

    fn ends_with(&self, header: &BatchHeader) -> bool {
        let Some(saved) = self.last else {
            return false;
        };
        let found = fingerprint(header);

        // Compaction keeps the offsets and the epoch of a batch that it rewrites.
        let is_rewritten = found.records < saved.records || header.attributes.has_delete_horizon();
        header.next_offset().get() == self.end
            && found.base_offset == saved.base_offset
            && found.leader_epoch == saved.leader_epoch
            && (found.crc == saved.crc || is_rewritten)
    }
}

fn fingerprint(header: &BatchHeader) -> Fingerprint {
    Fingerprint {
        base_offset: header.base_offset.get(),
        leader_epoch: header.partition_leader_epoch.get(),
        records: header.records_count,
        crc: header.crc,
    }
}
