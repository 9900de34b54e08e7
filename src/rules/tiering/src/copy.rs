//! Decides which local segment the leader copies next.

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

    /// The segment to copy now. It lies wholly below the last stable offset, so neither a clean
    /// election nor the end of a transaction can change what it means.
    pub fn next_copy(&self, lag: CopyLag, now: Timestamp) -> Option<LocalSegment> {
        let next = *self.uncopied().first()?;
        if next.end > self.last_stable {
            return None;
        }

        // a record from the future must not hold its segment back (KAFKA-20609)
        let written = if next.newest > now {
            next.touched
        } else {
            next.newest
        };
        let age_ms = now.get().saturating_sub(written.get()).max(0);

        let newer = self.local.iter().filter(|later| later.base >= next.end);
        let newer_bytes: i64 = newer.map(|later| i64::from(later.size)).sum();

        let has_no_limit = lag.ms < 0 && lag.bytes < 0;
        let is_old = (0..=age_ms).contains(&lag.ms);
        let is_far_back = (0..=newer_bytes).contains(&lag.bytes);
        (has_no_limit || is_old || is_far_back).then_some(next)
    }
}
