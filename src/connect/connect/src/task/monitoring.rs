//! Calls the monitor of a connector beside its task, and keeps what it measures for the metrics.

use std::time::Duration;

use milena_connect_api::{Measurement, Monitor};
use milena_runtime::{Runtime, Shared, Signal};

use super::Task;

const INTERVAL: Duration = Duration::from_secs(5);
const TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct Monitoring {
    /// The monitor of the task's last opening, until `run` takes it.
    newest: Shared<Option<Box<dyn Monitor>>>,
    replaced: Signal,
}

impl Monitoring {
    pub fn new(runtime: &Runtime) -> Monitoring {
        Monitoring {
            newest: runtime.shared(None),
            replaced: Signal::new(),
        }
    }

    /// Each opening of the task brings a new monitor, since its secrets may have changed.
    pub fn replace(&self, monitor: Option<Box<dyn Monitor>>) {
        if monitor.is_some() {
            self.newest.with_now(|newest| *newest = monitor);
            self.replaced.raise();
        }
    }

    /// Never returns.
    pub async fn run(&self, task: &Task) {
        let has_monitor = || self.newest.with_now(|newest| newest.is_some());
        self.replaced.until(has_monitor).await;
        let first = self.newest.with(|newest| newest.take()).await;
        let mut monitor = first.expect("nothing else takes the monitor");

        let mut has_warned = false;
        loop {
            let measured = measure(task.runtime(), &mut *monitor).await;
            if let Err(reason) = &measured
                && !has_warned
            {
                task.warn(&format!("its own metrics are missing: {reason}"));
            }
            has_warned = measured.is_err();

            // An old number would look like a current one, so a failure leaves none.
            task.worker
                .local
                .with(|local| {
                    if let Some(running) = local.running.get_mut(&task.id) {
                        running.measurements = measured.unwrap_or_default();
                    }
                })
                .await;

            task.runtime().sleep(INTERVAL).await;
            if let Some(newer) = self.newest.with(|newest| newest.take()).await {
                monitor = newer;
            }
        }
    }
}

async fn measure(runtime: &Runtime, monitor: &mut dyn Monitor) -> Result<Vec<Measurement>, String> {
    match runtime.timeout(TIMEOUT, monitor.measure()).await {
        Ok(measured) => measured.map_err(|error| error.to_string()),
        Err(_) => Err(format!("no answer within {} s", TIMEOUT.as_secs())),
    }
}
