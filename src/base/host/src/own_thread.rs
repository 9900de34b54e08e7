//! Tasks of the data lane that have a thread of their own, and may therefore block it
//! (`docs/internals/decisions/0035-a-thread-for-commits.md`).

use std::cell::Cell;
use std::thread;

use milena_runtime::sync::oneshot;
use milena_runtime::{BoxFuture, select};
use tokio::runtime::Handle;

thread_local! {
    static IS_OWNED: Cell<bool> = const { Cell::new(false) };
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
        lane.block_on(async {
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
