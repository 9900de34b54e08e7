//! Notices when the wall clock jumps. Pure.
//!
//! A writer compares its clock with the store's when it takes its claim, so it does that again after
//! a jump. A local directory has the same clock, and so confirms every jump.

use std::time::Duration;

use milena_types::{Instant, Timestamp};

/// A smaller step is an ordinary correction.
const JUMP_MIN_MS: i64 = 30_000;

#[derive(Default)]
pub(super) struct ClockWatch {
    last: Option<(Instant, Timestamp)>,
    jumped_ahead_at: Option<Instant>,
}

impl ClockWatch {
    /// Returns whether the wall clock has jumped since the last call.
    pub fn observe(&mut self, now: Instant, wall: Timestamp) -> bool {
        let Some((before, wall_before)) = self.last.replace((now, wall)) else {
            return false;
        };
        let jump_ms = wall.get() - wall_before.get() - now.since(before).as_millis() as i64;
        if jump_ms > JUMP_MIN_MS {
            self.jumped_ahead_at = Some(now);
        }
        jump_ms.abs() > JUMP_MIN_MS
    }

    /// For how long the clock has not jumped ahead. Only so much of an age is certain.
    pub fn steady_for(&self, now: Instant) -> Duration {
        self.jumped_ahead_at
            .map_or(Duration::MAX, |at| now.since(at))
    }
}
