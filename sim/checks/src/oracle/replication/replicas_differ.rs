//! Replicas have the same batches, byte for byte (L2), once all faults are repaired and replication
//! has caught up.

use bytes::Bytes;
use milena_log::{Log, LogStep};
use milena_types::Offset;
use milena_world::digest;

use crate::observation::Observation;
use crate::oracle::state::written::batches_in;
use crate::oracle::state::{AUDIT, Audit, Verdict};
use crate::oracle::{ALWAYS, Oracle, Rule};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "replicas-differ",
    promise: "Two replicas that have a batch have the same bytes",
    guarantees: &["L2"],
    observes: &["Replicas", AUDIT],
    holds: ALWAYS,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(ReplicasDiffer::default())
}

#[derive(Default)]
pub(super) struct ReplicasDiffer {
    /// All that leaders have appended.
    pieces: Vec<Bytes>,
}

impl ReplicasDiffer {
    /// The batch with this base offset and hash, in words.
    fn describe(&self, &(base, hash): &(Offset, u64)) -> String {
        let found = batches_in(&self.pieces).find(|batch| digest(&batch.bytes) == hash);
        let Some(header) = found.map(|batch| batch.header) else {
            return format!("a batch at offset {base} that no leader has appended");
        };

        format!(
            "offsets {base} to {} of leader epoch {} (producer {}, sequence {})",
            header.last_offset(),
            header.partition_leader_epoch,
            header.producer_id,
            header.base_sequence
        )
    }
}

impl Oracle for ReplicasDiffer {
    fn audit(&mut self, audit: &Audit) -> Verdict {
        if let (_, LogStep::Appends(pieces)) = audit.of::<Log, LogStep>()? {
            self.pieces.extend_from_slice(pieces);
        }
        None
    }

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
                        "{tp}: {node} has {} where {other_node} has {}",
                        self.describe(batch),
                        self.describe(other_batch)
                    ));
                }
            }
        }

        Ok(())
    }
}

#[cfg(test)]
mod tests {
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
