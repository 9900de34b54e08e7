//! Decides whether writes to a disk may run on the calling worker. Usually a write only goes to the
//! page cache and takes microseconds, while a switch to another thread costs about 14 µs. But the
//! kernel blocks writers when there is too much dirty data or its journal is busy, and then the
//! worker cannot do anything else.
//!
//! Writes run on the worker until one takes longer than `STALL`. Then all writes to that disk run
//! as blocking jobs, for a time that grows with the stall. A short stall must not count for long:
//! on busy cores it mostly means that the thread was preempted, and more switches make that worse.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// A write that takes longer than this counts as a stall.
const STALL: Duration = Duration::from_millis(5);
/// After a stall, writes run off the workers for this many times its length.
const AVOID_FACTOR: u32 = 10;
/// The longest time for which they do.
const AVOID_MAX: Duration = Duration::from_secs(2);

/// The recent stalls of one disk.
pub(crate) struct Stalls {
    origin: Instant,
    /// Nanoseconds since `origin`. The ordering is relaxed, because a late update only causes one
    /// more write on a worker.
    off_workers_until: AtomicU64,
}

impl Stalls {
    pub(crate) fn new() -> Stalls {
        Stalls {
            origin: Instant::now(),
            off_workers_until: AtomicU64::new(0),
        }
    }

    /// Whether a write that starts at `now` should run off the workers.
    pub(crate) fn expected(&self, now: Instant) -> bool {
        self.since_origin(now) < self.off_workers_until.load(Ordering::Relaxed)
    }

    /// Records the duration of a write.
    pub(crate) fn note(&self, began: Instant, ended: Instant) {
        let took = ended.saturating_duration_since(began);
        if took > STALL {
            let avoid_for = took.saturating_mul(AVOID_FACTOR).min(AVOID_MAX);
            self.off_workers_until
                .fetch_max(self.since_origin(ended + avoid_for), Ordering::Relaxed);
        }
    }

    fn since_origin(&self, at: Instant) -> u64 {
        u64::try_from(at.saturating_duration_since(self.origin).as_nanos()).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_run_off_the_workers_for_some_time_after_a_stall() {
        let stalls = Stalls::new();
        let start = stalls.origin;
        assert!(!stalls.expected(start));

        stalls.note(start, start + STALL);
        assert!(
            !stalls.expected(start + STALL),
            "exactly the limit is not a stall"
        );

        let ended = start + STALL * 3;
        let until = ended + STALL * 3 * AVOID_FACTOR;
        stalls.note(start, ended);
        assert!(stalls.expected(ended));
        assert!(stalls.expected(until - Duration::from_nanos(1)));
        assert!(!stalls.expected(until));

        stalls.note(until - STALL * 3, until - STALL);
        assert!(stalls.expected(until), "a later stall extends the period");
        stalls.note(start, ended);
        assert!(
            stalls.expected(until),
            "an earlier stall does not shorten it"
        );
    }

    #[test]
    fn a_long_stall_is_forgotten_after_a_limited_time() {
        let stalls = Stalls::new();
        let ended = stalls.origin + Duration::from_secs(60);
        stalls.note(stalls.origin, ended);
        assert!(stalls.expected(ended + AVOID_MAX / 2));
        assert!(!stalls.expected(ended + AVOID_MAX));
    }
}
