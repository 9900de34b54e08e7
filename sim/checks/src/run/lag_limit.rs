//! How fast a consumer can read at all: it polls one partition after the other, waits at each for
//! up to its own timeout, and pauses between polls. This time is not the broker's fault. Pure: it
//! never reads a clock.

use std::time::Duration;

use crate::plan::Reader;
use crate::workload::PAUSE_AFTER_REPAIR;

/// How late a consumer may be after the repair.
#[derive(Clone, Copy, Debug)]
pub(super) struct LagLimit {
    /// The time between two polls of the same partition.
    round: Duration,
    /// How late it may be.
    patience: Duration,
}

impl LagLimit {
    /// For `reader` of a topic with so many partitions.
    pub(super) fn new(reader: &Reader, partitions: u16, patience: Duration) -> LagLimit {
        let poll = Duration::from_millis(reader.wait_ms) + PAUSE_AFTER_REPAIR;
        LagLimit {
            round: poll * u32::from(partitions),
            patience,
        }
    }

    /// Whether the consumer is stuck or too slow: after `elapsed` it has advanced only `steps`
    /// times.
    pub(super) fn is_behind(&self, elapsed: Duration, steps: u32) -> bool {
        elapsed >= self.patience + self.round * steps
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(90);

    fn limit() -> LagLimit {
        let reader = Reader {
            wait_ms: 495,
            ..Reader::default()
        };
        LagLimit::new(&reader, 2, TIMEOUT)
    }

    #[test]
    fn a_consumer_that_advances_in_each_round_is_not_late() {
        assert!(
            (0..1_000)
                .all(|seconds| !limit().is_behind(Duration::from_secs(seconds), seconds as u32))
        );
    }

    #[test]
    fn a_stuck_consumer_is_late_after_the_time_limit() {
        assert!(!limit().is_behind(Duration::from_secs(89), 0));
        assert!(limit().is_behind(TIMEOUT, 0));
        assert!(
            limit().is_behind(Duration::from_secs(100), 10),
            "earlier progress does not extend the limit twice"
        );
    }

    #[test]
    fn a_slow_consumer_is_late_eventually() {
        let behind = (0..1_000)
            .find(|seconds| limit().is_behind(Duration::from_secs(*seconds), *seconds as u32 / 2));
        assert_eq!(behind, Some(179));
    }
}
