//! Disks that are slow or lack space, on brokers and on controllers.

use std::collections::BTreeMap;
use std::time::Duration;

use super::node::{NodeFacts, label};
use crate::finding::Finding;
use crate::text::span;

/// A disk is nearly full if fewer percent are free, as for the alert `DiskNearlyFull`.
const FREE_PERCENT_MIN: u128 = 15;

/// The metrics of syncs, each with the seconds from which its disk is slow. The first is the delay
/// that a broker reports to the controller. The others cover fewer syncs, which may be chance.
const SLOW: [(&str, f64); 3] = [
    ("milena_disk_probe_seconds", 0.1),
    ("milena_fsync_recent_seconds", 0.5),
    ("milena_fsync_running_seconds", 5.0),
];

/// The controller only compares disks with each other, so it misses that all of them are slow.
pub(crate) fn slow_disks(node: &str, facts: &NodeFacts) -> Vec<Finding> {
    let mut slow: BTreeMap<&str, f64> = BTreeMap::new();
    for (metric, limit) in SLOW {
        for sample in facts.series(metric).filter(|sample| sample.value >= limit) {
            let seconds = slow.entry(label(sample, "directory")).or_default();
            *seconds = seconds.max(sample.value);
        }
    }

    let mut findings = Vec::new();
    for (directory, seconds) in slow {
        let took = span(Duration::from_millis((seconds * 1000.0) as u64));
        let what = format!("a sync in the directory {directory} of {node} takes {took} or more");
        let advice =
            "writes wait for it; check the disk, its limits of throughput, and what else uses it";
        findings.push(Finding::warning("disk-slow", what, advice));
    }
    findings
}

/// A controller that is no broker has one directory.
pub(crate) fn controller_space(node: &str, facts: &NodeFacts) -> Option<Finding> {
    let full = facts.series("milena_disk_full").next()?;
    let name = format!("the directory {} of {node}", label(full, "directory"));
    let advice =
        "remove other files from that disk, or enlarge it; never delete files of the metadata log";
    if full.value > 0.0 {
        let what = format!("{name} is full, so its metadata log cannot grow");
        return Some(Finding::error("disk-full", what, advice));
    }

    let free = facts.series("milena_disk_free_bytes").next()?.value;
    let total = facts.series("milena_disk_size_bytes").next()?.value;
    nearly_full(&name, free as u64, total as u64, advice)
}

pub(super) fn nearly_full(name: &str, free: u64, total: u64, advice: &str) -> Option<Finding> {
    // Amazon EFS reports 8 EiB.
    let percent = (u128::from(free) * 100).checked_div(u128::from(total))?;
    (percent < FREE_PERCENT_MIN).then(|| {
        let what = format!("{name} has only {percent} % free ({} MiB)", free >> 20);
        Finding::warning("disk-nearly-full", what, advice)
    })
}
