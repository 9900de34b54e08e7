//! Every replica in the ISR or ELR has all committed records (L4), because the leader waits for all
//! replicas in the ISR (L5). So the next leader lacks nothing (L3).
//!
//! A record stays committed, although a new leader may begin with a lower high watermark. So
//! replicas are held against the highest one that any leader had.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_types::Offset;

use crate::excuses::Excuses;
use crate::observation::Observation;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::{Plan, PlanPartition};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "in-sync",
    promise: "A replica in the ISR or ELR has all records that any leader has committed",
    guarantees: &["L3", "L4", "L5"],
    observes: &["Standing"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(InSync {
        excuses: Arc::new(Excuses::none(plan)),
        committed: BTreeMap::new(),
    })
}

struct InSync {
    excuses: Arc<Excuses>,
    /// The highest high watermark of each partition so far.
    committed: BTreeMap<PlanPartition, Offset>,
}

impl Oracle for InSync {
    fn excuse(&mut self, excuses: &Arc<Excuses>) {
        self.excuses = excuses.clone();
    }

    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        let Observation::Standing {
            tp,
            high_watermark,
            counted,
            passed_over,
        } = seen
        else {
            return Ok(());
        };

        let committed = self.committed.entry(*tp).or_insert(Offset::ZERO);
        // An operator may replace a corrupted leader by a replica that is not in sync.
        if *high_watermark > *committed || self.excuses.is_repairing(Some(&tp.to_string())) {
            *committed = *high_watermark;
        }

        if let Some(short) = counted.iter().find(|replica| replica.log_end < *committed) {
            return Err(format!(
                "{tp} is committed below {committed}, and the log of node {}, which is in the ISR \
                 or ELR, ends at {}",
                short.node, short.log_end
            ));
        }

        match passed_over.first() {
            Some(node) => Err(format!(
                "{tp}: node {node} is in the ISR, and the leader does not wait for it"
            )),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::Counted;
    use crate::oracle::history::*;

    fn standing(log_end: i64, passed_over: &[i32]) -> Observation {
        standing_at(5, log_end, passed_over)
    }

    fn standing_at(high_watermark: i64, log_end: i64, passed_over: &[i32]) -> Observation {
        Observation::Standing {
            tp: TP,
            high_watermark: Offset(high_watermark),
            counted: vec![Counted {
                node: 2,
                log_end: Offset(log_end),
            }],
            passed_over: passed_over.to_vec(),
        }
    }

    #[test]
    fn a_short_replica_in_the_isr_is_reported() {
        assert!(fires(&[standing(5, &[]), standing(9, &[])]).is_empty());
        assert_eq!(fires(&[standing(4, &[])]), ["in-sync"]);
    }

    #[test]
    fn a_replica_that_lacks_what_an_earlier_leader_committed_is_reported() {
        let later = |log_end| [standing(5, &[]), standing_at(2, log_end, &[])];
        assert!(fires(&later(5)).is_empty());
        assert_eq!(fires(&later(4)), ["in-sync"]);
    }

    #[test]
    fn a_leader_that_does_not_wait_for_its_isr_is_reported() {
        assert_eq!(fires(&[standing(5, &[3])]), ["in-sync"]);
    }
}
