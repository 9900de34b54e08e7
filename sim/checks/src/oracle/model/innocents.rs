//! One side of the model of [members](super::members): a member is refused or removed only with a
//! cause (D9). On its way to the client, no other answer becomes such a refusal.

use std::collections::BTreeMap;

use milena_group::Groups;
use milena_types::ErrorCode;

use super::member_requests::error_in;
use super::members::{Members, Problem};
use super::{GroupDecision, Models};
use crate::observation::Observation;
use crate::oracle::cause::refusal_of_member;
use crate::oracle::state::{AUDIT, Audit, Verdict};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "cause-group",
    promise: "A member is removed only on request, by its successor or after a timeout, and is refused only \
              if it is no member or has another epoch",
    guarantees: &["D9"],
    observes: &[AUDIT, "Answered"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(Innocents::default())
}

#[derive(Default)]
struct Innocents {
    models: Models<Members>,
    /// How often coordinators have decided each error, less how often a client has got it.
    undelivered: BTreeMap<ErrorCode, u64>,
}

impl Oracle for Innocents {
    fn audit(&mut self, audit: &Audit) -> Verdict {
        if let Some((_, decision)) = audit.of::<Groups, GroupDecision>() {
            let replies = decision.outcome.replies.iter();
            for code in replies.filter_map(|(_, reply)| error_in(reply)) {
                *self.undelivered.entry(code).or_default() += 1;
            }
        }

        Some(match self.models.follow(audit)? {
            Err(Problem::Innocent(problem)) => Err(problem),
            Ok(()) | Err(Problem::Zombie(_)) => Ok(()),
        })
    }

    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        if let Observation::Answered(reply) = seen
            && let Some(code) = refusal_of_member(reply)
        {
            let undelivered = self.undelivered.entry(code).or_default();
            let left = undelivered.checked_sub(1);
            *undelivered =
                left.ok_or_else(|| format!("{reply}, which no coordinator has decided"))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use milena_wire::messages::heartbeat_request::HeartbeatRequest;

    use super::*;
    use crate::oracle::cause::history::Wire;

    #[test]
    fn a_refusal_that_no_coordinator_has_decided_is_reported() {
        let heartbeat = HeartbeatRequest::default();
        let fires = |code| {
            Wire::default()
                .exchange(3, &heartbeat, &Default::default(), code)
                .fires()
        };
        assert!(fires(ErrorCode::NotCoordinator).is_empty());
        assert_eq!(fires(ErrorCode::UnknownMemberId), ["cause-group"]);
    }
}
