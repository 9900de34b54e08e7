//! The answer to one scrape. It has a bounded size whatever users name their topics and clients, and
//! however many there are.

use std::collections::BTreeMap;
use std::fmt;
use std::hash::{DefaultHasher, Hasher};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{
    DescriptorEncoder, EncodeMetric, MetricEncoder, NoLabelSet, prometheus_text,
};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::registry::Registry;

use crate::latency::{Distribution, Latency};
use crate::metric::{Kind, Metric};
use crate::value::Value;

/// The default number of series of one metric.
pub const DEFAULT_MAX_SERIES: usize = 2_000;

/// A longer value of a label is shortened. Every topic name fits.
pub const LABEL_BYTES_MAX: usize = 512;

const LIMIT_USED: Metric = Metric::gauge("milena_limit_used", "How much of a limit is in use.");
const LIMIT_MAX: Metric = Metric::gauge("milena_limit_max", "The size of a limit.");
const OMITTED: Metric = Metric::gauge(
    "milena_metrics_omitted_series",
    "Series of a metric that this answer leaves out, because of milena.metrics.max.series.",
);

/// Collects the series of one scrape, in any order. A metric keeps only its first series, so add
/// those that matter most first.
#[derive(Debug)]
pub struct Report {
    max_series: usize,
    families: BTreeMap<String, Family>,
}

/// A metric and its series.
#[derive(Clone, Debug)]
struct Family {
    help: &'static str,
    kind: Kind,
    series: Vec<Series>,
    omitted: usize,
}

#[derive(Clone, Debug)]
struct Series {
    labels: Vec<(&'static str, String)>,
    sample: Sample,
}

#[derive(Clone, Debug)]
enum Sample {
    Number(Value),
    Latency(Distribution),
}

impl Default for Report {
    fn default() -> Report {
        Report::new(DEFAULT_MAX_SERIES)
    }
}

impl Report {
    /// An empty report, which keeps at most `max_series` series of each metric.
    pub fn new(max_series: usize) -> Report {
        Report {
            max_series,
            families: BTreeMap::new(),
        }
    }

    /// The number of series that a metric can have.
    pub fn max_series(&self) -> usize {
        self.max_series
    }

