//! Compacted logs that only grow.

use milena_client::ConfigSetting;
use milena_types::NodeId;

use super::node::NodeFacts;
use crate::finding::Finding;
use crate::text::count;

const CODE: &str = "cleaner-stalled";

pub(super) fn findings(id: NodeId, facts: &NodeFacts) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (metric, cause) in [
        (
            "kafka_log_logcleanermanager_uncleanable_partitions_count",
            "it has met damage, and does not try again before its next start",
        ),
        (
            "milena_cleaner_failing_partitions",
            "it lacks space, or cannot read a segment",
        ),
    ] {
        let partitions: f64 = facts.series(metric).map(|sample| sample.value).sum();
        if partitions > 0.0 {
            let what = format!(
                "broker {id} cannot compact {}",
                count(partitions, "partition")
            );
            let advice = "look for \"not cleaned\" in its log; until then the disk may fill";
            findings.push(Finding::warning(CODE, what, advice).because(Some(cause.to_owned())));
        }
    }
    findings
}

pub(crate) fn switched_off(id: NodeId, settings: &[ConfigSetting]) -> Option<Finding> {
    let setting = settings
        .iter()
        .find(|setting| setting.name == "log.cleaner.enable")?;
    setting
        .value
        .as_ref()?
        .eq_ignore_ascii_case("false")
        .then(|| {
            let what = format!("broker {id} compacts nothing, not even the offsets of groups");
            Finding::warning(CODE, what, "remove log.cleaner.enable=false").about("broker", id)
        })
}
