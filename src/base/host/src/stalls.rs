//! Decides whether writes to a disk may run on the calling worker. Usually a write only goes to the
//! page cache and takes microseconds, while a switch to another thread costs about 14 µs. But the
//! kernel blocks writers when there is too much dirty data or its journal is busy, and then the
//! worker cannot do anything else.
//!
//! Writes run on the worker until one stalls. Then all writes to that disk run as blocking jobs, for
//! a time that grows with the stall.
//!
//! A write also takes long if its thread is preempted, and on busy cores more switches would make
//! that worse. So it has stalled only if its thread has slept. That takes a system call before the
//! write, which is made only for a while after a slow one. Where the system does not count sleeps,
//! every further slow write in that time is a stall.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use crate::system;

/// A write that takes longer than this is slow.
const SLOW: Duration = Duration::from_millis(5);
/// After a stall, writes run off the workers for this many times its length.
const AVOID_FACTOR: u32 = 10;
/// The longest time for which they do.
const AVOID_MAX: Duration = Duration::from_secs(2);
/// After a slow write, the sleeps of writers are counted for this many times its length. Stalls that
/// lie further apart take too little of the workers' time to matter.
const SUSPECT_FACTOR: u32 = 100;
/// The longest time for which they are.
const SUSPECT_MAX: Duration = Duration::from_secs(10);

/// The recent stalls of one disk. Times are nanoseconds since `origin`. The ordering is relaxed,
/// because a late update only causes one more write on a worker.
pub(crate) struct Stalls {
    origin: Instant,
    suspect_until: AtomicU64,
    off_workers_until: AtomicU64,
}

impl Stalls {
    pub(crate) fn new() -> Stalls {
        Stalls {
            origin: Instant::now(),
            suspect_until: AtomicU64::new(0),
            off_workers_until: AtomicU64::new(0),
        }
    }

    /// Whether a write that starts at `now` should run off the workers.
    pub(crate) fn expected(&self, now: Instant) -> bool {
        self.since_origin(now) < self.off_workers_until.load(Ordering::Relaxed)
    }

    /// Runs `write`, which starts at `began`, and notes whether it has stalled.
    pub(crate) fn observe<T>(&self, began: Instant, write: impl FnOnce() -> T) -> T {
        let is_suspect = self.since_origin(began) < self.suspect_until.load(Ordering::Relaxed);
        let sleeps = || system::current().sleeps_of_thread();
        let sleeps_before = if is_suspect { sleeps() } else { None };

        let written = write();

        let ended = Instant::now();
        let took = ended.saturating_duration_since(began);
        if took > SLOW {
            let suspect_for = took.saturating_mul(SUSPECT_FACTOR).min(SUSPECT_MAX);
            let until = self.since_origin(ended + suspect_for);
            self.suspect_until.fetch_max(until, Ordering::Relaxed);

            if is_suspect && (sleeps_before.is_none() || sleeps() != sleeps_before) {
                self.note_stall(began, ended);
            }
        }

        written
    }

    /// Keeps writes off the workers after a stall.
    pub(crate) fn note_stall(&self, began: Instant, ended: Instant) {
        let took = ended.saturating_duration_since(began);
        let avoid_for = took.saturating_mul(AVOID_FACTOR).min(AVOID_MAX);
        let until = self.since_origin(ended + avoid_for);
        self.off_workers_until.fetch_max(until, Ordering::Relaxed);
    }

    fn since_origin(&self, at: Instant) -> u64 {
        u64::try_from(at.saturating_duration_since(self.origin).as_nanos()).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_write_is_a_stall_only_if_its_thread_has_slept() {
        let stalls = Stalls::new();
        let sleep = || std::thread::sleep(SLOW * 2);
        stalls.observe(Instant::now(), sleep);
        assert!(!stalls.expected(stalls.origin), "no sleeps were counted");

        // To the write, a start in the past looks like a preemption.
        stalls.observe(stalls.origin, || ());
        let counts_sleeps = system::current().sleeps_of_thread().is_some();
        assert_eq!(stalls.expected(stalls.origin), !counts_sleeps);

        let began = Instant::now();
        stalls.observe(began, sleep);
        assert!(stalls.expected(began));
    }

    #[test]
    fn writes_run_off_the_workers_for_some_time_after_a_stall() {
        let stalls = Stalls::new();
        let start = stalls.origin;
        assert!(!stalls.expected(start));

        let ended = start + SLOW * 3;
        let until = ended + SLOW * 3 * AVOID_FACTOR;
        stalls.note_stall(start, ended);
        assert!(stalls.expected(ended));
        assert!(stalls.expected(until - Duration::from_nanos(1)));
        assert!(!stalls.expected(until));

        stalls.note_stall(until - SLOW * 3, until - SLOW);
        assert!(stalls.expected(until), "a later stall extends the period");
        stalls.note_stall(start, ended);
        assert!(
            stalls.expected(until),
            "an earlier stall does not shorten it"
        );
    }

    #[test]
    fn a_long_stall_is_forgotten_after_a_limited_time() {
        let stalls = Stalls::new();
        let ended = stalls.origin + Duration::from_secs(60);
        stalls.note_stall(stalls.origin, ended);
        assert!(stalls.expected(ended + AVOID_MAX / 2));
        assert!(!stalls.expected(ended + AVOID_MAX));
    }
}
