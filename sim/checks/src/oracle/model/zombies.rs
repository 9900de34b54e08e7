//! The other side of the model of [members](super::members): a member that has left, was replaced
//! or has missed a timeout is gone, and none of its commits and heartbeats succeeds (G12).

use super::Models;
use super::members::{Members, Problem};
use crate::oracle::state::{AUDIT, Audit, Verdict};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "zombies",
    promise: "A member that has left, was replaced or has missed a timeout cannot commit, get an \
              assignment or stay",
    guarantees: &["G12"],
    observes: &[AUDIT],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(Zombies(Models::default()))
}

struct Zombies(Models<Members>);

impl Oracle for Zombies {
    fn audit(&mut self, audit: &Audit) -> Verdict {
        Some(match self.0.follow(audit)? {
            Err(Problem::Zombie(problem)) => Err(problem),
            Ok(()) | Err(Problem::Innocent(_)) => Ok(()),
        })
    }
}

#[cfg(test)]
mod tests {
    use milena_group::{Reply, Request};

    use crate::oracle::model::story::assert_breaks;

    #[test]
    fn a_heartbeat_of_a_stranger_that_succeeds_is_reported() {
        let success = Reply::Heartbeat(Default::default());
        assert_breaks(Request::Heartbeat(Default::default()), success, "zombies");
    }
}
