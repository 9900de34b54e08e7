//! In the files of a log (L1) offsets are contiguous, leader epochs never fall, and every batch is
//! valid. Readers get valid batches too.

use crate::observation::Observation;
use crate::oracle::{Oracle, Rule, UNLESS_CORRUPTED};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "log-shape",
    promise: "In the files of a log offsets are contiguous, leader epochs never fall, and batches \
              are valid",
    guarantees: &["L1", "L15"],
    observes: &["Log", "Damaged"],
    holds: UNLESS_CORRUPTED,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(LogShape)
}

pub(super) struct LogShape;

impl Oracle for LogShape {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        let (tp, batches) = match seen {
            Observation::Log { tp, batches } => (tp, batches),
            Observation::Damaged { tp, from, reason } => {
                return Err(format!(
                    "a fetch of {tp}@{from} returned damaged bytes: {reason}"
                ));
            }
            _ => return Ok(()),
        };

        for batch in batches {
            if let Some(damage) = &batch.damage {
                return Err(format!("{tp}@{}: {damage}", batch.base));
            }
        }

        for (previous, batch) in batches.iter().zip(batches.iter().skip(1)) {
            if batch.base != previous.next {
                return Err(format!(
                    "{tp}: a batch at {} follows one that ends at {}",
                    batch.base, previous.next
                ));
            }

            if batch.leader_epoch < previous.leader_epoch {
                return Err(format!(
                    "{tp}@{}: leader epoch {} after {}",
                    batch.base, batch.leader_epoch, previous.leader_epoch
                ));
            }
        }

        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    #[test]
    fn a_gap_a_fallen_epoch_and_damage_are_reported() {
        let good = || vec![batch(0, 0, 0, 2), batch(2, 0, 2, 1)];
        let history = |batches| fires(&[Observation::Log { tp: TP, batches }]);
        assert!(history(good()).is_empty());
        let mut gap = good();
        (gap[1].base, gap[1].next) = (gap[1].base.next(), gap[1].next.next());
        assert_eq!(history(gap), ["log-shape"]);

        let mut fallen = good();
        fallen[0].leader_epoch = milena_types::LeaderEpoch(1);
        assert_eq!(history(fallen), ["log-shape"]);
        let mut damaged = good();
        damaged[1].damage = Some("its checksum does not match".into());
        assert_eq!(history(damaged), ["log-shape"]);

        let given = Observation::Damaged {
            tp: TP,
            from: milena_types::Offset(0),
            reason: "torn".into(),
        };
        assert_eq!(fires(&[given]), ["log-shape"]);
    }
}
