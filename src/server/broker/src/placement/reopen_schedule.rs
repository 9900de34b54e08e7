//! When the logs that a disk error kept from opening are tried again. Pure. The first tries come
//! soon, because a full disk may have room again at once; later ones are rare, because each failure
//! is logged.

use std::time::Duration;

use milena_machine::exponential_backoff;
use milena_types::Instant;

/// The wait after the first failure. It doubles with each try.
const FIRST: Duration = Duration::from_millis(500);
/// The longest wait.
const LONGEST: Duration = Duration::from_secs(30);

/// The time of the next try.
pub(crate) struct ReopenSchedule {
    next: Instant,
    /// The tries since there was last nothing to try.
    tries: u32,
}

impl ReopenSchedule {
    pub(crate) fn new(now: Instant) -> ReopenSchedule {
        ReopenSchedule {
            next: now.after(LONGEST),
            tries: 0,
        }
    }

    pub(crate) fn next(&self) -> Instant {
        self.next
    }

    /// A log could not be opened.
    pub(crate) fn failed(&mut self, now: Instant) {
        let backoff = exponential_backoff(FIRST, LONGEST, self.tries);
        self.next = self.next.min(now.after(backoff));
    }

    /// The time has come; `has_logs`: there are logs to try.
    pub(crate) fn reached(&mut self, now: Instant, has_logs: bool) {
        self.next = now.after(LONGEST);
        self.tries = if has_logs {
            self.tries.saturating_add(1)
        } else {
            0
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_double_while_a_log_fails_and_are_short_again_afterwards() {
        let mut now = Instant::default();
        let mut schedule = ReopenSchedule::new(now);
        let mut wait = |has_logs| {
            schedule.failed(now);
            let wait = schedule.next().since(now);
            now = schedule.next();
            schedule.reached(now, has_logs);
            wait.as_millis()
        };

        assert_eq!(
            [true; 7].map(&mut wait),
            [500, 1_000, 2_000, 4_000, 8_000, 16_000, 30_000]
        );
        assert_eq!([false, true].map(wait), [30_000, 500]);
    }

    #[test]
    fn another_failure_does_not_put_off_the_next_try() {
        let start = Instant::default();
        let mut schedule = ReopenSchedule::new(start);
        schedule.failed(start);
        schedule.failed(start.after(FIRST / 2));
        assert_eq!(schedule.next(), start.after(FIRST));
    }
}
