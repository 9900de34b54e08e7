//! The paths of a `metrics://` listener. Health is 200 or 503, with plain text that says why.

use std::sync::Arc;

use milena_config::ServerConfig;
use milena_http::header::{ALLOW, HeaderValue, RETRY_AFTER};
use milena_http::{Method, Refusal, Request, Response, Service, StatusCode, response};
use milena_runtime::{BoxFuture, Runtime, Shared};
use milena_types::NodeId;

use super::lanes::Jobs;
use super::login::{self, METRICS_PATH, SAFE_TO_STOP_PATH};
use super::parts::Parts;
use super::scrape::Scraper;
use super::{health, safe_stop};

/// The most scrapes at once, and the most checks of a stop. Both look at every partition.
const JOBS_MAX: usize = 4;

/// The HTTP service.
pub(super) struct Routes {
    runtime: Runtime,
    node: NodeId,
    parts: Shared<Parts>,
    scraper: Arc<Scraper>,
    scrapes: Jobs,
    stop_checks: Jobs,
}

impl Service for Routes {
    fn call(&self, request: Request) -> BoxFuture<'_, Response> {
        Box::pin(async move {
            let answer = self.answer(&request).await;
            answer.unwrap_or_else(|(status, message)| self.refusal(status, &message))
        })
    }

    fn refusal(&self, status: StatusCode, message: &str) -> Response {
        let mut refusal = text(status, message);
        if status == StatusCode::METHOD_NOT_ALLOWED {
            let allowed = HeaderValue::from_static("GET, HEAD");
            refusal.headers_mut().insert(ALLOW, allowed);
        }
        refusal
    }
}

impl Routes {
    pub(super) fn new(
        runtime: &Runtime,
        config: &ServerConfig,
        parts: &Shared<Parts>,
        scraper: Scraper,
    ) -> Routes {
        Routes {
            runtime: runtime.clone(),
            node: config.node_id,
            parts: parts.clone(),
            scraper: Arc::new(scraper),
            scrapes: Jobs::new(runtime, "scrapes", JOBS_MAX),
            stop_checks: Jobs::new(runtime, "checks of a stop", JOBS_MAX),
        }
    }

    async fn answer(&self, request: &Request) -> Result<Response, Refusal> {
        if ![Method::GET, Method::HEAD].contains(request.method()) {
            let message = "only GET and HEAD are allowed";
            return Err((StatusCode::METHOD_NOT_ALLOWED, message.to_owned()));
        }

        match request.uri().path() {
            METRICS_PATH => self.metrics().await,
            "/livez" => Ok(text(StatusCode::OK, "alive")),
            "/readyz" => self.readiness(),
            SAFE_TO_STOP_PATH => self.safe_to_stop(login::may_see_topics(request)).await,
            _ => {
                let message = "the paths are /metrics, /livez, /readyz and /safe-to-stop";
                Err((StatusCode::NOT_FOUND, message.to_owned()))
            }
        }
    }

    async fn metrics(&self) -> Result<Response, Refusal> {
        let scraper = self.scraper.clone();
        let parts = self.parts.with(|parts| parts.clone()).await;

        let scrape = Box::pin(async move { scraper.scrape(&parts).await });
        self.scrapes.run(scrape).await
    }

    fn readiness(&self) -> Result<Response, Refusal> {
        let parts = self.parts.with_now(|parts| parts.clone());
        match health::check_ready(self.node, &parts) {
            Ok(()) => Ok(text(StatusCode::OK, "ready")),
            Err(reason) => Err(unavailable(format!("not ready: {reason}"))),
        }
    }

    async fn safe_to_stop(&self, shows_topics: bool) -> Result<Response, Refusal> {
        let runtime = self.runtime.clone();
        let node = self.node;
        let parts = self.parts.with(|parts| parts.clone()).await;

        let check = Box::pin(async move {
            let verdict = safe_stop::verdict(&runtime, node, &parts)
                .await
                .map_err(|reason| unavailable(format!("not known to be safe: {reason}")))?;
            if verdict.is_safe() {
                return Ok(text(StatusCode::OK, "safe to stop"));
            }

            let reasons = safe_stop::explain(&verdict, shows_topics);
            let mut refusal = text(StatusCode::SERVICE_UNAVAILABLE, &reasons);
            if !verdict.temporary.is_empty() {
                let seconds = HeaderValue::from_static("1");
                refusal.headers_mut().insert(RETRY_AFTER, seconds);
            }
            Ok::<_, Refusal>(refusal)
        });
        self.stop_checks.run(check).await?
    }
}

fn unavailable(message: String) -> Refusal {
    (StatusCode::SERVICE_UNAVAILABLE, message)
}

fn text(status: StatusCode, message: &str) -> Response {
    response(status, "text/plain; charset=utf-8", format!("{message}\n"))
}
