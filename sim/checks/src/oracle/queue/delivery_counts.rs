//! The delivery count of a record rises with each delivery, and keeps to the group's limit (Q3).
//!
//! A delivery is stored only when it ends. So a new leader may repeat the count of the delivery that
//! was under way, but no lower one, and none whose release was confirmed.

use super::ledger::Ledger;
use crate::observation::{Job, Observation, Verdict};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "delivery-counts",
    promise: "The delivery count of a record rises, and never exceeds the limit of its group",
    guarantees: &["Q3"],
    observes: &["Queue"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(DeliveryCounts(Ledger::new(plan)))
}

struct DeliveryCounts(Ledger);

impl Oracle for DeliveryCounts {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        for job in self.0.observe(seen, tick) {
            if let Some(although) = self.objection(job) {
                let (delivery, _) = self.0.record(job).newest();
                return Err(format!(
                    "broker {} delivers {job} with the count {}, although {although}",
                    delivery.term.broker, delivery.count
                ));
            }
        }
        Ok(())
    }
}

impl DeliveryCounts {
    /// What contradicts the count in the newest delivery of `job`.
    fn objection(&self, job: Job) -> Option<String> {
        let record = self.0.record(job);
        let (new, earlier) = record.newest();

        let limit = self.0.queue(job.tp).delivery_limit;
        if !(1..=limit).contains(&new.count) {
            return Some(format!("counts go from 1 to {limit}"));
        }

        for old in earlier {
            let is_repeated = new.count == old.count && new.term.is_same(old.term);
            let has_fallen = new.count < old.count && new.follows(old);
            if is_repeated || has_fallen {
                return Some(format!("it had the count {} before", old.count));
            }
        }

        let mut stored = record.stored_before(new);
        let release =
            stored.find(|sent| sent.verdict == Verdict::Release && sent.count >= new.count)?;
        Some(format!("its delivery {} was released", release.count))
    }
}

#[cfg(test)]
mod tests {
    use crate::observation::Verdict::Release;
    use crate::oracle::queue::history::{LOCK, NONE, Story};

    #[test]
    fn a_count_is_repeated_falls_or_exceeds_the_limit() {
        let second = || Story::default().deliver(1, 0, 2).wait(LOCK);
        assert_eq!(second().deliver(2, 0, 3).fires(), NONE);
        assert_eq!(second().deliver(2, 0, 2).fires(), ["delivery-counts"]);
        assert_eq!(second().deliver(2, 0, 4).fires(), ["delivery-counts"]);
        assert_eq!(
            second().led_in(1).deliver(2, 0, 1).fires(),
            ["delivery-counts"]
        );
    }

    #[test]
    fn a_new_leader_repeats_only_a_count_that_was_not_stored() {
        let held = || Story::default().deliver(1, 0, 1);
        assert_eq!(held().led_in(1).deliver(2, 0, 1).fires(), NONE);

        let released = held().say(1, 0, Release);
        assert_eq!(
            released.led_in(1).deliver(2, 0, 1).fires(),
            ["delivery-counts"]
        );
    }
}
