//! Trouble with the cluster is temporary. No companion answers it by refusing a valid request for
//! good, by giving up a task, or by ending (K7). Only a fault of its own machine may end it.

use std::sync::Arc;

use crate::excuses::Excuses;
use crate::observation::{Observation, OfCompanion};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "companion-gave-up",
    promise: "No temporary fault makes a companion refuse a valid request, give up a task or end",
    guarantees: &["K7"],
    observes: &["GaveUp"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(GaveUp(Arc::new(Excuses::none(plan))))
}

struct GaveUp(Arc<Excuses>);

impl Oracle for GaveUp {
    fn excuse(&mut self, excuses: &Arc<Excuses>) {
        self.0 = excuses.clone();
    }

    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Companion(OfCompanion::GaveUp(what)) => Err(what.clone()),
            Observation::Companion(OfCompanion::Ended {
                machine,
                why,
                blames_machine,
            }) => {
                if *blames_machine && self.0.explains_end_of_instance(*machine) {
                    return Ok(());
                }
                Err(format!(
                    "{machine} ended, and no fault of its own explains it: {why}"
                ))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::companion::fires;

    #[test]
    fn a_failed_task_is_reported() {
        let failed = OfCompanion::GaveUp("a task has failed".to_owned());
        assert_eq!(fires([failed]), ["companion-gave-up"]);
    }

    #[test]
    fn an_instance_may_not_blame_a_healthy_machine() {
        let ended = OfCompanion::Ended {
            machine: "streams1".parse().unwrap(),
            why: "the state cannot be written".to_owned(),
            blames_machine: true,
        };
        assert_eq!(fires([ended]), ["companion-gave-up"]);
    }
}
