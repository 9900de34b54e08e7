//! A rate limit in bytes per second. A caller may charge any number of bytes at once, and then
//! waits until they are paid off at this rate. No clock and no waiting here.

use std::time::Duration;

use milena_types::Instant;

/// The maximum wait for one call of `charge`, in seconds. At 0 bytes per second it would be
/// infinite.
const SECONDS_MAX: f64 = 1e6;

/// A rate limit in bytes per second.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    bytes_per_second: f64,
    /// When all charged bytes are paid off.
    paid_at: Instant,
}

impl Budget {
    /// Creates a budget without debt. An infinite or negative `bytes_per_second` means no limit.
    pub fn new(bytes_per_second: f64, now: Instant) -> Budget {
        Budget {
            bytes_per_second,
            paid_at: now,
        }
    }

    /// Charges `bytes` at `now` and returns how long to wait.
    pub fn charge(&mut self, now: Instant, bytes: u64) -> Duration {
        let span = bytes as f64 / self.bytes_per_second;
        // at such a high rate the wait would be less than a nanosecond
        if self.bytes_per_second >= 0.0 && span >= 1e-9 {
            let span = Duration::from_secs_f64(span.min(SECONDS_MAX));
            self.paid_at = self.paid_at.max(now).after(span);
        }
        self.wait(now)
    }

    /// How long to wait until the debt is paid off. A budget of 0 bytes per second always has debt.
    pub fn wait(&self, now: Instant) -> Duration {
        if self.bytes_per_second == 0.0 {
            return Duration::from_secs(1);
        }
        self.paid_at.since(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn charged_bytes_are_paid_off_at_the_rate() {
        let start = Instant(0);
        let mut budget = Budget::new(100.0, start);
        assert_eq!(budget.wait(start), Duration::ZERO);
        assert_eq!(budget.charge(start, 250), SECOND * 5 / 2);
        assert_eq!(budget.wait(start.after(SECOND * 2)), SECOND / 2);
        assert_eq!(
            budget.wait(start.after(SECOND * 9)),
            Duration::ZERO,
            "unused budget does not accumulate"
        );
        assert_eq!(budget.charge(start.after(SECOND * 9), 100), SECOND);
    }

    #[test]
    fn no_limit_never_waits_and_a_limit_of_zero_always_does() {
        let start = Instant(0);
        for none in [f64::INFINITY, -1.0] {
            assert_eq!(
                Budget::new(none, start).charge(start, 1 << 40),
                Duration::ZERO,
                "{none}"
            );
        }

        let mut nothing = Budget::new(0.0, start);
        assert!(nothing.wait(start) > Duration::ZERO);
        assert!(nothing.charge(start, 1) > Duration::ZERO);
    }
}
