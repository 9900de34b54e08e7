//! A client pushes its metrics (KIP-714) across a crash of its broker and a change of its
//! subscription.

use std::time::Duration;

use milena_http::{HttpClient, Method};
use milena_metadata::ConfigResource;
use milena_rpc::RpcClient;
use milena_runtime::Runtime;
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::get_telemetry_subscriptions_request::GetTelemetrySubscriptionsRequest;
use milena_wire::messages::get_telemetry_subscriptions_response::GetTelemetrySubscriptionsResponse;
use milena_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use milena_wire::messages::push_telemetry_request::PushTelemetryRequest;
use milena_world::{Node, World};

use crate::support::{boot_broker, client_machine, passes, plan, play_twice};

const LIMIT: Duration = Duration::from_secs(600);
/// Time for a start, which after a crash waits for the old session to end.
const STARTED: Duration = Duration::from_secs(20);
/// OpenTelemetry's `MetricsData` with the gauge `app.lag`, whose value is 7.
const GAUGE: &[u8] = b"\n\x1a\x12\x18\x12\x16\n\x07app.lag\x2a\x0b\n\x09\x31\x07\0\0\0\0\0\0\0";

#[test]
fn a_client_pushes_across_a_crash_and_a_new_subscription() {
    for seed in 0..2 {
        play_twice(seed, scenario);
    }
}

#[test]
fn a_monitor_pushes_only_if_its_plan_says_so() {
    let times_seen = |argument: &str| {
        let lines = format!(
            "world seed=1 safety_ms=3000\n\
             topic partitions=1\n\
             producer records=1\n\
             act at_us=1000000 client=0 kind=monitor rounds=2 pause_us=1000 {argument}\n"
        );
        let did = passes(plan(&lines), &[]).counts.did;
        did.get("monitor: saw a pushed metric").copied()
    };

    assert_eq!(times_seen("pushes=1"), Some(2));
    assert_eq!(times_seen(""), None);
}

async fn scenario(world: World) {
    let node = world.node("n1");
    let runtime = client_machine(&world);
    node.disk("data");

    boot(&node);
    world.sleep(STARTED).await;
    let told = before_the_crash(runtime.clone()).await;

    node.kill();
    boot(&node);
    world.sleep(STARTED).await;
    after_the_crash(runtime, told).await;
}

async fn before_the_crash(runtime: Runtime) -> GetTelemetrySubscriptionsResponse {
    let broker = connect(&runtime).await;
    set(&broker, "metrics", "app.").await;
    set(&broker, "match", "client_software_name=milena").await;

    let request = GetTelemetrySubscriptionsRequest::default();
    let told = broker.call(&request).await.unwrap();
    assert_eq!(told.requested_metrics, [Str::from("app.")]);

    assert_eq!(push(&broker, &told).await, ErrorCode::None);
    assert_eq!(
        push(&broker, &told).await,
        ErrorCode::ThrottlingQuotaExceeded
    );
    assert!(is_shown(&runtime, &told).await);
    told
}

async fn after_the_crash(runtime: Runtime, told: GetTelemetrySubscriptionsResponse) {
    let broker = connect(&runtime).await;
    assert!(!is_shown(&runtime, &told).await);
    assert_eq!(push(&broker, &told).await, ErrorCode::None);
    assert!(is_shown(&runtime, &told).await);

    set(&broker, "interval.ms", "1000").await;
    assert_eq!(push(&broker, &told).await, ErrorCode::UnknownSubscriptionId);

    let request = GetTelemetrySubscriptionsRequest {
        client_instance_id: told.client_instance_id,
        ..Default::default()
    };
    let told = broker.call(&request).await.unwrap();
    assert_eq!(told.push_interval_ms, 1_000);
    assert_eq!(push(&broker, &told).await, ErrorCode::None);

    runtime.sleep(Duration::from_secs(61)).await;
    assert!(!is_shown(&runtime, &told).await, "the client is silent");
}

fn boot(node: &Node) {
    let properties =
        "log.dirs=data\nhttp.listeners=metrics://n1:9404\nmilena.log.journal.bytes=65536";
    boot_broker(node, properties);
}

async fn connect(runtime: &Runtime) -> RpcClient {
    let connected = RpcClient::connect(runtime, "n1", 9092, "app").await;
    connected.unwrap()
}

/// Sets a key of the subscription.
async fn set(broker: &RpcClient, key: &'static str, value: &'static str) {
    let request = IncrementalAlterConfigsRequest {
        resources: vec![AlterConfigsResource {
            resource_type: ConfigResource::CLIENT_METRICS,
            resource_name: Str::from("apps"),
            configs: vec![AlterableConfig {
                name: Str::from(key),
                value: Some(Str::from(value)),
                ..Default::default()
            }],
            ..Default::default()
        }],
        ..Default::default()
    };

    let response = broker.call(&request).await.unwrap();
    assert_eq!(response.responses[0].error_code, 0, "{response:?}");
}

async fn push(broker: &RpcClient, told: &GetTelemetrySubscriptionsResponse) -> ErrorCode {
    let request = PushTelemetryRequest {
        client_instance_id: told.client_instance_id,
        subscription_id: told.subscription_id,
        metrics: GAUGE.into(),
        ..Default::default()
    };

    let response = broker.call(&request).await.unwrap();
    ErrorCode::from_wire(response.error_code).unwrap()
}

/// Whether a scrape has the client's gauge.
async fn is_shown(runtime: &Runtime, told: &GetTelemetrySubscriptionsResponse) -> bool {
    let http = HttpClient::new(runtime, "http://n1:9404".parse().unwrap(), LIMIT);
    let response = http.send(Method::GET, "/metrics", None).await.unwrap();
    assert!(response.status().is_success());

    let id = told.client_instance_id;
    let series = format!("client_app_lag{{client_id=\"app\",client_instance_id=\"{id}\"}} 7\n");
    String::from_utf8_lossy(response.body()).contains(&series)
}
