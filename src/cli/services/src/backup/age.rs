//! The metric for the age of a backup's last checkpoint.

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

/// Clones share the time of the checkpoint.
#[derive(Clone)]
pub struct CheckpointAge {
    runtime: Runtime,
    url: String,
    checkpoint_ms: Gauge,
}

impl CheckpointAge {
    /// For the backup at `url`.
    pub fn new(runtime: &Runtime, url: &str) -> CheckpointAge {
        let age = CheckpointAge {
            runtime: runtime.clone(),
            url: url.to_owned(),
            checkpoint_ms: Gauge::default(),
        };
        age.set(runtime.clock.wall().get());
        age
    }

    /// Notes the time of the last checkpoint.
    pub fn set(&self, checkpoint_ms: i64) {
        self.checkpoint_ms.set(checkpoint_ms);
    }

    /// Serves `/metrics` at `address`, until the result is dropped.
    pub async fn serve(&self, address: &Endpoint) -> Result<Server, Problem> {
        let (settings, _) = Settings::from(Vec::new()).map_err(|error| error.to_string())?;
        let http = HttpConfig::new(&settings).map_err(|error| error.to_string())?;
        let server = Server::start(&self.runtime, address, &http, Arc::new(self.clone())).await;
        server.map_err(|error| error.to_string())
    }

    pub(crate) fn report_metrics(&self, report: &mut Report) {
        let age_ms = self
            .runtime
            .clock
            .wall()
            .get()
            .saturating_sub(self.checkpoint_ms.get());
        report.add(&AGE, &[("url", &self.url)], age_ms.max(0) as f64 / 1_000.0);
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
