//! A partition that serves has all its acknowledged records, even if files are corrupted (L8,
//! KAFKA-12200). Records below the recovery point are never truncated: if they cannot be read, the
//! partition answers with an error and its files stay as they are. Corruption above the recovery
//! point looks like a torn tail, so records may be lost there.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_types::Offset;

use crate::excuses::Excuses;
use crate::observation::{Observation, RecordId, Rot};
use crate::oracle::leaders::Leaders;
use crate::oracle::trimmed::Trimmed;
use crate::oracle::{Oracle, Rule, UNLESS_DISKS_LOST};
use crate::plan::{Plan, PlanPartition};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "cut-in-silence",
    promise: "Acknowledged records below the recovery point are there, or their partition answers \
              with an error, even if files are corrupted",
    guarantees: &["L8", "L15"],
    observes: &[
        "DeleteAsked",
        "Rotted",
        "Acked",
        "Latest",
        "Fetched",
        "ReadAll",
        "Log",
        "Settled",
    ],
    holds: UNLESS_DISKS_LOST,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(CutInSilence::new(plan))
}

pub(super) struct CutInSilence {
    trimmed: Trimmed,
    /// Of each partition the acknowledged offsets, with their records and times.
    acked: BTreeMap<PlanPartition, BTreeMap<Offset, (RecordId, u64)>>,
    excuses: Arc<Excuses>,
    /// The partitions that may be corrupted above the recovery point.
    excused: BTreeSet<PlanPartition>,
    all_excused: bool,
    /// There are several nodes, and a new leader may know less than the one before.
    is_cluster: bool,
    leaders: Leaders,
}

impl CutInSilence {
    pub(super) fn new(plan: &Plan) -> CutInSilence {
        CutInSilence {
            trimmed: Trimmed::new(plan),
            acked: BTreeMap::new(),
            excuses: Arc::new(Excuses::none(plan)),
            excused: BTreeSet::new(),
            all_excused: false,
            is_cluster: plan.nodes > 1,
            leaders: Leaders::of_partitions(),
        }
    }

    /// The partition ends at `end`, according to a request that was `asked` for after these records
    /// were acknowledged.
    fn ends_at(&self, tp: PlanPartition, asked: u64, end: Offset) -> Result<(), String> {
        let Some(acked) = self.acked.get(&tp) else {
            return Ok(());
        };

        for (offset, (record, acked_at)) in acked.range(end..) {
            if *acked_at <= asked {
                return Err(format!(
                    "{record} was acknowledged at {tp}@{offset}, but {tp} serves and ends at {end}"
                ));
            }
        }

        Ok(())
    }

    fn is_excused(&self, tp: Option<PlanPartition>) -> bool {
        let may_have_lost = |tp| self.excused.contains(&tp) || self.excuses.may_have_lost(tp);
        self.all_excused || tp.is_some_and(may_have_lost)
    }
}

impl Oracle for CutInSilence {
    fn excuse(&mut self, excuses: &Arc<Excuses>) {
        self.leaders.excuse(excuses);
        self.trimmed.excuse(excuses);
        self.excuses = excuses.clone();
    }

