//! Whatever a replica no longer has on its disk is in the store, back to the log start
//! (KAFKA-16890). A leader may raise the start and crash before anybody hears of it, so with
//! retention this is judged only at rest.

use milena_types::Offset;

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
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        self.trimmed.observe(seen);
        let Observation::Tier(partition) = seen else {
            return Ok(());
        };

        check_from(partition, self.trimmed.deletable_below(partition.tp))?;
        if partition.is_at_rest {
            check_from_log_start(partition)?;
        }
        Ok(())
    }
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
    use crate::oracle::tier::history::*;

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
        assert!(fires_with_retention(&[], state).is_empty());
    }
}
