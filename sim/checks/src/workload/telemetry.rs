//! A client that pushes one metric to a broker (KIP-714).

use std::time::Duration;

use milena_metadata::ConfigResource;
use milena_rpc::RpcConfig;
use milena_runtime::Runtime;
use milena_wire::Str;
use milena_wire::messages::get_telemetry_subscriptions_request::GetTelemetrySubscriptionsRequest;
use milena_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use milena_wire::messages::push_telemetry_request::PushTelemetryRequest;

use crate::cluster::Cluster;
use crate::plan::PORT;

/// The name under which a scrape shows the metric.
pub(crate) const PUSHED_METRIC: &str = "client_app_lag";

/// OpenTelemetry's `MetricsData` with the gauge `app.lag`, whose value is 7.
const GAUGE: &[u8] = b"\n\x1a\x12\x18\x12\x16\n\x07app.lag\x2a\x0b\n\x09\x31\x07\0\0\0\0\0\0\0";
/// The time for all requests together.
const TIMEOUT: Duration = Duration::from_secs(3);

/// Pushes the metric to `node` as a new client instance. Under faults any step may fail.
pub(crate) async fn push(cluster: &Cluster, runtime: &Runtime, node: &str) {
    let _ = runtime
        .timeout(TIMEOUT, try_push(cluster, runtime, node))
        .await;
}

async fn try_push(cluster: &Cluster, runtime: &Runtime, node: &str) -> Option<()> {
    let config = RpcConfig::new("app");
    let broker = cluster.connect(runtime, node, PORT, config).await.ok()?;
    broker.call(&subscription()).await.ok()?;

    let request = GetTelemetrySubscriptionsRequest::default();
    let told = broker.call(&request).await.ok()?;

    let request = PushTelemetryRequest {
        client_instance_id: told.client_instance_id,
        subscription_id: told.subscription_id,
        metrics: GAUGE.into(),
        ..Default::default()
    };
    broker.call(&request).await.ok().map(drop)
}

/// Subscribes to the metric of all clients. A repetition changes nothing.
fn subscription() -> IncrementalAlterConfigsRequest {
    IncrementalAlterConfigsRequest {
        resources: vec![AlterConfigsResource {
            resource_type: ConfigResource::CLIENT_METRICS,
            resource_name: Str::from("apps"),
            configs: vec![AlterableConfig {
                name: Str::from("metrics"),
                value: Some(Str::from("app.")),
                ..Default::default()
            }],
            ..Default::default()
        }],
        ..Default::default()
    }
}
