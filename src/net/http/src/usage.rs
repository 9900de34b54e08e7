//! What a listener counts about itself, and how much of its limits is in use.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_config::HttpConfig;
use milena_metrics::{Latency, Metric, Report};
use milena_runtime::sync::Semaphore;
use milena_runtime::{Runtime, Shared};

use crate::StatusCode;

const REQUESTS: Metric = Metric::counter(
    "milena_http_requests_total",
    "Requests that this HTTP listener has answered or refused, by their status.",
);
const REQUEST_TIME: Metric = Metric::histogram(
    "milena_http_request_seconds",
    "The time from the head of a request to that of its response.",
);

pub(crate) struct Usage {
    /// A permit for each open connection.
    pub connections: Arc<Semaphore>,
    /// A permit for each request that the service is handling.
    pub requests: Arc<Semaphore>,
    config: HttpConfig,
    by_status: Shared<BTreeMap<StatusCode, u64>>,
    times: Latency,
}

impl Usage {
    pub fn new(runtime: &Runtime, config: &HttpConfig) -> Usage {
        Usage {
            connections: Arc::new(Semaphore::new(config.max_connections)),
            requests: Arc::new(Semaphore::new(config.max_requests)),
            config: config.clone(),
            by_status: runtime.shared(BTreeMap::new()),
            times: Latency::default(),
        }
    }

    pub fn count(&self, status: StatusCode, duration: Duration) {
        self.by_status
            .with_now(|counts| *counts.entry(status).or_default() += 1);
        self.times.observe(duration);
    }

    /// A new report with the metrics of the listener.
    pub fn report(&self) -> Report {
        let config = &self.config;
        let mut report = Report::new(config.max_series);

        self.by_status.with_now(|counts| {
            for (status, count) in counts {
                report.add(&REQUESTS, &[("code", status.as_str())], *count);
            }
        });
        report.add_latency(&REQUEST_TIME, &[], &self.times);

        for (limit, permits, maximum) in [
            (
                "milena.http.max.connections",
                &self.connections,
                config.max_connections,
            ),
            (
                "milena.http.max.requests",
                &self.requests,
                config.max_requests,
            ),
        ] {
            report.add_limit(limit, maximum - permits.available_permits(), maximum);
        }
        report
    }
}
