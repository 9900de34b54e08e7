//! Writes for share groups that fail on a broker. It counts them since its start, so only a count
//! that rises is a problem now.

use milena_history::Sample;
use milena_types::NodeId;

use crate::finding::Finding;

const FAILED_LETTERS: &str = "milena_share_failed_dead_letter_writes_total";
const FAILED_STATES: &str = "milena_share_failed_state_writes_total";

pub(crate) fn has_ever_failed(samples: &[Sample]) -> bool {
    total(samples, FAILED_LETTERS) + total(samples, FAILED_STATES) > 0.0
}

pub(crate) fn findings(id: NodeId, earlier: &[Sample], later: &[Sample]) -> Vec<Finding> {
    let has_risen = |name| total(later, name) > total(earlier, name);

    let mut findings = Vec::new();
    if has_risen(FAILED_LETTERS) {
        let what =
            format!("broker {id} cannot write dead letters, which holds up their share group");
        let advice = "its log names the group and the reason; check the topic in that group's \
                      errors.deadletterqueue.topic.name";
        findings.push(Finding::error("dead-letters-failing", what, advice));
    }
    if has_risen(FAILED_STATES) {
        let what = format!("broker {id} cannot store the progress of share groups");
        let advice = "see `milena explain topic __share_group_state`";
        findings.push(Finding::error("share-state-failing", what, advice));
    }
    findings
}

fn total(samples: &[Sample], name: &str) -> f64 {
    let series = samples.iter().filter(|sample| sample.name == name);
    series.map(|sample| sample.value).sum()
}
