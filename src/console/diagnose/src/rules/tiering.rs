//! What a broker's metrics say about its tiered storage.

use std::time::Duration;

use milena_history::Sample;
use milena_types::NodeId;

use super::node::NodeFacts;
use crate::finding::Finding;
use crate::text::{count, span};

/// A large segment takes minutes, so a copy may take this many times as long as a record may wait.
const COPY_PATIENCE: u32 = 5;

pub(super) fn findings(id: NodeId, facts: &NodeFacts) -> Vec<Finding> {
    let mut findings = Vec::new();

    // A store that fails also stalls partitions.
    if let Some(failing) = raised(facts, "milena_remote_store_failing") {
        let what = format!("the object store of broker {id} fails");
        let advice = "check milena.remote.storage.url, its volume or its keys, and that they allow \
                      listing, reading, writing and deleting; until then the disk may fill";
        findings.push(Finding::error("store-failing", what, advice).because(reason(failing)));
    } else if let Some(stalled) = raised(facts, "milena_remote_stalled_partitions") {
        let partitions = count(stalled.value as usize, "partition");
        let what = format!("broker {id} keeps failing to tier {partitions}");
        let advice = "look for \"tiering failed\" in its log, and run `milena explain topic \
                      __remote_log_metadata`; until then the disk may fill";
        findings.push(Finding::error("tiering-stalled", what, advice).because(reason(stalled)));
    }

    if raised(facts, "milena_remote_damaged_downloads_total").is_some() {
        let what = format!("broker {id} has met damaged or unsupported objects since its start");
        let advice = "its log names the objects; bring them back from a backup of the store";
        findings.push(Finding::warning("object-damaged", what, advice));
    }

    if let Some(skipped) = raised(facts, "milena_remote_metadata_skipped_records_total") {
        let records = count(skipped.value as usize, "record");
        let what = format!("broker {id} has skipped {records} of __remote_log_metadata");
        let advice = "its log says why; check that the tiered topics can be read from their start";
        findings.push(Finding::warning("tier-metadata-skipped", what, advice));
    }
    findings
}

/// Copies that neither fail nor end.
pub(crate) fn waiting_copies(
    id: NodeId,
    facts: &NodeFacts,
    older_than: Duration,
) -> Option<Finding> {
    let seconds = raised(facts, "milena_remote_copy_wait_seconds")?.value;
    let waited = Duration::from_secs(seconds as u64);
    (waited > older_than.saturating_mul(COPY_PATIENCE)).then(|| {
        let what = format!(
            "broker {id} has segments to tier, and has copied none for {}",
            span(waited)
        );
        let advice = "check remote.log.manager.copy.max.bytes.per.second and the speed of the \
                      store; until then the disk may fill";
        Finding::warning("tiering-stalled", what, advice).about("broker", id)
    })
}

fn raised<'a>(facts: &'a NodeFacts, metric: &'a str) -> Option<&'a Sample> {
    facts.series(metric).find(|sample| sample.value > 0.0)
}

/// Why tiering fails, if `sample` says so.
pub(crate) fn reason(sample: &Sample) -> Option<String> {
    let is_failure = sample.name.starts_with("milena_remote_") && sample.value > 0.0;
    sample.labels.get("reason").filter(|_| is_failure).cloned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn codes(metrics: &[&str], value: f64) -> Vec<&'static str> {
        let mut facts = NodeFacts::default();
        for metric in metrics {
            facts.samples.push(Sample {
                name: format!("milena_remote_{metric}"),
                labels: Default::default(),
                value,
            });
        }

        let found = findings(NodeId(1), &facts);
        found.iter().map(|finding| finding.code).collect()
    }

    #[test]
    fn each_problem_is_found_once() {
        let all = [
            "store_failing",
            "stalled_partitions",
            "damaged_downloads_total",
            "metadata_skipped_records_total",
        ];
        assert!(codes(&all, 0.0).is_empty());
        assert_eq!(
            codes(&all, 1.0),
            ["store-failing", "object-damaged", "tier-metadata-skipped"]
        );
        assert_eq!(codes(&["stalled_partitions"], 2.0), ["tiering-stalled"]);
    }
}
