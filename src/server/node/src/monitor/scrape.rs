//! One scrape: asks every part of the node for its metrics.

use std::sync::Arc;

use milena_config::ServerConfig;
use milena_http::{Response, Scrape};
use milena_metrics::{Metric, Report};
use milena_tls::{Expiry, TlsAcceptor};
use milena_types::NodeId;

use super::confluent::ConfluentMetrics;
use super::health;
use super::parts::Parts;

const BUILD_INFO: Metric = Metric::gauge("milena_build_info", "The release of this node.");
const NODE_INFO: Metric = Metric::gauge("milena_node_info", "The identity of this node.");
const READY: Metric = Metric::gauge("milena_node_ready", "1 if /readyz answers 200.");
const CERTIFICATE_EXPIRY: Metric = Metric::gauge(
    "milena_certificate_expiry_timestamp_seconds",
    "When the next certificate of a store expires, in seconds since 1970.",
);

/// Adds what only the program around a node knows, such as the memory of its process.
pub type ProcessMetrics = Arc<dyn Fn(&mut Report) + Send + Sync>;

/// What does not change between scrapes.
pub(super) struct Scraper {
    node: NodeId,
    roles: &'static str,
    max_series: usize,
    https: Option<TlsAcceptor>,
    process: ProcessMetrics,
    confluent: Option<ConfluentMetrics>,
}

impl Scraper {
    pub(super) fn new(
        config: &ServerConfig,
        https: Option<TlsAcceptor>,
        process: ProcessMetrics,
        confluent: Option<ConfluentMetrics>,
    ) -> Scraper {
        let roles = match (config.roles.broker, config.roles.controller) {
            (true, true) => "broker,controller",
            (true, false) => "broker",
            (false, _) => "controller",
        };
        Scraper {
            node: config.node_id,
            roles,
            max_series: config.http.max_series,
            https,
            process,
            confluent,
        }
    }

    /// The response with the metrics of `parts`.
    pub(super) async fn scrape(&self, parts: &Parts) -> Response {
        let report = self.report(parts).await;
        Scrape { report }.into_response()
    }

    /// The metrics of `parts`.
    pub(super) async fn report(&self, parts: &Parts) -> Report {
        let mut report = Report::new(self.max_series);
        self.report_node(parts, &mut report);
        self.report_certificates(parts, &mut report).await;
        (self.process)(&mut report);

        for (scope, limits) in &parts.limits {
            limits.report_metrics(scope, &mut report);
        }
        if let Some(descriptors) = &parts.descriptors {
            descriptors.report_metrics(&mut report);
        }
        for listener in parts.listeners().await {
            listener.report_metrics(&mut report);
        }
        if let Some(member) = &parts.member {
            member.metalog.report_metrics(&mut report);
            member.port.report_metrics(&mut report);
            member.committer.report_metrics(&mut report, "metadata");
        }
        if let Some(controller) = &parts.controller {
            controller.report_metrics(&mut report).await;
        }
        if let Some(disk) = &parts.controller_disk {
            disk.report_metrics(&mut report).await;
        }
        if let Some(broker) = &parts.broker {
            broker.report_metrics(&mut report).await;
        }
        if let Some(confluent) = &self.confluent {
            confluent.add_to(&mut report, parts);
        }

        report
    }

    fn report_node(&self, parts: &Parts, report: &mut Report) {
        let node_id = self.node.to_string();
        let identity = [
            ("node_id", node_id.as_str()),
            ("roles", self.roles),
            ("cluster_id", &parts.cluster_id),
        ];
        report.add(&NODE_INFO, &identity, 1);
        report.add(&BUILD_INFO, &[("version", env!("CARGO_PKG_VERSION"))], 1);
        report.add(&READY, &[], health::check_ready(self.node, parts).is_ok());
    }

    async fn report_certificates(&self, parts: &Parts, report: &mut Report) {
        let mut add = |listener: &str, expiry: Expiry| {
            for (store, time) in [
                ("keystore", expiry.keystore),
                ("truststore", expiry.truststore),
            ] {
                if let Some(time) = time {
                    let labels = [("listener", listener), ("store", store)];
                    report.add(&CERTIFICATE_EXPIRY, &labels, time);
                }
            }
        };

        if let Some(stores) = &parts.stores {
            for (listener, expiry) in stores.expiries().await {
                add(listener, expiry);
            }
        }

        // Kafka's listeners have names in capitals, so none of them has this one.
        if let Some(https) = &self.https {
            add("http", https.expiry().await);
        }
    }
}
