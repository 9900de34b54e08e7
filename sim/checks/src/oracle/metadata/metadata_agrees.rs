//! All nodes read the same metadata log: the same batch at the same offset, after any crash (C4),
//! and a snapshot equals the batches below its end (C5, C11).

use std::collections::BTreeMap;

use milena_types::{LeaderEpoch, Offset};

use crate::observation::{Observation, OfMetadata};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "metadata-agrees",
    promise: "All nodes read the same metadata, from batches and from snapshots",
    guarantees: &["C4", "C5", "C11"],
    observes: &["Metadata"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(MetadataAgrees::default())
}

/// The batch that was read first at each offset, and the process that read it.
#[derive(Default)]
struct MetadataAgrees(BTreeMap<Offset, ((Offset, LeaderEpoch, u64), String)>);

impl Oracle for MetadataAgrees {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        let Observation::Metadata { process, what } = seen else {
            return Ok(());
        };

        match what {
            OfMetadata::Batch {
                base,
                last,
                epoch,
                digest,
            } => {
                let read = (*last, *epoch, *digest);
                let (known, by) = self
                    .0
                    .entry(*base)
                    .or_insert_with(|| (read, process.clone()));
                if *known == read {
                    return Ok(());
                }

                Err(format!(
                    "at offset {base} of the metadata log {by} read {known:?}, and {process} \
                     {read:?}"
                ))
            }
            OfMetadata::Snapshot {
                end,
                is_true: false,
            } => Err(format!(
                "a snapshot that {process} read differs from the metadata log below {end}"
            )),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    fn read(process: &str, what: OfMetadata) -> Observation {
        Observation::Metadata {
            process: process.to_owned(),
            what,
        }
    }

    #[test]
    fn two_different_batches_are_reported() {
        let batch = |process, epoch, digest| {
            let base = Offset(5);
            let last = Offset(6);
            read(
                process,
                OfMetadata::Batch {
                    base,
                    last,
                    epoch: LeaderEpoch(epoch),
                    digest,
                },
            )
        };
        assert!(fires(&[batch("n1 1", 1, 7), batch("n2 1", 1, 7)]).is_empty());
        assert_eq!(
            fires(&[batch("n1 1", 1, 7), batch("n2 1", 2, 7)]),
            ["metadata-agrees"]
        );
        assert_eq!(
            fires(&[batch("n1 1", 1, 7), batch("n1 2", 1, 8)]),
            ["metadata-agrees"]
        );
    }

    #[test]
    fn a_different_snapshot_is_reported() {
        let snapshot = |is_true| {
            read(
                "n1 1",
                OfMetadata::Snapshot {
                    end: Offset(9),
                    is_true,
                },
            )
        };
        assert!(fires(&[snapshot(true)]).is_empty());
        assert_eq!(fires(&[snapshot(false)]), ["metadata-agrees"]);
    }
}
