//! Tasks and their two lanes.

use std::task::{Context, Poll};

use crate::BoxFuture;

/// The threads that run a task. The control lane is for KRaft, heartbeats and their timers. It
/// never waits for a data disk or because of client load.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Lane {
    /// Client connections, partitions and everything else whose load depends on clients.
    Data,
    /// Consensus and heartbeats.
    Control,
}

/// Starts tasks and blocking jobs.
pub trait Tasks: Send + Sync + 'static {
    /// Starts `future` on `lane`. `name` appears in messages and traces.
    fn spawn(&self, lane: Lane, name: &'static str, future: BoxFuture<'static, ()>) -> Task;
    /// Starts a task of the data lane that mostly waits for syncs. It may get a thread of its own,
    /// and then does nothing else while it syncs a single file.
    fn spawn_for_syncs(&self, name: &'static str, future: BoxFuture<'static, ()>) -> Task {
        self.spawn(Lane::Data, name, future)
    }
    /// Runs a blocking or CPU-intensive job outside the lanes.
    fn blocking(&self, job: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()>;
    /// Lets other ready tasks of the lane run first.
    fn yield_now(&self) -> BoxFuture<'static, ()> {
        let mut has_yielded = false;
        Box::pin(std::future::poll_fn(move |cx| {
            if has_yielded {
                return Poll::Ready(());
            }
            has_yielded = true;
            cx.waker().wake_by_ref();
            Poll::Pending
        }))
    }
    /// The number of CPU-intensive jobs that the machine can run at the same time.
    fn parallelism(&self) -> usize {
        1
    }
}

/// A started task. It continues if this is dropped.
pub struct Task(pub Box<dyn TaskHandle>);

/// The lane's handle on a task.
pub trait TaskHandle: Send + Sync {
    /// Ends the task at its next await. Use it only for tasks that merely wait, because a started
    /// side effect must not be dropped.
    fn abort(&self);
    /// Ready when the task has ended. False if it was aborted.
    fn poll_done(&mut self, cx: &mut Context<'_>) -> Poll<bool>;
}

impl Task {
    /// Ends the task at its next await; see [`TaskHandle::abort`].
    pub fn abort(&self) {
        self.0.abort();
    }

    /// Waits until the task has ended. Returns false if it was aborted.
    pub async fn join(mut self) -> bool {
        std::future::poll_fn(move |cx| self.0.poll_done(cx)).await
    }
}
