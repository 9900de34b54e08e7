//! The answer to `GET /metrics`, which has the same form on every listener.

use std::sync::Arc;

use milena_metrics::{CONTENT_TYPE, Report};

use crate::usage::Usage;
use crate::{Head, Method, Request, Response, StatusCode, response};

/// A request for metrics that is being answered.
pub struct Scrape {
    /// [`Scrape::of`] starts it with the metrics of the listener. The service adds its own.
    pub report: Report,
}

impl Scrape {
    /// `None` unless `request` is `GET /metrics` and came through a [`Server`](crate::Server).
    pub fn of(request: &Request) -> Option<Scrape> {
        let usage: &Arc<Usage> = request.extensions().get()?;
        Some(Scrape {
            report: usage.report(),
        })
    }

    /// The report in the text format of Prometheus.
    pub fn into_response(self) -> Response {
        response(StatusCode::OK, CONTENT_TYPE, self.report.into_text())
    }
}

/// Only this exact spelling counts, since it can be let in without a login.
pub(crate) fn is_scrape(head: &Head) -> bool {
    head.method == Method::GET && head.uri.path() == "/metrics"
}
