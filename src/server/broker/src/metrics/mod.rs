//! Computes the broker's part of a scrape from the state of its parts. Nothing here runs between
//! scrapes.
//!
//! Names that begin with `kafka_` are those that Prometheus gets from Apache Kafka through the JMX
//! exporter with Strimzi's rules, or from kafka_exporter. A fact about the whole cluster comes from
//! exactly one broker, so that sums over all brokers are right.

mod coordinators;
mod disks;
mod lag;
mod partitions;
mod questions;
mod replicas;
mod top;
mod traffic;
mod unread_records;

use std::sync::Arc;

use milena_metadata::Image;
use milena_metalog::MetaLog;
use milena_metrics::{Metric, Report};
use milena_runtime::{BoxFuture, Runtime};

use crate::broker_config::BrokerConfig;
use crate::coordinators::Coordinators;
use crate::fetch::purgatory::FETCHES;
use crate::fetch::waiters::Kind;
use crate::log_directories::LogDirectories;
use crate::metadata_view::MetadataView;
use crate::partition::PartitionServices;
use crate::snapshot::{Hosted, Snapshot};
use coordinators::Inspections;
pub use disks::ControllerDisk;
use lag::LagSource;
pub(crate) use questions::Turns;
pub(crate) use unread_records::UnreadRecords;

const PURGATORY_SIZE: Metric = Metric::gauge(
    "kafka_server_delayedoperationpurgatory_purgatorysize",
    "Requests that wait: fetches for records, and writes for their replicas.",
);
const METADATA_OFFSET: Metric = Metric::gauge(
    "kafka_server_brokermetadatametrics_last_applied_record_offset",
    "The offset of the last metadata record that the broker has applied.",
);
const METADATA_LAG: Metric = Metric::gauge(
    "milena_metadata_lag_records",
    "Metadata records that the broker knows to be committed, and has not applied.",
);
const BROKERS: Metric = Metric::gauge("kafka_brokers", "The brokers that are not fenced.");
const BROKER_INFO: Metric = Metric::gauge("kafka_broker_info", "The id and address of a broker.");

/// The parts of a broker that a scrape reads.
pub(crate) struct BrokerMetrics {
    pub(crate) runtime: Runtime,
    pub(crate) config: Arc<BrokerConfig>,
    pub(crate) metadata: MetadataView,
    pub(crate) metalog: MetaLog,
    pub(crate) directories: LogDirectories,
    pub(crate) coordinators: Arc<Coordinators>,
    pub(crate) services: PartitionServices,
    pub(crate) turns: Turns,
    pub(crate) unread_records: UnreadRecords,
}

impl BrokerMetrics {
    /// Adds everything to `report`.
    pub(crate) fn report<'a>(&'a self, report: &'a mut Report) -> BoxFuture<'a, ()> {
        Box::pin(self.report_all(report))
    }

    async fn report_all(&self, report: &mut Report) {
        let runtime = &self.runtime;
        let server = &self.config.server;
        let counters = &self.services.counters;

        // These may hang. They are asked first, so that their waits overlap.
        let spaces = disks::ask_for_space(runtime, &self.turns, &self.directories);
        let inspections = Inspections::start(runtime, &self.coordinators).await;

        let snapshot = self.metadata.snapshot().await;
        self.report_cluster(report, &snapshot.image);
        self.report_purgatory(report, &snapshot);
        self.services.cache_memory.report_metrics(report);
        self.services.producer_memory.report_metrics(report);
        traffic::report(report, &snapshot.image, counters);
        partitions::report(report, runtime, &snapshot, server.node_id).await;
        replicas::report(report, runtime, &snapshot, server, &self.directories).await;
        replicas::report_counters(report, counters);

        disks::report(report, &self.directories, spaces).await;
        let groups = inspections
            .report(
                report,
                &self.coordinators,
                server,
                snapshot.config.group_bytes_max,
            )
            .await;

        let source = LagSource {
            runtime,
            node_id: server.node_id,
            snapshot: &snapshot,
            connections: &self.coordinators.lag_connections,
            persister: &self.coordinators.persister,
            turns: &self.turns,
            unread_records: &self.unread_records,
        };
        source.report(report, groups).await;
    }

    fn report_cluster(&self, report: &mut Report, image: &Image) {
        let node_id = self.config.server.node_id;
        if partitions::first_live_broker(image) == Some(node_id) {
            let unfenced = image.brokers().filter(|broker| !broker.fenced);
            report.add(&BROKERS, &[], unfenced.count());
        }

        let registered = image.broker(node_id);
        if let Some(endpoint) = registered.and_then(|broker| broker.endpoints.first()) {
            let id = node_id.to_string();
            let address = format!("{}:{}", endpoint.host, endpoint.port);
            report.add(&BROKER_INFO, &[("id", &id), ("address", &address)], 1);
        }

        let applied = image.next_offset().get();
        let known = self.metalog.known_high_watermark();
        let committed = known.map_or(applied, |end| end.offset().get());
        report.add(&METADATA_OFFSET, &[], applied - 1);
        report.add(&METADATA_LAG, &[], (committed - applied).max(0));
    }

    fn report_purgatory(&self, report: &mut Report, snapshot: &Snapshot) {
        let purgatory = &self.services.purgatory;
        let mut produces = purgatory.count(&[Kind::Replication]);
        for hosted in snapshot.hosted.values() {
            if let Hosted::Online(partition) = hosted {
                produces += partition.waiting_produces();
            }
        }

        for (operation, waiting) in [("Produce", produces), ("Fetch", purgatory.count(FETCHES))] {
            report.add(&PURGATORY_SIZE, &[("delayedOperation", operation)], waiting);
        }
    }
}
