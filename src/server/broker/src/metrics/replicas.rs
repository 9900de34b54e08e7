//! The metrics of the replicas on this broker, leaders and followers alike: their logs, their
//! producers and their compaction. Each replica is locked only to copy a few values, and its writer
//! not at all.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_config::ServerConfig;
use milena_metrics::{Metric, Report, Value};
use milena_runtime::Runtime;
use milena_types::{DirectoryId, Timestamp, TopicPartition};

use super::top::Top;
use crate::log_directories::LogDirectories;
use crate::partition::counters::PartitionCounters;
use crate::partition::{Partition, verifications};
use crate::snapshot::{Hosted, Snapshot};
use crate::work_budget::WorkBudget;

const REPLICAS: Metric = Metric::gauge(
    "kafka_server_replicamanager_partitioncount",
    "Partitions with a replica on this broker.",
);
const OFFLINE: Metric = Metric::gauge(
    "kafka_server_replicamanager_offlinereplicacount",
    "Replicas on this broker that are out of service.",
);
const OPENING: Metric = Metric::gauge(
    "milena_opening_partitions",
    "Replicas on this broker whose logs are not open yet.",
);
const DAMAGED: Metric = Metric::gauge(
    "milena_damaged_partitions",
    "Replicas on this broker with records that are known to be damaged.",
);
const MAX_LAG: Metric = Metric::gauge(
    "kafka_server_replicafetchermanager_maxlag",
    "The most committed records that a follower on this broker lacks.",
);
const ISR_SHRINKS: Metric = Metric::counter(
    "kafka_server_replicamanager_isrshrinks_total",
    "How often the ISR of a partition shrank while this broker led it.",
);
const ISR_EXPANDS: Metric = Metric::counter(
    "kafka_server_replicamanager_isrexpands_total",
    "How often the ISR of a partition grew while this broker led it.",
);
const FAILED_ISR_UPDATES: Metric = Metric::counter(
    "kafka_server_replicamanager_failedisrupdates_total",
    "Changes of an ISR that the controller refused or did not answer.",
);
const SET_ASIDE: Metric = Metric::counter(
    "milena_set_aside_records_total",
    "Acknowledged offsets that replicas on this broker have set aside, since their leader lacked them.",
);

const LOG_SIZE: Metric = Metric::gauge("kafka_log_log_size", "The bytes in the log of a replica.");
const LOG_START: Metric = Metric::gauge(
    "kafka_log_log_logstartoffset",
    "The log start offset of a replica.",
);
const LOG_END: Metric = Metric::gauge(
    "kafka_log_log_logendoffset",
    "The log end offset of a replica.",
);
const ALL_LOGS_SIZE: Metric = Metric::gauge(
    "milena_log_size_bytes",
    "The bytes in the logs of all replicas on this broker.",
);

const PRODUCERS: Metric = Metric::gauge(
    "kafka_server_replicamanager_produceridcount",
    "Producer ids that the replicas on this broker remember, summed over the replicas.",
);
const LATE_TRANSACTIONS: Metric = Metric::gauge(
    "kafka_server_replicamanager_partitionswithlatetransactionscount",
    "Replicas with an open transaction that should have timed out long ago.",
);
const TRANSACTION_IDLE: Metric = Metric::gauge(
    "milena_partition_transaction_idle_seconds",
    "The time since the producer of the oldest open transaction wrote to a partition.",
);

const FAILING_CLEANINGS: Metric = Metric::gauge(
    "milena_cleaner_failing_partitions",
    "Logs whose last compaction lacked space or could not read them, and is tried again.",
);
const UNCLEANABLE: Metric = Metric::gauge(
    "kafka_log_logcleanermanager_uncleanable_partitions_count",
    "Logs that compaction has given up until the next start.",
);
const MAX_DIRTY: Metric = Metric::gauge(
    "kafka_log_logcleanermanager_max_dirty_percent",
    "The largest part of a compacted log that waits for compaction.",
);
const CLEANINGS: Metric = Metric::counter(
    "milena_log_cleaner_runs_total",
    "How often a log was compacted.",
);
const REMOVED_RECORDS: Metric = Metric::counter(
    "milena_log_cleaner_removed_records_total",
    "Records that compaction has removed.",
);

/// As in Kafka, a transaction is late this long after `transaction.max.timeout.ms` (KIP-664).
const LATE_TRANSACTION_PADDING: Duration = Duration::from_secs(300);

pub(super) fn report_counters(report: &mut Report, counters: &PartitionCounters) {
    report.add(&ISR_SHRINKS, &[], counters.isr_shrinks.get());
    report.add(&ISR_EXPANDS, &[], counters.isr_expands.get());
    report.add(&FAILED_ISR_UPDATES, &[], counters.failed_isr_updates.get());
    report.add(&SET_ASIDE, &[], counters.set_aside_records.get());
    report.add(&CLEANINGS, &[], counters.cleanings.get());
    report.add(&REMOVED_RECORDS, &[], counters.removed_records.get());
}

