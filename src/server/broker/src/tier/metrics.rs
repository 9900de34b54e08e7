//! The metrics of tiered storage. Those of a topic have Kafka's names.

use std::collections::BTreeMap;

use milena_metrics::{Metric, Report};
use milena_types::{Instant, TopicIdPartition, TopicName};

use super::failures::{StoreCall, StoreFailures};

const STORE_ERRORS: Metric = Metric::counter(
    "milena_remote_store_errors_total",
    "Calls to the object store that failed.",
);
const STORE_FAILING: Metric = Metric::gauge(
    "milena_remote_store_failing",
    "1 while the object store fails, with the store's own words.",
);
const COPY_WAIT: Metric = Metric::gauge(
    "milena_remote_copy_wait_seconds",
    "How long segments have waited for their copies, while no copy of this broker has ended.",
);
const STALLED: Metric = Metric::gauge(
    "milena_remote_stalled_partitions",
    "Partitions whose tiering fails again and again, with the reason of the first one.",
);
const SKIPPED_RECORDS: Metric = Metric::counter(
    "milena_remote_metadata_skipped_records_total",
    "Records of __remote_log_metadata that could not be used.",
);

const COUNT_KINDS: usize = 10;
const SIZE_KINDS: usize = 6;

/// In the order of [`TierCount`].
const COUNTS: [Metric; COUNT_KINDS] = [
    Metric::counter(
        "kafka_server_brokertopicmetrics_remotecopyrequests_total",
        "Attempts to copy a segment to the object store.",
    ),
    Metric::counter(
        "kafka_server_brokertopicmetrics_remotecopybytes_total",
        "Bytes of segments that were copied to the object store.",
    ),
    Metric::counter(
        "kafka_server_brokertopicmetrics_remotecopyerrors_total",
        "Attempts to copy a segment that failed.",
    ),
    Metric::counter(
        "kafka_server_brokertopicmetrics_remotedeleterequests_total",
        "Attempts to delete a segment from the object store.",
    ),
    Metric::counter(
        "kafka_server_brokertopicmetrics_remotedeleteerrors_total",
        "Attempts to delete a segment from the object store that failed.",
    ),
    Metric::counter(
        "kafka_server_brokertopicmetrics_remotefetchrequests_total",
        "Reads of records that lie only in the object store.",
    ),
    Metric::counter(
        "kafka_server_brokertopicmetrics_remotefetchbytes_total",
        "Bytes that consumers got from the object store.",
    ),
    Metric::counter(
        "kafka_server_brokertopicmetrics_remotefetcherrors_total",
        "Reads from the object store that failed.",
    ),
    Metric::counter(
        "kafka_server_brokertopicmetrics_buildremotelogauxstaterequests_total",
        "Attempts of followers to start their log after the records in the object store.",
    ),
    Metric::counter(
        "kafka_server_brokertopicmetrics_buildremotelogauxstateerrors_total",
        "Attempts of followers to start after the object store that failed.",
    ),
];

/// In the order of [`Sizes::values`].
const SIZES: [Metric; SIZE_KINDS] = [
    Metric::gauge(
        "kafka_server_brokertopicmetrics_remotecopylagbytes",
        "Bytes of closed segments that the object store lacks.",
    ),
    Metric::gauge(
        "kafka_server_brokertopicmetrics_remotecopylagsegments",
        "Closed segments that the object store lacks.",
    ),
    Metric::gauge(
        "kafka_server_brokertopicmetrics_remotedeletelagbytes",
        "Bytes of remote segments that wait for their deletion.",
    ),
    Metric::gauge(
        "kafka_server_brokertopicmetrics_remotedeletelagsegments",
        "Remote segments that wait for their deletion.",
    ),
    Metric::gauge(
        "kafka_server_brokertopicmetrics_remotelogsizebytes",
        "Bytes of the finished segments in the object store.",
    ),
    Metric::gauge(
        "kafka_server_brokertopicmetrics_remotelogmetadatacount",
        "Remote segments in any state.",
    ),
];

/// The most characters of the store's words in a label.
const WORDS_MAX: usize = 500;

/// What is counted for each topic.
#[derive(Clone, Copy, Debug)]
pub(crate) enum TierCount {
    CopyRequests,
    CopyBytes,
    CopyErrors,
    DeleteRequests,
    DeleteErrors,
    FetchRequests,
    FetchBytes,
    FetchErrors,
    StateRequests,
    StateErrors,
}

