//! When an acknowledgement reaches a client, the record is durable: its bytes in its segment or in
//! the journal, and every directory entry on the segment's path (KAFKA-3968).

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::excuses::Excuses;
use crate::observation::Observation;
use crate::oracle::trimmed::Trimmed;
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "fsync-before-ack",
    promise: "When an acknowledgement reaches a client, the records and the names of their files \
              are durable",
    guarantees: &["D1", "L15", "L13"],
    observes: &["DeleteAsked", "Acked"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(FsyncBeforeAck::new(plan))
}

pub(super) struct FsyncBeforeAck {
    /// The topics with the default `flush.messages`. Others do not promise it.
    durable_topics: BTreeSet<u16>,
    trimmed: Trimmed,
}

impl FsyncBeforeAck {
    pub(super) fn new(plan: &Plan) -> FsyncBeforeAck {
        let topics = (0..)
            .zip(&plan.topics)
            .filter(|(_, topic)| topic.is_durable());
        FsyncBeforeAck {
            durable_topics: topics.map(|(index, _)| index).collect(),
            trimmed: Trimmed::new(plan),
        }
    }
}

impl Oracle for FsyncBeforeAck {
    fn excuse(&mut self, excuses: &Arc<Excuses>) {
        self.trimmed.excuse(excuses);
    }

    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        self.trimmed.observe(seen);
        match seen {
            // it may have been deleted before the acknowledgement arrived
            Observation::Acked {
                tp,
                offset: Some(offset),
                ..
            } if self.trimmed.may_be_gone(*tp, *offset) => Ok(()),
            Observation::Acked {
                record,
                tp,
                durable: Err(missing),
                ..
            } if self.durable_topics.contains(&tp.topic) => {
                Err(format!("{record} was acknowledged at {tp} and {missing}"))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;
    use milena_types::Offset;

    #[test]
    fn an_acknowledgement_before_the_sync_is_reported() {
        let a = record(0, 0);
        let early = Observation::Acked {
            record: a,
            tp: TP,
            offset: Some(Offset(0)),
            durable: Err("its segment has no durable name".into()),
        };
        assert_eq!(
            fires(&[sent(a), early, read_all(vec![at(0, a)])]),
            ["fsync-before-ack"]
        );
    }
}
