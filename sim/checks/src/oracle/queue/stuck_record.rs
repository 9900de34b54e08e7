//! No record is stuck or passed over (Q6). Once all faults are repaired and workers accept what they
//! get, the start offset of a group reaches the end of the log. It passes a record only if that was
//! accepted, rejected or given up.

use super::ledger::Ledger;
use crate::observation::{Observation, OfQueue};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "stuck-record",
    promise: "A share group finishes every record, and passes over none",
    guarantees: &["Q6"],
    observes: &["Queue"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(StuckRecord(Ledger::new(plan)))
}

struct StuckRecord(Ledger);

impl Oracle for StuckRecord {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        self.0.observe(seen, tick);
        let Observation::Queue(OfQueue::End(end)) = seen else {
            return Ok(());
        };

        for log in &end.partitions {
            if log.group_start < log.end {
                return Err(format!(
                    "its group stays at {}@{} long after all faults were repaired, and the log \
                     ends at {}",
                    log.tp, log.group_start, log.end
                ));
            }

            for (job, _) in log.jobs() {
                if self.0.record(job).may_be_finished_from().is_none() {
                    return Err(format!(
                        "its group has passed over {job}, which was neither accepted, rejected nor \
                         given up"
                    ));
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::oracle::queue::history::{NONE, Story};

    #[test]
    fn a_group_stops_or_passes_over_a_record() {
        let first = || Story::default().finish(0);
        assert_eq!(first().finish(1).end(3, &[]).fires(), NONE);
        assert_eq!(first().end(1, &[]).fires(), ["stuck-record"]);
        assert_eq!(
            first().deliver(1, 1, 1).end(3, &[]).fires(),
            ["stuck-record"]
        );
    }
}
