//! An epoch of the metadata quorum has one leader: a single process, not even a later one of the
//! same node (C1).

use std::collections::BTreeMap;

use milena_types::LeaderEpoch;

use crate::observation::{Observation, OfMetadata};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "one-controller",
    promise: "An epoch of the metadata quorum has one leader",
    guarantees: &["C1"],
    observes: &["Metadata"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(OneController::default())
}

/// The leader of each epoch.
#[derive(Default)]
struct OneController(BTreeMap<LeaderEpoch, String>);

impl Oracle for OneController {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        let Observation::Metadata {
            process,
            what: OfMetadata::Leads { epoch },
        } = seen
        else {
            return Ok(());
        };

        let first = self.0.entry(*epoch).or_insert_with(|| process.clone());
        if first == process {
            Ok(())
        } else {
            Err(format!(
                "{first} led epoch {epoch} of the quorum, and {process} does too"
            ))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    #[test]
    fn a_second_leader_of_an_epoch_is_reported() {
        let led = |epoch, process: &str| Observation::Metadata {
            process: process.to_owned(),
            what: OfMetadata::Leads {
                epoch: LeaderEpoch(epoch),
            },
        };
        assert!(fires(&[led(3, "n1 1"), led(3, "n1 1"), led(4, "n2 1")]).is_empty());
        assert_eq!(fires(&[led(3, "n1 1"), led(3, "n2 1")]), ["one-controller"]);
        assert_eq!(fires(&[led(3, "n1 1"), led(3, "n1 2")]), ["one-controller"]);
    }
}
