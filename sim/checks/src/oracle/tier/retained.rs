//! Retention by size counts each record once, wherever its copies are. A broker deletes too much if
//! it counts a segment as both local and remote (KAFKA-20732), or counts failed uploads
//! (KAFKA-17062). The rule `retained` checks retention by time.

use crate::observation::Observation;
use crate::oracle::trimmed::Trimmed;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "tier-retained",
    promise: "Retention leaves at least `retention.bytes` of a tiered partition, also right after \
              an election and while uploads fail",
    guarantees: &["T1"],
    observes: &["DeleteAsked", "Tier"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(Retained {
        trimmed: Trimmed::new(plan),
    })
}

struct Retained {
    trimmed: Trimmed,
}

impl Oracle for Retained {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        self.trimmed.observe(seen);
        let Observation::Tier(partition) = seen else {
            return Ok(());
        };
        let (Some(leader), Some(limit)) = (partition.leader, partition.settings.total_bytes) else {
            return Ok(());
        };

        let tp = partition.tp;
        if leader.log_start > self.trimmed.requested_below(tp) && leader.bytes < limit {
            return Err(format!(
                "{tp} starts at {} and has {} bytes in both tiers, and retention.bytes is {limit}",
                leader.log_start, leader.bytes
            ));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::oracle::history::delete_asked;
    use crate::oracle::tier::history::*;

    #[test]
    fn a_log_below_its_retention_is_reported_unless_its_records_were_deleted_by_request() {
        let with_bytes = |bytes| {
            let mut state = partition();
            state.settings.total_bytes = Some(200);
            state.leader = Some(leader(10, bytes));
            state.stored.remove(0);
            state
        };

        assert!(fires_with_retention(&[], with_bytes(200)).is_empty());
        assert_eq!(
            fires_with_retention(&[], with_bytes(199)),
            ["tier-retained"]
        );
        assert!(fires_with_retention(&[delete_asked(10)], with_bytes(199)).is_empty());
    }
}
