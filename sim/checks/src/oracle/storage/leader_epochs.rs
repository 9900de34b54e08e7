//! The leader epochs of a log are those of its batches (L14, KIP-101): in the cache of the serving
//! partition, in the checkpoint file, and in replies to ListOffsets, also after restarts.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_log::epochs::EpochStart;
use milena_types::{LeaderEpoch, Offset};

use crate::excuses::Excuses;
use crate::observation::{EpochsKnown, Observation};
use crate::oracle::trimmed::Trimmed;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::{Plan, PlanPartition};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "leader-epochs",
    promise: "Leader epochs in the cache, the checkpoint and ListOffsets are those of the batches",
    guarantees: &["L14", "L10"],
    observes: &["DeleteAsked", "EpochTold", "Epochs", "Log"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    let tiered = (0..)
        .zip(&plan.topics)
        .filter(|(_, topic)| topic.is_tiered());
    Box::new(LeaderEpochs {
        trimmed: Trimmed::new(plan),
        reported: BTreeMap::new(),
        tiered: tiered.map(|(index, _)| index).collect(),
        excuses: Arc::new(Excuses::none(plan)),
    })
}

pub(super) struct LeaderEpochs {
    trimmed: Trimmed,
    reported: BTreeMap<PlanPartition, Vec<(Offset, LeaderEpoch)>>,
    tiered: Vec<u16>,
    excuses: Arc<Excuses>,
}

impl LeaderEpochs {
    /// Whether `tp` is tiered, and has lost a checkpoint of its epochs. A broker then learns the epochs
    /// of remote records again from their metadata, and may stop before it has written them.
    fn may_lack_epochs(&self, tp: PlanPartition) -> bool {
        self.tiered.contains(&tp.topic) && self.excuses.has_lost_epochs(tp)
    }
}

/// The start of each epoch of the batches.
fn starts(batches: &[(Offset, LeaderEpoch)]) -> Vec<EpochStart> {
    let mut starts: Vec<EpochStart> = Vec::new();
    for (start, epoch) in batches {
        if starts.last().is_none_or(|last| last.epoch < *epoch) {
            starts.push(EpochStart {
                epoch: *epoch,
                start: *start,
            });
        }
    }

    starts
}

/// Epochs below `deleted` may be missing.
fn check(
    known: &EpochsKnown,
    batches: &[(Offset, LeaderEpoch)],
    end: Offset,
    deleted: Offset,
) -> Result<(), String> {
    // an epoch that begins in deleted records starts where the log does
    let of_batches: Vec<EpochStart> = starts(batches)
        .into_iter()
        .filter(|entry| deleted == Offset::ZERO || entry.start > deleted)
        .collect();

    match known {
        EpochsKnown::Cache(cache) => {
            for ((offset, cached), (_, epoch)) in cache.iter().zip(batches) {
                if *offset >= deleted && *cached != Some(*epoch) {
                    return Err(format!(
                        "the batch at {offset} has epoch {epoch}, and its partition says {cached:?}"
                    ));
                }
            }
            Ok(())
        }
        EpochsKnown::Checkpoint(entries) | EpochsKnown::CheckpointStopped(entries) => {
            // an epoch without a batch starts at the end of the log
            let has_batch = |entry: &&EpochStart| {
                entry.start < end && (deleted == Offset::ZERO || entry.start > deleted)
            };
            let mut entries: Vec<EpochStart> = entries.iter().filter(has_batch).copied().collect();
            let is_whole = matches!(known, EpochsKnown::CheckpointStopped(_));

            // the last epoch may have had no batch when the file was written, and a later epoch may
            // have started at the same offset
            let is_past = |last: &EpochStart| {
                of_batches
                    .iter()
                    .any(|entry| entry.start == last.start && entry.epoch > last.epoch)
            };
            if !is_whole && entries.last().is_some_and(is_past) {
                entries.pop();
            }

            // while the node serves, the file may lack epochs that are newer than its last write
            let agrees = if is_whole {
                entries == of_batches
            } else {
                of_batches.starts_with(&entries)
            };
            if agrees {
                return Ok(());
            }

            Err(format!(
                "the checkpoint has {entries:?}, and the batches have {of_batches:?}"
            ))
        }
    }
}

/// Entries may be missing or start late, but none may give a batch a wrong epoch.
fn check_incomplete(
    entries: &[EpochStart],
    batches: &[(Offset, LeaderEpoch)],
) -> Result<(), String> {
    let of_batches = starts(batches);
    for entry in entries {
        let Some(&(start, epoch)) = batches.iter().find(|(base, _)| *base == entry.start) else {
            continue;
        };

        let had_no_batch = entry.epoch < epoch && of_batches.contains(&EpochStart { epoch, start });
        if entry.epoch != epoch && !had_no_batch {
            return Err(format!(
                "the checkpoint has {entry:?}, and that batch has epoch {epoch}"
            ));
        }
    }

    Ok(())
}

