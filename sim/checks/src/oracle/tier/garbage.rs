//! At rest the bucket has only live segments: none below the log start, even if segments overlap
//! (KAFKA-16511), no remains of failed copies, and nothing of a topic that was deleted or switched
//! off, even if it had no leader then. Objects that only an operator removes are left out: see
//! [`StoredSegment::is_stray`].

use crate::observation::{Observation, StoredSegment, TierMode, TieredPartition};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "tier-garbage",
    promise: "At rest the store has only complete segments that a log needs, except for objects \
              that arrived after their deletion, and those of a topic that a recovered quorum \
              does not know",
    guarantees: &["T3"],
    observes: &["Tier"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(Garbage)
}

struct Garbage;

impl Oracle for Garbage {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Tier(partition) if partition.is_at_rest => check(partition),
            _ => Ok(()),
        }
    }
}

pub(super) fn check(partition: &TieredPartition) -> Result<(), String> {
    for segment in partition.stored.iter().filter(|segment| !segment.is_stray) {
        if let Some(reason) = why_dead(partition, segment) {
            return Err(format!("{} stays in the store, {reason}", segment.name));
        }
    }
    Ok(())
}

fn why_dead(partition: &TieredPartition, segment: &StoredSegment) -> Option<String> {
    match (partition.settings.mode, segment.end) {
        (TierMode::Deleted, _) => Some("although its topic was deleted".to_owned()),
        (TierMode::Off, _) => Some("although tiering was switched off".to_owned()),
        (_, None) => Some("although it is incomplete".to_owned()),
        (_, Some(end)) => {
            let start = partition.leader?.log_start;
            (end <= start)
                .then(|| format!("although it ends at {end} and the log starts at {start}"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::tier::history::*;

    #[test]
    fn a_segment_below_the_log_start_is_reported_at_rest() {
        let mut state = partition();
        state.leader = Some(leader(9, 200));
        assert!(fires(state.clone()).is_empty());

        state.leader = Some(leader(10, 200));
        assert_eq!(fires(state.clone()), ["tier-garbage"]);

        state.is_at_rest = false;
        assert!(fires(state).is_empty());
    }

    #[test]
    fn the_remains_of_a_copy_are_reported_unless_they_arrived_after_their_deletion() {
        let mut state = partition();
        state.stored.push(StoredSegment {
            end: None,
            ..stored(10, 20)
        });
        assert_eq!(fires(state.clone()), ["tier-garbage"]);

        state.stored[2].is_stray = true;
        assert!(fires(state).is_empty());
    }

    #[test]
    fn objects_of_a_topic_that_is_deleted_or_switched_off_are_reported() {
        for mode in [TierMode::Deleted, TierMode::Off] {
            let mut state = partition();
            state.settings.mode = mode;
            state.leader = None;
            assert_eq!(fires(state), ["tier-garbage"]);
        }
    }
}
