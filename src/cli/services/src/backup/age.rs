//! The metrics for the age of a backup's last checkpoint, and of its last good rehearsal.

use std::sync::Arc;

use milena_config::{Endpoint, HttpConfig, Settings};
use milena_http::{Request, Response, Scrape, Server, Service, StatusCode};
use milena_metrics::{Gauge, Metric, Report};
use milena_runtime::{BoxFuture, Runtime};
use milena_terminal::Problem;

const AGE: Metric = Metric::gauge(
    "milena_backup_checkpoint_age_seconds",
    "The age of the backup's last checkpoint. While none is known, the age of the process.",
);

const REHEARSAL_AGE: Metric = Metric::gauge(
    "milena_backup_rehearsal_age_seconds",
    "The time since a rehearsal of the backup last passed. If none has, the age of the backup.",
);

/// What a child prints before the time of a rehearsal. The time of a checkpoint stands alone.
pub(super) const REHEARSED: &str = "rehearsed ";

/// Clones share the times.
#[derive(Clone)]
pub struct CheckpointAge {
    runtime: Runtime,
    url: String,
    checkpoint_ms: Gauge,
    /// 0 while it is unknown.
    rehearsal_ms: Gauge,
}

impl CheckpointAge {
    /// For the backup at `url`.
    pub fn new(runtime: &Runtime, url: &str) -> CheckpointAge {
        let age = CheckpointAge {
            runtime: runtime.clone(),
            url: url.to_owned(),
            checkpoint_ms: Gauge::default(),
            rehearsal_ms: Gauge::default(),
        };
        age.set(runtime.clock.wall().get());
        age
    }

    /// Notes the time of the last checkpoint.
    pub fn set(&self, checkpoint_ms: i64) {
        self.checkpoint_ms.set(checkpoint_ms);
    }

    /// Notes the time of the last good rehearsal.
    pub fn set_rehearsed(&self, time_ms: i64) {
        self.rehearsal_ms.set(time_ms);
    }

    /// Notes a line that the child has printed.
    pub(crate) fn note(&self, line: &str) {
        match line.trim_start_matches(REHEARSED).parse() {
            Ok(time_ms) if line.starts_with(REHEARSED) => self.set_rehearsed(time_ms),
            Ok(time_ms) => self.set(time_ms),
            Err(_) => {}
        }
    }

    /// Serves `/metrics` at `address`, until the result is dropped.
    pub async fn serve(&self, address: &Endpoint) -> Result<Server, Problem> {
        let (settings, _) = Settings::from(Vec::new()).map_err(|error| error.to_string())?;
        let http = HttpConfig::new(&settings).map_err(|error| error.to_string())?;
        let server = Server::start(&self.runtime, address, &http, Arc::new(self.clone())).await;
        server.map_err(|error| error.to_string())
    }

    pub(crate) fn report_metrics(&self, report: &mut Report) {
        let now_ms = self.runtime.clock.wall().get();
        for (metric, time_ms) in [
            (&AGE, self.checkpoint_ms.get()),
            (&REHEARSAL_AGE, self.rehearsal_ms.get()),
        ] {
            // A time in the future must not look fresh.
            if time_ms != 0 {
                report.add(
                    metric,
                    &[("url", &self.url)],
                    now_ms.abs_diff(time_ms) as f64 / 1_000.0,
                );
            }
        }
    }
}

impl Service for CheckpointAge {
    fn call(&self, request: Request) -> BoxFuture<'_, Response> {
        Box::pin(async move {
            let Some(mut scrape) = Scrape::of(&request) else {
                return self.refusal(StatusCode::NOT_FOUND, "a backup serves only /metrics");
            };
            self.report_metrics(&mut scrape.report);
            scrape.into_response()
        })
    }

    fn refusal(&self, status: StatusCode, message: &str) -> Response {
        let mut response = Response::new(format!("{message}\n").into());
        *response.status_mut() = status;
        response
    }
}
