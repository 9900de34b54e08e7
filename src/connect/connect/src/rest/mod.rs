//! Kafka Connect's REST API. Every worker answers every request itself, from the topics.

mod connectors;
mod offsets;
mod plugins;
mod rules;
mod status;
#[cfg(test)]
pub(crate) mod tests;

use std::sync::Arc;
use std::time::Duration;

use milena_access::{Caller, Need};
use milena_connect_api::Error;
use milena_http::{
    Request, Response, Scrape, Service, StatusCode, Target, encode, header, response,
};
use milena_runtime::{BoxFuture, Shared};
use serde_json::{Value as Json, json};

use crate::inner::Inner;
use crate::metrics::report_metrics;
use crate::store::configs::{Connector, Target as State};

/// How long a query waits for the brokers before it answers with what the worker has read so far.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(2);

/// A status and a message.
struct Refusal(StatusCode, String);

impl From<Error> for Refusal {
    fn from(error: Error) -> Refusal {
        Refusal(StatusCode::INTERNAL_SERVER_ERROR, error.to_string())
    }
}

fn bad_request(message: impl Into<String>) -> Refusal {
    Refusal(StatusCode::BAD_REQUEST, message.into())
}

fn not_found(message: impl Into<String>) -> Refusal {
    Refusal(StatusCode::NOT_FOUND, message.into())
}

fn no_connector(name: &str) -> Refusal {
    not_found(format!("Connector {name} not found"))
}

/// A status and a body, which is left out if it is null.
type Answer = Result<(StatusCode, Json), Refusal>;

fn ok(body: Json) -> Answer {
    Ok((StatusCode::OK, body))
}

fn parse(body: &[u8]) -> Result<Json, Refusal> {
    const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

    let body = body.strip_prefix(BYTE_ORDER_MARK).unwrap_or(body);
    serde_json::from_slice(body)
        .map_err(|error| bad_request(format!("The body is not valid JSON: {error}")))
}

/// The service. It has a worker once that has read its configurations.
pub(crate) struct Api(pub Shared<Option<Arc<Inner>>>);

impl Api {
    async fn answer(&self, request: &Request) -> Answer {
        let target = request
            .uri()
            .path_and_query()
            .and_then(|target| Target::parse(target.as_str()))
            .ok_or_else(|| bad_request("The path is not UTF-8"))?;
        let method = request.method().as_str();

        let caller = Caller::of(request);
        if let Some(operation) = rules::operation(method, &target) {
            let allowed = caller.require(&[Need::cluster(operation)]).await;
            allowed.map_err(|denial| Refusal(denial.status(), denial.to_string()))?;
        }

        if !request.method().is_safe() {
            caller.audit(format_args!("administers connectors"));
        }

        let worker = self.0.with(|worker| worker.clone()).await;
        if method == "GET" && target.segments() == ["health"] {
            return Ok(health(worker.as_deref()));
        }
        let Some(worker) = worker else {
            let message = "Worker is still starting up.".to_owned();
            return Err(Refusal(StatusCode::SERVICE_UNAVAILABLE, message));
        };
        route(&worker, method, &target, request.body()).await
    }

    async fn metrics(&self, request: &Request, mut scrape: Scrape) -> Response {
        if let Err(denial) = Caller::of(request).require_metrics().await {
            return self.refusal(denial.status(), &denial.to_string());
        }

        let worker = self.0.with(|worker| worker.clone()).await;
        report_metrics(worker.as_deref(), &mut scrape.report);
        scrape.into_response()
    }
}

impl Service for Api {
    fn call(&self, request: Request) -> BoxFuture<'_, Response> {
        Box::pin(async move {
            if let Some(scrape) = Scrape::of(&request) {
                return self.metrics(&request, scrape).await;
            }

            let (status, body) = match self.answer(&request).await {
                Ok(answer) => answer,
                Err(Refusal(status, message)) => return self.refusal(status, &message),
            };
            let text = if body.is_null() {
                String::new()
            } else {
                body.to_string()
            };

            let mut response = response(status, "application/json", text);
            if status == StatusCode::CREATED
                && let Some(name) = body["name"].as_str()
                && let Ok(location) = format!("/connectors/{}", encode(name)).parse()
            {
                response.headers_mut().insert(header::LOCATION, location);
            }

            response
        })
    }

    fn refusal(&self, status: StatusCode, message: &str) -> Response {
        let body = json!({ "error_code": status.as_u16(), "message": message });
        response(status, "application/json", body.to_string())
    }
}

