//! Turns the bytes of a push into series for Prometheus. One series that is there twice, or one
//! name that is not allowed, would fail the whole scrape. So nothing that a client chooses is
//! passed on unchecked.

use std::collections::{BTreeMap, BTreeSet};

use milena_batch::{BatchError, Compression, Limits, decompress};
use milena_config::TelemetryConfig;
use milena_metrics::{Metric, Value};
use milena_types::ErrorCode;
use milena_wire::messages::push_telemetry_request::PushTelemetryRequest;

use crate::otlp::{Kind, Point, read_points};
use crate::protobuf::Malformed;
use crate::subscriptions::Subscription;

/// The series of one client. A producer or consumer of Java has about a hundred, and a few more for
/// each topic and partition.
pub(crate) const CLIENT_SERIES_MAX: usize = 2_000;
/// A push may grow to this many times `telemetry.max.bytes` when it is decompressed.
const EXPANSION_MAX: usize = 8;
/// The longest name of a metric.
const NAME_BYTES_MAX: usize = 200;
/// The keys and values of a point's attributes together.
const ATTRIBUTE_BYTES_MAX: usize = 512;

/// No metric of the node itself starts with this prefix.
const PREFIX: &str = "client_";
const GAUGE: Metric = Metric::gauge(PREFIX, "A value that clients push.");
const COUNTER: Metric = Metric::counter(PREFIX, "A value that clients push.");

/// The attributes of Kafka's clients and of Kafka Streams, which become labels. All others share
/// one label, so that a client cannot set `job`, `instance` or the id of another client.
const LABELS: [&str; 8] = [
    "node_id",
    "partition",
    "process_id",
    "processor_node_id",
    "rocksdb_state_id",
    "task_id",
    "thread_id",
    "topic",
];
const OTHER_ATTRIBUTES: &str = "attributes";

/// The names and values of labels, in a fixed order.
type Labels = Vec<(&'static str, String)>;

/// The content of one push.
#[derive(Default, Debug)]
pub struct Push {
    /// Sorted by name and labels, without duplicates.
    pub(crate) series: Vec<Series>,
    /// The points that were not requested, have an unsupported type, or are past a limit.
    pub(crate) dropped: usize,
}

#[derive(Debug)]
pub(crate) struct Series {
    pub(crate) metric: Metric,
    pub(crate) labels: Labels,
    pub(crate) value: Value,
}

/// Why the bytes of a push cannot be read.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum InvalidPush {
    /// The compression type is unknown.
    #[error("its compression type is unknown")]
    UnknownCompression,
    /// It is too large after decompression.
    #[error("it has more than {0} bytes after decompression")]
    TooLarge(usize),
    /// It cannot be decompressed.
    #[error("{0}")]
    Compression(String),
    /// It is no `MetricsData`.
    #[error("it is not OpenTelemetry's MetricsData")]
    Malformed,
}

impl InvalidPush {
    /// The error for the client.
    pub fn code(&self) -> ErrorCode {
        match self {
            InvalidPush::UnknownCompression => ErrorCode::UnsupportedCompressionType,
            InvalidPush::TooLarge(_) => ErrorCode::TelemetryTooLarge,
            InvalidPush::Compression(_) | InvalidPush::Malformed => ErrorCode::InvalidRecord,
        }
    }
}

impl Push {
    /// Decompresses and reads the metrics of `request`, and keeps those of `subscription`.
    pub fn decode(
        request: &PushTelemetryRequest,
        subscription: &Subscription,
        config: &TelemetryConfig,
    ) -> Result<Push, InvalidPush> {
        let codec = compression_of(request).ok_or(InvalidPush::UnknownCompression)?;
        let limits = Limits {
            max_decompressed_bytes: config.max_bytes.saturating_mul(EXPANSION_MAX),
        };
        let data = match decompress(codec, request.metrics.clone(), &limits) {
            Ok(data) => data,
            Err(BatchError::DecompressedTooLarge(limit)) => {
                return Err(InvalidPush::TooLarge(limit));
            }
            Err(error) => return Err(InvalidPush::Compression(error.to_string())),
        };

        // Two names can become one, such as `a.b` and `a_b`. The later point wins.
        let mut distinct = BTreeMap::new();
        let mut points = 0;
        let read = read_points(&data, &mut |point| {
            points += 1;
            if distinct.len() < CLIENT_SERIES_MAX
                && let Some(series) = series_of(&point, subscription)?
            {
                let identity = (series.metric.name().to_owned(), series.labels.clone());
                distinct.insert(identity, series);
            }
            Ok(())
        });
        read.map_err(|Malformed| InvalidPush::Malformed)?;

        Ok(Push {
            dropped: points - distinct.len(),
            series: distinct.into_values().collect(),
        })
    }
}

/// The codec of `request`, if there is one with its id.
pub(crate) fn compression_of(request: &PushTelemetryRequest) -> Option<Compression> {
    Compression::from_id(request.compression_type.cast_unsigned())
}

/// `None` if the point is dropped.
fn series_of(point: &Point<'_>, subscription: &Subscription) -> Result<Option<Series>, Malformed> {
    let name = point.metric;
    if name.is_empty() || name.len() > NAME_BYTES_MAX || !subscription.includes(name) {
        return Ok(None);
    }

    let metric = match point.kind {
        Kind::Gauge => GAUGE.with_suffix(name),
        Kind::Counter => COUNTER.with_suffix(name),
        Kind::Unsupported => return Ok(None),
    };
    let (Some(value), Some(labels)) = (point.value()?, labels_of(point)?) else {
        return Ok(None);
    };

    Ok(Some(Series {
        metric,
        labels,
        value,
    }))
}

/// `None` if the attributes are too long.
fn labels_of(point: &Point<'_>) -> Result<Option<Labels>, Malformed> {
    let mut labels = BTreeMap::new();
    let mut others = BTreeSet::new();
    let mut bytes = 0;

    let mut attributes = point.attributes();
    while let Some((key, value)) = attributes.next_pair()? {
        // For Prometheus, an empty label is no label.
        if value.is_empty() {
            continue;
        }

        bytes += key.len() + value.len() + "=,".len();
        if bytes > ATTRIBUTE_BYTES_MAX {
            return Ok(None);
        }

        // Java has `node_id` where librdkafka has `node.id`.
        let name = key.replace(['.', '-'], "_");
        if let Some(label) = LABELS.into_iter().find(|label| *label == name) {
            labels.insert(label, value.into_owned());
        } else {
            others.insert(format!("{key}={value}"));
        }
    }

    if !others.is_empty() {
        labels.insert(OTHER_ATTRIBUTES, Vec::from_iter(others).join(","));
    }
    Ok(Some(labels.into_iter().collect()))
}
