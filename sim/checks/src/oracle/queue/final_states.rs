//! Once a member was told that its accept or reject has succeeded, the record is never delivered
//! again, whichever leaders and coordinators fail (Q2).

use super::ledger::Ledger;
use crate::observation::{Observation, Verdict};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "final-states",
    promise: "A record that was accepted or rejected is never delivered again, also after a failover",
    guarantees: &["Q2"],
    observes: &["Queue"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(FinalStates(Ledger::new(plan)))
}

struct FinalStates(Ledger);

impl Oracle for FinalStates {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        for job in self.0.observe(seen, tick) {
            let record = self.0.record(job);
            let (delivery, _) = record.newest();

            for stored in record.stored_before(delivery) {
                let done = match stored.verdict {
                    Verdict::Accept => "accepted",
                    Verdict::Reject => "rejected",
                    Verdict::Gap | Verdict::Release | Verdict::Renew => continue,
                };
                return Err(format!(
                    "broker {} delivers {job} again, although member {} has {done} it",
                    delivery.term.broker, stored.call.member
                ));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use milena_types::ErrorCode;

    use crate::observation::Verdict::{Accept, Reject};
    use crate::oracle::queue::history::{NONE, Story};

    #[test]
    fn a_new_leader_delivers_a_finished_record() {
        for verdict in [Accept, Reject] {
            let finished = Story::default().deliver(1, 0, 1).say(1, 0, verdict);
            assert_eq!(
                finished.led_in(1).deliver(2, 0, 1).fires(),
                ["final-states"]
            );
        }
    }

    #[test]
    fn a_failed_acknowledgement_and_a_deposed_leader_promise_nothing() {
        let held = || Story::default().led_in(1).deliver(1, 0, 1);
        let failed = held().answer(1, 0, Accept, ErrorCode::NotLeaderOrFollower);
        assert_eq!(failed.led_in(2).deliver(2, 0, 1).fires(), NONE);

        let accepted = held().say(1, 0, Accept);
        assert_eq!(accepted.led_in(0).deliver(2, 0, 1).fires(), NONE);
    }
}
