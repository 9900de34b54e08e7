//! Orders the removals of a partition, so that segments which the store refuses to delete hold up
//! neither the other removals nor the copies.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_types::{Instant, Uuid};

use crate::removal::Removal;

/// The most segments that are removed in one step.
const REMOVALS_AT_ONCE: usize = 100;
/// The shortest wait between a failure and any retry.
const WAIT_MIN: Duration = Duration::from_secs(1);
/// Retries wait so many times as long as the failed step took. The rest of the time is for copies.
const WAIT_FACTOR: u32 = 4;

/// The segments of a partition that this broker has failed to delete.
#[derive(Default, Debug)]
pub struct RemovalRetries {
    failed_at: BTreeMap<Uuid, Instant>,
    retry_at: Instant,
}

impl RemovalRetries {
    /// Chooses the next step from all `removals` of the partition: first those that have not failed,
    /// in their order, and then those whose failure is oldest.
    pub fn next_step(&mut self, mut removals: Vec<Removal>, now: Instant) -> Vec<Removal> {
        let id_of = |removal: &Removal| removal.segment.id.id;
        let wanted: BTreeSet<Uuid> = removals.iter().map(id_of).collect();
        self.failed_at.retain(|id, _| wanted.contains(id));

        if now < self.retry_at {
            removals.retain(|removal| !self.failed_at.contains_key(&id_of(removal)));
        }
        removals.sort_by_key(|removal| self.failed_at.get(&id_of(removal)).copied());
        removals.truncate(REMOVALS_AT_ONCE);
        removals
    }

    /// Notes that `segment` could not be deleted, in a step that began at `step_start`.
    pub fn failed(&mut self, segment: Uuid, step_start: Instant, now: Instant) {
        self.failed_at.insert(segment, now);
        self.retry_at = now.after(WAIT_MIN.max(now.since(step_start) * WAIT_FACTOR));
    }

    /// Whether no segment waits for a retry.
    pub fn is_empty(&self) -> bool {
        self.failed_at.is_empty()
    }
}
