//! The epoch and the high watermark of the metadata quorum never fall on a node, even after
//! restarts (C2).

use std::collections::BTreeMap;

use milena_types::{LeaderEpoch, Offset};

use crate::observation::Observation;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "quorum-back",
    promise: "The epoch and the high watermark of the metadata quorum never fall",
    guarantees: &["C2"],
    observes: &["Quorum"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(QuorumBack::default())
}

#[derive(Default)]
pub(super) struct QuorumBack {
    by_node: BTreeMap<String, Known>,
}

#[derive(Default)]
struct Known {
    epoch: Option<LeaderEpoch>,
    high_watermark: Option<Offset>,
}

impl Oracle for QuorumBack {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        let Observation::Quorum {
            node,
            epoch,
            high_watermark,
        } = seen
        else {
            return Ok(());
        };

        let known = self.by_node.entry(node.clone()).or_default();
        if let Some(before) = known.epoch.replace(*epoch)
            && before > *epoch
        {
            return Err(format!("the quorum's epoch fell from {before} to {epoch}"));
        }

        if let Some(high_watermark) = *high_watermark
            && let Some(before) = known.high_watermark.replace(high_watermark)
            && before > high_watermark
        {
            return Err(format!(
                "the quorum's high watermark fell from {before} to {high_watermark}"
            ));
        }

        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    #[test]
    fn a_fallen_epoch_or_high_watermark_is_reported() {
        let quorum = |epoch, end: Option<i64>| Observation::Quorum {
            node: "n1".to_owned(),
            epoch: LeaderEpoch(epoch),
            high_watermark: end.map(Offset),
        };
        assert!(fires(&[quorum(1, Some(5)), quorum(2, None), quorum(2, Some(6))]).is_empty());
        assert_eq!(fires(&[quorum(2, None), quorum(1, None)]), ["quorum-back"]);
        assert_eq!(
            fires(&[quorum(1, Some(5)), quorum(2, None), quorum(2, Some(4))]),
            ["quorum-back"]
        );
    }
}
