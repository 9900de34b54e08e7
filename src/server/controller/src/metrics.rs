//! The metrics of a controller. As in Kafka, every controller describes the cluster from its
//! committed image, whether it is active or not.

use milena_metadata::{Image, LeaderRecovery};
use milena_metrics::{Counter, Gauge, Metric, Report};
use milena_wire::metadata_record::MetadataRecord;

const ACTIVE: Metric = Metric::gauge(
    "kafka_controller_kafkacontroller_activecontrollercount",
    "1 if this node is the active controller.",
);
const UNCLEAN_ELECTIONS: Metric = Metric::counter(
    "kafka_controller_controllerstats_uncleanleaderelections_total",
    "Leaders that this controller has elected although they may lack committed records.",
);
const ACTIVE_BROKERS: Metric = Metric::gauge(
    "kafka_controller_kafkacontroller_activebrokercount",
    "Registered brokers that are not fenced.",
);
const FENCED_BROKERS: Metric = Metric::gauge(
    "kafka_controller_kafkacontroller_fencedbrokercount",
    "Registered brokers that are fenced.",
);
const TOPICS: Metric = Metric::gauge(
    "kafka_controller_kafkacontroller_globaltopiccount",
    "The topics of the cluster.",
);
const PARTITIONS: Metric = Metric::gauge(
    "kafka_controller_kafkacontroller_globalpartitioncount",
    "The partitions of the cluster.",
);
const OFFLINE_PARTITIONS: Metric = Metric::gauge(
    "kafka_controller_kafkacontroller_offlinepartitionscount",
    "Partitions without a leader.",
);
const IMBALANCED_PARTITIONS: Metric = Metric::gauge(
    "kafka_controller_kafkacontroller_preferredreplicaimbalancecount",
    "Partitions that their preferred replica does not lead.",
);
const LAST_APPLIED: Metric = Metric::gauge(
    "kafka_controller_kafkacontroller_lastappliedrecordoffset",
    "The offset of the last committed record that this controller has applied.",
);

/// What the controller's task publishes. Clones share it.
#[derive(Clone, Default, Debug)]
pub(crate) struct ControllerMetrics {
    pub(crate) active: Gauge,
    unclean_elections: Counter,
}

impl ControllerMetrics {
    /// Counts the unclean elections among committed `records`.
    pub(crate) fn count_elections(&self, records: &[MetadataRecord]) {
        for record in records {
            if let MetadataRecord::PartitionChange(change) = record
                && change.leader_recovery_state == LeaderRecovery::Recovering.code()
            {
                self.unclean_elections.inc();
            }
        }
    }

    pub(crate) fn report(&self, report: &mut Report) {
        report.add(&ACTIVE, &[], self.active.get());
        report.add(&UNCLEAN_ELECTIONS, &[], self.unclean_elections.get());
    }
}

/// The numbers of an image.
#[derive(Default)]
pub(crate) struct ClusterCounts {
    active_brokers: usize,
    fenced_brokers: usize,
    topics: usize,
    partitions: usize,
    offline_partitions: usize,
    imbalanced_partitions: usize,
    last_applied: i64,
}

impl ClusterCounts {
    pub(crate) fn of(image: &Image) -> ClusterCounts {
        let mut counts = ClusterCounts {
            active_brokers: image.brokers().filter(|broker| !broker.fenced).count(),
            fenced_brokers: image.brokers().filter(|broker| broker.fenced).count(),
            topics: image.topic_count(),
            last_applied: image.next_offset().get() - 1,
            ..ClusterCounts::default()
        };

        for partition in image.topics().flat_map(|topic| topic.partitions.values()) {
            counts.partitions += 1;
            if partition.leader.is_none() {
                counts.offline_partitions += 1;
            }
            if partition.leader != partition.replicas.first().copied() {
                counts.imbalanced_partitions += 1;
            }
        }

        counts
    }

    pub(crate) fn report(&self, report: &mut Report) {
        report.add(&ACTIVE_BROKERS, &[], self.active_brokers);
        report.add(&FENCED_BROKERS, &[], self.fenced_brokers);
        report.add(&TOPICS, &[], self.topics);
        report.add(&PARTITIONS, &[], self.partitions);
        report.add(&OFFLINE_PARTITIONS, &[], self.offline_partitions);
        report.add(&IMBALANCED_PARTITIONS, &[], self.imbalanced_partitions);
        report.add(&LAST_APPLIED, &[], self.last_applied);
    }
}
