//! A denial comes without data, and a list has only what its user may describe (A3).

use super::needs::{is_denial, need_to_see};
use super::timeline::Timeline;
use crate::observation::{Observation, OfAccess};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "security-leak",
    promise: "A response shows nothing that its user may not see",
    guarantees: &["A3"],
    observes: &["AccessChanged", "UserAnswered"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(Leak(Timeline::new(plan)))
}

struct Leak(Timeline);

impl Oracle for Leak {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        let Some(OfAccess::Answered(answer)) = self.0.follow(seen) else {
            return Ok(());
        };

        let reply = &answer.reply;
        if reply.has_data && reply.errors.iter().copied().any(is_denial) {
            return Err(format!("a denial comes with data: {answer}"));
        }

        for (resource_type, name) in &reply.listed {
            let need = need_to_see(answer.asked.api, *resource_type, name);
            if !self.0.may_allow(answer, &need) {
                return Err(format!("a response shows what needs {need}: {answer}"));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use milena_security::acl::{Operation, Permission, ResourceType};
    use milena_types::ErrorCode::TopicAuthorizationFailed;
    use milena_wire::ApiKey;

    use super::super::examples::*;
    use crate::observation::Form;
    use crate::oracle::history::fires;

    #[test]
    fn a_denial_with_data_is_reported() {
        let mut denial = answer(ApiKey::Fetch, &[TopicAuthorizationFailed], window(0, 5));
        assert!(fires(&[answered(denial.clone())]).is_empty());

        denial.reply.has_data = true;
        assert_eq!(fires(&[answered(denial)]), ["security-leak"]);
    }

    #[test]
    fn a_list_with_a_hidden_topic_is_reported() {
        let fired = |topic: &str| {
            let mut list = answer(ApiKey::Metadata, &[], window(11, 11));
            list.asked.form = Form::AllTopics;
            list.reply.listed = vec![(ResourceType::Topic, topic.to_owned())];
            fires(&[acl(10, Permission::Allow, Operation::Read), answered(list)])
        };

        assert!(fired(TOPIC).is_empty());
        assert_eq!(fired("other"), ["security-leak"]);
    }
}