async fn route(worker: &Inner, method: &str, target: &Target, body: &[u8]) -> Answer {
    let path = target.segments();
    if method == "GET" && path.first() == Some(&"connectors") {
        refresh(worker).await;
    }

    match (method, &path[..]) {
        ("GET", []) => about(worker).await,
        ("GET", ["connectors"]) => Ok(status::list(worker, target)),
        ("POST", ["connectors"]) => connectors::create(worker, body).await,
        (_, ["connectors", name, rest @ ..]) => {
            route_connector(worker, method, name, rest, target, body).await
        }
        ("GET", ["connector-plugins"]) => ok(plugins::list(worker, target)),
        ("GET", ["connector-plugins", class, "config"]) => plugins::keys(worker, class),
        ("PUT", ["connector-plugins", class, "config", "validate"]) => {
            plugins::validate(worker, class, body).await
        }
        (_, ["admin", "loggers", ..]) => {
            let message =
                "Log levels are not part of this API: set RUST_LOG when the worker starts";
            Err(Refusal(StatusCode::NOT_IMPLEMENTED, message.to_owned()))
        }
        (_, [] | ["health" | "connectors" | "connector-plugins"])
        | (_, ["connector-plugins", _, "config"])
        | (_, ["connector-plugins", _, "config", "validate"]) => Err(wrong_method()),
        _ => Err(unknown_path()),
    }
}

/// The requests under `/connectors/{name}`. `path` is the rest.
async fn route_connector(
    worker: &Inner,
    method: &str,
    name: &str,
    path: &[&str],
    target: &Target,
    body: &[u8],
) -> Answer {
    let number = |task: &str| task.parse::<usize>().map_err(|_| unknown_path());
    match (method, path) {
        ("GET", []) => ok(status::info(worker, name, &find(worker, name)?)),
        ("DELETE", []) => connectors::delete(worker, name).await,
        ("GET", ["config"]) => ok(json!(find(worker, name)?.config.0)),
        ("PUT", ["config"]) => connectors::put(worker, name, body).await,
        ("PATCH", ["config"]) => connectors::patch(worker, name, body).await,
        ("GET", ["status"]) => status::of_connector(worker, name),
        ("PUT", ["pause"]) => connectors::set_target(worker, name, State::Paused).await,
        ("PUT", ["resume"]) => connectors::set_target(worker, name, State::Started).await,
        ("PUT", ["stop"]) => connectors::set_target(worker, name, State::Stopped).await,
        ("POST", ["restart"]) => connectors::restart(worker, name, target).await,
        ("GET", ["tasks"]) => ok(status::tasks(worker, name, &find(worker, name)?)),
        ("GET", ["tasks", task, "status"]) => status::of_task(worker, name, number(task)?),
        ("GET", ["tasks", task, "logs"]) => status::logs(worker, name, number(task)?),
        ("POST", ["tasks", task, "restart"]) => {
            connectors::restart_task(worker, name, number(task)?).await
        }
        ("GET", ["topics"]) => status::topics(worker, name),
        ("PUT", ["topics", "reset"]) => status::reset_topics(worker, name).await,
        ("GET", ["offsets"]) => offsets::get(worker, name).await,
        ("PATCH", ["offsets"]) => offsets::alter(worker, name, body).await,
        ("DELETE", ["offsets"]) => offsets::reset(worker, name).await,
        (_, [] | ["config" | "status" | "tasks" | "topics" | "offsets"])
        | (_, ["pause" | "resume" | "stop" | "restart"])
        | (_, ["tasks", _, "status" | "logs" | "restart"])
        | (_, ["topics", "reset"]) => Err(wrong_method()),
        _ => Err(unknown_path()),
    }
}

fn wrong_method() -> Refusal {
    unrouted(StatusCode::METHOD_NOT_ALLOWED)
}

fn unknown_path() -> Refusal {
    unrouted(StatusCode::NOT_FOUND)
}

fn unrouted(status: StatusCode) -> Refusal {
    Refusal(status, format!("HTTP {status}"))
}

/// Reads what other workers have written.
async fn refresh(worker: &Inner) {
    let read = async {
        let _ = worker.configs.catch_up().await;
        let _ = worker.statuses.catch_up().await;
    };
    let _ = worker.runtime.timeout(REFRESH_TIMEOUT, read).await;
}

fn find(worker: &Inner, name: &str) -> Result<Connector, Refusal> {
    worker
        .configs
        .with(|configs| configs.connectors.get(name).cloned())
        .ok_or_else(|| no_connector(name))
}

async fn about(worker: &Inner) -> Answer {
    let id = worker.cluster_id().await?;
    ok(json!({ "version": crate::VERSION, "commit": "unknown", "kafka_cluster_id": id }))
}

fn health(worker: Option<&Inner>) -> (StatusCode, Json) {
    let (has_joined, is_member) = match worker {
        Some(worker) => worker
            .local
            .with_now(|local| (local.has_joined, local.membership.is_some())),
        None => (false, false),
    };

    let (code, status, message) = if is_member {
        (
            StatusCode::OK,
            "healthy",
            "Worker has completed startup and is ready to handle requests.",
        )
    } else if has_joined {
        (
            StatusCode::INTERNAL_SERVER_ERROR,
            "unhealthy",
            "Worker has lost its group.",
        )
    } else {
        (
            StatusCode::SERVICE_UNAVAILABLE,
            "starting",
            "Worker is still starting up.",
        )
    };
    (code, json!({ "status": status, "message": message }))
}
