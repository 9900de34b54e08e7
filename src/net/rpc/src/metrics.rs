//! What a listener counts: connections, bytes, and the requests and errors of each API.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use milena_metrics::{Counter, Gauge, Latency, Metric, Report};
use milena_runtime::{PerCore, Runtime, Shared};
use milena_types::{ErrorCode, Timestamp};
use milena_wire::ApiKey;

use crate::refused_versions::{RefusedVersion, RefusedVersions};
use crate::{Limits, Reply};

const REQUESTS: Metric = Metric::counter(
    "kafka_network_requestmetrics_requests_total",
    "Requests that were started.",
);
const ERRORS: Metric = Metric::counter(
    "kafka_network_requestmetrics_errors_total",
    "Error codes in responses. Each topic or partition with an error counts.",
);
const REQUEST_TIME: Metric = Metric::histogram(
    "milena_request_seconds",
    "The time from the start of a request until its reply is next to be sent.",
);
const CONNECTIONS: Metric = Metric::gauge(
    "kafka_server_socket_server_metrics_connection_count",
    "Open connections.",
);
const ACCEPTED: Metric = Metric::counter(
    "kafka_server_socket_server_metrics_connection_creation_total",
    "Connections that were accepted.",
);
const REJECTED: Metric = Metric::counter(
    "milena_connections_rejected_total",
    "Connections that were closed at once because of a limit.",
);
const FAILED_LOGINS: Metric = Metric::counter(
    "kafka_server_socket_server_metrics_failed_authentication_total",
    "SASL logins and TLS handshakes that were refused.",
);
const BYTES_IN: Metric = Metric::counter(
    "kafka_server_socket_server_metrics_incoming_byte_total",
    "Bytes of requests that were received.",
);
const BYTES_OUT: Metric = Metric::counter(
    "kafka_server_socket_server_metrics_outgoing_byte_total",
    "Bytes of replies that were sent.",
);

/// The counts of one listener.
pub struct ListenerMetrics {
    name: String,
    pub(crate) max_connections: Gauge,
    pub(crate) connections: Gauge,
    pub(crate) accepted: Counter,
    pub(crate) rejected: Counter,
    pub(crate) failed_logins: Counter,
    pub(crate) traffic: PerCore<TrafficMetrics>,
    /// By API and error code. Only a response with an error takes the lock.
    errors: Shared<BTreeMap<(ApiKey, i16), u64>>,
    refused_versions: Shared<RefusedVersions>,
}

/// The counts that every request changes.
pub(crate) struct TrafficMetrics {
    pub(crate) bytes_in: Counter,
    pub(crate) bytes_out: Counter,
    /// By the code of the API.
    apis: Vec<ApiMetrics>,
}

#[derive(Default)]
struct ApiMetrics {
    requests: Counter,
    latency: Latency,
}

impl ListenerMetrics {
    pub(crate) fn new(runtime: &Runtime, name: &str) -> Arc<ListenerMetrics> {
        let highest_code = ApiKey::ALL.iter().map(|key| key.code()).max();
        let codes = 0..=highest_code.unwrap_or(0);

        Arc::new(ListenerMetrics {
            name: name.to_owned(),
            max_connections: Gauge::default(),
            connections: Gauge::default(),
            accepted: Counter::default(),
            rejected: Counter::default(),
            failed_logins: Counter::default(),
            traffic: PerCore::new(runtime, || TrafficMetrics {
                bytes_in: Counter::default(),
                bytes_out: Counter::default(),
                apis: codes.clone().map(|_| ApiMetrics::default()).collect(),
            }),
            errors: runtime.shared(BTreeMap::new()),
            refused_versions: runtime.shared(RefusedVersions::default()),
        })
    }

    /// Adds the counts to `report`. An API appears with its first request.
    pub fn report_metrics(&self, report: &mut Report) {
        let listener = ("listener", self.name.as_str());
        let connections = self.connections.get();
        let maximum = self.max_connections.get();
        report.add(&CONNECTIONS, &[listener], connections);
        report.add_limit_of("max.connections", &[listener], connections, maximum);

        let bytes_in = Counter::default();
        let bytes_out = Counter::default();
        for core in self.traffic.iter() {
            bytes_in.inc_by(core.bytes_in.get());
            bytes_out.inc_by(core.bytes_out.get());
        }
        for (metric, counter) in [
            (ACCEPTED, &self.accepted),
            (REJECTED, &self.rejected),
            (FAILED_LOGINS, &self.failed_logins),
            (BYTES_IN, &bytes_in),
            (BYTES_OUT, &bytes_out),
        ] {
            report.add(&metric, &[listener], counter.get());
        }

        for key in ApiKey::ALL {
            let api = ApiMetrics::default();
            for core in self.traffic.iter() {
                api.requests.inc_by(core.api(key).requests.get());
                api.latency.add_all(&core.api(key).latency);
            }
            if api.requests.get() > 0 {
                let labels = [listener, ("request", key.name())];
                report.add(&REQUESTS, &labels, api.requests.get());
                report.add_latency(&REQUEST_TIME, &labels, &api.latency);
            }
        }

        for ((key, code), count) in self.errors.with_now(|errors| errors.clone()) {
            // A reply of another node may have a code that this release does not know.
            let error = match ErrorCode::from_wire(code) {
                Some(known) => known.name().to_owned(),
                None => code.to_string(),
            };
            let labels = [listener, ("request", key.name()), ("error", &error)];
            report.add(&ERRORS, &labels, count);
        }
    }

    /// Adds the ids and addresses of the latest clients whose request versions were refused.
    pub fn report_refusals(&self, report: &mut Report) {
        let refused = self.refused_versions.with_now(|all| all.clone());
        refused.report_metrics(&self.name, report);
    }

    /// Logs the refusal, and remembers it for `milena doctor`.
    pub(crate) fn note_refusal(&self, refused: RefusedVersion, peer: SocketAddr, now: Timestamp) {
        // Each retry comes from a new port. Without the port, the log counts it as a repeated line.
        let host = peer.ip().to_canonical();
        tracing::warn!(listener = self.name.as_str(), peer = %host, "connection closed: {refused}");

        self.refused_versions
            .with_now(|all| all.remember(refused, host, now));
    }

    pub(crate) fn count_request(&self, key: ApiKey) {
        self.traffic.here().api(key).requests.inc();
    }

    pub(crate) fn count_reply(&self, key: ApiKey, reply: &Reply, latency: Duration) {
        self.traffic.here().api(key).latency.observe(latency);

        let Reply::Send(response) = reply else {
            return;
        };

        // The partitions of a request mostly fail for the same reason.
        for same in response.errors.chunk_by(|left, right| left == right) {
            self.errors.with_now(|errors| {
                *errors.entry((key, same[0])).or_default() += same.len() as u64;
            });
        }
    }
}

impl TrafficMetrics {
    fn api(&self, key: ApiKey) -> &ApiMetrics {
        &self.apis[usize::from(key.code().unsigned_abs())]
    }
}

impl Limits {
    /// Adds the use of the limits that several listeners share. `scope` names those listeners.
    pub fn report_metrics(&self, scope: &str, report: &mut Report) {
        let labels = [("scope", scope)];

        let total = self.memory.total_bytes();
        let used = total.saturating_sub(self.memory.free_bytes());
        report.add_limit_of("queued.max.request.bytes", &labels, used, total);

        if let Some(quotas) = &self.quotas {
            for (limit, used, maximum) in quotas.usage() {
                report.add_limit_of(limit, &labels, used, maximum);
            }
        }
    }
}
