//! Lets a backup delay the commits of transactions for a moment, so that it finds none half done.
//! [`Holds`] has the rules.

use milena_mirror_rules::hold::Holds;
use milena_runtime::{Runtime, Shared, Signal};

pub(crate) struct CommitGate {
    runtime: Runtime,
    holds: Shared<Holds>,
    released: Signal,
}

/// A commit that has passed. It is dropped with the coordinator's answer.
pub(crate) struct Passed(Shared<Holds>);

impl CommitGate {
    pub(crate) fn new(runtime: &Runtime) -> CommitGate {
        CommitGate {
            runtime: runtime.clone(),
            holds: runtime.shared(Holds::default()),
            released: Signal::new(),
        }
    }

    /// Waits until a commit may go to its coordinator.
    pub(crate) async fn pass(&self) -> Passed {
        let arrived = self.runtime.clock.now();
        let held_until = || self.holds.with_now(|holds| holds.held_until(arrived));

        let mut has_timed_out = false;
        if let Some(until) = held_until() {
            let released = self.released.until(|| held_until().is_none());
            let _ = self.runtime.timeout(until.since(arrived), released).await;
            has_timed_out = self.runtime.clock.now() >= until;
        }

        let now = self.runtime.clock.now();
        self.holds
            .with(|holds| holds.pass(has_timed_out, now))
            .await;
        Passed(self.holds.clone())
    }

    /// Returns whether the hold has begun.
    pub(crate) fn hold(&self, id: u64) -> bool {
        let now = self.runtime.clock.now();
        self.holds.with_now(|holds| holds.begin(id, now))
    }

    /// Returns whether no commit has passed since the hold began.
    pub(crate) fn release(&self, id: u64) -> bool {
        let was_unbroken = self.holds.with_now(|holds| holds.end(id));
        self.released.raise();
        was_unbroken
    }

    pub(crate) fn has_undecided(&self) -> bool {
        self.holds.with_now(|holds| holds.has_undecided())
    }
}

impl Drop for Passed {
    fn drop(&mut self) {
        self.0.with_now(Holds::decided);
    }
}
