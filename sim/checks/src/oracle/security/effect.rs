//! A forbidden request has no effect, whatever its response says (A4). Each request of a user has a
//! mark in what it asks to store, and no file of any node may contain that of a forbidden one.

use std::collections::BTreeMap;

use milena_types::Offset;

use super::needs::{needs, precedes_authorization};
use super::timeline::Timeline;
use crate::observation::{Answer, Observation, OfAccess};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "security-effect",
    promise: "No node stores anything of a forbidden request",
    guarantees: &["A4"],
    observes: &["AccessChanged", "UserAnswered", "MarkStored"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(Effect {
        timeline: Timeline::new(plan),
        answers: BTreeMap::new(),
    })
}

struct Effect {
    timeline: Timeline,
    /// By mark.
    answers: BTreeMap<i32, Answer>,
}

impl Oracle for Effect {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match self.timeline.follow(seen) {
            Some(OfAccess::Answered(answer)) => {
                self.answers.insert(answer.asked.mark, answer.clone());
                Ok(())
            }
            Some(OfAccess::Stored { mark, place }) => match self.answers.get(mark) {
                Some(answer) => self.check(answer, place),
                None => Ok(()),
            },
            _ => Ok(()),
        }
    }
}

impl Effect {
    fn check(&self, answer: &Answer, place: &str) -> Result<(), String> {
        // A broker sends a request to the controller again if it gets no answer in time. The first
        // copy may arrive when the user has its answer, and has been given the permission.
        let mut window = answer.window;
        let mut errors = answer.reply.errors.iter().copied();
        if answer.is_of_controller || errors.any(precedes_authorization) {
            window.to = Offset(i64::MAX);
        }

        let user = answer.asked.user;
        for need in needs(&answer.asked) {
            let was_allowed = self
                .timeline
                .ever(window, |model| model.satisfies(user, &need));
            if !was_allowed && !need.is_conditional {
                return Err(format!(
                    "a request that lacks {need} has left its mark in {place}: {answer}"
                ));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use milena_security::acl::{Operation, Permission};
    use milena_types::ErrorCode::TopicAuthorizationFailed;
    use milena_wire::ApiKey;

    use super::super::examples::*;
    use super::*;
    use crate::oracle::history::fires;

    #[test]
    fn the_mark_of_a_forbidden_request_is_reported() {
        let fired = |to| {
            let denial = answer(ApiKey::Produce, &[TopicAuthorizationFailed], window(0, to));
            let stored = OfAccess::Stored {
                mark: denial.asked.mark,
                place: "a segment".to_owned(),
            };
            fires(&[
                acl(10, Permission::Allow, Operation::Write),
                answered(denial),
                Observation::Access(stored),
            ])
        };

        assert_eq!(fired(10), ["security-effect"]);
        assert!(fired(11).is_empty());
    }
}