    fn observe(&mut self, seen: &Observation, tick: u64) -> Result<(), String> {
        self.trimmed.observe(seen);
        self.leaders.observe(seen, tick);
        if self.is_excused(seen.tp()) {
            return Ok(());
        }

        match seen {
            Observation::Rotted {
                tp: None,
                rot: Rot::Anywhere,
            } => self.all_excused = true,
            Observation::Rotted {
                tp: Some(tp),
                rot: Rot::Anywhere,
            } => drop(self.excused.insert(*tp)),
            Observation::Acked {
                record,
                tp,
                offset: Some(offset),
                ..
            } => {
                self.acked
                    .entry(*tp)
                    .or_default()
                    .insert(*offset, (*record, tick));
            }
            Observation::Latest { asked, .. } if self.leaders.may_be_old(*asked) => {}
            Observation::Latest { tp, asked, offset } => self.ends_at(*tp, *asked, *offset)?,
            // a new leader may not know its predecessor's high watermark yet. ListOffsets waits for
            // it (KIP-207), a fetch does not
            Observation::Fetched { .. } if self.is_cluster => {}
            Observation::Fetched {
                tp,
                asked,
                high_watermark,
                ..
            } => {
                self.ends_at(*tp, *asked, *high_watermark)?;
            }
            Observation::ReadAll {
                tp,
                asked,
                start,
                records,
            } => {
                let end = records.last().map_or(*start, |last| last.offset.next());
                // records may be deleted during the read, including all that were not read yet
                self.ends_at(*tp, *asked, end.max(self.trimmed.below(*tp, *start)))?;
            }
            // the files must have them even if the partition does not serve
            Observation::Log { tp, batches } => {
                let end = batches
                    .iter()
                    .map(|batch| batch.next)
                    .max()
                    .unwrap_or(Offset::ZERO);

                // deleted records need not be in any file
                let end = end.max(self.trimmed.deletable_below(*tp));
                self.ends_at(*tp, tick, end).map_err(|_| {
                    format!(
                        "acknowledged records of {tp} are gone from its files, which end at {end}"
                    )
                })?;
            }
            _ => {}
        }

        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::excuses::Circumstance;
    use crate::observation::LogBatch;
    use crate::oracle::history::*;

    fn rotted(rot: Rot) -> Observation {
        Observation::Rotted { tp: Some(TP), rot }
    }

    #[test]
    fn records_lost_below_the_recovery_point_are_reported() {
        let a = record(1, 0);
        let ended = Observation::Latest {
            tp: TP,
            asked: 9,
            offset: Offset(0),
        };
        let history = |rot| [sent(a), acked(a, 0), rotted(rot), ended.clone()];
        assert_eq!(fires(&history(Rot::Vouched)), ["cut-in-silence"]);
        assert!(
            fires(&history(Rot::Anywhere)).is_empty(),
            "it may look like a torn tail"
        );
    }

    #[test]
    fn files_of_a_partition_out_of_service_are_checked() {
        let a = record(1, 0);
        let log = |batches| Observation::Log { tp: TP, batches };
        assert_eq!(
            fires(&[sent(a), acked(a, 0), rotted(Rot::Vouched), log(vec![])]),
            ["cut-in-silence"]
        );

        assert!(
            fires(&[
                sent(a),
                acked(a, 0),
                rotted(Rot::Vouched),
                log(vec![batch(0, 1, 0, 1)])
            ])
            .is_empty()
        );
    }

    #[test]
    fn a_partial_append_after_retention_is_not_reported() {
        let judged = |topic: &str, start| {
            let plan: Plan = format!("milena-plan form=2\nworld seed=1\n{topic}")
                .parse()
                .unwrap();
            let mut excuses = Excuses::none(&plan);
            excuses.add(Circumstance::Starts(TP.to_string(), Offset(start)));
            let mut rule = CutInSilence::new(&plan);
            rule.excuse(&Arc::new(excuses));

            let torn = LogBatch {
                next: Offset(0),
                ..batch(0, 1, 0, 1)
            };

            let history = [
                acked(record(1, 0), 0),
                Observation::Log {
                    tp: TP,
                    batches: vec![torn],
                },
            ];

            history
                .iter()
                .zip(1..)
                .try_for_each(|(seen, tick)| rule.observe(seen, tick))
        };
        assert_eq!(judged("topic retention.ms=100", 1), Ok(()));
        assert!(
            judged("topic retention.ms=100", 0).is_err(),
            "retention has deleted nothing"
        );
        assert!(
            judged("topic", 1).is_err(),
            "without retention acknowledged records must stay"
        );
    }

    #[test]
    fn records_deleted_during_the_read_are_not_reported() {
        let a = record(1, 0);
        let b = record(1, 1);
        let read = || read_from(2, vec![at(0, a)]);
        let history = [sent(a), sent(b), acked(a, 0), acked(b, 1)];
        let missed = |more: &[Observation]| {
            fires(&history.iter().chain(more).cloned().collect::<Vec<_>>())
                .contains(&"cut-in-silence")
        };
        assert!(!missed(&[delete_asked(2), read()]));
        assert!(missed(&[delete_asked(1), read()]), "less was requested");
        assert!(missed(&[read()]));
    }

    #[test]
    fn records_acknowledged_after_the_request_are_not_required() {
        let a = record(1, 0);
        let ended = Observation::Latest {
            tp: TP,
            asked: 1,
            offset: Offset(0),
        };
        assert!(fires(&[sent(a), acked(a, 0), ended]).is_empty());
    }
}
