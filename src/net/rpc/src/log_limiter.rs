//! Limits the number of log lines about clients, so that a misbehaving client cannot flood the log.

use std::time::Duration;

use milena_runtime::{Runtime, Shared};
use milena_types::Instant;

/// The time in which only a few lines are logged. The next line has the number of suppressed ones.
const INTERVAL: Duration = Duration::from_secs(10);

/// Decides whether a line is logged. Clones share the limit.
#[derive(Clone)]
pub(crate) struct LogLimiter {
    runtime: Runtime,
    lines: u32,
    state: Shared<State>,
}

#[derive(Default)]
struct State {
    /// The start of the current interval, and the number of lines in it.
    interval: Option<(Instant, u32)>,
    suppressed: u64,
}

impl LogLimiter {
    /// Allows one line in each interval.
    pub(crate) fn new(runtime: &Runtime) -> LogLimiter {
        LogLimiter::with_lines(runtime, 1)
    }

    /// Allows `lines` lines in each interval.
    pub(crate) fn with_lines(runtime: &Runtime, lines: u32) -> LogLimiter {
        LogLimiter {
            runtime: runtime.clone(),
            lines,
            state: runtime.shared(State::default()),
        }
    }

    /// Calls `log` with the number of suppressed lines, or suppresses this one.
    pub(crate) async fn log(&self, log: impl FnOnce(u64)) {
        let now = self.runtime.clock.now();
        let admitted = self.state.with(|state| state.admit(now, self.lines)).await;
        if let Some(suppressed) = admitted {
            log(suppressed);
        }
    }
}

impl State {
    /// Counts a line. If it may be logged, returns how many were suppressed before it.
    fn admit(&mut self, now: Instant, lines_max: u32) -> Option<u64> {
        let (start, logged) = match self.interval {
            Some((start, logged)) if now.since(start) < INTERVAL => (start, logged),
            _ => (now, 0),
        };
        if logged >= lines_max {
            self.suppressed += 1;
            return None;
        }

        self.interval = Some((start, logged + 1));
        Some(std::mem::take(&mut self.suppressed))
    }
}