impl Oracle for LeaderEpochs {
    fn excuse(&mut self, excuses: &Arc<Excuses>) {
        self.trimmed.excuse(excuses);
        self.excuses = excuses.clone();
    }

    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        self.trimmed.observe(seen);
        match seen {
            Observation::Epochs {
                tp,
                known: EpochsKnown::Checkpoint(entries) | EpochsKnown::CheckpointStopped(entries),
                batches,
                ..
            } if self.may_lack_epochs(*tp) => {
                check_incomplete(entries, batches).map_err(|problem| format!("{tp}: {problem}"))
            }
            // After such damage a broker may say that it does not know an epoch.
            Observation::EpochTold { tp, epoch, .. }
                if *epoch == LeaderEpoch::UNKNOWN && self.may_lack_epochs(*tp) =>
            {
                Ok(())
            }
            Observation::EpochTold { tp, offset, epoch } => {
                self.reported
                    .entry(*tp)
                    .or_default()
                    .push((*offset, *epoch));
                Ok(())
            }
            Observation::Epochs {
                tp,
                known,
                batches,
                end,
            } => check(known, batches, *end, self.trimmed.deletable_below(*tp))
                .map_err(|problem| format!("{tp}: {problem}")),
            Observation::Log { tp, batches } => {
                for (offset, reported) in self.reported.get(tp).into_iter().flatten() {
                    let batch = batches
                        .iter()
                        .find(|batch| batch.base <= *offset && *offset < batch.next);
                    if let Some(batch) = batch
                        && batch.leader_epoch != *reported
                    {
                        let epoch = batch.leader_epoch;
                        return Err(format!(
                            "{tp}@{offset} has epoch {epoch}, but ListOffsets returned {reported}"
                        ));
                    }
                }

                Ok(())
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    fn seen(known: EpochsKnown) -> Observation {
        let batches = vec![
            (Offset(0), LeaderEpoch(0)),
            (Offset(2), LeaderEpoch(3)),
            (Offset(4), LeaderEpoch(3)),
        ];
        Observation::Epochs {
            tp: TP,
            known,
            batches,
            end: Offset(6),
        }
    }

    fn entries(of: &[(i32, i64)]) -> Vec<EpochStart> {
        of.iter()
            .map(|(epoch, start)| EpochStart {
                epoch: LeaderEpoch(*epoch),
                start: Offset(*start),
            })
            .collect()
    }

    #[test]
    fn a_missing_epoch_in_the_cache_is_reported() {
        let cache = |of: [Option<i32>; 3]| {
            let said = of.map(|epoch| epoch.map(LeaderEpoch));
            seen(EpochsKnown::Cache(
                [Offset(0), Offset(2), Offset(4)]
                    .into_iter()
                    .zip(said)
                    .collect(),
            ))
        };
        assert!(fires(&[cache([Some(0), Some(3), Some(3)])]).is_empty());
        assert_eq!(fires(&[cache([None, Some(3), Some(3)])]), ["leader-epochs"]);
    }

    #[test]
    fn a_checkpoint_may_lag_but_not_be_wrong() {
        let complete = entries(&[(0, 0), (3, 2)]);
        let old = entries(&[(0, 0)]);
        let wrong = entries(&[(3, 2)]);
        let trailing = entries(&[(0, 0), (3, 2), (5, 6)]);
        for good in [&complete, &old, &trailing] {
            assert!(fires(&[seen(EpochsKnown::Checkpoint(good.clone()))]).is_empty());
        }

        assert!(fires(&[seen(EpochsKnown::CheckpointStopped(trailing))]).is_empty());
        let overtaken = entries(&[(0, 0), (2, 2)]);
        assert!(fires(&[seen(EpochsKnown::Checkpoint(overtaken.clone()))]).is_empty());
        assert_eq!(
            fires(&[seen(EpochsKnown::CheckpointStopped(overtaken))]),
            ["leader-epochs"]
        );
        assert_eq!(
            fires(&[seen(EpochsKnown::Checkpoint(wrong))]),
            ["leader-epochs"]
        );
        assert_eq!(
            fires(&[seen(EpochsKnown::CheckpointStopped(old))]),
            ["leader-epochs"]
        );
    }

    #[test]
    fn list_offsets_returns_the_epoch_of_the_batch() {
        let reported = |epoch| Observation::EpochTold {
            tp: TP,
            offset: Offset(1),
            epoch: LeaderEpoch(epoch),
        };
        let log = Observation::Log {
            tp: TP,
            batches: vec![batch(0, 1, 0, 2)],
        };
        assert!(fires(&[reported(0), log.clone()]).is_empty());
        assert_eq!(fires(&[reported(-1), log]), ["leader-epochs"]);
    }

    #[test]
    fn an_incomplete_checkpoint_must_not_be_wrong() {
        let batches =
            [(0, 0), (1, 1), (5, 1)].map(|(base, epoch)| (Offset(base), LeaderEpoch(epoch)));
        let check = |epoch| {
            let entry = EpochStart {
                epoch: LeaderEpoch(epoch),
                start: Offset(5),
            };
            check_incomplete(&[entry], &batches)
        };

        assert_eq!(check(1), Ok(()));
        assert!(check(0).is_err());
        assert!(check(2).is_err());
    }
}
