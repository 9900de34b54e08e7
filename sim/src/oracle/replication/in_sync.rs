//! Every replica in the ISR or ELR has all committed records (L4), because the leader waits for all
//! replicas in the ISR (L5). So the next leader lacks nothing (L3).

use crate::observation::Observation;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "in-sync",
    promise: "A replica in the ISR or ELR has all records below its leader's high watermark",
    guarantees: &["L3", "L4", "L5"],
    observes: &["Standing"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(InSync)
}

/// Has no state.
struct InSync;

impl Oracle for InSync {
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

        if let Some(short) = counted
            .iter()
            .find(|replica| replica.log_end < *high_watermark)
        {
            return Err(format!(
                "{tp} is committed below {high_watermark}, and the log of node {}, which is in the \
                 ISR or ELR, ends at {}",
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
    use milena_types::Offset;

    use super::*;
    use crate::observation::Counted;
    use crate::oracle::history::*;

    fn standing(log_end: i64, passed_over: &[i32]) -> Observation {
        Observation::Standing {
            tp: TP,
            high_watermark: Offset(5),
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
    fn a_leader_that_does_not_wait_for_its_isr_is_reported() {
        assert_eq!(fires(&[standing(5, &[3])]), ["in-sync"]);
    }
}
