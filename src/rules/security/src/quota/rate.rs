//! A rate, measured over the last samples as Kafka measures it.

use std::collections::VecDeque;
use std::time::Duration;

use milena_config::QuotaWindow;
use milena_types::Instant;

/// The longest throttle time that a response can carry.
const THROTTLE_MAX: Duration = Duration::from_millis(i32::MAX as u64);

/// The samples over which rates are measured.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Windows {
    /// The number of samples: Kafka's `quota.window.num`.
    pub count: u32,
    /// The length of a sample: Kafka's `quota.window.size.seconds`.
    pub size: Duration,
}

impl Default for Windows {
    fn default() -> Windows {
        Windows {
            count: 11,
            size: Duration::from_secs(1),
        }
    }
}

impl From<QuotaWindow> for Windows {
    fn from(configured: QuotaWindow) -> Windows {
        Windows {
            count: configured.samples,
            size: configured.size,
        }
    }
}

impl Windows {
    /// The length of all samples.
    pub(super) fn all(self) -> Duration {
        self.size.saturating_mul(self.count)
    }

    /// The shortest period over which a rate is measured. After a pause, a client may use its quota
    /// for this period at once. With a single sample Kafka takes 1 ms, in which no fetch fits.
    pub(super) fn shortest(self) -> Duration {
        self.size
            .saturating_mul(self.count.saturating_sub(1).max(1))
    }
}

#[derive(Default)]
pub(super) struct Rate {
    /// Oldest first.
    samples: VecDeque<Sample>,
    /// An amount that takes longer to pay for than the samples remember it, and since when it is
    /// owed.
    debt: Option<(f64, Instant)>,
}

struct Sample {
    start: Instant,
    last: Instant,
    amount: f64,
}

impl Rate {
    pub(super) fn record(&mut self, windows: Windows, amount: f64, now: Instant) {
        self.expire(windows, now);
        match self.samples.back_mut() {
            Some(sample) if now.since(sample.start) < windows.size => {
                sample.last = now;
                sample.amount += amount;
            }
            _ => self.samples.push_back(Sample {
                start: now,
                last: now,
                amount,
            }),
        }
    }

    pub(super) fn owe(&mut self, amount: f64, now: Instant) {
        self.debt = Some((amount, now));
    }

    /// How long it still takes to pay the debt at `limit` per second.
    pub(super) fn owed(&mut self, limit: f64, now: Instant) -> Duration {
        let Some((amount, since)) = self.debt else {
            return Duration::ZERO;
        };

        let seconds = amount / limit - now.since(since).as_secs_f64();
        if seconds <= 0.0 {
            self.debt = None;
        }
        throttle_time(seconds)
    }

    /// How long the client must pause so that its rate, with `more` added, falls to `limit` per
    /// second.
    pub(super) fn excess(
        &mut self,
        windows: Windows,
        limit: f64,
        more: f64,
        now: Instant,
    ) -> Duration {
        self.expire(windows, now);
        let recorded: f64 = self.samples.iter().map(|sample| sample.amount).sum();
        let amount = more + recorded;

        let mut period = match self.samples.front() {
            Some(oldest) => now.since(oldest.start),
            None => Duration::ZERO,
        };
        if period < windows.shortest() {
            // Whole samples are added, so the period still grows with the current one.
            let started = period.as_secs_f64() % windows.size.as_secs_f64();
            period = windows.shortest().saturating_add(throttle_time(started));
        }

        throttle_time(amount / limit - period.as_secs_f64())
    }

    fn expire(&mut self, windows: Windows, now: Instant) {
        while let Some(oldest) = self.samples.front()
            && now.since(oldest.last) >= windows.all()
        {
            self.samples.pop_front();
        }
    }
}

/// `seconds` in whole milliseconds, within the range of a response.
pub(super) fn throttle_time(seconds: f64) -> Duration {
    // The cast saturates, and gives 0 for what is negative or not a number.
    Duration::from_millis((seconds * 1000.0).round() as u64).min(THROTTLE_MAX)
}
