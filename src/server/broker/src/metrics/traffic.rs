//! The metrics of what is written and read. As in Kafka, the series without a topic is the sum of
//! all topics.

use milena_metadata::Image;
use milena_metrics::{Metric, Report};

use super::top::Top;
use crate::partition::counters::PartitionCounters;
use crate::partition::traffic::Count;

/// The counts that have a series for each topic, and a total.
const OF_EACH_TOPIC: [(Count, Metric); 8] = [
    (
        Count::RecordsIn,
        Metric::counter(
            "kafka_server_brokertopicmetrics_messagesin_total",
            "Records that leaders have appended.",
        ),
    ),
    (
        Count::BytesIn,
        Metric::counter(
            "kafka_server_brokertopicmetrics_bytesin_total",
            "Bytes that leaders have appended.",
        ),
    ),
    (
        Count::BytesOut,
        Metric::counter(
            "kafka_server_brokertopicmetrics_bytesout_total",
            "Bytes of records that were sent to consumers.",
        ),
    ),
    (
        Count::BytesRejected,
        Metric::counter(
            "kafka_server_brokertopicmetrics_bytesrejected_total",
            "Bytes of batches that were refused as too large.",
        ),
    ),
    (
        Count::Produces,
        Metric::counter(
            "kafka_server_brokertopicmetrics_totalproducerequests_total",
            "Produce requests, one for each partition in them.",
        ),
    ),
    (
        Count::FailedProduces,
        Metric::counter(
            "kafka_server_brokertopicmetrics_failedproducerequests_total",
            "Batches that were refused, except for leadership, size, checksum or the disk.",
        ),
    ),
    (
        Count::Fetches,
        Metric::counter(
            "kafka_server_brokertopicmetrics_totalfetchrequests_total",
            "Fetch requests of consumers and followers, one for each partition in them.",
        ),
    ),
    (
        Count::FailedFetches,
        Metric::counter(
            "kafka_server_brokertopicmetrics_failedfetchrequests_total",
            "Reads that failed, except for leadership, the offset or the disk.",
        ),
    ),
];

/// The counts that have only a total.
const OF_THE_BROKER: [(Count, Metric); 6] = [
    (
        Count::ReplicationBytesIn,
        Metric::counter(
            "kafka_server_brokertopicmetrics_replicationbytesin_total",
            "Bytes of records that followers have received.",
        ),
    ),
    (
        Count::ReplicationBytesOut,
        Metric::counter(
            "kafka_server_brokertopicmetrics_replicationbytesout_total",
            "Bytes of records that were sent to followers.",
        ),
    ),
    (
        Count::InvalidCrc,
        Metric::counter(
            "kafka_server_brokertopicmetrics_invalidmessagecrcrecords_total",
            "Batches that were refused for their checksum.",
        ),
    ),
    (
        Count::InvalidMagic,
        Metric::counter(
            "kafka_server_brokertopicmetrics_invalidmagicnumberrecords_total",
            "Batches that were refused for their format.",
        ),
    ),
    (
        Count::InvalidOffset,
        Metric::counter(
            "kafka_server_brokertopicmetrics_invalidoffsetorsequencerecords_total",
            "Batches that were refused for the offsets or the sequence in their header.",
        ),
    ),
    (
        Count::MissingKey,
        Metric::counter(
            "kafka_server_brokertopicmetrics_nokeycompactedtopicrecords_total",
            "Records without a key that a compacted topic refused, up to 100 of a batch.",
        ),
    ),
];

pub(super) fn report(report: &mut Report, image: &Image, counters: &PartitionCounters) {
    let (topics, total) = counters.traffic.with_now(|topics| topics.all());
    for (count, metric) in OF_EACH_TOPIC.iter().chain(&OF_THE_BROKER) {
        report.add(metric, &[], total.get(*count));
    }

    let mut busiest = Top::new(report);
    for (id, traffic) in &topics {
        // A request may still hold a partition of a deleted topic.
        if let Some(topic) = image.topic_by_id(*id) {
            let bytes_in = traffic.get(Count::BytesIn);
            let bytes = bytes_in.saturating_add(traffic.get(Count::BytesOut));
            busiest.offer(bytes, (topic.name.as_str(), traffic));
        }
    }

    let metrics = OF_EACH_TOPIC.map(|(_, metric)| metric);
    for (topic, traffic) in busiest.finish(report, &metrics) {
        for (count, metric) in &OF_EACH_TOPIC {
            report.add(metric, &[("topic", topic)], traffic.get(*count));
        }
    }
}
