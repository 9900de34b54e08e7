//! Lets a backup delay the commits of transactions for a moment, so that it finds none half done.
//!
//! No commit waits for longer than [`HOLD_MAX`]. One that passes breaks every hold, and the backup
//! learns of that at the end. So a slow or dead backup loses a checkpoint, and stops nobody.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_runtime::{Runtime, Shared, Signal};
use milena_types::Instant;

pub(crate) const HOLD_MAX: Duration = Duration::from_secs(2);

/// Beyond this number of holds, the older ones are broken.
const HOLDS_MAX: usize = 100;

pub(crate) struct CommitGate {
    runtime: Runtime,
    state: Shared<State>,
    released: Signal,
}

#[derive(Default)]
struct State {
    /// The unbroken holds, each with the time until which commits wait for it.
    holds: BTreeMap<u64, Instant>,
    /// The number of commits that have passed, and have no answer yet.
    undecided: usize,
}

/// A commit that has passed. It is dropped with the coordinator's answer.
pub(crate) struct Passed(Shared<State>);

impl CommitGate {
    pub(crate) fn new(runtime: &Runtime) -> CommitGate {
        CommitGate {
            runtime: runtime.clone(),
            state: runtime.shared(State::default()),
            released: Signal::new(),
        }
    }

    /// Waits until a commit may go to its coordinator.
    pub(crate) async fn pass(&self) -> Passed {
        let now = self.runtime.clock.now();
        let held_until = || {
            let latest = self
                .state
                .with_now(|state| state.holds.values().max().copied());
            latest.filter(|until| *until > now)
        };
        if let Some(until) = held_until() {
            let released = self.released.until(|| held_until().is_none());
            let _ = self.runtime.timeout(until.since(now), released).await;
        }

        self.state.with_now(|state| {
            state.holds.clear();
            state.undecided += 1;
        });
        Passed(self.state.clone())
    }

    pub(crate) fn hold(&self, id: u64) {
        let until = self.runtime.clock.now().after(HOLD_MAX);
        self.state.with_now(|state| {
            if state.holds.len() >= HOLDS_MAX {
                state.holds.clear();
            }
            state.holds.insert(id, until);
        });
    }

    /// Returns whether no commit has passed since the hold began.
    pub(crate) fn release(&self, id: u64) -> bool {
        let held = self.state.with_now(|state| state.holds.remove(&id));
        self.released.raise();
        held.is_some()
    }

    pub(crate) fn has_undecided(&self) -> bool {
        self.state.with_now(|state| state.undecided > 0)
    }
}

impl Drop for Passed {
    fn drop(&mut self) {
        self.0.with_now(|state| state.undecided -= 1);
    }
}
