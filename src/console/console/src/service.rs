//! The console of one cluster: its routes, and the headers that protect every response.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_access::{Caller, ClusterLogin};
use milena_client::ClientConfig;
use milena_http::header::HeaderValue;
use milena_http::{Method, Request, Response, Scrape, StatusCode, Target, encode, response};
use milena_runtime::Runtime;
use milena_runtime::sync::Semaphore;
use serde_json::{Value as Json, json};

use crate::api::{
    access, backups, cluster, connectors, explain, groups, healing, problems, schemas, sql,
    tiering, topics, transactions,
};
use crate::call::{Call, Context, Settings};
use crate::error::{Error, Result};
use crate::sampler::Sampler;
use crate::{assets, changes, records};

/// How long a call to the cluster may take, with its retries.
const API_TIMEOUT: Duration = Duration::from_secs(5);
const SCANS_MAX: usize = 8;
const CHECKUPS_MAX: usize = 4;
/// The most bytes of parameters in the body of a search.
const PARAMETER_BYTES_MAX: usize = 128 << 10;

/// Pages run only the console's own scripts, load nothing from elsewhere, and cannot be framed or
/// embedded by other sites.
const HEADERS: [(&str, &str); 4] = [
    (
        "content-security-policy",
        "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    ),
    ("cross-origin-resource-policy", "same-origin"),
    ("referrer-policy", "same-origin"),
    ("cache-control", "no-store"),
];

/// The console of one cluster.
pub struct Console {
    context: Context,
    /// The addresses of the brokers, for the commands that pages suggest.
    bootstrap: String,
}

impl Console {
    /// A console of the cluster at `login`. It connects when it gets its first request.
    pub fn new(runtime: &Runtime, login: &ClusterLogin, settings: Settings) -> Arc<Console> {
        let config = ClientConfig {
            client_id: "milena-console".to_owned(),
            api_timeout: API_TIMEOUT,
            request_timeout: API_TIMEOUT,
            connect_timeout: API_TIMEOUT,
            allow_auto_create_topics: false,
            ..ClientConfig::default()
        };
        let client = login.client(runtime, config);

        let context = Context {
            settings,
            is_protected: login.is_protected,
            checkups: Semaphore::new(CHECKUPS_MAX),
            sampler: Sampler::start(client.with_own_connections()),
            client,
            scans: Semaphore::new(SCANS_MAX),
            sending_back: Semaphore::new(1),
        };
        let bootstrap = Vec::from_iter(login.bootstrap.iter().map(ToString::to_string)).join(",");
        Arc::new(Console { context, bootstrap })
    }

    /// The first `prefix_length` bytes of the path have led to this console.
    pub(crate) async fn respond(&self, request: &Request, prefix_length: usize) -> Response {
        match self.answer(request, prefix_length).await {
            Ok(response) => protected(response),
            Err(error) => refusal(error.status, &error.message),
        }
    }

    async fn answer(&self, request: &Request, prefix_length: usize) -> Result<Response> {
        let caller = Caller::of(request);
        if let Some(scrape) = Scrape::of(request) {
            caller.require_metrics().await?;
            return Ok(scrape.into_response());
        }

        let text = request.uri().path_and_query().map_or("/", |it| it.as_str());
        let target = Target::parse(&text[prefix_length..])
            .ok_or_else(|| Error::invalid("The URL is not UTF-8."))?;

        let is_get = request.method() == Method::GET;
        match &target.segments()[..] {
            [] if is_get => assets::get("index.html").ok_or_else(no_route),
            ["assets", name] if is_get => assets::get(name).ok_or_else(no_route),
            ["api", path @ ..] => {
                refuse_other_sites(request)?;
                self.context.sampler.wake();

                let call = Call {
                    context: &self.context,
                    caller,
                    target: &target,
                    request,
                };
                self.api(&call, path).await
            }
            _ => Err(no_route()),
        }
    }

    async fn api(&self, call: &Call<'_>, path: &[&str]) -> Result<Response> {
        let json = match (call.request.method().as_str(), path) {
            ("GET", ["session"]) => self.session(call),
            ("GET", ["cluster"]) => cluster::overview(call).await?,
            ("GET", ["problems"]) => problems::list(call).await?,
            ("GET", ["healing"]) => json!(healing::status(call).await?),
            ("GET", ["tiering"]) => tiering::list(call).await?,
            ("GET", ["backups"]) => backups::list(call).await?,
            ("GET", ["broker"]) => cluster::broker(call).await?,
            ("GET", ["topics"]) => topics::list(call).await?,
            ("GET", ["topic"]) => topics::describe(call).await?,
            ("GET", ["partitions"]) => topics::partitions(call).await?,
            ("GET", ["records"]) => return records::search(call).await,
            ("GET", ["record"]) => return records::one(call).await,
            ("POST", [route @ ("records" | "record")]) => {
                let target = with_parameters_of_body(call)?;
                let call = Call {
                    target: &target,
                    caller: call.caller.clone(),
                    ..*call
                };
                return match *route {
                    "records" => records::search(&call).await,
                    _ => records::one(&call).await,
                };
            }
            ("GET", ["download"]) => return records::download(call).await,
            ("GET", ["groups"]) => groups::list(call).await?,
            ("GET", ["group"]) => groups::describe(call).await?,
            ("GET", ["transactions"]) => transactions::list(call).await?,
            ("GET", ["transaction"]) => transactions::describe(call).await?,
            ("GET", ["subjects"]) => schemas::list(call).await?,
            ("GET", ["subject"]) => schemas::describe(call).await?,
            ("GET", ["connectors"]) => connectors::list(call).await?,
            ("GET", ["connector"]) => connectors::describe(call).await?,
            ("GET", ["acls"]) => access::list_acls(call).await?,
            ("GET", ["users"]) => access::list_users(call).await?,
            ("GET", ["quotas"]) => access::list_quotas(call).await?,
            ("GET", ["verdict"]) => access::verdict(call).await?,
            ("GET", ["explain"]) => explain::explain(call).await?,
            ("POST", ["sql"]) => {
                let answer = sql::run(call).await?;
                return Ok(milena_http::response(
                    StatusCode::OK,
                    "application/json",
                    answer,
                ));
            }
            ("POST", ["changes", kind]) => changes::run(call, kind).await?,
            _ => return Err(no_route()),
        };
        Ok(json_response(StatusCode::OK, &json))
    }

    fn session(&self, call: &Call<'_>) -> Json {
        let settings = &self.context.settings;
        json!({
            "version": env!("CARGO_PKG_VERSION"),
            "bootstrap": self.bootstrap,
            "clusters": settings.clusters,
            "acl_operations": access::operations(),
            "user": call.caller.principal().map(|principal| principal.name()),
            "allows_changes": settings.allows_changes,
            "has_registry": settings.registry.is_some(),
            "has_connect": settings.connect.is_some(),
            "has_sql": settings.sql.is_some(),
        })
    }
}

/// Proxies refuse long addresses, so a search may have its cursor or its `.proto` file in the body.
fn with_parameters_of_body(call: &Call<'_>) -> Result<Target> {
    if call.request.body().len() > PARAMETER_BYTES_MAX {
        return Err(Error::invalid(format!(
            "A search has at most {PARAMETER_BYTES_MAX} bytes."
        )));
    }

    let mut text = format!("?{}", call.request.uri().query().unwrap_or_default());
    for (name, value) in call.body::<BTreeMap<String, String>>()? {
        text += &format!("&{}={}", encode(&name), encode(&value));
    }
    Target::parse(&text).ok_or_else(|| Error::invalid("The URL is not UTF-8."))
}

pub(crate) fn refusal(status: StatusCode, message: &str) -> Response {
    protected(json_response(status, &json!({ "error": message })))
}

/// The listener refuses the changes of other sites, and the browser hides our answers from them.
/// But such a site could still time a search, and so learn whether a record exists.
fn refuse_other_sites(request: &Request) -> Result<()> {
    let site = request.headers().get("sec-fetch-site");
    if site.is_some_and(|site| site == "cross-site" || site == "same-site") {
        let message = "Pages of other sites cannot use the console.";
        return Err(Error::new(StatusCode::FORBIDDEN, message));
    }
    Ok(())
}

fn no_route() -> Error {
    Error::not_found("The console has nothing at this address for this method.")
}

fn json_response(status: StatusCode, json: &Json) -> Response {
    response(status, "application/json", json.to_string())
}

fn protected(mut response: Response) -> Response {
    for (name, value) in HEADERS {
        let value = HeaderValue::from_static(value);
        response.headers_mut().insert(name, value);
    }
    response
}
