//! What `milena.metrics.confluent.names` adds to a scrape, for the dashboards and alerts that are
//! written for Confluent's rules for the JMX exporter. What a node does not measure has no series.

mod names;
mod quantiles;
mod requests;
mod timeline;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_config::ServerConfig;
use milena_metrics::{Metric, Report, Window};
use milena_rpc::Observer;
use milena_runtime::{Runtime, Shared};
use milena_types::Instant;

use super::parts::{Parts, Phase};
use requests::Requests;

const BROKER_STATE: Metric = Metric::gauge(
    "kafka_server_kafkaserver_brokerstate",
    "1 while the broker starts, 3 while it runs, and 7 while it stops.",
);
const GROUPS_IN_STATE: Metric = Metric::gauge(
    "kafka_coordinator_group_groupmetadatamanager_numgroups",
    "Groups with the classic protocol in this state.",
);
const CREATION_RATE: Metric = Metric::gauge(
    "kafka_server_socketservermetrics_connection_creation_rate",
    "Connections per second that were recently accepted.",
);
const CLOSE_RATE: Metric = Metric::gauge(
    "kafka_server_socketservermetrics_connection_close_rate",
    "Connections per second that have recently ended.",
);

/// The state behind the added metrics.
pub(super) struct ConfluentMetrics {
    runtime: Runtime,
    started: Instant,
    is_broker: bool,
    requests: Arc<Requests>,
    /// By listener.
    connections: Shared<BTreeMap<String, Window<ConnectionTotals>>>,
}

#[derive(Clone, Copy, Default)]
struct ConnectionTotals {
    accepted: f64,
    closed: f64,
}

impl ConfluentMetrics {
    /// `None` if the setting is off.
    pub(super) fn new(runtime: &Runtime, config: &ServerConfig) -> Option<ConfluentMetrics> {
        config.http.has_confluent_names.then(|| ConfluentMetrics {
            runtime: runtime.clone(),
            started: runtime.clock.now(),
            is_broker: config.roles.broker,
            requests: Arc::new(Requests::new(runtime)),
            connections: runtime.shared(BTreeMap::new()),
        })
    }

    /// The observer that the node's listeners need.
    pub(super) fn observer(&self) -> Arc<dyn Observer> {
        self.requests.clone()
    }

    /// Completes `report`, which has the ordinary metrics of `parts`.
    pub(super) fn add_to(&self, report: &mut Report, parts: &Parts) {
        let uptime = self.runtime.clock.now().since(self.started);
        names::add_to(report);
        self.requests.report_metrics(uptime, report);
        self.add_connection_rates(uptime, report);

        if self.is_broker {
            let state: u8 = match parts.phase {
                Phase::Recovering | Phase::StartingBroker => 1,
                Phase::Serving => 3,
                Phase::Stopping => 7,
            };
            report.add(&BROKER_STATE, &[], state);
        }

        if parts.broker.is_some() {
            for state in [
                "Empty",
                "PreparingRebalance",
                "CompletingRebalance",
                "Stable",
            ] {
                let groups = report.sum("milena_groups", &[("type", "classic"), ("state", state)]);
                let metric = GROUPS_IN_STATE.with_suffix(&state.to_lowercase());
                report.add(&metric, &[], groups.unwrap_or(0.0));
            }
        }
    }

    fn add_connection_rates(&self, uptime: Duration, report: &mut Report) {
        let listeners = connection_totals(report);
        self.connections.with_now(|windows| {
            windows.retain(|listener, _| listeners.contains_key(listener));

            for (listener, totals) in &listeners {
                let empty = Window::new(Duration::ZERO, ConnectionTotals::default());
                let window = windows.entry(listener.clone()).or_insert(empty);
                let (age, earlier) = window.advance(uptime, *totals);

                for (metric, count) in [
                    (CREATION_RATE, totals.accepted - earlier.accepted),
                    (CLOSE_RATE, totals.closed - earlier.closed),
                ] {
                    // A listener that is opened again counts from zero.
                    let rate = count.max(0.0) / age.as_secs_f64();
                    report.add(&metric, &[("listener", listener)], rate);
                }
            }
        });
    }
}

/// The totals of each listener in `report`.
fn connection_totals(report: &Report) -> BTreeMap<String, ConnectionTotals> {
    const ACCEPTED: &str = "kafka_server_socket_server_metrics_connection_creation_total";
    const OPEN: &str = "kafka_server_socket_server_metrics_connection_count";

    let mut listeners = BTreeMap::new();
    for (labels, accepted) in report.numbers(ACCEPTED) {
        if let [("listener", listener)] = labels
            && let Some(open) = report.sum(OPEN, &[("listener", listener)])
        {
            let closed = accepted - open;
            listeners.insert(listener.clone(), ConnectionTotals { accepted, closed });
        }
    }
    listeners
}
