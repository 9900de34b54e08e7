//! If only records of topics are corrupted, nodes start and serve everything else.

use crate::observation::Observation;
use crate::oracle::{ALWAYS, Oracle, Rule};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "rest-served",
    promise: "Corrupted records of a topic do not keep a node from starting and serving other \
              partitions",
    guarantees: &["C12"],
    observes: &["Unserved"],
    holds: ALWAYS,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(RestServed)
}

struct RestServed;

impl Oracle for RestServed {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Unserved { what } => Err(what.clone()),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    #[test]
    fn a_node_that_does_not_start_is_reported() {
        assert_eq!(
            fires(&[Observation::Unserved {
                what: "the node does not serve".into()
            }]),
            ["rest-served"]
        );
    }
}
