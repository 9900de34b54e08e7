//! Whatever a replica no longer has on its disk is in the store, back to the log start
//! (KAFKA-16890). A leader may raise the start and crash before anybody hears of it, so the records
//! between its start and that of its successor are judged only at rest.

use std::sync::Arc;

use milena_types::Offset;

use crate::excuses::Excuses;
use crate::observation::{Observation, TierMode, TieredPartition};
use crate::oracle::trimmed::Trimmed;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "tier-covered",
    promise: "Every offset between the log start and the first local segment of a replica is in a \
              complete segment of the store",
    guarantees: &["T2"],
    observes: &["DeleteAsked", "Tier"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(Covered {
        trimmed: Trimmed::new(plan),
    })
}

struct Covered {
    trimmed: Trimmed,
}

impl Oracle for Covered {
    fn excuse(&mut self, excuses: &Arc<Excuses>) {
        self.trimmed.excuse(excuses);
    }

    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        self.trimmed.observe(seen);
        let Observation::Tier(partition) = seen else {
            return Ok(());
        };

        check_from(partition, self.trimmed.deletable_below(partition.tp))?;
        if partition.is_at_rest {
            let requested = self.trimmed.requested_below(partition.tp);
            check_from_log_start(&without_trimmed_replicas(partition, requested))?;
        }
        Ok(())
    }
}

/// Leaves out the replicas that lack only what a client has asked to delete. A former leader may
/// have done so without being heard, and then starts later than its successor. The replica that has
/// most always stays, since the leader needs all from its own start on.
fn without_trimmed_replicas(partition: &TieredPartition, requested: Offset) -> TieredPartition {
    let earliest = partition.replicas.iter().map(|log| log.start()).min();

    let mut judged = partition.clone();
    judged
        .replicas
        .retain(|log| log.start() > requested || Some(log.start()) == earliest);
    judged
}

pub(super) fn check_from_log_start(partition: &TieredPartition) -> Result<(), String> {
    // Once tiering is off, each replica starts at its own first segment.
    match partition.leader {
        Some(leader) if partition.settings.mode != TierMode::Off => {
            check_from(partition, leader.log_start)
        }
        _ => Ok(()),
    }
}

fn check_from(partition: &TieredPartition, start: Offset) -> Result<(), String> {
    if partition.settings.mode == TierMode::Deleted {
        return Ok(());
    }

    let mut first_missing = start;
    for segment in &partition.stored {
        if let Some(end) = segment.end
            && segment.start <= first_missing
        {
            first_missing = first_missing.max(end);
        }
    }

    for log in &partition.replicas {
        if first_missing < log.start() {
            return Err(format!(
                "{}@{first_missing} is not in the store, and the files of {} begin at {}",
                partition.tp,
                log.node,
                log.start()
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use milena_types::Offset;

    use crate::observation::Observation;
    use crate::oracle::history::TP;
    use crate::oracle::tier::history::*;

    #[test]
    fn only_a_second_replica_may_lack_what_was_to_be_deleted() {
        let asked = |to: i64| {
            [Observation::DeleteAsked {
                tp: TP,
                to: Offset(to),
            }]
        };
        let mut state = partition();
        state.stored.remove(0);
        assert_eq!(
            fires_with_retention(&asked(20), state.clone()),
            ["tier-covered"]
        );

        state.replicas.push(local(&[(0, 200), (20, 100)]));
        assert!(fires_with_retention(&asked(20), state.clone()).is_empty());
        assert_eq!(fires_with_retention(&asked(19), state), ["tier-covered"]);
    }

    #[test]
    fn a_gap_in_the_store_is_reported_and_an_overlap_is_not() {
        let mut state = partition();
        state.stored = vec![stored(0, 12), stored(5, 8), stored(10, 20)];
        assert!(fires(state.clone()).is_empty());

        state.stored = vec![stored(0, 9), stored(10, 20)];
        assert_eq!(fires(state), ["tier-covered"]);
    }

    #[test]
    fn a_local_segment_that_goes_before_its_copy_is_complete_is_reported() {
        let mut state = partition();
        state.is_at_rest = false;
        state.stored[1].end = None;
        assert_eq!(fires(state), ["tier-covered"]);
    }

    #[test]
    fn with_retention_a_log_start_below_the_first_segment_is_reported_at_rest() {
        let mut state = partition();
        state.stored.remove(0);
        assert_eq!(fires_with_retention(&[], state.clone()), ["tier-covered"]);

        state.is_at_rest = false;
        assert!(fires_with_retention(&[], state.clone()).is_empty());

        // Retention has not come so far.
        state.stored.clear();
        assert_eq!(fires_with_retention(&[], state), ["tier-covered"]);
    }
}
