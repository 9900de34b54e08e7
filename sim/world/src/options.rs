//! The options of a run.

use std::time::Duration;

use crate::entropy::Ratio;

/// The size of the window: bytes that were sent and not read yet. A writer waits when it is full.
pub const WINDOW: u32 = 64 << 10;

/// Options of a run.
#[derive(Clone, Debug)]
pub struct Options {
    /// The root of all randomness.
    pub seed: u64,
    /// The run fails after this much virtual time.
    pub limit: Duration,
    /// The run fails after this many polls, since a task must be in a loop.
    pub polls_max: u64,
    /// Whether to keep the list of events. The hash is the same either way.
    pub record: bool,
    /// Whether `buggify!` sites may fire.
    pub buggify: bool,
    /// How often a task yields before it enters shared state.
    pub interleave: Ratio,
    /// The longest time for which such a task is sometimes preempted instead, so that disks and the
    /// network go on.
    pub preempt: Duration,
    /// How many unread bytes a connection holds in each direction.
    pub window_bytes: u32,
}

impl Options {
    /// The defaults: no list of events, `buggify!` on, a yield before every fourth entry.
    pub fn new(seed: u64, limit: Duration) -> Options {
        Options {
            seed,
            limit,
            polls_max: 100_000_000,
            record: false,
            buggify: true,
            interleave: Ratio::new(1, 4),
            preempt: Duration::ZERO,
            window_bytes: WINDOW,
        }
    }

    /// The same with a list of events.
    pub fn recorded(self) -> Options {
        Options {
            record: true,
            ..self
        }
    }
}
