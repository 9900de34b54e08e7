//! The metrics that describe each partition of the cluster once: its replicas, its ISR and its
//! offsets. The leader reports them, and the first live broker does so for a partition without one.

use milena_metadata::{Image, Partition as Registered, Topic};
use milena_metrics::{Metric, Report};
use milena_runtime::Runtime;
use milena_types::{NodeId, PartitionIndex};

use super::top::Top;
use crate::snapshot::Snapshot;
use crate::work_budget::WorkBudget;

const LEADERS: Metric = Metric::gauge(
    "kafka_server_replicamanager_leadercount",
    "Partitions that this broker leads.",
);
const UNDER_REPLICATED_COUNT: Metric = Metric::gauge(
    "kafka_server_replicamanager_underreplicatedpartitions",
    "Partitions that this broker leads, with a replica that is not in sync.",
);
const UNDER_MIN_ISR_COUNT: Metric = Metric::gauge(
    "kafka_server_replicamanager_underminisrpartitioncount",
    "Partitions that this broker leads, with fewer replicas in sync than min.insync.replicas.",
);
const AT_MIN_ISR_COUNT: Metric = Metric::gauge(
    "kafka_server_replicamanager_atminisrpartitioncount",
    "Partitions that this broker leads, with exactly min.insync.replicas in sync.",
);
const REASSIGNING: Metric = Metric::gauge(
    "kafka_server_replicamanager_reassigningpartitions",
    "Partitions that this broker leads, and that are being reassigned.",
);

const PARTITIONS: Metric = Metric::gauge("kafka_topic_partitions", "The partitions of a topic.");
const LEADER: Metric = Metric::gauge(
    "kafka_topic_partition_leader",
    "The id of the leader of a partition, or -1.",
);
const IS_PREFERRED: Metric = Metric::gauge(
    "kafka_topic_partition_leader_is_preferred",
    "Whether the first replica of a partition leads it.",
);
const REPLICAS: Metric = Metric::gauge(
    "kafka_topic_partition_replicas",
    "The replicas of a partition.",
);
const IN_SYNC: Metric = Metric::gauge(
    "kafka_topic_partition_in_sync_replica",
    "The replicas of a partition that are in sync.",
);
const UNDER_REPLICATED: Metric = Metric::gauge(
    "kafka_topic_partition_under_replicated_partition",
    "Whether a replica of a partition is not in sync.",
);

const REPLICAS_COUNT: Metric = Metric::gauge(
    "kafka_cluster_partition_replicascount",
    "The replicas of a partition that this broker leads.",
);
const UNDER_MIN_ISR: Metric = Metric::gauge(
    "kafka_cluster_partition_underminisr",
    "Whether a partition has fewer replicas in sync than min.insync.replicas.",
);
const AT_MIN_ISR: Metric = Metric::gauge(
    "kafka_cluster_partition_atminisr",
    "Whether a partition has exactly min.insync.replicas in sync.",
);
const STABLE_LAG: Metric = Metric::gauge(
    "kafka_cluster_partition_laststableoffsetlag",
    "Committed offsets that open transactions hide from read_committed consumers.",
);
const CURRENT_OFFSET: Metric = Metric::gauge(
    "kafka_topic_partition_current_offset",
    "The high watermark of a partition.",
);
const OLDEST_OFFSET: Metric = Metric::gauge(
    "kafka_topic_partition_oldest_offset",
    "The log start offset of a partition.",
);

/// The metrics that come from the metadata alone.
const OF_METADATA: [Metric; 5] = [LEADER, IS_PREFERRED, REPLICAS, IN_SYNC, UNDER_REPLICATED];

/// The metrics that only a leader with an open log has.
const OF_LEADERS: [Metric; 6] = [
    REPLICAS_COUNT,
    UNDER_MIN_ISR,
    AT_MIN_ISR,
    STABLE_LAG,
    CURRENT_OFFSET,
    OLDEST_OFFSET,
];

/// The broker that reports what no leader does: of those that are not fenced, the lowest id.
pub(super) fn first_live_broker(image: &Image) -> Option<NodeId> {
    let unfenced = image.brokers().filter(|broker| !broker.fenced);
    unfenced.map(|broker| broker.id).min()
}

