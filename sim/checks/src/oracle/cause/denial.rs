//! A client is denied only if an ACL says so (A1, D9). A denial of a user is held against the ACLs
//! that the node may have known. All other clients are super users, and nothing may be denied them.

use super::{Subject, errors_about, without_cause};
use crate::observation::{Answer, Observation, OfAccess, Reply};
use crate::oracle::security::{Timeline, is_denial, needs};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "cause-denial",
    promise: "A request is denied only if the ACLs forbid it",
    guarantees: &["A1", "D9"],
    observes: &["AccessChanged", "UserAnswered", "Answered"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(DenialCause {
        timeline: Timeline::new(plan),
        is_anonymous: !plan.is_secured(),
        has_had_acls: false,
    })
}

struct DenialCause {
    timeline: Timeline,
    /// Whether clients do not log in. ACLs then apply to all of them, if the nodes have an authorizer.
    is_anonymous: bool,
    has_had_acls: bool,
}

impl Oracle for DenialCause {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        if let Observation::Answered(reply) = seen
            && !self.may_deny_anonymous(reply)
            && let Some(code) = errors_about(reply, Subject::Security).next()
        {
            return Err(without_cause(reply, code, "it may do everything"));
        }

        match self.timeline.follow(seen) {
            Some(OfAccess::Answered(answer)) => self.check(answer),
            _ => Ok(()),
        }
    }
}

impl DenialCause {
    /// Whether the broker may have known an ACL that applies to a client without a login.
    fn may_deny_anonymous(&mut self, reply: &Reply) -> bool {
        let has_acls = reply
            .metadata
            .as_ref()
            .is_some_and(|image| !image.acls().is_empty());
        self.has_had_acls |= has_acls;
        self.is_anonymous && (has_acls || (self.has_had_acls && !reply.is_steady))
    }

    fn check(&self, answer: &Answer) -> Result<(), String> {
        let needs = needs(&answer.asked);
        for denial in answer.reply.errors.iter().filter(|code| is_denial(**code)) {
            let has_cause = needs
                .iter()
                .any(|need| need.denial == *denial && self.timeline.may_forbid(answer, need));
            if !has_cause {
                return Err(format!("{answer}, although its ACLs do not deny that"));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use milena_security::acl::{Operation, Permission};
    use milena_types::ErrorCode::{GroupAuthorizationFailed, TopicAuthorizationFailed};
    use milena_wire::ApiKey;

    use crate::oracle::cause::history::Wire;
    use crate::oracle::history::fires;
    use crate::oracle::security::examples::{acl, answer, answered, window};

    #[test]
    fn a_denial_needs_an_acl_in_its_window() {
        let fired = |denial, from, to| {
            fires(&[
                acl(10, Permission::Allow, Operation::Write),
                acl(20, Permission::Deny, Operation::Write),
                answered(answer(ApiKey::Produce, &[denial], window(from, to))),
            ])
        };

        assert!(fired(TopicAuthorizationFailed, 11, 21).is_empty());
        assert_eq!(fired(TopicAuthorizationFailed, 11, 20), ["cause-denial"]);
        assert_eq!(fired(GroupAuthorizationFailed, 21, 30), ["cause-denial"]);
    }

    #[test]
    fn a_denial_of_a_super_user_is_reported() {
        let denied = Wire::default().produce(0, TopicAuthorizationFailed);
        assert_eq!(denied.fires(), ["cause-denial"]);
    }
}
