//! Delays the next fetch of a partition after an error. The first delay is short, because a new
//! leader can learn of its election later than its followers, and acknowledges nothing until they
//! fetch. It doubles up to `replica.fetch.backoff.ms`, and ends with the leader epoch of the error.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_machine::exponential_backoff;
use milena_types::{Instant, LeaderEpoch, TopicIdPartition};

/// The first delay.
pub(crate) const FIRST: Duration = Duration::from_millis(10);

#[derive(Clone, Copy, Debug)]
struct Delay {
    until: Instant,
    epoch: LeaderEpoch,
    failures: u32,
}

/// The delayed partitions.
#[derive(Debug, Default)]
pub(crate) struct FetchBackoff(BTreeMap<TopicIdPartition, Delay>);

impl FetchBackoff {
    /// Notes an error for `partition` at `now`, in the leader epoch `epoch`. `max` is the longest
    /// delay.
    pub(crate) fn failed(
        &mut self,
        partition: TopicIdPartition,
        epoch: LeaderEpoch,
        now: Instant,
        max: Duration,
    ) {
        let failures = match self.0.get(&partition) {
            Some(delay) if delay.epoch == epoch => delay.failures.saturating_add(1),
            _ => 0,
        };

        let delay = Delay {
            until: now.after(exponential_backoff(FIRST, max, failures)),
            epoch,
            failures,
        };
        self.0.insert(partition, delay);
    }

    /// Forgets the errors of `partition`: a fetch has succeeded, or it has left the fetcher.
    pub(crate) fn clear(&mut self, partition: TopicIdPartition) {
        self.0.remove(&partition);
    }

    /// Whether `partition` must not be fetched at `now`, in the leader epoch `epoch`.
    pub(crate) fn is_delayed(
        &self,
        partition: TopicIdPartition,
        epoch: LeaderEpoch,
        now: Instant,
    ) -> bool {
        self.0
            .get(&partition)
            .is_some_and(|delay| delay.epoch == epoch && delay.until > now)
    }

    /// The end of the first delay that ends after `now`.
    pub(crate) fn next(&self, now: Instant) -> Option<Instant> {
        self.0
            .values()
            .map(|delay| delay.until)
            .filter(|until| *until > now)
            .min()
    }
}

#[cfg(test)]
mod tests {
    use milena_types::{PartitionIndex, Uuid};

    use super::*;

    const ONE: TopicIdPartition = TopicIdPartition {
        topic_id: Uuid::ONE,
        partition: PartitionIndex(0),
    };
    const MOST: Duration = Duration::from_millis(30);

    fn at(millis: u64) -> Instant {
        Instant(0).after(Duration::from_millis(millis))
    }

    #[test]
    fn delays_double_and_end_with_the_leader_epoch() {
        let mut backoff = FetchBackoff::default();
        let epoch = LeaderEpoch(3);
        let later = LeaderEpoch(4);
        backoff.failed(ONE, epoch, at(0), MOST);
        assert!(backoff.is_delayed(ONE, epoch, at(9)) && !backoff.is_delayed(ONE, later, at(9)));
        assert_eq!(
            (backoff.next(at(9)), backoff.next(at(10))),
            (Some(at(10)), None)
        );
        assert!(!backoff.is_delayed(ONE, epoch, at(10)));
        backoff.failed(ONE, epoch, at(10), MOST);
        backoff.failed(ONE, epoch, at(30), MOST);
        assert_eq!(backoff.next(at(30)), Some(at(60)), "the longest delay");
        backoff.failed(ONE, later, at(30), MOST);
        assert_eq!(
            backoff.next(at(30)),
            Some(at(40)),
            "another epoch starts with the first delay"
        );
        backoff.clear(ONE);
        assert!(!backoff.is_delayed(ONE, later, at(30)));
    }
}
