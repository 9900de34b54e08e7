//! A record that its holder has released waits for the group's back-off (Q7).

use milena_types::ErrorCode;

use super::ledger::Ledger;
use crate::observation::{Observation, Verdict};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "retry-backoff",
    promise: "A released record is not delivered again before its back-off has passed",
    guarantees: &["Q7"],
    observes: &["Queue"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(Backoff(Ledger::new(plan)))
}

struct Backoff(Ledger);

impl Oracle for Backoff {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        for job in self.0.observe(seen, tick) {
            let record = self.0.record(job);
            let (delivery, _) = record.newest();

            // A lock that expires and a session that ends release a record without a back-off.
            let release = record.acknowledgements.iter().find(|sent| {
                let has_released = sent
                    .outcome
                    .is_some_and(|outcome| outcome.code == ErrorCode::None && outcome.was_held);
                sent.verdict == Verdict::Release && sent.count + 1 == delivery.count && has_released
            });
            let Some(release) = release else {
                continue;
            };

            let waited = delivery.at.saturating_sub(release.call.at);
            let backoff = self.0.queue(job.tp).backoff_after(release.count);
            if waited < self.0.at_least(backoff) {
                return Err(format!(
                    "{job} is delivered {waited:?} after its release, before its back-off of \
                     {backoff:?} has passed"
                ));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::observation::Verdict::Release;
    use crate::oracle::queue::history::{BACKOFF, NONE, Story};

    #[test]
    fn the_back_off_doubles() {
        let again_after = |count, wait| {
            let released = Story::default().deliver(1, 0, count).say(1, 0, Release);
            released.wait(wait).deliver(2, 0, count + 1).fires()
        };
        assert_eq!(again_after(1, BACKOFF), NONE);
        assert_eq!(again_after(1, BACKOFF / 2), ["retry-backoff"]);
        assert_eq!(again_after(2, BACKOFF), ["retry-backoff"]);
    }
}
