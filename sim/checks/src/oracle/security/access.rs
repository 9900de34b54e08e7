//! A user gets any answer but a denial only if the ACLs allow the request (A2). Even an error such
//! as "no such topic" is only for users with the permission.

use super::needs::{is_denial, needs, precedes_authorization};
use super::timeline::Timeline;
use crate::observation::{Answer, Observation, OfAccess};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "security-access",
    promise: "A request is denied if the ACLs forbid it",
    guarantees: &["A2"],
    observes: &["AccessChanged", "UserAnswered"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(Access(Timeline::new(plan)))
}

struct Access(Timeline);

impl Oracle for Access {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match self.0.follow(seen) {
            Some(OfAccess::Answered(answer)) => self.check(answer),
            _ => Ok(()),
        }
    }
}

impl Access {
    fn check(&self, answer: &Answer) -> Result<(), String> {
        let errors = &answer.reply.errors;
        let is_refused = |error: &_| is_denial(*error) || precedes_authorization(*error);
        if errors.iter().any(is_refused) {
            return Ok(());
        }

        // A request that fails for another reason may not have come to its later checks.
        let needs = needs(&answer.asked);
        let passed = if errors.is_empty() { needs.len() } else { 1 };
        for need in needs.iter().take(passed) {
            if !need.is_conditional && !self.0.may_allow(answer, need) {
                return Err(format!("a request lacks {need}: {answer}"));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use milena_security::acl::{Operation, Permission};
    use milena_types::ErrorCode::{NotController, UnknownTopicOrPartition};
    use milena_wire::ApiKey::{ListOffsets, Produce};

    use super::super::examples::*;
    use crate::oracle::history::fires;

    #[test]
    fn an_answer_must_fit_some_state_of_its_window() {
        let fired = |api, errors: &[_], from, to| {
            fires(&[
                acl(10, Permission::Allow, Operation::Write),
                acl(20, Permission::Deny, Operation::Write),
                answered(answer(api, errors, window(from, to))),
            ])
        };
        let broken = ["security-access"];

        assert!(fired(Produce, &[], 11, 20).is_empty());
        assert!(fired(Produce, &[], 5, 30).is_empty());
        assert_eq!(fired(Produce, &[], 0, 10), broken);
        assert_eq!(fired(Produce, &[], 21, 30), broken);
        assert_eq!(fired(Produce, &[UnknownTopicOrPartition], 21, 30), broken);
        assert!(fired(Produce, &[NotController], 21, 30).is_empty());

        // Allowing Write implies Describe, and denying it implies nothing.
        assert!(fired(ListOffsets, &[], 21, 30).is_empty());
    }
}
