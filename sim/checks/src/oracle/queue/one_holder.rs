//! A leader hands a record to one member at a time (Q1). A second member gets it only if the lock of
//! the first may have expired, that member has acknowledged it, or its share session has ended.
//!
//! The wire does not show when a session ends. So a suspicion waits until a later request of the
//! first member succeeds in the same session.

use std::collections::BTreeMap;

use super::ledger::Ledger;
use crate::observation::{Observation, OfQueue};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "one-holder",
    promise: "A leader hands a record of a share group to one member at a time",
    guarantees: &["Q1"],
    observes: &["Queue"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(OneHolder {
        ledger: Ledger::new(plan),
        suspicions: BTreeMap::new(),
    })
}

struct OneHolder {
    ledger: Ledger,
    /// By the connection of the first holder: the number of the response that gave its record to
    /// another member, and the message for that.
    suspicions: BTreeMap<u64, (u64, String)>,
}

impl Oracle for OneHolder {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        if let Observation::Queue(OfQueue::Answered(reply)) = seen
            && let Some((taken_by, message)) = self.suspicions.get(&reply.call.connection)
            && *taken_by < reply.call.number
        {
            return Err(message.clone());
        }

        for job in self.ledger.observe(seen, tick) {
            let record = self.ledger.record(job);
            let (second, earlier) = record.newest();

            // A delivery with a higher count was decided later, although it was sent first.
            let holder = earlier.iter().find(|first| {
                first.term.is_same(second.term)
                    && first.count <= second.count
                    && second.at < first.locked_until
                    && first.call.member != second.call.member
                    && !record.may_be_given_back(first, &second.call)
            });

            if let Some(first) = holder {
                let message = format!(
                    "member {} got {job} while member {} held it",
                    second.call.member, first.call.member
                );
                let suspicion = self.suspicions.entry(first.call.connection);
                suspicion.or_insert((second.reply, message));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::observation::Verdict::Renew;
    use crate::oracle::queue::history::{LOCK, NONE, Story};

    #[test]
    fn a_second_member_gets_a_locked_record() {
        let twice = || Story::default().deliver(1, 0, 1).deliver(2, 0, 2);
        assert_eq!(twice().idle(1).fires(), ["one-holder"]);
        assert_eq!(
            twice().idle(2).fires(),
            NONE,
            "the first session may have ended"
        );
    }

    #[test]
    fn a_lock_ends_with_its_time_and_with_its_leader() {
        let held = || Story::default().deliver(1, 0, 1);
        assert_eq!(held().wait(LOCK).deliver(2, 0, 2).idle(1).fires(), NONE);
        assert_eq!(held().led_in(1).deliver(2, 0, 1).idle(1).fires(), NONE);

        let renewed = held().wait(LOCK / 2).say(1, 0, Renew).wait(LOCK / 2);
        assert_eq!(renewed.deliver(2, 0, 2).idle(1).fires(), ["one-holder"]);
    }
}
