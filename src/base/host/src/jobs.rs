//! Blocking jobs. Each disk has a limited number of threads, so that a stalled disk cannot use up
//! those of the others.

use std::sync::Arc;

use milena_runtime::BoxFuture;
use milena_runtime::sync::Semaphore;
use tokio::task::{JoinError, JoinHandle};

/// The maximum number of concurrent jobs per disk, for reads and again for other calls except syncs.
/// Further jobs wait in order.
pub(crate) const DISK_JOBS_MAX: usize = 16;
/// The number of further jobs per disk that only syncs use.
pub(crate) const SYNC_JOBS_MAX: usize = 80;
/// The number of further jobs per disk that are kept for files that are synced again and again.
pub(crate) const REPEATED_SYNCS_MAX: usize = 4;

/// The blocking jobs of one disk.
pub(crate) struct DiskJobs {
    slots: Arc<Semaphore>,
}

impl DiskJobs {
    pub(crate) fn new(at_once: usize) -> DiskJobs {
        DiskJobs {
            slots: Arc::new(Semaphore::new(at_once)),
        }
    }

    /// Runs `job` on a blocking thread and returns its result. The job completes even if the caller
    /// is dropped.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> T {
        let running = self.start(job).await;
        running.await
    }

    /// Starts `job` when the disk has a free slot. The returned future completes with the job.
    pub(crate) async fn start<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> BoxFuture<'static, T> {
        let slot = self
            .slots
            .clone()
            .acquire_owned()
            .await
            .expect("the slots of a disk are never closed");
        let job = tokio::task::spawn_blocking(move || {
            let result = job();
            drop(slot);
            result
        });
        Box::pin(ended(job))
    }
}

/// Waits for a blocking job. A job is cancelled only when the host shuts down. Then the waiting
/// task is about to be dropped too, and must not continue as if the job had been done. A panic,
/// which an application may survive, continues in the waiting task.
pub(crate) async fn ended<T>(job: JoinHandle<T>) -> T {
    match job.await.map_err(JoinError::try_into_panic) {
        Ok(result) => result,
        Err(Ok(panic)) => std::panic::resume_unwind(panic),
        Err(Err(_cancelled)) => std::future::pending().await,
    }
}
