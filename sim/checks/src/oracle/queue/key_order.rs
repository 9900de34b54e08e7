//! With order per key, a record is delivered only when the one before it with its key is finished,
//! and that one never comes again (Q4). The keys are those that the log has at the end of the run.

use std::collections::BTreeMap;

use super::ledger::Ledger;
use crate::observation::{Job, Observation, OfQueue};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "key-order",
    promise: "A share group that orders by key gets the records of a key one after the other",
    guarantees: &["Q4"],
    observes: &["Queue"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(KeyOrder(Ledger::new(plan)))
}

struct KeyOrder(Ledger);

impl Oracle for KeyOrder {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        self.0.observe(seen, tick);
        let Observation::Queue(OfQueue::End(end)) = seen else {
            return Ok(());
        };

        for log in &end.partitions {
            if !self.0.queue(log.tp).orders_by_key {
                continue;
            }

            let mut last_of_key = BTreeMap::new();
            for (job, content) in log.jobs() {
                if let Some(key) = &content.key
                    && let Some(before) = last_of_key.insert(key, job)
                {
                    self.check_pair(before, job)?;
                }
            }
        }
        Ok(())
    }
}

impl KeyOrder {
    fn check_pair(&self, first: Job, second: Job) -> Result<(), String> {
        let before = self.0.record(first);
        let finished = before.may_be_finished_from();

        for delivery in &self.0.record(second).deliveries {
            if finished.is_none_or(|finished| delivery.tick < finished) {
                return Err(format!(
                    "{second} was delivered while {first}, which has the same key, was unfinished"
                ));
            }
            if before.deliveries.iter().any(|late| late.follows(delivery)) {
                return Err(format!(
                    "{first} was delivered after {second}, which has the same key"
                ));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use milena_types::ErrorCode;

    use crate::observation::Verdict::Accept;
    use crate::oracle::queue::history::{NONE, Story};

    #[test]
    fn a_record_overtakes_one_with_its_key() {
        assert_eq!(
            Story::default().finish(0).finish(1).end(3, &[]).fires(),
            NONE
        );

        let early = Story::default()
            .deliver(1, 0, 1)
            .finish(1)
            .say(1, 0, Accept);
        assert_eq!(early.end(3, &[]).fires(), ["key-order"]);
    }

    #[test]
    fn the_next_record_does_not_wait_until_the_first_is_stored() {
        let not_stored =
            Story::default()
                .deliver(1, 0, 1)
                .answer(1, 0, Accept, ErrorCode::NotLeaderOrFollower);
        let repeated = not_stored.finish(1).led_in(1).finish(0);
        assert_eq!(repeated.end(3, &[]).fires(), ["key-order"]);
    }
}
