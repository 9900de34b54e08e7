//! The space that the tails of a log directory have reserved (`journal/tail.rs`). When a write finds the
//! disk full, all tails end, which gives that space back, and none begins for a while.

use std::time::Duration;

use milena_probe::reachable;
use milena_runtime::{Runtime, Shared, Signal};
use milena_types::Instant;

/// For this long after a write has found no space, nothing is reserved.
const SHORT_FOR: Duration = Duration::from_secs(10);
/// The longest wait for the tails. One that cannot end in this time has a busy writer.
const WAIT_MAX: Duration = Duration::from_secs(1);

/// The tails of one log directory.
pub struct TailSpace {
    runtime: Runtime,
    state: Shared<State>,
    became_short: Signal,
    tail_ended: Signal,
}

#[derive(Default)]
struct State {
    tails: usize,
    /// Whether one has ended since a write last found no space. It may have been just after that write.
    has_ended_one: bool,
    short_until: Instant,
}

impl TailSpace {
    pub(super) fn new(runtime: &Runtime) -> TailSpace {
        TailSpace {
            runtime: runtime.clone(),
            state: runtime.shared(State::default()),
            became_short: Signal::new(),
            tail_ended: Signal::new(),
        }
    }

    pub(crate) fn note_begun(&self) {
        self.state.with_now(|state| state.tails += 1);
    }

    pub(crate) fn note_ended(&self) {
        self.state.with_now(|state| {
            state.tails -= 1;
            state.has_ended_one = true;
        });
        self.tail_ended.raise();
    }

    /// Whether a write has lately found no space.
    pub fn is_short(&self) -> bool {
        let now = self.runtime.clock.now();
        self.state.with_now(|state| now < state.short_until)
    }

    /// Waits for that. The owner of a log with a tail must then call [`crate::Log::remove_tail`].
    pub async fn until_short(&self) {
        self.became_short.until(|| self.is_short()).await;
    }

    /// Asks all tails to end, and waits for that. Returns whether it may have freed space.
    pub(crate) async fn reclaim(&self) -> bool {
        let until = self.runtime.clock.now().after(SHORT_FOR);
        let ask = |state: &mut State| {
            state.short_until = until;
            std::mem::take(&mut state.has_ended_one) || state.tails > 0
        };
        if !self.state.with(ask).await {
            return false;
        }

        reachable!("tail: a write waited for the space of others");
        self.became_short.raise();
        let have_ended = || self.state.with_now(|state| state.tails == 0);
        let ended = self.tail_ended.until(have_ended);
        let _ = self.runtime.timeout(WAIT_MAX, ended).await;
        true
    }
}