    /// Adds a series of a counter or a gauge. The values of the labels may be any text.
    pub fn add(
        &mut self,
        metric: &Metric,
        labels: &[(&'static str, &str)],
        value: impl Into<Value>,
    ) {
        assert_ne!(metric.kind, Kind::Histogram, "{}", metric.name);
        self.push(metric, labels, Sample::Number(value.into()));
    }

    /// Adds a series of a histogram.
    pub fn add_latency(
        &mut self,
        metric: &Metric,
        labels: &[(&'static str, &str)],
        latency: &Latency,
    ) {
        assert_eq!(metric.kind, Kind::Histogram, "{}", metric.name);
        self.push(metric, labels, Sample::Latency(latency.distribution()));
    }

    /// Adds the use of a limit, which is named after its setting.
    pub fn add_limit(&mut self, limit: &str, used: impl Into<Value>, maximum: impl Into<Value>) {
        self.add_limit_of(limit, &[], used, maximum);
    }

    /// Adds the use of a limit that holds for each of several things, such as listeners.
    pub fn add_limit_of(
        &mut self,
        limit: &str,
        labels: &[(&'static str, &str)],
        used: impl Into<Value>,
        maximum: impl Into<Value>,
    ) {
        let labels = [&[("limit", limit)], labels].concat();
        self.add(&LIMIT_USED, &labels, used);
        self.add(&LIMIT_MAX, &labels, maximum);
    }

    /// Whether `metric` takes another series. A caller that stops here calls [`Report::omit`].
    pub fn has_room(&self, metric: &Metric) -> bool {
        let family = self.families.get(metric.name());
        family.map_or(0, |family| family.series.len()) < self.max_series
    }

    /// Counts series that the caller did not add, because the metric had no room.
    pub fn omit(&mut self, metric: &Metric, count: usize) {
        self.family(metric).omitted += count;
    }

    /// The sum of the counters or gauges called `name` that have all of `labels`. `None` if there
    /// is no such series.
    pub fn sum(&self, name: &str, labels: &[(&str, &str)]) -> Option<f64> {
        let mut sum = None;
        for series in &self.families.get(name)?.series {
            if let Sample::Number(value) = series.sample
                && labels.iter().all(|label| series.has_label(*label))
            {
                *sum.get_or_insert(0.0) += value.as_f64();
            }
        }

        sum
    }

    /// The labels and the value of each counter or gauge called `name`.
    pub fn numbers(&self, name: &str) -> Vec<(&[(&'static str, String)], f64)> {
        let Some(family) = self.families.get(name) else {
            return Vec::new();
        };

        let mut numbers = Vec::new();
        for series in &family.series {
            if let Sample::Number(value) = series.sample {
                numbers.push((series.labels.as_slice(), value.as_f64()));
            }
        }
        numbers
    }

    /// Repeats each metric so far for which `second_name` returns a name that is not in use.
    pub fn repeat_metrics(&mut self, second_name: impl Fn(&str) -> Option<String>) {
        let mut copies = Vec::new();
        for (name, family) in &self.families {
            if let Some(second) = second_name(name) {
                copies.push((second, family.clone()));
            }
        }

        for (name, family) in copies {
            self.families.entry(name).or_insert(family);
        }
    }

    /// Gives each series so far with the label `name` the same value under `second_name`.
    pub fn repeat_label(&mut self, name: &str, second_name: &'static str) {
        for family in self.families.values_mut() {
            for Series { labels, .. } in &mut family.series {
                let found = labels.iter().find(|label| label.0 == name);
                let copy = found.map(|(_, value)| (second_name, value.clone()));
                labels.extend(copy);
            }
        }
    }

    /// The report in the text format of Prometheus, whose media type is [`crate::CONTENT_TYPE`].
    pub fn into_text(mut self) -> String {
        self.add_omissions();

        let mut registry = Registry::default();
        registry.register_collector(Box::new(self));

        let mut text = String::new();
        prometheus_text::encode(&mut text, &registry).expect("a string takes every write");
        text
    }

    fn push(&mut self, metric: &Metric, labels: &[(&'static str, &str)], sample: Sample) {
        let max_series = self.max_series;
        let family = self.family(metric);
        if family.series.len() >= max_series {
            family.omitted += 1;
            return;
        }

        let labels = labels
            .iter()
            .map(|(name, value)| (*name, shortened(value)))
            .collect();
        family.series.push(Series { labels, sample });
    }

    fn family(&mut self, metric: &Metric) -> &mut Family {
        // `entry` would copy the name for each series.
        if !self.families.contains_key(metric.name()) {
            let family = Family {
                help: metric.help,
                kind: metric.kind,
                series: Vec::new(),
                omitted: 0,
            };
            self.families.insert(metric.name().to_owned(), family);
        }

        let family = self.families.get_mut(metric.name());
        family.expect("the family exists now")
    }

    fn add_omissions(&mut self) {
        let mut omissions = Vec::new();
        for (name, family) in &self.families {
            if family.omitted > 0 {
                omissions.push((name.clone(), family.omitted));
            }
        }

        // An omission is never omitted itself.
        self.max_series = usize::MAX;
        for (name, count) in omissions {
            self.add(&OMITTED, &[("metric", &name)], count);
        }
    }
}

impl Collector for Report {
    fn encode(&self, mut encoder: DescriptorEncoder) -> fmt::Result {
        for (name, family) in &self.families {
            if family.series.is_empty() {
                continue;
            }

            // The library appends `_total` to the name of each counter. Some of Kafka's counters
            // have no such ending, and keep their names as untyped metrics.
            let (name, kind) = match (family.kind, name.strip_suffix("_total")) {
                (Kind::Counter, Some(stem)) => (stem, MetricType::Counter),
                (Kind::Counter, None) => (name.as_str(), MetricType::Unknown),
                (Kind::Gauge, _) => (name.as_str(), MetricType::Gauge),
                (Kind::Histogram, _) => (name.as_str(), MetricType::Histogram),
            };
            let mut metric = encoder.encode_descriptor(name, family.help, None, kind)?;
            for series in &family.series {
                series.encode(family.kind, metric.encode_family(&series.labels)?)?;
            }
        }

        Ok(())
    }
}

impl Series {
    fn has_label(&self, (name, value): (&str, &str)) -> bool {
        let mut labels = self.labels.iter();
        labels.any(|label| label.0 == name && label.1 == value)
    }

    fn encode(&self, kind: Kind, mut encoder: MetricEncoder) -> fmt::Result {
        match (&self.sample, kind) {
            (Sample::Latency(latency), _) => encoder.encode_histogram::<NoLabelSet>(
                latency.total_seconds,
                latency.count,
                &latency.buckets,
                None,
            ),
            (Sample::Number(Value::Integer(count @ 0..)), Kind::Counter) => {
                ConstCounter::new(count.unsigned_abs()).encode(encoder)
            }
            (Sample::Number(value), Kind::Counter) => {
                ConstCounter::new(value.as_f64()).encode(encoder)
            }
            (Sample::Number(Value::Integer(integer)), _) => encoder.encode_gauge(integer),
            (Sample::Number(Value::Float(float)), _) => encoder.encode_gauge(float),
        }
    }
}

/// A group id can have 32 KiB. Its end is replaced by a hash, so that two long ids with the same
/// start remain two series.
fn shortened(value: &str) -> String {
    if value.len() <= LABEL_BYTES_MAX {
        return value.to_owned();
    }

    let mut hasher = DefaultHasher::new();
    hasher.write(value.as_bytes());
    let ending = format!("…{:016x}", hasher.finish());

    let kept = value.floor_char_boundary(LABEL_BYTES_MAX - ending.len());
    format!("{}{ending}", &value[..kept])
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const RECORDS: Metric = Metric::counter("records_total", "Records.");
    const LAG: Metric = Metric::gauge("lag", "Lag.");
    const SYNC: Metric = Metric::histogram("sync_seconds", "Syncs.");

    #[test]
    fn series_are_grouped_by_metric_and_labels_stay_text() {
        let mut report = Report::default();
        report.add(&LAG, &[("group", "a\"} 1\nup{x=\"\\")], -1);
        report.add(&RECORDS, &[], 7_u64);
        report.add(&LAG, &[("group", "b")], 0.5);
        report.add(&Metric::counter("task_count", "Tasks."), &[], 2);
        report.add(&LAG.with_suffix(".é x{\n"), &[], true);

        insta::assert_snapshot!(report.into_text(), @r#"
        # HELP lag Lag.
        # TYPE lag gauge
        lag{group="a\"} 1\nup{x=\"\\"} -1
        lag{group="b"} 0.5
        # HELP lag___x__ Lag.
        # TYPE lag___x__ gauge
        lag___x__ 1
        # HELP records_total Records.
        # TYPE records_total counter
        records_total 7
        # HELP task_count Tasks.
        # TYPE task_count untyped
        task_count 2
        "#);
    }

    #[test]
    fn series_beyond_the_limit_are_counted() {
        let mut report = Report::new(2);
        for partition in ["0", "1", "2"] {
            report.add(&LAG, &[("partition", partition)], 10);
        }
        report.omit(&LAG, 4);

        assert!(!report.has_room(&LAG));
        assert!(report.has_room(&RECORDS));
        assert_eq!(report.sum("lag", &[]), Some(20.0));
        assert_eq!(report.sum("lag", &[("partition", "2")]), None);

        let text = report.into_text();
        assert!(text.contains("milena_metrics_omitted_series{metric=\"lag\"} 5\n"));
    }

    #[test]
    fn long_labels_are_shortened_and_stay_distinct() {
        let start = "é".repeat(16_000);
        let first = shortened(&format!("{start}1"));
        let second = shortened(&format!("{start}2"));

        assert!(first.len() <= LABEL_BYTES_MAX);
        assert_ne!(first, second);
    }

    #[test]
    fn a_bucket_includes_its_upper_bound() {
        let latency = Latency::default();
        for micros in [1_000, 1_001, 60_000_000] {
            latency.observe(Duration::from_micros(micros));
        }

        let mut report = Report::default();
        report.add_latency(&SYNC, &[], &latency);

        let text = report.into_text();
        for line in [
            "sync_seconds_bucket{le=\"0.0005\"} 0",
            "sync_seconds_bucket{le=\"0.001\"} 1",
            "sync_seconds_bucket{le=\"0.0025\"} 2",
            "sync_seconds_bucket{le=\"+Inf\"} 3",
            "sync_seconds_count 3",
        ] {
            assert!(text.lines().any(|found| found == line), "{line} in {text}");
        }
    }
}
