//! Which partition is cleaned next, and what happens after a failure. Pure. A partition that fails
//! must not keep the others from being cleaned, and a temporary error must not exclude a partition
//! until the next start.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_log::clean::{CleanError, CleanRules, DirtySection, dirtiest};
use milena_probe::always;
use milena_types::{Instant, TopicIdPartition};

/// The shortest backoff of a partition that failed. Without it no other partition would be cleaned.
const BACKOFF_MIN: Duration = Duration::from_millis(1);

/// A log, its partition, its dirty section, and the rules of its topic.
type Measured<'a, L> = (L, TopicIdPartition, &'a DirtySection, &'a CleanRules);

/// What happens after a partition could not be cleaned.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum AfterFailure {
    /// It is tried again after the backoff.
    RetryLater,
    /// It is not tried again in this process.
    Exclude,
    /// Its log directory is taken out of service.
    FailDirectory,
}

/// A failed write takes the log directory out of service, as for an append (KAFKA-10778). A failed
/// read does not, as for a fetch.
pub(crate) fn after_failure(error: &CleanError) -> AfterFailure {
    match error {
        CleanError::Stopped(_)
        | CleanError::LogGone
        | CleanError::NoSpace
        | CleanError::Read(_) => AfterFailure::RetryLater,
        CleanError::Damaged { .. } => AfterFailure::Exclude,
        CleanError::Write(_) => AfterFailure::FailDirectory,
    }
}

/// The partitions that are being cleaned, and those that failed in this process.
#[derive(Debug, Default)]
pub(crate) struct CleaningSchedule {
    /// The partitions that are being cleaned.
    running: BTreeSet<TopicIdPartition>,
    /// The partitions that are not tried again before the next start, as in Kafka.
    excluded: BTreeSet<TopicIdPartition>,
    /// The partitions in their backoff: its end, and the error.
    delayed: BTreeMap<TopicIdPartition, (Instant, String)>,
    /// The partitions that have failed since the last cleaning that worked.
    failed_in_a_row: BTreeSet<TopicIdPartition>,
}

impl CleaningSchedule {
    /// Forgets the failures of all partitions but those that `exists` returns true for.
    pub(crate) fn retain(&mut self, exists: impl Fn(&TopicIdPartition) -> bool) {
        self.excluded.retain(&exists);
        self.delayed.retain(|id, _| exists(id));
        self.failed_in_a_row.retain(&exists);
    }

    /// Whether it may be cleaned at `now`.
    pub(crate) fn may_be_cleaned(&self, id: &TopicIdPartition, now: Instant) -> bool {
        !self.running.contains(id)
            && !self.excluded.contains(id)
            && self.delayed.get(id).is_none_or(|(until, _)| *until <= now)
    }

    /// The dirtiest partition that is due and may be cleaned at `now`.
    pub(crate) fn next<'a, L>(
        &self,
        candidates: impl IntoIterator<Item = Measured<'a, L>>,
        now: Instant,
    ) -> Option<L> {
        // A cleaning can take longer to fail than the backoff lasts. Two dirty partitions could then
        // take turns for ever. So after a failure all others come first.
        let mut untried = Vec::new();
        let mut failed = Vec::new();
        for (log, id, dirt, rules) in candidates {
            if !self.may_be_cleaned(&id, now) {
                continue;
            }

            match self.delayed.get(&id) {
                Some((until, _)) if self.failed_in_a_row.contains(&id) => {
                    failed.push((*until, (log, dirt, rules)));
                }
                _ => untried.push((log, dirt, rules)),
            }
        }

        failed.sort_by_key(|(until, _)| *until);
        dirtiest(untried).or_else(|| failed.into_iter().find_map(|(_, log)| dirtiest([log])))
    }

    /// The number of cleanings that have begun and not ended.
    pub(crate) fn running(&self) -> usize {
        self.running.len()
    }

    /// Notes that the cleaning of a partition begins.
    pub(crate) fn begin(&mut self, id: TopicIdPartition) {
        let is_new = self.running.insert(id);
        always!(is_new, "a partition has one cleaning at a time");
    }

    /// Notes that the cleaning of a partition has ended, with whatever result.
    pub(crate) fn end(&mut self, id: TopicIdPartition) {
        self.running.remove(&id);
    }

    /// Notes that a partition was cleaned.
    pub(crate) fn cleaned(&mut self, id: TopicIdPartition) {
        self.failed_in_a_row.clear();
        self.delayed.remove(&id);
    }

    /// Delays a partition that failed at `now` with the error `reason`. Returns whether the last
    /// error was a different one.
    pub(crate) fn retry_later(
        &mut self,
        id: TopicIdPartition,
        now: Instant,
        backoff: Duration,
        reason: String,
    ) -> bool {
        let until = now.after(backoff.max(BACKOFF_MIN));
        let is_new_error = self
            .delayed
            .get(&id)
            .is_none_or(|(_, before)| *before != reason);
        self.delayed.insert(id, (until, reason));
        self.failed_in_a_row.insert(id);
        is_new_error
    }

    /// Excludes a partition that cannot be cleaned.
    pub(crate) fn exclude(&mut self, id: TopicIdPartition) {
        self.delayed.remove(&id);
        self.excluded.insert(id);
    }
}

