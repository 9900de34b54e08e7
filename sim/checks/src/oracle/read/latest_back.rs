//! The end of a partition never goes back for clients (L6, KIP-207): a later request gets at least
//! the same offset.

use std::collections::BTreeMap;

use milena_types::Offset;

use crate::observation::Observation;
use crate::oracle::leaders::Leaders;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::{Plan, PlanPartition};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "latest-back",
    promise: "The latest offset and the high watermark never go back for clients",
    guarantees: &["L6"],
    observes: &["Latest", "Fetched", "Settled"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(LatestBack {
        is_cluster: plan.nodes > 1,
        leaders: Leaders::new(plan),
        reported: BTreeMap::new(),
    })
}

pub(super) struct LatestBack {
    /// There are several nodes.
    is_cluster: bool,
    leaders: Leaders,
    /// Rising ends, each with the time from which it is known.
    reported: BTreeMap<PlanPartition, Vec<(u64, Offset)>>,
}

impl LatestBack {
    fn check(
        &mut self,
        tp: PlanPartition,
        asked: u64,
        offset: Offset,
        tick: u64,
    ) -> Result<(), String> {
        let reported = self.reported.get(&tp).map_or(&[][..], Vec::as_slice);
        let known = reported.partition_point(|(when, _)| *when <= asked);
        if let Some(&(_, before)) = reported[..known].last()
            && before > offset
        {
            return Err(format!("{tp} ended at {before} and later at {offset}"));
        }

        self.learn(tp, offset, tick);
        Ok(())
    }

    fn learn(&mut self, tp: PlanPartition, offset: Offset, tick: u64) {
        let reported = self.reported.entry(tp).or_default();
        if reported.last().is_none_or(|(_, last)| *last < offset) {
            reported.push((tick, offset));
        }
    }
}

impl Oracle for LatestBack {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        self.leaders.observe(seen, tick);
        match seen {
            Observation::Latest { asked, .. } if self.leaders.may_be_old(*asked) => Ok(()),
            Observation::Latest { tp, asked, offset } => self.check(*tp, *asked, *offset, tick),
            // after an election a fetch may return a lower high watermark, but ListOffsets may not
            // (KIP-207)
            Observation::Fetched {
                tp, high_watermark, ..
            } if self.is_cluster => {
                self.learn(*tp, *high_watermark, tick);
                Ok(())
            }
            Observation::Fetched {
                tp,
                asked,
                high_watermark,
                ..
            } => self.check(*tp, *asked, *high_watermark, tick),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    fn latest(asked: u64, offset: i64) -> Observation {
        Observation::Latest {
            tp: TP,
            asked,
            offset: Offset(offset),
        }
    }

    #[test]
    fn an_end_that_goes_back_is_reported() {
        assert_eq!(fires(&[latest(0, 5), latest(1, 4)]), ["latest-back"]);
    }

    #[test]
    fn the_reply_to_an_earlier_request_may_be_lower() {
        assert!(fires(&[latest(0, 5), latest(0, 4), latest(2, 5)]).is_empty());
    }

    #[test]
    fn a_new_leader_may_return_less_to_a_fetch_but_not_to_list_offsets() {
        let plan = cluster_plan(false);
        let read = fetched(vec![at(0, record(1, 0)), at(1, record(1, 1))]);
        let behind = fetched(vec![at(0, record(1, 0))]);
        let fires = |history: &[Observation]| fires_in(&plan, history).contains(&"latest-back");
        assert!(!fires(&[read.clone(), behind]));
        assert!(fires(&[read.clone(), latest(9, 1)]));

        let silent = |history: &[Observation]| {
            fires_in(&cluster_plan(true), history).contains(&"latest-back")
        };
        assert!(!silent(&[read.clone(), latest(9, 1)]));
        assert!(
            silent(&[read, Observation::Settled, latest(9, 1)]),
            "no reply is outdated once all nodes know the leader"
        );
    }
}
