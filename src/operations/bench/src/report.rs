//! The result of a run as a table and as JSON, and whether it has passed.

use std::fmt;
use std::time::Duration;

use milena_client::Acks;
use milena_types::Timestamp;
use serde_json::{Map, Value, json};

use crate::Problem;
use crate::histogram::Histogram;
use crate::ledger::Findings;
use crate::measurements::Measurements;

const QUANTILES: [(&str, f64); 4] = [("p50", 0.5), ("p99", 0.99), ("p99.9", 0.999), ("max", 1.0)];
/// A fixed rate counts as missed if more than this share of its records was not sent.
const UNSENT_SHARE_MAX: f64 = 0.01;

/// What a run writes. The topic and its leaders decide some of it, so it may differ from the flags.
pub struct Workload {
    pub partitions: usize,
    pub replicas: usize,
    pub record_size: usize,
    pub batch_records: u64,
    pub request_batches: usize,
    /// To all leaders together.
    pub connections: usize,
    pub in_flight: u16,
    pub acks: Acks,
    pub rate: Option<u32>,
    pub is_read_live: bool,
}

impl Workload {
    fn acks(&self) -> &'static str {
        if self.acks == Acks::All { "all" } else { "1" }
    }
}

impl fmt::Display for Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "partitions {}, ", self.partitions)?;
        write!(f, "replicas {}, acks {}; ", self.replicas, self.acks())?;
        write!(f, "connections {}, ", self.connections)?;
        write!(f, "in flight {}; ", self.in_flight)?;
        write!(
            f,
            "a request has {} × {} records of {} bytes",
            self.request_batches, self.batch_records, self.record_size
        )
    }
}

/// The result of a run.
pub struct Report {
    pub(crate) topic: String,
    pub(crate) workload: Workload,
    /// The end of the warm-up.
    pub(crate) begin_time: Timestamp,
    pub(crate) measured: Measurements,
    pub(crate) findings: Findings,
    pub(crate) was_interrupted: bool,
    /// The topic's `flush.messages`, if the brokers show it.
    pub(crate) records_per_sync: Option<u64>,
}

impl Report {
    /// Fails unless the run was complete and its records are right.
    pub fn verdict(&self) -> Result<(), Problem> {
        let findings = &self.findings;
        let last_error = match &self.measured.last_error {
            Some(error) => format!("; the last error: {error}"),
            None => String::new(),
        };

        if let Some(first) = findings.examples.first() {
            let count = findings.faults;
            Err(format!(
                "the check has failed ({count} in all): {first}{last_error}"
            ))
        } else if self.was_interrupted {
            Err("interrupted".to_owned())
        } else if self.measured.records == 0 {
            Err(format!(
                "no record was acknowledged in the measured time{last_error}"
            ))
        } else if findings.checked == 0 {
            Err("retention deleted all records before they were checked".to_owned())
        } else {
            Ok(())
        }
    }

    /// The latencies that were measured, with their names.
    pub(crate) fn latencies(&self) -> Vec<(&'static str, &Histogram)> {
        let mut latencies = vec![("acknowledgement", &self.measured.acknowledgement)];
        if self.workload.is_read_live {
            latencies.push(("delivery", &self.measured.delivery));
        }
        latencies.retain(|(_, histogram)| !histogram.is_empty());
        latencies
    }

    /// The median latency of the acknowledgements in each quarter of the run, if it has any.
    pub fn median_by_quarter(&self) -> [Option<Duration>; 4] {
        let quarters = self.measured.quarters.each_ref();
        quarters.map(|quarter| (!quarter.is_empty()).then(|| quarter.quantile(0.5)))
    }

    /// The rate in one line. Bytes are those of the values.
    pub fn headline(&self) -> String {
        let rate = self.measured.rate();
        format!(
            "{} records/s, {:.1} MB/s, over {:.1} s",
            show_count(rate.round() as u64),
            rate * self.workload.record_size as f64 / 1e6,
            self.measured.seconds()
        )
    }

    /// A row for each latency: its name, p50, p99, p99.9 and maximum.
    pub fn latency_rows(&self) -> Vec<Vec<String>> {
        let mut rows = Vec::new();
        for (name, histogram) in self.latencies() {
            let mut row = vec![name.to_owned()];
            row.extend(QUANTILES.map(|(_, share)| show_latency(histogram.quantile(share))));
            rows.push(row);
        }
        rows
    }

    /// Whether each acknowledgement waited for the disk. That decides which rates can be compared.
    fn is_synced(&self) -> Option<bool> {
        let records_per_sync = self.records_per_sync?;
        Some(records_per_sync <= self.workload.batch_records)
    }