#[cfg(test)]
mod tests {
    use milena_runtime::io;
    use milena_types::{Offset, PartitionIndex, Uuid};

    use super::*;

    const BACKOFF: Duration = Duration::from_secs(15);
    const RULES: CleanRules = CleanRules {
        min_dirty_ratio: 0.5,
        min_lag_ms: 0,
        max_lag_ms: i64::MAX,
        delete_retention_ms: 0,
    };

    fn id(index: i32) -> TopicIdPartition {
        TopicIdPartition {
            topic_id: Uuid::ONE,
            partition: PartitionIndex(index),
        }
    }

    fn dirt(dirty_bytes: u64) -> DirtySection {
        let first_dirty = Offset(0);
        let end = Offset(10);
        DirtySection {
            first_dirty,
            end,
            clean_bytes: 10,
            dirty_bytes,
            is_overdue: false,
        }
    }

    fn next(schedule: &CleaningSchedule, now: Instant) -> Option<i32> {
        let dirts = [dirt(90), dirt(80), dirt(5)];
        schedule.next(
            (0..)
                .zip(&dirts)
                .map(|(index, dirt)| (index, id(index), dirt, &RULES)),
            now,
        )
    }

    #[test]
    fn after_a_failure_the_next_partition_is_cleaned() {
        let mut schedule = CleaningSchedule::default();
        let now = Instant::default();
        assert_eq!(next(&schedule, now), Some(0));
        assert!(schedule.retry_later(id(0), now, BACKOFF, "no space".to_owned()));
        assert_eq!(next(&schedule, now), Some(1), "a smaller one may fit");
        schedule.retry_later(id(1), now, BACKOFF, "no space".to_owned());
        assert_eq!(next(&schedule, now), None, "the last one is not due");
        let later = now.after(BACKOFF);
        assert_eq!(next(&schedule, later), Some(0), "the backoff is over");
    }

    #[test]
    fn partitions_that_fail_slowly_take_turns_with_the_others() {
        let mut schedule = CleaningSchedule::default();
        let mut now = Instant::default();
        for expected in [0, 1, 0, 1] {
            assert_eq!(next(&schedule, now), Some(expected));
            schedule.retry_later(id(expected), now, BACKOFF, "unreadable".to_owned());
            now = now.after(2 * BACKOFF);
        }
    }

    #[test]
    fn without_a_backoff_the_next_partition_is_cleaned_too() {
        let mut schedule = CleaningSchedule::default();
        let now = Instant::default();
        schedule.retry_later(id(0), now, Duration::ZERO, "no space".to_owned());
        assert_eq!(next(&schedule, now), Some(1));
        schedule.cleaned(id(1));
        assert_eq!(next(&schedule, now.after(BACKOFF_MIN)), Some(0));
    }

    #[test]
    fn a_repeated_error_is_reported_once() {
        let mut schedule = CleaningSchedule::default();
        let now = Instant::default();
        let fail = |schedule: &mut CleaningSchedule, reason: &str| {
            schedule.retry_later(id(0), now, BACKOFF, reason.to_owned())
        };
        assert!(fail(&mut schedule, "no space"));
        assert!(!fail(&mut schedule, "no space"));
        assert!(fail(&mut schedule, "unreadable"));
        schedule.cleaned(id(0));
        assert!(fail(&mut schedule, "unreadable"));
    }

    #[test]
    fn an_excluded_partition_is_tried_again_only_if_it_was_recreated() {
        let mut schedule = CleaningSchedule::default();
        let now = Instant::default();
        schedule.exclude(id(0));
        assert_eq!(next(&schedule, now.after(BACKOFF * 100)), Some(1));
        schedule.retain(|known| *known != id(0));
        assert_eq!(next(&schedule, now), Some(0));
    }

    #[test]
    fn a_failed_write_fails_the_directory_and_a_failed_read_does_not() {
        let eio = || io::Error::other("Input/output error");
        assert_eq!(
            after_failure(&CleanError::of_write(eio())),
            AfterFailure::FailDirectory
        );

        let full = io::Error::from(io::ErrorKind::StorageFull);
        assert_eq!(
            after_failure(&CleanError::of_write(full)),
            AfterFailure::RetryLater
        );
        assert_eq!(
            after_failure(&CleanError::Read(eio())),
            AfterFailure::RetryLater
        );
        assert_eq!(
            after_failure(&CleanError::Stopped("the log was closed")),
            AfterFailure::RetryLater
        );

        let damaged = CleanError::Damaged {
            offset: Offset(3),
            reason: "rot".to_owned(),
        };
        assert_eq!(after_failure(&damaged), AfterFailure::Exclude);
    }
}
