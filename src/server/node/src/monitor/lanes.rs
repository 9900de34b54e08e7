//! The listeners run on the control lane, and hand all work that grows with the cluster, or that a
//! stranger can cause, to the data lane.

use std::sync::Arc;
use std::time::Duration;

use milena_http::{Refusal, StatusCode};
use milena_runtime::sync::{Semaphore, oneshot};
use milena_runtime::{BoxFuture, Lane, Runtime, Task, Tasks};

/// The longest wait for a job. Prometheus gives up after ten seconds, and should learn the reason.
const JOB_TIMEOUT: Duration = Duration::from_secs(8);

/// Runs jobs of one kind on the data lane, but only so many at once.
pub(super) struct Jobs {
    runtime: Runtime,
    /// What messages call them, in the plural.
    name: &'static str,
    maximum: usize,
    turns: Arc<Semaphore>,
}

impl Jobs {
    pub(super) fn new(runtime: &Runtime, name: &'static str, maximum: usize) -> Jobs {
        Jobs {
            runtime: runtime.clone(),
            name,
            maximum,
            turns: Arc::new(Semaphore::new(maximum)),
        }
    }

    /// The result of `job`. A job that takes too long keeps its turn, so stuck jobs cannot pile up.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        job: BoxFuture<'static, T>,
    ) -> Result<T, Refusal> {
        let Ok(turn) = self.turns.clone().try_acquire_owned() else {
            let message = format!("{} {} are in progress already", self.maximum, self.name);
            return Err((StatusCode::SERVICE_UNAVAILABLE, message));
        };

        let (sender, result) = oneshot::channel();
        self.runtime.spawn(Lane::Data, "metrics-job", async move {
            let value = job.await;
            drop(turn);
            // The caller may have stopped waiting.
            let _ = sender.send(value);
        });

        let Ok(Ok(value)) = self.runtime.timeout(JOB_TIMEOUT, result).await else {
            let message = format!(
                "the node's workers did not answer within {} s: a disk may hang",
                JOB_TIMEOUT.as_secs()
            );
            return Err((StatusCode::SERVICE_UNAVAILABLE, message));
        };
        Ok(value)
    }
}

/// `runtime`, except that it starts every task on the control lane.
pub(super) fn only_control_lane(runtime: &Runtime) -> Runtime {
    Runtime {
        tasks: Arc::new(OnlyControlLane(runtime.tasks.clone())),
        ..runtime.clone()
    }
}

struct OnlyControlLane(Arc<dyn Tasks>);

impl Tasks for OnlyControlLane {
    fn spawn(&self, _: Lane, name: &'static str, future: BoxFuture<'static, ()>) -> Task {
        self.0.spawn(Lane::Control, name, future)
    }

    fn blocking(&self, job: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()> {
        self.0.blocking(job)
    }

    fn yield_now(&self) -> BoxFuture<'static, ()> {
        self.0.yield_now()
    }
}
