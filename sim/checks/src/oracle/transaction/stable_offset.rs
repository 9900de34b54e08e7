//! Reads with `read_committed` end at the last stable offset, which is not above the high watermark
//! (L7). ListOffsets never reports a lower one than any reply before (X3); a fetch may, at a
//! follower or after an election (KIP-207).

use std::collections::BTreeMap;

use milena_types::Offset;

use crate::observation::{CommittedRead, Observation, OfTransaction};
use crate::oracle::leaders::Leaders;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::{Plan, PlanPartition};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "stable-offset",
    promise: "The last stable offset limits reads with read_committed, and never goes back for \
              clients",
    guarantees: &["X3", "L7"],
    observes: &["Transaction", "Settled"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(StableOffset {
        leaders: Leaders::new(plan),
        reported: BTreeMap::new(),
    })
}

struct StableOffset {
    leaders: Leaders,
    /// Rising offsets, each with the time from which it is known.
    reported: BTreeMap<PlanPartition, Vec<(u64, Offset)>>,
}

impl Oracle for StableOffset {
    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        self.leaders.observe(seen, tick);
        let Observation::Transaction(event) = seen else {
            return Ok(());
        };

        let (tp, stable) = match event {
            OfTransaction::Read(CommittedRead {
                tp,
                from,
                next,
                stable,
                high_watermark,
                ..
            }) => {
                if stable > high_watermark || next > stable.max(from) {
                    return Err(format!(
                        "{tp} was read up to {next}, with last stable offset {stable} and high \
                         watermark {high_watermark}"
                    ));
                }
                (tp, stable)
            }
            OfTransaction::Stable { tp, asked, offset } => {
                let before = self
                    .reported
                    .get(tp)
                    .and_then(|all| all.iter().rfind(|(since, _)| since <= asked));

                if let Some((_, before)) = before
                    && before > offset
                    && !self.leaders.may_be_old(*asked)
                {
                    return Err(format!(
                        "the last stable offset of {tp} was {before} and later {offset}"
                    ));
                }

                (tp, offset)
            }
            _ => return Ok(()),
        };

        let reported = self.reported.entry(*tp).or_default();
        if reported.last().is_none_or(|(_, last)| last < stable) {
            reported.push((tick, *stable));
        }

        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::transaction::history::*;

    #[test]
    fn a_falling_offset_and_a_read_above_it_are_reported() {
        let stable = |asked, offset| OfTransaction::Stable {
            tp: TP,
            asked,
            offset: Offset(offset),
        };
        assert!(
            fires([stable(0, 5), stable(0, 4)]).is_empty(),
            "the requests overlap"
        );
        assert_eq!(fires([stable(0, 5), stable(1, 4)]), ["stable-offset"]);

        assert_eq!(
            fires([OfTransaction::Read(CommittedRead {
                stable: Offset(1),
                ..fetched(TP, &[])
            })]),
            ["stable-offset"]
        );
    }
}
