//! What a node reports about a service in a child process. The service has its other metrics on its
//! own listener.

use milena_metrics::{Counter, Gauge, Metric, Report};

use crate::backup::CheckpointAge;

const UP: Metric = Metric::gauge(
    "milena_companion_up",
    "1 while the process of a service runs.",
);
const RESTARTS: Metric = Metric::counter(
    "milena_companion_restarts_total",
    "How often the process of a service has ended unexpectedly, or could not be started.",
);
const LAST_FAILURE: Metric = Metric::gauge(
    "milena_companion_last_failure_timestamp_seconds",
    "When the process of a service last ended unexpectedly, in seconds since 1970; 0 if never.",
);

/// The state of one child. Clones share it.
#[derive(Clone, Default)]
pub struct ChildMetrics {
    /// Its name in `http.listeners`.
    pub service: &'static str,
    pub up: Gauge,
    pub restarts: Counter,
    pub last_failure: Gauge,
    /// Set if the child is a backup.
    pub checkpoint_age: Option<CheckpointAge>,
}

impl ChildMetrics {
    pub fn report_metrics(&self, report: &mut Report) {
        let labels = [("service", self.service)];
        report.add(&UP, &labels, self.up.get());
        report.add(&RESTARTS, &labels, self.restarts.get());
        report.add(&LAST_FAILURE, &labels, self.last_failure.get());
        if let Some(age) = &self.checkpoint_age {
            age.report_metrics(report);
        }
    }
}