    /// Sentences about syncs, a missed rate, errors, and the check.
    pub fn notes(&self) -> Vec<String> {
        let measured = &self.measured;
        let findings = &self.findings;
        let records = |batches: u64| show_count(batches * self.workload.batch_records);

        let syncs = match self.is_synced() {
            Some(true) => "The broker synced each record to disk before its acknowledgement",
            Some(false) => "The broker acknowledged records without syncing them to disk",
            None => "The broker does not show whether it syncs records to disk",
        };
        let mut notes = vec![format!("{syncs} (flush.messages).")];
        if self.workload.rate.is_none() {
            notes.push("Without --rate, the latency is mostly time spent in a queue.".to_owned());
        }

        if let Some(rate) = self.workload.rate
            && measured.unsent_records as f64 > measured.records as f64 * UNSENT_SHARE_MAX
        {
            notes.push(format!(
                "The run fell behind {} records/s: {} records were still waiting at the end.",
                show_count(rate.into()),
                show_count(measured.unsent_records)
            ));
        }

        if let Some(error) = &measured.last_error {
            notes.push(format!(
                "There were errors, and {} records had to be sent again. The last: {error}",
                records(measured.failed_batches)
            ));
        }

        let checked = records(findings.checked);
        if findings.faults > 0 {
            notes.push("The check has FAILED:".to_owned());
            notes.extend(findings.examples.iter().map(|fault| format!("  {fault}")));
        } else if findings.skipped == 0 {
            notes.push(format!(
                "Read back all {checked} acknowledged records: each once, in order and intact."
            ));
        } else {
            let acknowledged = records(findings.acknowledged);
            let reason = if findings.was_overtaken {
                "Retention had deleted the others."
            } else {
                "--check-last left out the others."
            };
            notes.push(format!(
                "Read back {checked} of {acknowledged} acknowledged records: each once, in order \
                 and intact. {reason}"
            ));
        }

        notes
    }

    /// The whole result, for programs.
    pub fn to_json(&self) -> Value {
        let workload = &self.workload;
        let measured = &self.measured;
        let findings = &self.findings;
        let records = |batches: u64| batches * workload.batch_records;

        let mut latencies = Map::new();
        for (name, histogram) in self.latencies() {
            let mut quantiles = Map::new();
            for (quantile, share) in QUANTILES {
                let millis = histogram.quantile(share).as_nanos() as f64 / 1e6;
                quantiles.insert(quantile.to_owned(), millis.into());
            }
            latencies.insert(name.to_owned(), quantiles.into());
        }

        json!({
            "topic": self.topic,
            "workload": {
                "partitions": workload.partitions,
                "replicas": workload.replicas,
                "record_size": workload.record_size,
                "batch_records": workload.batch_records,
                "request_batches": workload.request_batches,
                "connections": workload.connections,
                "in_flight": workload.in_flight,
                "acks": workload.acks(),
                "rate": workload.rate,
            },
            "synced": self.is_synced(),
            "begin_time_ms": self.begin_time.get(),
            "seconds": measured.seconds(),
            "records": measured.records,
            "records_per_second": measured.rate(),
            "bytes_per_second": measured.rate() * workload.record_size as f64,
            "latency_ms": latencies,
            "timeline": {
                "step_seconds": measured.step.as_secs_f64(),
                "records_per_second": measured.rates(),
            },
            "unsent_records": measured.unsent_records,
            "retried_records": records(measured.failed_batches),
            "last_error": measured.last_error,
            "check": {
                "acknowledged_records": records(findings.acknowledged),
                "checked_records": records(findings.checked),
                "skipped_records": records(findings.skipped),
                "overtaken_by_retention": findings.was_overtaken,
                "faults": findings.faults,
                "first_faults": findings.examples,
            },
            "interrupted": self.was_interrupted,
            "passed": self.verdict().is_ok(),
        })
    }
}

/// A number with commas between its thousands.
pub fn show_count(count: u64) -> String {
    match count {
        0..1000 => count.to_string(),
        _ => format!("{},{:03}", show_count(count / 1000), count % 1000),
    }
}

/// A latency with about three digits.
pub fn show_latency(latency: Duration) -> String {
    let seconds = latency.as_secs_f64();
    match latency.as_micros() {
        0..1_000 => format!("{:.0} µs", seconds * 1e6),
        1_000..10_000 => format!("{:.2} ms", seconds * 1e3),
        10_000..1_000_000 => format!("{:.1} ms", seconds * 1e3),
        _ => format!("{seconds:.2} s"),
    }
}
