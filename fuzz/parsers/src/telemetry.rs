//! The metrics that a client pushes, up to the text of a scrape.

use std::collections::BTreeSet;
use std::time::Duration;

use milena_config::TelemetryConfig;
use milena_metrics::Report;
use milena_telemetry::{Client, Clients, Push, Subscription};
use milena_types::{Instant, Uuid};
use milena_wire::messages::push_telemetry_request::PushTelemetryRequest;

const CONFIG: TelemetryConfig = TelemetryConfig {
    max_bytes: 1 << 20,
    max_series: 100,
};

pub fn run(input: &[u8]) {
    let subscription = Subscription {
        id: 0,
        metrics: BTreeSet::from(["*".to_owned()]),
        interval: Duration::from_secs(1),
    };
    let request = PushTelemetryRequest {
        metrics: input.to_vec().into(),
        ..Default::default()
    };
    let Ok(push) = Push::decode(&request, &subscription, &CONFIG) else {
        return;
    };

    let client = Client {
        instance_id: Uuid::from_entropy(1, 1),
        client_id: None,
        software_name: None,
        software_version: None,
        host: String::new(),
        port: 0,
        principal: String::new(),
    };
    let mut clients = Clients::new(CONFIG);
    clients.subscribe(client.instance_id, &subscription, Instant(0));
    clients.store(&client, push);

    let mut report = Report::default();
    clients.metrics(Instant(0)).report(&mut report);

    let text = report.into_text();
    let mut seen = BTreeSet::new();
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let (series, _value) = line.rsplit_once(' ').expect("a line ends with its value");
        let is_pushed = series.contains("client_instance_id=")
            && !series.starts_with("milena_telemetry_client_info{");
        assert!(
            series.starts_with(if is_pushed { "client_" } else { "milena_" }),
            "{line}"
        );
        assert!(seen.insert(series), "{line} is there twice");
    }
}
