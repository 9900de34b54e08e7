//! Runs the rules of client telemetry (KIP-714) for this broker. Patterns and pushes can take long,
//! so they are compiled, matched and decoded outside the lanes.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_config::{ClientMetricsConfig, TelemetryConfig};
use milena_metadata::ConfigResource;
use milena_metrics::Report;
use milena_probe::sometimes;
use milena_runtime::sync::Mutex;
use milena_runtime::{OffLane, Runtime, Shared};
use milena_telemetry::{Client, Clients, Push, Subscription, Subscriptions};
use milena_types::ErrorCode;
use milena_wire::messages::get_telemetry_subscriptions_response::GetTelemetrySubscriptionsResponse;
use milena_wire::messages::push_telemetry_request::PushTelemetryRequest;

use crate::metadata_view::MetadataView;

/// The keys of each subscription, by its name.
type Stored = BTreeMap<String, BTreeMap<String, String>>;

/// The metrics that clients push to this broker.
pub(crate) struct Telemetry {
    runtime: Runtime,
    config: TelemetryConfig,
    metadata: MetadataView,
    off_lane: OffLane,
    /// The subscriptions at the last request, as they were stored and compiled.
    subscriptions: Mutex<(Stored, Arc<Subscriptions>)>,
    clients: Shared<Clients>,
}

impl Telemetry {
    pub(crate) fn new(
        runtime: &Runtime,
        config: TelemetryConfig,
        metadata: &MetadataView,
        off_lane: &OffLane,
    ) -> Telemetry {
        Telemetry {
            runtime: runtime.clone(),
            config,
            metadata: metadata.clone(),
            off_lane: off_lane.clone(),
            subscriptions: Mutex::new(Default::default()),
            clients: runtime.shared(Clients::new(config)),
        }
    }

    /// Tells `client` what to push.
    pub(crate) async fn subscribe(&self, client: &Client) -> GetTelemetrySubscriptionsResponse {
        let subscription = match self.subscription_of(client).await {
            Ok(subscription) => subscription,
            Err(error) => {
                return GetTelemetrySubscriptionsResponse {
                    error_code: error.code(),
                    ..Default::default()
                };
            }
        };

        let now = self.runtime.clock.now();
        self.clients
            .with(|clients| clients.subscribe(client.instance_id, &subscription, now))
            .await
    }

    /// Takes a push of `client`, and returns the error for its response.
    pub(crate) async fn push(&self, client: &Client, request: PushTelemetryRequest) -> ErrorCode {
        let stored = self.store(client, request).await;
        sometimes!("a client's metrics were stored", stored.is_ok());

        let answer = stored.err().unwrap_or(ErrorCode::None);
        self.clients
            .with(|clients| clients.count_push(answer))
            .await;
        answer
    }

    /// Adds the clients' metrics to a scrape.
    pub(crate) fn report_metrics(&self, report: &mut Report) {
        let now = self.runtime.clock.now();
        let metrics = self.clients.with_now(|clients| clients.metrics(now));
        metrics.report(report);
    }

    async fn store(&self, client: &Client, request: PushTelemetryRequest) -> Result<(), ErrorCode> {
        let subscription = self.subscription_of(client).await?;
        let now = self.runtime.clock.now();
        self.clients
            .with(|clients| clients.admit_push(&request, &subscription, now))
            .await?;

        if request.metrics.is_empty() {
            return Ok(());
        }

        let config = self.config;
        let decode = move || Push::decode(&request, &subscription, &config);
        let push = self.off_lane.run(decode).await.map_err(|error| {
            let client_id = client.client_id.as_deref();
            tracing::warn!(client_id, "a push of client metrics is refused: {error}");
            error.code()
        })?;

        self.clients
            .with(|clients| clients.store(client, push))
            .await;
        Ok(())
    }

    async fn subscription_of(&self, client: &Client) -> Result<Subscription, ErrorCode> {
        let subscriptions = self.subscriptions().await;
        let matched = client.clone();
        let subscription = self.off_lane.run(move || subscriptions.of_client(&matched));

        subscription.await.map_err(|error| {
            let client_id = client.client_id.as_deref();
            tracing::warn!(client_id, "a client is not asked for metrics: {error}");
            ErrorCode::InvalidRequest
        })
    }

    /// The subscriptions in the newest metadata. They are compiled again only after a change.
    async fn subscriptions(&self) -> Arc<Subscriptions> {
        let mut last = self.subscriptions.lock().await;

        let snapshot = self.metadata.snapshot().await;
        let mut stored = Stored::new();
        for name in snapshot.image.configured(ConfigResource::CLIENT_METRICS) {
            let keys = snapshot
                .image
                .overrides(&ConfigResource::client_metrics(name));
            stored.insert(name.to_owned(), keys.clone());
        }

        if stored != last.0 {
            let compiled = self.off_lane.run(move || {
                let subscriptions = compile(&stored);
                (stored, Arc::new(subscriptions))
            });
            *last = compiled.await;
        }
        last.1.clone()
    }
}

/// Leaves out what this version cannot read, such as a pattern that only Java supports.
fn compile(stored: &Stored) -> Subscriptions {
    let mut configs = Vec::new();
    for (name, keys) in stored {
        match ClientMetricsConfig::parse(keys) {
            Ok(config) => configs.push(config),
            Err(error) => {
                tracing::warn!(name, "a subscription to client metrics is ignored: {error}");
            }
        }
    }
    Subscriptions(configs)
}