pub(super) async fn report(
    report: &mut Report,
    runtime: &Runtime,
    snapshot: &Snapshot,
    node_id: NodeId,
) {
    let stand_in = first_live_broker(&snapshot.image);
    let is_ours = |registered: &Registered| registered.leader.or(stand_in) == Some(node_id);

    let mut totals = Totals::default();
    let mut topics = Top::new(report);
    let mut described = Top::new(report);
    let mut led = Top::new(report);
    let mut budget = WorkBudget::new();

    for topic in snapshot.image.topics() {
        if topic.partitions.values().next().is_some_and(is_ours) {
            topics.offer(topic.partitions.len() as u64, topic);
        }

        let settings = snapshot.settings.get(&topic.id);
        let min_isr = settings.map_or(1, |settings| settings.min_insync_replicas as usize);

        for (index, registered) in &topic.partitions {
            budget.next_partition(runtime).await;
            if !is_ours(registered) {
                continue;
            }

            let row = Row {
                topic,
                index: *index,
                registered,
                min_isr: min_isr.min(registered.replicas.len()),
            };
            described.offer(row.urgency(), row);
            if registered.leader.is_some() {
                totals.count(row);
                led.offer(row.urgency(), row);
            }
        }
    }

    totals.report(report);
    for topic in topics.finish(report, &[PARTITIONS]) {
        let labels = [("topic", topic.name.as_str())];
        report.add(&PARTITIONS, &labels, topic.partitions.len());
    }
    for row in described.finish(report, &OF_METADATA) {
        budget.next_partition(runtime).await;
        row.report_metadata(report);
    }
    for row in led.finish(report, &OF_LEADERS) {
        budget.next_partition(runtime).await;
        row.report_leader(report, snapshot).await;
    }
}

/// A partition that this broker reports.
#[derive(Clone, Copy)]
struct Row<'a> {
    topic: &'a Topic,
    index: PartitionIndex,
    registered: &'a Registered,
    /// `min.insync.replicas`, or the number of replicas if that is lower.
    min_isr: usize,
}

impl Row<'_> {
    /// As Kafka's brokers count: the replicas that a reassignment adds need not be in sync yet.
    fn is_under_replicated(self) -> bool {
        let registered = self.registered;
        registered.isr.len() + registered.adding.len() < registered.replicas.len()
    }

    fn is_under_min_isr(self) -> bool {
        self.registered.isr.len() < self.min_isr
    }

    fn is_at_min_isr(self) -> bool {
        self.registered.isr.len() == self.min_isr
    }

    fn has_preferred_leader(self) -> bool {
        self.registered.leader == self.registered.replicas.first().copied()
    }

    /// The worse its state, the higher.
    fn urgency(self) -> u64 {
        if self.registered.leader.is_none() {
            4
        } else if self.is_under_min_isr() {
            3
        } else if self.is_under_replicated() {
            2
        } else {
            u64::from(!self.has_preferred_leader())
        }
    }

    fn report_metadata(self, report: &mut Report) {
        let index = self.index.to_string();
        let labels = [("topic", self.topic.name.as_str()), ("partition", &index)];

        let leader = self.registered.leader.unwrap_or(NodeId::NONE);
        let replicas = self.registered.replicas.len();
        let in_sync = self.registered.isr.len();
        report.add(&LEADER, &labels, leader.get());
        report.add(&IS_PREFERRED, &labels, self.has_preferred_leader());
        report.add(&REPLICAS, &labels, replicas);
        report.add(&IN_SYNC, &labels, in_sync);
        report.add(&UNDER_REPLICATED, &labels, in_sync < replicas);
    }

    async fn report_leader(self, report: &mut Report, snapshot: &Snapshot) {
        let index = self.index.to_string();
        let labels = [("topic", self.topic.name.as_str()), ("partition", &index)];

        report.add(&REPLICAS_COUNT, &labels, self.registered.replicas.len());
        report.add(&UNDER_MIN_ISR, &labels, self.is_under_min_isr());
        report.add(&AT_MIN_ISR, &labels, self.is_at_min_isr());

        let Ok((partition, _)) = snapshot.partition_of(self.topic, self.index.get()) else {
            return;
        };
        let Ok(readable) = partition.committed_here().await else {
            return;
        };

        let start = readable.view.log_start_offset.offset().get();
        let stable = readable.last_stable_offset().offset().get();
        let end = readable.high_watermark.offset().get();
        report.add(&OLDEST_OFFSET, &labels, start);
        report.add(&CURRENT_OFFSET, &labels, end);
        report.add(&STABLE_LAG, &labels, end - stable);
    }
}

/// Counts of all partitions that this broker leads, however many have series of their own.
#[derive(Default)]
struct Totals {
    leaders: usize,
    under_replicated: usize,
    under_min_isr: usize,
    at_min_isr: usize,
    reassigning: usize,
}

impl Totals {
    fn count(&mut self, row: Row<'_>) {
        self.leaders += 1;
        self.under_replicated += usize::from(row.is_under_replicated());
        self.under_min_isr += usize::from(row.is_under_min_isr());
        self.at_min_isr += usize::from(row.is_at_min_isr());
        self.reassigning += usize::from(row.registered.is_reassigning());
    }

    fn report(&self, report: &mut Report) {
        report.add(&LEADERS, &[], self.leaders);
        report.add(&UNDER_REPLICATED_COUNT, &[], self.under_replicated);
        report.add(&UNDER_MIN_ISR_COUNT, &[], self.under_min_isr);
        report.add(&AT_MIN_ISR_COUNT, &[], self.at_min_isr);
        report.add(&REASSIGNING, &[], self.reassigning);
    }
}
