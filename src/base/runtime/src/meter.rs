//! Measures whether calls make progress. A disk meters its own calls, so that no user of it can be
//! forgotten, and no wait for a thread counts against it.

use std::sync::Arc;
use std::time::Duration;

use milena_types::Instant;

use crate::Shared;

/// A shorter call has kept nobody waiting.
const LONG_CALL: Duration = Duration::from_millis(200);

/// The calls of one disk. Each kind can hang while the others go on.
#[derive(Clone)]
pub struct DiskWork {
    /// The reads that the page cache could not serve.
    pub reads: Meter,
    /// The writes.
    pub writes: Meter,
    /// The syncs.
    pub syncs: Meter,
}

/// The calls of one kind. Clones share them.
#[derive(Clone)]
pub struct Meter {
    now: Arc<dyn Fn() -> Instant + Send + Sync>,
    state: Shared<State>,
}

/// What has happened since the previous reading.
#[derive(Clone, Copy, Default, Debug)]
pub struct Reading {
    /// The bytes that were counted.
    pub bytes: u64,
    /// The number of calls that have ended.
    pub calls: u64,
    /// The time of the fastest of them.
    pub fastest: Option<Duration>,
    /// For how long the long ones among them ran without the end of any other call.
    pub waited: Duration,
    /// The longest of those waits.
    pub longest_wait: Duration,
    /// For how long calls have been running by now without the end of any.
    pub stalled: Duration,
}

/// A call, which ends when this is dropped.
#[must_use]
pub struct MeteredCall {
    meter: Meter,
    began: Instant,
}

#[derive(Default)]
struct State {
    reading: Reading,
    running: usize,
    /// When a call last ended, or began with no other running.
    progress_at: Instant,
}

impl DiskWork {
    /// With the time of `now`.
    pub fn new(now: impl Fn() -> Instant + Clone + Send + Sync + 'static) -> DiskWork {
        DiskWork {
            reads: Meter::new(now.clone()),
            writes: Meter::new(now.clone()),
            syncs: Meter::new(now),
        }
    }
}

impl Meter {
    /// With the time of `now`.
    pub fn new(now: impl Fn() -> Instant + Send + Sync + 'static) -> Meter {
        Meter {
            now: Arc::new(now),
            state: Shared::new(State::default(), None),
        }
    }

    /// Begins a call that hands over `bytes`.
    pub fn begin(&self, bytes: usize) -> MeteredCall {
        let began = (self.now)();
        self.state.with_now(|state| {
            if state.running == 0 {
                state.progress_at = began;
            }
            state.running += 1;
            state.reading.bytes += bytes as u64;
        });

        let meter = self.clone();
        MeteredCall { meter, began }
    }

    /// Counts the `bytes` that a call has returned.
    pub fn count(&self, bytes: usize) {
        self.state
            .with_now(|state| state.reading.bytes += bytes as u64);
    }

    /// When a call last ended, or began with no other running.
    pub fn last_progress(&self) -> Instant {
        self.state.with_now(|state| state.progress_at)
    }

    /// Returns a reading, and begins the next one.
    pub fn take(&self) -> Reading {
        let now = (self.now)();
        self.state.with_now(|state| {
            if state.running > 0 {
                state.reading.stalled = now.since(state.progress_at);
            }
            std::mem::take(&mut state.reading)
        })
    }
}

impl Drop for MeteredCall {
    fn drop(&mut self) {
        let now = (self.meter.now)();
        let took = now.since(self.began);

        self.meter.state.with_now(|state| {
            let reading = &mut state.reading;
            reading.calls += 1;
            reading.fastest = Some(reading.fastest.unwrap_or(took).min(took));
            if took >= LONG_CALL {
                let wait = now.since(state.progress_at).min(took);
                reading.waited += wait;
                reading.longest_wait = reading.longest_wait.max(wait);
            }

            state.running -= 1;
            state.progress_at = now;
        });
    }
}
