//! A batch that Kafka rejects is rejected with Kafka's error code (D5), or with that of a missing
//! topic or a failed disk. It is never accepted.

use milena_types::ErrorCode;

use crate::observation::Observation;
use crate::oracle::{ALWAYS, Oracle, Rule};
use crate::plan::Plan;

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "refusals",
    promise: "A request that Kafka rejects gets the same error code, and one at a limit gets none",
    guarantees: &["D5"],
    observes: &["Refused"],
    holds: ALWAYS,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(_: &Plan) -> Box<dyn Oracle> {
    Box::new(Refusals)
}

pub(super) struct Refusals;

/// Whether the error would reject any batch.
fn rejects_any_batch(code: ErrorCode) -> bool {
    use ErrorCode::{KafkaStorageError, NotLeaderOrFollower, UnknownTopicOrPartition};
    matches!(
        code,
        UnknownTopicOrPartition | NotLeaderOrFollower | KafkaStorageError
    )
}

impl Oracle for Refusals {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        match seen {
            Observation::Refused { fault, due, got } if got != due && !rejects_any_batch(*got) => {
                Err(format!(
                    "a request with {fault} got {got}, but Kafka answers {due}"
                ))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::history::*;

    #[test]
    fn a_wrong_reply_to_an_invalid_batch_is_reported() {
        let refused = |got| Observation::Refused {
            fault: "crc",
            due: ErrorCode::CorruptMessage,
            got,
        };
        assert!(fires(&[refused(ErrorCode::CorruptMessage)]).is_empty());
        assert!(fires(&[refused(ErrorCode::KafkaStorageError)]).is_empty());
        assert_eq!(fires(&[refused(ErrorCode::InvalidRecord)]), ["refusals"]);
        assert_eq!(fires(&[refused(ErrorCode::None)]), ["refusals"]);
    }
}
