//! With exactly-once, a store of Streams has the last committed record of each key of its changelog
//! (K5): after a restore, after a commit, and when it reads its files. Without transactions, the
//! records of a replaced task may lie between those of its successor.

use super::AUDIT;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "store-state",
    promise: "With exactly-once, a store of Streams has the last committed record of each key of \
              its changelog",
    guarantees: &["K5"],
    observes: &[AUDIT],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(StoreState::default())
}

#[derive(Default)]
struct StoreState {
    #[cfg(feature = "streams")]
    stores: super::stores::Stores,
}

impl Oracle for StoreState {
    #[cfg(feature = "streams")]
    fn audit(&mut self, audit: &super::Audit) -> super::Verdict {
        self.stores.audit(audit)
    }
}

#[cfg(test)]
#[cfg(feature = "streams")]
mod tests {
    use bytes::Bytes;
    use milena_batch::{BatchBuilder, Compression};
    use milena_streams::{Builder, Serde, StoreEntries};
    use milena_types::{ProducerEpoch, ProducerId, Sequence};

    use crate::oracle::state::examples::*;

    #[test]
    fn a_store_that_lacks_a_key_is_reported() {
        on_a_node(async |node| {
            let builder = Builder::new("app");
            let words = builder.stream("words", Serde::string(), Serde::string());
            words.group_by_key().count("counts");
            let topology = builder.build().unwrap();
            let spec = &topology.subtopologies()[0].stores[0];

            let builder = BatchBuilder::new(Compression::None).producer(
                ProducerId(1),
                ProducerEpoch(0),
                Sequence(0),
            );
            let written = written("t-0", batch_of(builder.transactional(true), b"a", b"1"));
            let fired = |key: &'static str| {
                let read = StoreEntries {
                    topic_id: PARTITION.topic_id.to_string(),
                    offsets: vec![(0, 1)],
                    entries: vec![(Bytes::from(key), None)],
                    is_complete: false,
                };
                fires(
                    &node,
                    &written,
                    &[(spec, &PARTITION.topic_id), (&read, &"a read")],
                )
            };

            assert!(fired("b").is_empty());
            assert_eq!(fired("a"), ["store-state"]);
        });
    }
}
