//! Lets a worker of the data lane run a short sync itself
//! (`docs/internals/decisions/0035-quick-syncs-on-a-worker.md`). As a blocking job, a sync wakes
//! one thread when it begins and another when it ends, and the reply waits for both.
//!
//! A worker that syncs can do nothing else, and any sync may hang. So at most one worker syncs,
//! only while another one is idle, and only after the tasks in its queue have run. A task on the
//! control lane wakes an idle worker if the sync takes long.

use std::cell::OnceCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use milena_runtime::sync::Notify;
use tokio::runtime::{Builder, Handle};

/// A sync is expected to be quick if the previous one of its file took at most this long.
pub(crate) const QUICK: Duration = Duration::from_micros(500);
/// After this time, an idle worker is woken to watch the sockets and timers.
const PATIENCE: Duration = Duration::from_millis(4);

thread_local! {
    /// Set on the threads of a host's data lane.
    static LANE: OnceCell<Arc<QuickSyncs>> = const { OnceCell::new() };
}

/// The quick syncs of one data lane.
#[derive(Default)]
pub(crate) struct QuickSyncs {
    idle_workers: AtomicUsize,
    is_running: AtomicBool,
    begun: Notify,
}

/// Runs `sync` on the calling worker. `None` if it has not run, because the lane cannot spare the
/// worker, or because the caller is not on a data lane.
pub(crate) async fn try_run<T>(sync: impl FnOnce() -> T) -> Option<T> {
    let lane = LANE.with(|lane| lane.get().cloned())?;
    if !lane.can_spare_worker() {
        return None;
    }

    // No other worker can steal the task that this one has woken last. If that is a connection with
    // a reply from the previous sync, the reply would wait for this sync too.
    tokio::task::yield_now().await;
    if !lane.can_spare_worker() || lane.is_running.swap(true, Ordering::SeqCst) {
        return None;
    }

    lane.begun.notify_one();
    let result = sync();
    lane.is_running.store(false, Ordering::SeqCst);
    Some(result)
}

impl QuickSyncs {
    /// Allows quick syncs on the workers that `lane` will start. [`QuickSyncs::watch`] must run.
    pub(crate) fn allow_on(lane: &mut Builder) -> Arc<QuickSyncs> {
        let syncs = Arc::new(QuickSyncs::default());

        let on_start = syncs.clone();
        lane.on_thread_start(move || {
            LANE.with(|lane| {
                lane.get_or_init(|| on_start.clone());
            });
        });

        let on_park = syncs.clone();
        lane.on_thread_park(move || {
            on_park.idle_workers.fetch_add(1, Ordering::Relaxed);
        });

        let on_unpark = syncs.clone();
        lane.on_thread_unpark(move || {
            on_unpark.idle_workers.fetch_sub(1, Ordering::Relaxed);
        });

        syncs
    }

    /// Keeps `lane` serving while a sync hangs. It must run on another lane, and never ends.
    ///
    /// One idle worker waits for the sockets and timers of the whole lane, and the others sleep
    /// until there is a task for them. If that worker has left its post and now syncs, nothing
    /// would ever wake them. An empty task does, and the worker that runs it takes over the post.
    pub(crate) async fn watch(self: Arc<QuickSyncs>, lane: Handle) {
        loop {
            self.begun.notified().await;
            tokio::time::sleep(PATIENCE).await;
            if self.is_running.load(Ordering::SeqCst) {
                drop(lane.spawn(async {}));
            }
        }
    }

    fn can_spare_worker(&self) -> bool {
        self.idle_workers.load(Ordering::Relaxed) > 0 && !self.is_running.load(Ordering::SeqCst)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use milena_runtime::Lane;
    use milena_runtime::sync::oneshot;

    use super::*;
    use crate::{Host, HostOptions};

    /// Only a test that fails waits this long.
    const LIMIT: Duration = Duration::from_secs(20);

    fn host(workers: usize) -> Host {
        let data_threads = Some(workers);
        Host::new(HostOptions { data_threads }).unwrap()
    }

    /// Runs `test` as a task of `lane`.
    fn on_lane<T: Send + 'static>(
        host: &Host,
        lane: Lane,
        test: impl Future<Output = T> + Send + 'static,
    ) -> T {
        let (sender, receiver) = oneshot::channel();
        host.runtime().spawn(lane, "test", async move {
            let _ = sender.send(test.await);
        });
        host.block_on(receiver).unwrap()
    }

    #[test]
    fn timers_fire_and_woken_tasks_run_while_a_sync_hangs() {
        let host = host(2);
        let was_released = on_lane(&host, Lane::Data, async {
            loop {
                // Both workers go idle, and the one that waits for the timers continues here.
                tokio::time::sleep(PATIENCE * 3).await;

                let (release, released) = mpsc::channel();
                tokio::spawn(async move {
                    tokio::time::sleep(PATIENCE).await;
                    let _ = release.send(());
                });

                if let Some(waited) = try_run(move || released.recv_timeout(LIMIT)).await {
                    return waited.is_ok();
                }
            }
        });
        assert!(was_released);
    }

    #[test]
    fn the_only_worker_and_the_control_lane_never_sync() {
        assert_eq!(on_lane(&host(1), Lane::Data, try_run(|| ())), None);
        assert_eq!(on_lane(&host(2), Lane::Control, try_run(|| ())), None);
    }
}
