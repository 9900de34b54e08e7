//! The registry as an HTTP service.

use std::sync::Arc;
use std::time::Duration;

use milena_access::{Caller, ClusterLogin};
use milena_client::state_topic::{LoadRetry, client_config};
use milena_client::{Client, ClientConfig};
use milena_config::RegistryConfig;
use milena_http::{Request, Response, Scrape, Service, StatusCode, response};
use milena_runtime::{BoxFuture, Lane, Runtime};
use milena_types::TopicName;
use serde_json::json;

use crate::call::{Call, Decision, reply, to_json};
use crate::error::{ApiError, Code};
use crate::keys::{self, Keys};
use crate::metrics::report_metrics;
use crate::schemas::Schemas;
use crate::store::Store;
use crate::topic::{Topic, TopicError, UnusableTopic};

const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";
const FOLLOW_INTERVAL: Duration = Duration::from_secs(1);

/// One instance of the registry.
pub struct Registry {
    runtime: Runtime,
    client: Client,
    schemas: Store<Schemas>,
    /// Its topic is created and loaded at the first request for keys.
    keys: Store<Keys>,
}

impl Registry {
    /// An instance for `cluster`: its addresses, or a login. Requests wait until it has read its
    /// topic to the end.
    pub fn start(
        runtime: &Runtime,
        cluster: impl Into<ClusterLogin>,
        config: &RegistryConfig,
    ) -> Arc<Registry> {
        let settings = ClientConfig {
            request_timeout: Duration::from_secs(5),
            api_timeout: Duration::from_secs(10),
            ..client_config("milena-registry")
        };

        let client = cluster.into().client(runtime, settings);
        let topic = |name| Topic::new(&client, name, config.replication_factor);
        let level = config.compatibility_level.parse().unwrap_or_default();
        let keys_topic = TopicName::new(keys::TOPIC).expect("a valid name");
        let registry = Arc::new(Registry {
            runtime: runtime.clone(),
            schemas: Store::new(runtime, topic(config.topic.clone()), move || {
                Schemas::new(level)
            }),
            keys: Store::new(runtime, topic(keys_topic), Keys::default),
            client,
        });

        let weak = Arc::downgrade(&registry);
        let clock = runtime.clone();
        runtime.spawn(Lane::Data, "registry follower", async move {
            loop {
                clock.sleep(FOLLOW_INTERVAL).await;
                let Some(registry) = weak.upgrade() else {
                    return;
                };
                registry.schemas.follow().await;
                registry.keys.follow().await;
            }
        });

        registry
    }

    /// Creates the topic if necessary and reads it to its end. Waits for the brokers as long as it
    /// takes, unless they refuse the registry's login or deny it the topic.
    pub fn load(&self) -> BoxFuture<'_, Result<(), UnusableTopic>> {
        Box::pin(async move {
            let mut retry = LoadRetry::new(
                &self.runtime,
                "the registry waits for its topic",
                FOLLOW_INTERVAL,
            );

            loop {
                let reason = match self.schemas.catch_up().await {
                    Ok(()) => return Ok(()),
                    Err(TopicError::Unusable(error)) => return Err(error),
                    Err(TopicError::Client(error)) if error.is_denied() => {
                        return Err(UnusableTopic(error.to_string()));
                    }
                    Err(error) => error.to_string(),
                };
                retry.after(reason).await;
            }
        })
    }

    async fn metrics(&self, request: &Request, mut scrape: Scrape) -> Response {
        if let Err(denial) = Caller::of(request).require_metrics().await {
            return self.refusal(denial.status(), &denial.to_string());
        }

        report_metrics(&self.schemas, &mut scrape.report).await;
        scrape.into_response()
    }

    async fn answer(&self, request: Request) -> Result<Decision, ApiError> {
        let caller = Caller::of(&request);
        let (head, body) = request.into_parts();
        let target = head
            .uri
            .path_and_query()
            .map_or("/", |target| target.as_str());

        let call = Call::new(head.method, target, body, self.runtime.clock.wall())?;
        match (call.method.as_str(), &call.path()[..]) {
            ("GET", ["v1", "metadata", "id"]) => {
                let cluster = self
                    .client
                    .describe_cluster()
                    .await
                    .map_err(|error| Code::Store.with(error.to_string()))?;
                let ids = json!({
                    "kafka-cluster": cluster.cluster_id,
                    "schema-registry-cluster": "schema-registry",
                });
                reply(&json!({ "scope": { "path": [], "clusters": ids } }))
            }
            ("GET", ["v1", "metadata", "version"]) => {
                reply(&json!({ "version": env!("CARGO_PKG_VERSION"), "commitId": "unknown" }))
            }
            ("GET", ["v1", "metadata", "deployment"]) => reply(&json!({ "attributes": [] })),
            (_, ["dek-registry", ..]) => self.keys.answer_to(&caller, call).await,
            _ => self.schemas.answer_to(&caller, call).await,
        }
    }
}

impl Service for Registry {
    fn call(&self, request: Request) -> BoxFuture<'_, Response> {
        Box::pin(async move {
            if let Some(scrape) = Scrape::of(&request) {
                return self.metrics(&request, scrape).await;
            }

            // Some clients parse only the media type that they asked for.
            let accepted = request
                .headers()
                .get("accept")
                .map(|value| value.as_bytes())
                .unwrap_or_default();
            let media_type = if accepted.starts_with(b"application/json") {
                "application/json"
            } else {
                MEDIA_TYPE
            };

            match self.answer(request).await.map(|decision| decision.reply) {
                Ok(Some(body)) => response(StatusCode::OK, media_type, body),
                Ok(None) => response(StatusCode::NO_CONTENT, media_type, ""),
                Err(ApiError { code, message }) => {
                    let status =
                        StatusCode::from_u16(code.status()).expect("a status has three digits");
                    response(status, media_type, error_body(code as u16, &message))
                }
            }
        })
    }

    fn refusal(&self, status: StatusCode, message: &str) -> Response {
        response(status, MEDIA_TYPE, error_body(status.as_u16(), message))
    }
}

pub(crate) fn error_body(code: u16, message: &str) -> bytes::Bytes {
    to_json(&json!({ "error_code": code, "message": message }))
}