pub(super) async fn report(
    report: &mut Report,
    runtime: &Runtime,
    snapshot: &Snapshot,
    server: &ServerConfig,
    directories: &LogDirectories,
) {
    let late_after = server.transactions.max_timeout + LATE_TRANSACTION_PADDING;
    let mut totals = Totals::default();
    let mut sizes = Top::new(report);
    let mut transactions = Top::new(report);
    let mut budget = WorkBudget::new();

    report.add(&OPENING, &[], snapshot.opening.len());
    totals.replicas += snapshot.opening.len();

    for (id, hosted) in &snapshot.hosted {
        budget.next_partition(runtime).await;
        totals.replicas += 1;

        let Hosted::Online(partition) = hosted else {
            totals.offline += usize::from(matches!(hosted, Hosted::Offline { .. }));
            continue;
        };
        if partition.is_out_of_service() {
            totals.offline += 1;
            continue;
        }

        let settings = snapshot.settings.get(&id.topic_id);
        let is_compacted = settings.is_some_and(|settings| settings.cleanup_policy.compact);
        let reading = Reading::of(partition, runtime);
        totals.count(partition, &reading, is_compacted);
        sizes.offer(reading.bytes, (&partition.name, reading));

        if let Some(idle) = reading.transaction_idle {
            totals.late_transactions += usize::from(idle > late_after);
            if reading.is_leader {
                transactions.offer(idle.as_secs(), (&partition.name, idle));
            }
        }
    }

    totals.report(report, directories);

    let has_offsets = server.http.has_confluent_names;
    let mut of_logs = vec![LOG_SIZE];
    if has_offsets {
        of_logs.extend([LOG_START, LOG_END]);
    }
    for (name, reading) in sizes.finish(report, &of_logs) {
        add_of_partition(report, &LOG_SIZE, name, reading.bytes.into());
        if has_offsets {
            add_of_partition(report, &LOG_START, name, reading.start_offset.into());
            add_of_partition(report, &LOG_END, name, reading.end_offset.into());
        }
    }
    for (name, idle) in transactions.finish(report, &[TRANSACTION_IDLE]) {
        add_of_partition(report, &TRANSACTION_IDLE, name, idle.as_secs_f64().into());
    }
}

fn add_of_partition(report: &mut Report, metric: &Metric, name: &TopicPartition, value: Value) {
    let index = name.partition.to_string();
    let labels = [("topic", name.topic.as_str()), ("partition", &index)];
    report.add(metric, &labels, value);
}

/// The time from `earlier` to `now`. Zero if a clock was set back, or another node's was ahead.
pub(super) fn age(earlier: Timestamp, now: Timestamp) -> Duration {
    let millis = now.get().saturating_sub(earlier.get());
    Duration::from_millis(u64::try_from(millis).unwrap_or(0))
}

/// The values of one replica.
#[derive(Clone, Copy)]
struct Reading {
    is_leader: bool,
    follower_lag: i64,
    bytes: u64,
    start_offset: i64,
    end_offset: i64,
    is_damaged: bool,
    producers: usize,
    transaction_idle: Option<Duration>,
    verifications: usize,
    dirty_ratio: f64,
    is_uncleanable: bool,
    has_failed_cleaning: bool,
}

impl Reading {
    fn of(partition: &Partition, runtime: &Runtime) -> Reading {
        let now = runtime.now();

        let view = partition.view_now();
        let bytes = view.bytes();
        let seen_at = view.producers.transaction_seen_at;
        let verifications = partition
            .verifications
            .with_now(|all| all.count(now.monotonic));

        let replica = partition.figures();
        Reading {
            is_leader: replica.is_leader,
            follower_lag: replica.follower_lag,
            bytes,
            start_offset: view.log_start_offset.offset().get(),
            end_offset: view.log_end_offset.offset().get(),
            is_damaged: replica.is_damaged,
            producers: view.producers.count,
            transaction_idle: seen_at.map(|seen_at| age(seen_at, now.wall)),
            verifications,
            dirty_ratio: replica.cleanings.dirty_ratio,
            is_uncleanable: replica.cleanings.is_given_up,
            has_failed_cleaning: replica.cleanings.has_failed,
        }
    }
}

/// Sums and maxima of all replicas, however many have series of their own.
#[derive(Default)]
struct Totals {
    replicas: usize,
    offline: usize,
    damaged: usize,
    max_lag: i64,
    bytes: u64,
    producers: usize,
    late_transactions: usize,
    max_verifications: usize,
    max_dirty_ratio: f64,
    failing_cleanings: usize,
    uncleanable: BTreeMap<DirectoryId, usize>,
}

impl Totals {
    fn count(&mut self, partition: &Partition, reading: &Reading, is_compacted: bool) {
        self.damaged += usize::from(reading.is_damaged);
        self.max_lag = self.max_lag.max(reading.follower_lag);
        self.bytes += reading.bytes;
        self.producers += reading.producers;
        self.max_verifications = self.max_verifications.max(reading.verifications);

        // A log that the cleaner no longer measures keeps a ratio that is out of date.
        if reading.is_uncleanable {
            let directory = partition.directory_id();
            *self.uncleanable.entry(directory).or_default() += 1;
        } else if is_compacted {
            self.max_dirty_ratio = self.max_dirty_ratio.max(reading.dirty_ratio);
            self.failing_cleanings += usize::from(reading.has_failed_cleaning);
        }
    }

    fn report(&self, report: &mut Report, directories: &LogDirectories) {
        report.add(&REPLICAS, &[], self.replicas);
        report.add(&OFFLINE, &[], self.offline);
        report.add(&DAMAGED, &[], self.damaged);
        report.add(&MAX_LAG, &[("clientId", "Replica")], self.max_lag);
        report.add(&ALL_LOGS_SIZE, &[], self.bytes);

        report.add(&PRODUCERS, &[], self.producers);
        report.add(&LATE_TRANSACTIONS, &[], self.late_transactions);
        report.add_limit(
            "partition.transaction.verifications",
            self.max_verifications,
            verifications::PENDING_MAX,
        );

        report.add(&FAILING_CLEANINGS, &[], self.failing_cleanings);
        report.add(&MAX_DIRTY, &[], (self.max_dirty_ratio * 100.0).floor());
        for directory in directories.online() {
            let count = self.uncleanable.get(&directory.id()).copied().unwrap_or(0);
            let labels = [("logDirectory", directory.disk().path())];
            report.add(&UNCLEANABLE, &labels, count);
        }
    }
}
