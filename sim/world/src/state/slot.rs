//! The place of a task's future, which its node shares with the executor and with the task's
//! handle.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::Waker;

use milena_runtime::BoxFuture;

/// A task's future, which a kill can drop.
pub(crate) struct Slot(Mutex<SlotState>);

pub(crate) struct SlotState {
    pub(crate) name: &'static str,
    pub(crate) future: Option<BoxFuture<'static, ()>>,
    /// The task ends at its next turn.
    pub(crate) aborted: bool,
    /// Ended; true if it was completed.
    pub(crate) done: Option<bool>,
    /// Wakes whoever waits for the task's end.
    pub(crate) joiner: Option<Waker>,
    /// Wakes the task itself.
    pub(crate) turn: Option<Waker>,
}

impl Slot {
    pub(crate) fn new(name: &'static str, future: BoxFuture<'static, ()>) -> Slot {
        Slot(Mutex::new(SlotState {
            name,
            future: Some(future),
            aborted: false,
            done: None,
            joiner: None,
            turn: None,
        }))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, SlotState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn finish(&self, completed: bool) {
        let mut slot = self.lock();
        slot.done.get_or_insert(completed);
        let joiner = slot.joiner.take();
        let turn = slot.turn.take();
        drop(slot);
        joiner.into_iter().chain(turn).for_each(Waker::wake);
    }

    /// Drops the future immediately, as the death of its process does. Its `Drop` has no effect,
    /// since its node is dead already, and neither has a panic there.
    pub(crate) fn destroy(&self) {
        let mut slot = self.lock();
        slot.aborted = true;
        let future = slot.future.take();
        drop(slot);
        let _ = catch_unwind(AssertUnwindSafe(|| drop(future)));
        self.finish(false);
    }
}
