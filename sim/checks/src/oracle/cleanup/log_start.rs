//! The log start never goes back, across restarts and power losses (L17). It only rises by request
//! or retention, and never above the high watermark. As in Kafka, a replica that was down when
//! records were deleted may become leader before it hears of the deletion.

use std::collections::BTreeMap;

use milena_types::Offset;

use crate::observation::Observation;
use crate::oracle::leaders::Leaders;
use crate::oracle::trimmed::Trimmed;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::{Plan, PlanPartition};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "log-start",
    promise: "The log start never goes back, rises only by request or retention, and is never \
              above the high watermark",
    guarantees: &["L17"],
    observes: &["DeleteAsked", "LogStart", "Latest", "Fetched", "Settled"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(LogStart {
        is_cluster: plan.nodes > 1,
        leaders: Leaders::new(plan),
        trimmed: Trimmed::new(plan),
        reported: BTreeMap::new(),
    })
}

pub(super) struct LogStart {
    /// There are several nodes.
    is_cluster: bool,
    leaders: Leaders,
    trimmed: Trimmed,
    /// Rising starts, each with the time from which it is known.
    reported: BTreeMap<PlanPartition, Vec<(u64, Offset)>>,
}

impl LogStart {
    /// The largest start that was known at `asked`.
    fn known(&self, tp: PlanPartition, asked: u64) -> Offset {
        let reported = self.reported.get(&tp).map_or(&[][..], Vec::as_slice);
        let known = reported.partition_point(|(tick, _)| *tick <= asked);
        reported[..known]
            .last()
            .map_or(Offset::ZERO, |(_, start)| *start)
    }

    fn starts(
        &mut self,
        tp: PlanPartition,
        asked: u64,
        offset: Offset,
        tick: u64,
    ) -> Result<(), String> {
        let before = self.known(tp, asked);
        if offset < before && !self.is_cluster {
            return Err(format!("{tp} started at {before} and later at {offset}"));
        }

        let allowed = self.trimmed.below(tp, offset);
        if offset > allowed {
            return Err(format!(
                "{tp} starts at {offset}, but deletion was requested below {allowed} only"
            ));
        }

        let reported = self.reported.entry(tp).or_default();
        if reported.last().is_none_or(|(_, last)| *last < offset) {
            reported.push((tick, offset));
        }

        Ok(())
    }

    fn ends(&self, tp: PlanPartition, asked: u64, end: Offset) -> Result<(), String> {
        let start = self.known(tp, asked);
        if end < start {
            return Err(format!(
                "{tp} started at {start}, and its high watermark is {end}"
            ));
        }
        Ok(())
    }
}

impl Oracle for LogStart {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        self.trimmed.observe(seen);
        self.leaders.observe(seen, tick);

        match seen {
            Observation::LogStart {
                tp, asked, offset, ..
            } => self.starts(*tp, *asked, *offset, tick),
            Observation::Latest { tp, asked, offset } if !self.leaders.may_be_old(*asked) => {
                self.ends(*tp, *asked, *offset)
            }
            // a new leader does not know its predecessor's high watermark at first (KIP-207)
            Observation::Fetched {
                tp,
                asked,
                high_watermark,
                ..
            } if !self.is_cluster => self.ends(*tp, *asked, *high_watermark),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    fn start(asked: u64, offset: i64) -> Observation {
        Observation::LogStart {
            tp: TP,
            asked,
            offset: Offset(offset),
            at: Default::default(),
        }
    }

    fn ask(to: i64) -> Observation {
        Observation::DeleteAsked {
            tp: TP,
            to: Offset(to),
        }
    }

    #[test]
    fn a_start_that_goes_back_is_reported() {
        assert_eq!(fires(&[ask(5), start(9, 5), start(9, 4)]), ["log-start"]);
        assert!(
            fires(&[ask(5), start(0, 5), start(0, 4)]).is_empty(),
            "requested before, answered later"
        );
    }

    #[test]
    fn a_start_above_the_request_is_reported() {
        assert_eq!(fires(&[start(0, 1)]), ["log-start"]);
        assert_eq!(fires(&[ask(5), start(0, 6)]), ["log-start"]);
        assert!(fires(&[ask(5), start(0, 3)]).is_empty());
    }

    #[test]
    fn a_high_watermark_below_the_start_is_reported() {
        let ends = |offset| Observation::Latest {
            tp: TP,
            asked: 9,
            offset: Offset(offset),
        };
        assert_eq!(fires(&[ask(5), start(0, 5), ends(4)]), ["log-start"]);
        assert!(fires(&[ask(5), start(0, 5), ends(5)]).is_empty());
    }
}
