//! The result of a benchmark as text and as JSON, and whether it has passed.

use std::fmt;
use std::time::Duration;

use milena_bench::{Problem, Report};
use milena_world::DiskUsage;
use serde_json::{Value, json};

/// A run has stayed slow if its median latency ends at more than this multiple of the one before
/// the pause.
const SLOWDOWN_MAX: u32 = 2;

pub(crate) struct Outcome {
    pub(super) load: Report,
    pub(super) small_writer: Option<Report>,
    pub(super) disk: DiskRates,
    pub(super) had_pause: bool,
}

/// The work of an average disk in a second.
#[derive(Default)]
pub(super) struct DiskRates {
    syncs: f64,
    operations: f64,
    bytes: f64,
}

impl DiskRates {
    pub(super) fn between(before: &[DiskUsage], after: &[DiskUsage], span: Duration) -> DiskRates {
        let disk_seconds = span.as_secs_f64() * before.len() as f64;

        let mut rates = DiskRates::default();
        for (before, after) in before.iter().zip(after) {
            rates.syncs += (after.syncs - before.syncs) as f64 / disk_seconds;
            rates.operations += (after.operations - before.operations) as f64 / disk_seconds;
            rates.bytes += (after.bytes - before.bytes) as f64 / disk_seconds;
        }
        rates
    }
}

impl Outcome {
    /// Fails if a record is wrong, or if a writer has stayed slow after the pause.
    pub(crate) fn verdict(&self) -> Result<(), Problem> {
        for (name, report) in self.reports() {
            report
                .verdict()
                .map_err(|problem| format!("{name}: {problem}"))?;
            if self.had_pause {
                check_recovery(report).map_err(|problem| format!("{name}: {problem}"))?;
            }
        }
        Ok(())
    }

    pub(crate) fn to_json(&self) -> Value {
        json!({
            "load": self.load.to_json(),
            "small_writer": self.small_writer.as_ref().map(Report::to_json),
            "disk": {
                "syncs_per_second": self.disk.syncs,
                "operations_per_second": self.disk.operations,
                "bytes_per_second": self.disk.bytes,
            },
            "passed": self.verdict().is_ok(),
        })
    }

    fn reports(&self) -> Vec<(&'static str, &Report)> {
        let mut reports = vec![("load", &self.load)];
        if let Some(report) = &self.small_writer {
            reports.push(("small writer", report));
        }
        reports
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, report) in self.reports() {
            writeln!(f, "{name}: {}\n", report.headline())?;

            writeln!(f, "LATENCY          P50       P99       P99.9     MAX")?;
            for row in report.latency_rows() {
                let cells: Vec<String> = row[1..].iter().map(|cell| format!("{cell:10}")).collect();
                writeln!(f, "{:17}{}", row[0], cells.concat().trim_end())?;
            }

            let mut notes = report.notes();
            if self.had_pause
                && let Ok(medians) = check_recovery(report)
            {
                notes.push(format!("Recovered: {medians}."));
            }
            writeln!(f, "\n{}\n", notes.join("\n"))?;
        }

        write!(
            f,
            "each disk: {:.0} syncs/s, {:.0} operations/s, {:.1} MB/s",
            self.disk.syncs,
            self.disk.operations,
            self.disk.bytes / 1e6
        )
    }
}

/// Compares the first quarter of the run with the last one; the pause lies between them. Returns
/// their medians in words.
fn check_recovery(report: &Report) -> Result<String, Problem> {
    let [Some(before), _, _, Some(after)] = report.median_by_quarter() else {
        return Err("the first or the last quarter of the run has no acknowledgement".to_owned());
    };

    let medians = format!("p50 was {before:.1?} before the pause, and {after:.1?} at the end");
    if after > before * SLOWDOWN_MAX {
        return Err(format!("stayed slow: {medians}"));
    }
    Ok(medians)
}
