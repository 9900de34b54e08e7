//! The metadata is valid after every record: a leader is in the ISR and not fenced, a partition has
//! a leader if one is possible, ISR and ELR are disjoint sets of replicas, and no fenced broker is
//! in an ISR (L11, L12, C9). Partition epochs count the changes, and a request that is based on an
//! older one is refused (C10).

use crate::observation::{Observation, OfMetadata};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "metadata-sound",
    promise: "A partition's leader and ISR are valid, there is a leader whenever a replica may \
              lead, and outdated changes are refused",
    guarantees: &["L11", "L12", "C9", "C10"],
    observes: &["Metadata"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(MetadataSound)
}

/// Has no state.
struct MetadataSound;

impl Oracle for MetadataSound {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Metadata {
                what:
                    OfMetadata::State {
                        end,
                        problem: Some(problem),
                    },
                ..
            } => Err(format!("the metadata log below {end}: {problem}")),
            Observation::Metadata {
                what:
                    OfMetadata::LateChange {
                        asked_on,
                        committed,
                    },
                ..
            } if asked_on < committed => Err(format!(
                "C10: an AlterPartition of partition epoch {} was accepted in {}",
                asked_on.get(),
                committed.get()
            )),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use milena_types::{Offset, PartitionEpoch};

    use super::*;
    use crate::oracle::history::*;

    #[test]
    fn invalid_metadata_is_reported() {
        let state = |problem: Option<&str>| Observation::Metadata {
            process: "n1 1".to_owned(),
            what: OfMetadata::State {
                end: Offset(9),
                problem: problem.map(str::to_owned),
            },
        };
        assert!(fires(&[state(None)]).is_empty());
        assert_eq!(
            fires(&[state(Some("C9: t-0 is led by 2, which is fenced"))]),
            ["metadata-sound"]
        );
    }

    #[test]
    fn an_outdated_change_that_is_accepted_is_reported() {
        let accepted = |asked_on| Observation::Metadata {
            process: "n1".to_owned(),
            what: OfMetadata::LateChange {
                asked_on: PartitionEpoch(asked_on),
                committed: PartitionEpoch(4),
            },
        };
        assert!(fires(&[accepted(4)]).is_empty());
        assert_eq!(fires(&[accepted(3)]), ["metadata-sound"]);
    }
}
