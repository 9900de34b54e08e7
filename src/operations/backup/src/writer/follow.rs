//! How a saved log follows its partition. Pure.
//!
//! Where a mirror would stop and ask, a backup copies the partition anew under another id. Older
//! checkpoints keep the old copy.

use milena_batch::{Batch, BatchHeader};

use crate::format::{Fingerprint, SavedLog};

/// What is known about a fetch beside its batches.
#[derive(Clone, Copy)]
pub(super) struct Fetch {
    /// Whether it began at the last saved batch, to see that the partition still has that.
    pub is_check: bool,
    /// The end of the partition in the cut.
    pub goal: i64,
    /// Its end in the answer.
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
    CopyAnew(&'static str),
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

    /// Takes the answer to `fetch`, which has at least one batch.
    pub(super) fn follow(&mut self, fetch: Fetch, mut batches: Vec<Batch>) -> Step {
        if fetch.is_check && !self.ends_with(&batches.remove(0).header) {
            return Step::CopyAnew("it no longer has the last saved batch");
        }

        let has_records = self.start < self.end;
        let mut end = self.end;
        let mut has_gaps = false;
        let mut count = 0;
        for Batch { header, .. } in &batches {
            if end >= fetch.goal {
                break;
            }
            // A log may start inside its first batch.
            let next = header.next_offset().get();
            if next <= end || (header.base_offset.get() < end && end > self.start) {
                return Step::CopyAnew("it has other batches than were saved");
            }

            let offsets = next - end.min(header.base_offset.get());
            has_gaps |= offsets > i64::from(header.records_count);
            end = next;
            count += 1;
        }
        batches.truncate(count);

        // What is missing may have deleted a saved key. A copy that is too slow to get through once
        // would fare no better the next time, so it goes on, and checkpoints list it.
        if has_gaps && has_records && self.current_ms < fetch.horizon_ms {
            if self.was_complete {
                return Step::CopyAnew("the backup was behind for longer than delete.retention.ms");
            }
            self.may_lack_tombstones = true;
        }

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
