//! A producer id is never given out twice (I3): no two producers get or write with the same id.

use std::collections::{BTreeMap, BTreeSet};

use milena_types::ProducerId;

use crate::observation::{Observation, OfAdmin};
use crate::oracle::{Oracle, Rule, UNLESS_CORRUPTED};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "producer-id-shared",
    promise: "A producer id is never given out twice",
    guarantees: &["I3"],
    observes: &["Log", "Admin"],
    holds: UNLESS_CORRUPTED,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(ProducerIdShared::default())
}

#[derive(Default)]
pub(super) struct ProducerIdShared {
    owner: BTreeMap<ProducerId, u16>,
    /// The ids of clients that only asked for one, and write nothing.
    unused: BTreeSet<ProducerId>,
}

impl Oracle for ProducerIdShared {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        if let Observation::Admin(OfAdmin::ProducerId(id)) = seen
            && !self.unused.insert(*id)
        {
            return Err(format!("producer id {id} was given out twice"));
        }

        let Observation::Log { tp, batches } = seen else {
            return Ok(());
        };

        for batch in batches.iter().filter(|batch| batch.producer_id.get() >= 0) {
            if self.unused.contains(&batch.producer_id) {
                let id = batch.producer_id;
                return Err(format!("producer id {id} of {tp} was given out twice"));
            }

            for sender in &batch.senders {
                let owner = *self.owner.entry(batch.producer_id).or_insert(*sender);
                if owner != *sender {
                    let id = batch.producer_id;
                    let at = batch.base;
                    return Err(format!(
                        "producer id {id} is p{owner}'s and, at {tp}@{at}, p{sender}'s"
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

    #[test]
    fn an_id_that_is_given_out_again_is_reported() {
        let got = |id| Observation::Admin(OfAdmin::ProducerId(ProducerId(id)));
        assert!(fires(&[got(7), got(8)]).is_empty());
        assert_eq!(fires(&[got(7), got(7)]), ["producer-id-shared"]);

        let batches = vec![batch(0, 0, 0, 1)];
        let log = Observation::Log { tp: TP, batches };
        assert_eq!(fires(&[got(1000), log]), ["producer-id-shared"]);
    }

    #[test]
    fn two_producers_with_one_id_are_reported() {
        let mut other = batch(1, 0, 1, 1);
        other.senders = vec![2];
        let batches = vec![batch(0, 0, 0, 1), other];
        assert_eq!(
            fires(&[Observation::Log { tp: TP, batches }]),
            ["producer-id-shared"]
        );
    }
}
