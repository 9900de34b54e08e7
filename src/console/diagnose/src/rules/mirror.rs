//! Mirrors that do not follow their source.

use milena_mirror_rules::{MirrorReport, Phase};

use crate::finding::Finding;
use crate::text::count;

/// A mirror under load is always a little behind.
const LAG_MAX: i64 = 100_000;
const LAG_MS_MAX: i64 = 120_000;

pub(crate) fn findings(name: &str, report: &MirrorReport) -> Vec<Finding> {
    let advice = format!("see `milena mirror describe {name}`");
    match report.mirror.phase {
        Phase::CutOver | Phase::Following => {}
        Phase::Restoring => {
            let what = format!("the topics of {name} are read-only until their restore ends");
            let advice = "if `milena backup restore` was interrupted, repeat it";
            return vec![Finding::warning("restore-unfinished", what, advice)];
        }
        other => {
            let what = format!("mirror {name} is {}, so it falls behind", other.name());
            let advice =
                format!("repeat an interrupted command, or run `milena mirror resume {name}`");
            return vec![Finding::warning("mirror-paused", what, advice)];
        }
    }

    let report = report.read_only();
    let mut stopped = Vec::new();
    let mut failing = report.problems.clone();
    for (topic, index, led) in report.partitions() {
        if let Some(error) = led.and_then(|led| led.progress.error.as_ref()) {
            let causes = if error.is_stop() {
                &mut stopped
            } else {
                &mut failing
            };
            causes.push(format!("{topic}-{index}: {error}"));
        }
    }

    let mut findings = Vec::new();
    if !stopped.is_empty() {
        let what = format!(
            "mirror {name} has stopped {}",
            count(stopped.len(), "partition")
        );
        findings.push(Finding::error("mirror-stopped", what, &advice).because(stopped.pop()));
    }
    if !failing.is_empty() {
        let what = format!("mirror {name} cannot copy everything");
        findings.push(Finding::warning("mirror-failing", what, &advice).because(failing.pop()));
    }
    if report.lag() > LAG_MAX {
        let what = format!("mirror {name} is {} behind", count(report.lag(), "offset"));
        findings.push(Finding::warning("mirror-lagging", what, &advice));
    } else if let Some(lag_ms) = report.lag_ms().filter(|lag_ms| *lag_ms > LAG_MS_MAX) {
        let what = format!(
            "mirror {name} was last complete {} ago",
            count(lag_ms / 60_000, "minute")
        );
        findings.push(Finding::warning("mirror-lagging", what, &advice));
    }
    findings
}
