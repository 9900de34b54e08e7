//! Decides which segment is scrubbed next. Each round covers every segment once, and rounds have a
//! minimum interval. Pure.

use std::collections::VecDeque;
use std::time::Duration;

use milena_probe::always;
use milena_types::{Instant, Offset, TopicIdPartition};

/// A closed segment of a partition.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Target {
    /// The partition.
    pub partition: TopicIdPartition,
    /// The segment's base offset.
    pub base: Offset,
}

/// What to do now.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Next {
    /// Scrub this segment. It may no longer exist.
    Scrub(Target),
    /// A new round may begin: pass the current segments to [`Rounds::begin`].
    Begin,
    /// There is nothing to do for this time.
    Wait(Duration),
}

/// The scrub rounds of one log directory. A round begins when the previous one has ended, and at least
/// `interval` after that one began.
#[derive(Debug)]
pub struct Rounds {
    interval: Duration,
    /// When the next round may begin.
    due: Instant,
    left: VecDeque<Target>,
}

impl Rounds {
    /// The first round may begin at once, because it is unknown when the segments were last
    /// scrubbed.
    pub fn new(interval: Duration, now: Instant) -> Rounds {
        Rounds {
            interval,
            due: now,
            left: VecDeque::new(),
        }
    }

    /// What to do now.
    pub fn next(&mut self, now: Instant) -> Next {
        if let Some(target) = self.left.pop_front() {
            return Next::Scrub(target);
        }

        if now >= self.due {
            Next::Begin
        } else {
            Next::Wait(self.due.since(now))
        }
    }

    /// Begins a round with `segments`.
    pub fn begin(&mut self, now: Instant, segments: impl IntoIterator<Item = Target>) {
        always!(
            self.left.is_empty() && now >= self.due,
            "a round begins after the previous one has ended"
        );

        let mut targets: Vec<Target> = segments.into_iter().collect();
        targets.sort_unstable();
        targets.dedup();
        self.left = targets.into();
        self.due = now.after(self.interval);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use milena_types::{PartitionIndex, Uuid};
    use proptest::prelude::*;

    fn target(partition: i32, base: i64) -> Target {
        Target {
            partition: TopicIdPartition {
                topic_id: Uuid::ONE,
                partition: PartitionIndex(partition),
            },
            base: Offset(base),
        }
    }

    #[test]
    fn rounds_have_a_minimum_interval() {
        let start = Instant::default();
        let later = |seconds| start.after(Duration::from_secs(seconds));
        let mut rounds = Rounds::new(Duration::from_secs(10), start);
        assert_eq!(rounds.next(start), Next::Begin);
        rounds.begin(start, []);
        assert_eq!(rounds.next(later(4)), Next::Wait(Duration::from_secs(6)));
        assert_eq!(rounds.next(later(10)), Next::Begin);
        rounds.begin(later(10), [target(1, 0)]);
        assert_eq!(rounds.next(later(50)), Next::Scrub(target(1, 0)));
        assert_eq!(rounds.next(later(50)), Next::Begin);
    }

    proptest! {
        #[test]
        fn each_segment_is_scrubbed_once_per_round_in_order(
            there in prop::collection::vec((0..5i32, 0..9i64), 0..40),
        ) {
            let now = Instant::default();
            let mut rounds = Rounds::new(Duration::from_secs(1), now);
            rounds.begin(now, there.iter().map(|(partition, base)| target(*partition, *base)));
            let mut met = Vec::new();
            while let Next::Scrub(target) = rounds.next(now) {
                met.push(target);
            }
            let mut expected: Vec<Target> =
                there.iter().map(|(partition, base)| target(*partition, *base)).collect();
            expected.sort();
            expected.dedup();
            prop_assert_eq!(met, expected);
        }
    }
}
