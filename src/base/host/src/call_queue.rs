//! System calls that usually take microseconds, but that a sick disk can block for ever, such as a
//! write to the page cache. A worker never makes them. Waking a thread costs more than such a call,
//! so a few threads take them from a queue, and go on while there are more.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use milena_runtime::sync::oneshot;
use tokio::runtime::Handle;

use crate::locked;

type Call = Box<dyn FnOnce() + Send>;

/// The calls of one kind on one disk. Clones share them.
#[derive(Clone)]
pub(crate) struct CallQueue {
    state: Arc<Mutex<State>>,
    threads_max: usize,
}

#[derive(Default)]
struct State {
    calls: VecDeque<Call>,
    /// The threads that will look at `calls` again.
    threads: usize,
}

impl CallQueue {
    pub(crate) fn new(threads_max: usize) -> CallQueue {
        CallQueue {
            state: Arc::default(),
            threads_max,
        }
    }

    /// Makes `call` and returns its result. It completes even if the caller is dropped.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        call: impl FnOnce() -> T + Send + 'static,
    ) -> T {
        let (sender, result) = oneshot::channel();
        self.start(move || drop(sender.send(call())));
        result.await.expect("a system call does not panic")
    }

    /// Makes `call` soon. A thread that belongs to no lane makes it itself.
    pub(crate) fn start(&self, call: impl FnOnce() + Send + 'static) {
        let Ok(lane) = Handle::try_current() else {
            return call();
        };

        let mut state = locked(&self.state);
        state.calls.push_back(Box::new(call));
        if state.threads == self.threads_max {
            return;
        }
        state.threads += 1;
        drop(state);

        let queue = self.clone();
        lane.spawn_blocking(move || {
            while let Some(call) = queue.next_or_leave() {
                call();
            }
        });
    }

    /// Makes the calls that wait, on this thread. Blocks.
    pub(crate) fn catch_up(&self) {
        let calls = std::mem::take(&mut locked(&self.state).calls);
        for call in calls {
            call();
        }
    }

    /// A thread leaves in the step in which it finds nothing, so that the next call starts another.
    fn next_or_leave(&self) -> Option<Call> {
        let mut state = locked(&self.state);
        let call = state.calls.pop_front();
        if call.is_none() {
            state.threads -= 1;
        }
        call
    }
}
