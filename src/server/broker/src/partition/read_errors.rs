//! Tells the read errors of a log that last from those that a retry overcomes. A log that cannot be
//! read counts as damaged, so that another replica takes over (`placement/damaged_replicas.rs`).

use std::time::Duration;

use milena_types::Instant;

/// Errors last once there were so many of them, over so much time.
const LASTING_COUNT: u32 = 3;
const LASTING_TIME: Duration = Duration::from_secs(5);
/// After so long without an error, the earlier ones are forgotten. A read that succeeds shows
/// nothing: it may come from the page cache, or from a sound part of the disk.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(120);

/// For so long after an error, the reads of such a log count as still failing.
const FAILING_FOR: Duration = Duration::from_secs(30);

/// The recent errors of one log.
#[derive(Clone, Copy, Default)]
pub(super) struct ReadErrors {
    count: u32,
    first: Instant,
    last: Instant,
}

impl ReadErrors {
    /// Whether they have lasted, and still come.
    pub(super) fn go_on(&self, now: Instant) -> bool {
        self.have_lasted() && now.since(self.last) < FAILING_FOR
    }

    /// Whether reads keep failing. This stays true until the log is replaced or moved.
    pub(super) fn have_lasted(&self) -> bool {
        self.count >= LASTING_COUNT && self.last.since(self.first) >= LASTING_TIME
    }

    /// Returns whether this is the error with which they have lasted.
    pub(super) fn add(&mut self, now: Instant) -> bool {
        if self.have_lasted() {
            self.last = now;
            return false;
        }

        if self.count == 0 || now.since(self.last) > FORGOTTEN_AFTER {
            self.count = 0;
            self.first = now;
        }
        self.count = self.count.saturating_add(1);
        self.last = now;
        self.have_lasted()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn have_lasted(seconds: &[u64]) -> bool {
        let mut errors = ReadErrors::default();
        for &second in seconds {
            errors.add(Instant::default().after(Duration::from_secs(second)));
        }
        errors.have_lasted()
    }

    #[test]
    fn only_several_errors_over_some_time_last() {
        assert!(have_lasted(&[10, 11, 15]));
        assert!(have_lasted(&[10, 11, 15, 1_000]));
        assert!(!have_lasted(&[10, 60]));
        assert!(!have_lasted(&[10, 10, 11, 12, 14]));
        assert!(!have_lasted(&[10, 11, 200, 201]));
    }
}
