//! Works on many logs, a limited number of them at the same time: opening and closing.

use std::sync::Arc;

use milena_runtime::sync::Semaphore;
use milena_runtime::{Lane, Runtime, Shared};

/// How many logs are opened, created or closed at the same time. Each waits for the disk several
/// times.
pub(crate) const LOGS_AT_ONCE: u32 = 16;

/// Jobs that run as tasks and give a result each.
pub(crate) struct LogJobs<T> {
    runtime: Runtime,
    /// The name of the tasks.
    name: &'static str,
    at_once: u32,
    permits: Arc<Semaphore>,
    results: Shared<Vec<T>>,
}

impl<T: Send + 'static> LogJobs<T> {
    /// No jobs yet.
    pub(crate) fn new(runtime: &Runtime, name: &'static str, at_once: u32) -> LogJobs<T> {
        LogJobs {
            runtime: runtime.clone(),
            name,
            at_once,
            permits: Arc::new(Semaphore::new(at_once as usize)),
            results: runtime.shared(Vec::new()),
        }
    }

    /// Waits until there is room for `job`, and starts it.
    pub(crate) async fn start(&self, job: impl Future<Output = T> + Send + 'static) {
        let permit = self.permits.clone().acquire_owned().await;
        let permit = permit.expect("the semaphore is never closed");
        let results = self.results.clone();
        self.runtime.spawn(Lane::Data, self.name, async move {
            let result = job.await;
            results.with(|results| results.push(result)).await;
            drop(permit);
        });
    }

    /// Waits for all jobs, and returns their results in the order in which they ended.
    pub(crate) async fn finish(self) -> Vec<T> {
        let all = self.permits.acquire_many(self.at_once).await;
        let _all = all.expect("the semaphore is never closed");
        self.results.with(std::mem::take).await
    }
}
