//! All nodes read the same metadata log: the same batch at the same offset, after any crash (C4),
//! and each snapshot, and the image of each broker and controller, equals the batches below its end
//! (C5, C11).

use std::collections::BTreeMap;

use milena_metadata::Image;
use milena_probe::Digest;
use milena_types::{LeaderEpoch, Offset};
use milena_wire::metadata_record::MetadataRecord;

use crate::observation::{Observation, OfMetadata};
use crate::oracle::state::metadata_replay::Metadata;
use crate::oracle::state::replay::{Replays, STEPS_PER_COMPARISON};
use crate::oracle::state::{AUDIT, Audit, Verdict};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "metadata-agrees",
    promise: "All nodes read the same metadata, from batches and from snapshots",
    guarantees: &["C4", "C5", "C11"],
    observes: &["Metadata", AUDIT],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(MetadataAgrees::default())
}

#[derive(Default)]
struct MetadataAgrees {
    /// The batch that was read first at each offset, and the process that read it.
    batches: BTreeMap<Offset, ((Offset, LeaderEpoch, u64), String)>,
    /// The records of these batches.
    records: BTreeMap<Offset, Vec<MetadataRecord>>,
    /// For brokers, controllers and snapshots.
    replays: BTreeMap<&'static str, Replays<Metadata>>,
    /// How many images each of these has shown, by machine and process.
    images: BTreeMap<(&'static str, usize, u64), u64>,
}

impl Oracle for MetadataAgrees {
    fn audit(&mut self, audit: &Audit) -> Verdict {
        if let Some((records, base)) = audit.of::<Vec<MetadataRecord>, Offset>() {
            let known = self.records.entry(*base).or_insert_with(|| records.clone());
            let names = || (base.get()..).map(|offset| format!("the metadata record at {offset}"));
            let digest = |records: &[MetadataRecord]| Digest::from_iter(names().zip(records));
            return (known != records).then(|| digest(records).compare(&digest(known)));
        }

        let (image, &owner) = audit.of::<Image, &str>()?;
        let process = (owner, audit.node.index(), audit.node.incarnation());
        let shown = self.images.entry(process).or_default();
        let is_due = shown.is_multiple_of(STEPS_PER_COMPARISON) || owner == "snapshot";
        *shown += 1;
        if !is_due || image.in_transaction() {
            return None;
        }

        let history = audit.written.named("__cluster_metadata-0")?;
        let log = history.read_to(image.next_offset())?;
        // A recovered log begins with a snapshot that no batches add up to.
        if log
            .first()
            .is_some_and(|first| first.header.base_offset > Offset::ZERO)
        {
            return None;
        }

        let replays = self.replays.entry(owner).or_default();
        Some(replays.check(audit, history, log, |model| {
            model
                .compare(image)
                .map_err(|problem| format!("the {owner} has other metadata; {problem}"))
        }))
    }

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
                    .batches
                    .entry(*base)
                    .or_insert_with(|| (read, process.clone()));
                if *known == read {
                    return Ok(());
                }

                let (known_last, known_epoch, _) = known;
                Err(format!(
                    "at offset {base} of the metadata log {by} read a batch of epoch {known_epoch} \
                     up to {known_last}, and {process} another one of epoch {epoch} up to {last}"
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
