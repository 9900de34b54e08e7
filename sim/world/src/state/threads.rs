//! The threads of a process that are blocked.
//!
//! A lane counts as one thread. The real data lane has several, but the one that blocks may be the
//! one that watches the sockets and timers of all.

use std::task::Waker;

use milena_runtime::Lane;

/// What runs a task.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Thread {
    Lane(Lane),
    /// The own thread of the task with this number.
    Own(u64),
}

/// What a thread waits for.
#[derive(PartialEq, Eq)]
pub(crate) enum Cause {
    /// The stalled disk with this path.
    Disk(String),
    /// A fault that has blocked this lane.
    Fault(Lane),
}

#[derive(Default)]
pub(crate) struct BlockedThreads {
    blocked: Vec<(Thread, Cause)>,
    /// The tasks that have missed a turn, or an event of a socket.
    parked: Vec<Waker>,
}

impl BlockedThreads {
    pub(crate) fn block(&mut self, thread: Thread, cause: Cause) {
        let entry = (thread, cause);
        if !self.blocked.contains(&entry) {
            self.blocked.push(entry);
        }
    }

    /// Whether `thread` is blocked. If so, `waker` is woken when that may have changed.
    pub(crate) fn must_wait(&mut self, thread: Thread, waker: &Waker) -> bool {
        let is_blocked = self.blocked.iter().any(|(known, _)| *known == thread);
        if is_blocked {
            self.parked.push(waker.clone());
        }
        is_blocked
    }

    pub(crate) fn release(&mut self, cause: &Cause) {
        self.blocked.retain(|(_, known)| known != cause);
        self.parked.drain(..).for_each(Waker::wake);
    }

    pub(crate) fn release_all(&mut self) {
        self.blocked.clear();
        self.parked.drain(..).for_each(Waker::wake);
    }
}
