//! A member of a share group is refused by a leader only with a cause (D9):
//!
//! | it is told | only if |
//! | --- | --- |
//! | that it does not hold a record | a lock may have expired, or the leader epoch may have changed |
//! | that the server has failed | its group's state may have been deleted, or a replaced coordinator may lack it, as in Kafka |

use std::collections::BTreeSet;

use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::delete_groups_request::DeleteGroupsRequest;
use milena_wire::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequest;
use milena_wire::messages::share_acknowledge_request::ShareAcknowledgeRequest;
use milena_wire::messages::share_fetch_request::ShareFetchRequest;

use super::{Subject, errors_about, without_cause};
use crate::observation::{Call, Observation, OfQueue, PartitionAnswer, Reply, ShareCall};
use crate::oracle::queue::ledger::Ledger;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "cause-share",
    promise: "An acknowledgement is refused only if its member may have lost one of the records",
    guarantees: &["D9"],
    observes: &["Asked", "Answered", "Queue"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(ShareCauses {
        ledger: Ledger::new(plan),
        deleted: BTreeSet::new(),
    })
}

struct ShareCauses {
    ledger: Ledger,
    /// The groups whose state was asked to be deleted.
    deleted: BTreeSet<Str>,
}

impl Oracle for ShareCauses {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        self.ledger.observe(seen, tick);
        match seen {
            Observation::Asked(call) => self.deleted.extend(deleted_groups(call)),
            Observation::Answered(reply) => self.check_server_error(reply)?,
            Observation::Queue(OfQueue::Answered(reply)) => {
                for answer in &reply.partitions {
                    self.check_refusal(&reply.call, answer)?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}

impl ShareCauses {
    fn check_server_error(&self, reply: &Reply) -> Result<(), String> {
        // A share coordinator that was replaced and does not know it lacks the newest state.
        if reply.call.has_deposed_leader {
            return Ok(());
        }

        let code = ErrorCode::UnknownServerError;
        let has_failed = errors_about(reply, Subject::Share).any(|error| error == code);
        if has_failed && group_of(&reply.call).is_none_or(|id| !self.deleted.contains(&id)) {
            let although = "nobody has deleted the state of its group";
            return Err(without_cause(reply, code, although));
        }
        Ok(())
    }

    /// One record that the member has lost is enough to refuse all of its partition.
    fn check_refusal(&self, call: &ShareCall, answer: &PartitionAnswer) -> Result<(), String> {
        let code = answer.acknowledged;
        if !code.is_error() || code.is_retriable() {
            return Ok(());
        }

        let is_about_locks = matches!(
            code,
            ErrorCode::InvalidRecordState | ErrorCode::InvalidRequest
        );
        let mut jobs = call.verdicts.iter().filter(|(job, _)| job.tp == answer.tp);
        let may_have_lost_one = jobs.any(|(job, _)| {
            let mut sent = self.ledger.record(*job).acknowledgements.iter();
            let sent = sent.rfind(|sent| sent.call.number == call.number);
            let outcome = sent.and_then(|sent| sent.outcome);
            outcome.is_some_and(|outcome| !outcome.was_held)
        });
        if is_about_locks && may_have_lost_one {
            return Ok(());
        }

        Err(format!(
            "the acknowledgements of member {} for {} got {}, although nothing has happened that \
             causes it",
            call.member,
            answer.tp,
            code.name()
        ))
    }
}

fn deleted_groups(call: &Call) -> Vec<Str> {
    if let Some(request) = call.request::<DeleteGroupsRequest>() {
        return request.groups_names;
    }
    let request = call.request::<DeleteShareGroupOffsetsRequest>();
    Vec::from_iter(request.map(|request| request.group_id))
}

fn group_of(call: &Call) -> Option<Str> {
    match call.request::<ShareFetchRequest>() {
        Some(request) => request.group_id,
        None => call.request::<ShareAcknowledgeRequest>()?.group_id,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::Verdict::Accept;
    use crate::oracle::cause::history::{OK, Wire};
    use crate::oracle::queue::history::{LOCK, NONE, Story};

    #[test]
    fn a_holder_is_refused() {
        let held = || Story::default().deliver(1, 0, 1);
        let refused = |story: Story| {
            story
                .answer(1, 0, Accept, ErrorCode::InvalidRecordState)
                .fires()
        };
        assert_eq!(refused(held()), ["cause-share"]);
        assert_eq!(refused(held().wait(LOCK)), NONE);
        assert_eq!(refused(held().led_in(1)), NONE);
    }

    #[test]
    fn a_leader_fails_although_the_state_was_not_deleted() {
        let fetch = |wire: Wire| {
            let request = ShareFetchRequest {
                group_id: Some("q".into()),
                ..Default::default()
            };
            let code = ErrorCode::UnknownServerError;
            wire.exchange(2, &request, &Default::default(), code)
                .fires()
        };
        assert_eq!(fetch(Wire::default()), ["cause-share"]);

        let delete = DeleteShareGroupOffsetsRequest {
            group_id: "q".into(),
            ..Default::default()
        };
        let deleted = Wire::default().exchange(0, &delete, &Default::default(), OK);
        assert_eq!(fetch(deleted), NONE);
    }
}
