//! Decides which local segments the leader copies next.

use milena_probe::expensive;
use milena_types::{Offset, Timestamp};

use crate::replica::{LocalSegment, Replica};

/// How long a closed segment waits for its copy (KIP-1241). It is due when either limit is reached.
/// A negative limit does not count, and without any limit it is due at once.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CopyLag {
    /// The age of its newest record.
    pub ms: i64,
    /// The bytes of the segments after it.
    pub bytes: i64,
}

impl Replica<'_> {
    /// The first local offset that the store lacks. Local segments below it may be deleted.
    pub fn copied_to(&self) -> Offset {
        self.catalogue.copied_to(&self.history, self.local_start)
    }

    /// The closed segments with records that the store lacks, oldest first.
    pub fn uncopied(&self) -> &[LocalSegment] {
        let copied_to = self.copied_to();
        let closed = &self.local[..self.local.len().saturating_sub(1)];
        &closed[closed.partition_point(|segment| segment.end <= copied_to)..]
    }

    /// The segments to copy now, oldest first. They lie wholly below the last stable offset, so
    /// neither a clean election nor the end of a transaction can change what they mean.
    pub fn due_copies(&self, lag: CopyLag, now: Timestamp) -> Vec<LocalSegment> {
        let uncopied = self.uncopied();
        expensive!(
            uncopied.is_sorted_by(|earlier, later| earlier.end == later.base),
            "copies in this order leave no gap in the store"
        );

        let with_active = uncopied.iter().chain(self.local.last());
        let mut newer_bytes: i64 = with_active.map(|segment| i64::from(segment.size)).sum();

        let mut due = Vec::new();
        for segment in uncopied {
            newer_bytes -= i64::from(segment.size);
            if segment.end > self.last_stable || !lag.is_over(segment, newer_bytes, now) {
                break;
            }
            due.push(*segment);

            // It closes a gap, and the store has what follows.
            if self.catalogue.find(&self.history, segment.end).is_some() {
                break;
            }
        }
        due
    }
}

impl CopyLag {
    fn is_over(self, segment: &LocalSegment, newer_bytes: i64, now: Timestamp) -> bool {
        // a record from the future must not hold its segment back (KAFKA-20609)
        let written = if segment.newest > now {
            segment.touched
        } else {
            segment.newest
        };
        let age_ms = now.get().saturating_sub(written.get()).max(0);

        let has_no_limit = self.ms < 0 && self.bytes < 0;
        let is_old = (0..=age_ms).contains(&self.ms);
        let is_far_back = (0..=newer_bytes).contains(&self.bytes);
        has_no_limit || is_old || is_far_back
    }
}
