//! Replicas have the same batches, byte for byte (L2), once all faults are repaired and replication
//! has caught up.

use crate::observation::Observation;
use crate::oracle::{ALWAYS, Oracle, Rule};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "replicas-differ",
    promise: "Two replicas that have a batch have the same bytes",
    guarantees: &["L2"],
    observes: &["Replicas"],
    holds: ALWAYS,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(ReplicasDiffer)
}

pub(super) struct ReplicasDiffer;

impl Oracle for ReplicasDiffer {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        let Observation::Replicas { tp, logs } = seen else {
            return Ok(());
        };

        for pair in logs.windows(2) {
            let (node, log) = &pair[0];
            let (other_node, other_log) = &pair[1];

            // Only offsets that both have are compared.
            let start = log
                .first()
                .max(other_log.first())
                .map(|(offset, _)| *offset);
            let batches = log.iter().filter(|(offset, _)| Some(*offset) >= start);
            let other_batches = other_log
                .iter()
                .filter(|(offset, _)| Some(*offset) >= start);

            for (batch, other_batch) in batches.zip(other_batches) {
                if batch != other_batch {
                    return Err(format!(
                        "{tp}: {node} has {batch:?} where {other_node} has {other_batch:?}"
                    ));
                }
            }
        }

        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use milena_types::Offset;

    use super::*;
    use crate::oracle::history::*;

    fn replicas(logs: [&[(i64, u64)]; 2]) -> Observation {
        let log = |log: &[(i64, u64)]| {
            log.iter()
                .map(|(offset, bytes)| (Offset(*offset), *bytes))
                .collect()
        };
        let logs = (1..)
            .zip(logs)
            .map(|(node, of)| (format!("n{node}"), log(of)))
            .collect();
        Observation::Replicas { tp: TP, logs }
    }

    #[test]
    fn a_different_batch_on_two_nodes_is_reported() {
        assert!(fires(&[replicas([&[(0, 7), (3, 8)], &[(0, 7), (3, 8)]])]).is_empty());
        assert!(
            fires(&[replicas([&[(0, 7), (3, 8)], &[(3, 8), (4, 9)]])]).is_empty(),
            "one starts later"
        );
        assert_eq!(
            fires(&[replicas([&[(0, 7), (3, 8)], &[(0, 7), (3, 9)]])]),
            ["replicas-differ"]
        );
        assert_eq!(
            fires(&[replicas([&[(0, 7), (3, 8)], &[(0, 7), (4, 8)]])]),
            ["replicas-differ"]
        );
    }
}
