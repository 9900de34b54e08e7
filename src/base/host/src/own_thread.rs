//! Tasks of the data lane that have a thread of their own, and may therefore block it
//! (`docs/internals/decisions/0035-a-thread-for-commits.md`).

use std::cell::{Cell, RefCell};
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};
use std::time::Instant;

use milena_runtime::sync::oneshot;
use milena_runtime::{BoxFuture, select};
use tokio::runtime::Handle;

thread_local! {
    static IS_OWNED: Cell<bool> = const { Cell::new(false) };
    /// The timers that wait on this thread. A timer that was dropped wakes nobody.
    static TIMERS: RefCell<Vec<Weak<Timer>>> = const { RefCell::new(Vec::new()) };
}

struct Timer {
    deadline: Instant,
    waker: Waker,
}

/// Whether the calling task is the only one on its thread.
pub(crate) fn may_block() -> bool {
    IS_OWNED.get()
}

/// Runs `task` on a new thread. If this future is dropped, so is `task`, when it next waits.
pub(crate) async fn run(name: &'static str, task: BoxFuture<'static, ()>) {
    let (mut finished, has_finished) = oneshot::channel();
    let lane = Handle::current();
    let work = move || {
        IS_OWNED.set(true);
        let _lane = lane.enter();
        block_on(async {
            select! {
                () = finished.closed() => {}
                () = task => {}
            }
        });
        let _ = finished.send(());
    };

    let started = thread::Builder::new().name(name.to_owned()).spawn(work);
    started.expect("the system has no thread for a task");
    has_finished.await.expect("a task has panicked");
}

/// Waits for `deadline` in a task with its own thread. The lane's timers count in milliseconds,
/// which is longer than a sync on a fast disk.
pub(crate) async fn sleep_until(deadline: Instant) {
    let mut waiting = None;
    std::future::poll_fn(|context| {
        if Instant::now() >= deadline || !may_block() {
            return Poll::Ready(());
        }

        let waker = context.waker().clone();
        let timer = waiting.insert(Arc::new(Timer { deadline, waker }));
        TIMERS.with_borrow_mut(|timers| timers.push(Arc::downgrade(timer)));
        Poll::Pending
    })
    .await;

    // The future was handed to a task of a lane, where nothing looks at `TIMERS`.
    if !may_block() {
        tokio::time::sleep_until(deadline.into()).await;
    }
}

/// Wakes the timers that are due, and returns the earliest deadline of the others.
fn fire_timers() -> Option<Instant> {
    let now = Instant::now();
    TIMERS.with_borrow_mut(|timers| {
        timers.retain(|timer| match timer.upgrade() {
            Some(timer) if timer.deadline <= now => {
                timer.waker.wake_by_ref();
                false
            }
            Some(_) => true,
            None => false,
        });

        let waiting = timers.iter().filter_map(Weak::upgrade);
        waiting.map(|timer| timer.deadline).min()
    })
}

fn block_on(task: impl Future<Output = ()>) {
    let waker = Waker::from(Arc::new(Unpark(thread::current())));
    let mut context = Context::from_waker(&waker);
    let mut task = pin!(task);

    while task.as_mut().poll(&mut context).is_pending() {
        match fire_timers() {
            Some(at) => thread::park_timeout(at.saturating_duration_since(Instant::now())),
            None => thread::park(),
        }
    }
}

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::time::Duration;

    use milena_runtime::Lane;

    use super::*;
    use crate::{Host, HostOptions};

    /// Only a test that fails waits this long.
    const LIMIT: Duration = Duration::from_secs(20);

    #[test]
    fn the_earliest_of_several_timers_wakes_the_thread() {
        let host = Host::new(HostOptions::default()).unwrap();
        let runtime = host.runtime();
        let (report, reports) = mpsc::channel();

        let task = async move {
            let short = runtime.sleep(Duration::from_millis(10));
            let _ = report.send(runtime.timeout(LIMIT * 2, short).await.is_ok());
        };
        host.runtime()
            .tasks
            .spawn_for_syncs("alone", Box::pin(task));
        assert_eq!(reports.recv_timeout(LIMIT), Ok(true));
    }

    #[test]
    fn a_timer_wakes_the_waker_that_polled_it() {
        struct Report(mpsc::Sender<()>);

        impl Wake for Report {
            fn wake(self: Arc<Self>) {
                let _ = self.0.send(());
            }
        }

        let host = Host::new(HostOptions::default()).unwrap();
        let (report, reports) = mpsc::channel();
        let waker = Waker::from(Arc::new(Report(report)));

        // Like a set of futures, the task does not poll the timer again before the waker is woken.
        let task = async move {
            loop {
                let mut timer = pin!(sleep_until(Instant::now() + Duration::from_millis(10)));
                let polled = timer.as_mut().poll(&mut Context::from_waker(&waker));
                if polled.is_pending() {
                    std::future::pending::<()>().await;
                }
            }
        };
        host.runtime()
            .tasks
            .spawn_for_syncs("alone", Box::pin(task));
        assert_eq!(reports.recv_timeout(LIMIT), Ok(()));
    }

    #[test]
    fn a_blocked_task_leaves_the_only_worker_free_and_ends_with_its_host() {
        let data_threads = Some(1);
        let host = Host::new(HostOptions { data_threads }).unwrap();
        let runtime = host.runtime();
        let (report, reports) = mpsc::channel();

        let task = async move {
            let (answer, answered) = mpsc::channel();
            runtime.spawn(Lane::Data, "other", async move {
                let _ = answer.send(may_block());
            });

            let _ = report.send((may_block(), answered.recv_timeout(LIMIT)));
            std::future::pending().await
        };
        host.runtime()
            .tasks
            .spawn_for_syncs("alone", Box::pin(task));
        assert_eq!(reports.recv().unwrap(), (true, Ok(false)));

        drop(host);
        let ended = reports.recv_timeout(LIMIT);
        assert_eq!(ended, Err(mpsc::RecvTimeoutError::Disconnected));
    }
}