/// A number of segments, and their bytes.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct Amount {
    segments: u64,
    bytes: u64,
}

impl Amount {
    pub(super) fn of(sizes: impl Iterator<Item = u32>) -> Amount {
        let mut amount = Amount::default();
        for size in sizes {
            amount.segments += 1;
            amount.bytes += u64::from(size);
        }
        amount
    }
}

/// What the leader of a partition saw in its last round.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sizes {
    pub(super) to_copy: Amount,
    pub(super) to_delete: Amount,
    pub(super) finished: Amount,
    pub(super) known_segments: usize,
}

impl Sizes {
    fn values(&self) -> [u64; SIZE_KINDS] {
        [
            self.to_copy.bytes,
            self.to_copy.segments,
            self.to_delete.bytes,
            self.to_delete.segments,
            self.finished.bytes,
            self.known_segments as u64,
        ]
    }
}

/// The values of one broker.
#[derive(Default)]
pub(super) struct TierMetrics {
    counts: BTreeMap<TopicName, [u64; COUNT_KINDS]>,
    /// The partitions that this broker leads.
    pub(super) sizes: BTreeMap<TopicIdPartition, (TopicName, Sizes)>,
    store_errors: u64,
    pub(super) failures: StoreFailures,
    /// The partitions whose rounds keep failing, with the last reason.
    pub(super) stalled: BTreeMap<TopicIdPartition, String>,
    pub(super) skipped_records: u64,
    /// The copies that run, or wait for their turn or the quota.
    copies: usize,
    /// When the first of them began, or a later one ended.
    copies_progressed: Option<Instant>,
}

impl TierMetrics {
    pub(super) fn count(&mut self, topic: &TopicName, count: TierCount, amount: u64) {
        self.counts.entry(topic.clone()).or_default()[count as usize] += amount;
    }

    pub(super) fn begin_copy(&mut self, now: Instant) {
        self.copies += 1;
        self.copies_progressed.get_or_insert(now);
    }

    pub(super) fn end_copy(&mut self, now: Instant) {
        self.copies -= 1;
        self.copies_progressed = (self.copies > 0).then_some(now);
    }

    pub(super) fn store_failed(&mut self, call: StoreCall, words: &str, now: Instant) {
        self.store_errors += 1;
        self.failures.add(call, shortened(words), now);
    }

    /// Forgets the counts of topics that no longer exist.
    pub(super) fn retain(&mut self, exists: impl Fn(&TopicName) -> bool) {
        self.counts.retain(|topic, _| exists(topic));
    }

    pub(super) fn report(&self, report: &mut Report, now: Instant) {
        report.add(&STORE_ERRORS, &[], self.store_errors);
        report.add(&SKIPPED_RECORDS, &[], self.skipped_records);
        match self.failures.first(now) {
            Some(words) => report.add(&STORE_FAILING, &[("reason", words)], 1),
            None => report.add(&STORE_FAILING, &[("reason", "")], 0),
        }

        let waited = now.since(self.copies_progressed.unwrap_or(now).min(now));
        report.add(&COPY_WAIT, &[], waited.as_secs_f64());

        let reason = self.stalled.values().next().map_or("", String::as_str);
        report.add(
            &STALLED,
            &[("reason", &shortened(reason))],
            self.stalled.len(),
        );

        let mut sums: BTreeMap<&TopicName, [u64; SIZE_KINDS]> = BTreeMap::new();
        for (topic, sizes) in self.sizes.values() {
            let sum = sums.entry(topic).or_default();
            for (sum, value) in sum.iter_mut().zip(sizes.values()) {
                *sum += value;
            }
        }

        for (topic, values) in sums {
            report_topic(report, topic, &SIZES, &values);
        }
        for (topic, values) in &self.counts {
            report_topic(report, topic, &COUNTS, values);
        }
    }
}

fn shortened(words: &str) -> String {
    words.chars().take(WORDS_MAX).collect()
}

fn report_topic(report: &mut Report, topic: &TopicName, metrics: &[Metric], values: &[u64]) {
    for (metric, value) in metrics.iter().zip(values) {
        report.add(metric, &[("topic", topic.as_str())], *value);
    }
}
