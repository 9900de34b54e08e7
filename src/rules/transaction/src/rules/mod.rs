//! The rules of Kafka's requests. Each takes the state of a transactional id and returns a
//! [`Decision`]; none changes anything.

mod abort;
mod add_partitions;
mod end;
mod init_producer_id;

use milena_types::{ErrorCode, ProducerEpoch, ProducerId, Timestamp};

pub(crate) use abort::abort;
pub(crate) use add_partitions::{add_partitions, verify_partitions};
pub(crate) use end::end;
pub(crate) use init_producer_id::init_producer_id;

use crate::producer_ids::ProducerIds;
use crate::transaction::Transaction;

/// A producer: its id and epoch.
pub(crate) type Producer = (ProducerId, ProducerEpoch);

/// What a rule decides: a new state, if it changes, and the answer.
pub(crate) struct Decision<T> {
    pub next: Option<Transaction>,
    pub answer: Result<T, ErrorCode>,
}

impl<T> Decision<T> {
    /// Changes the state.
    fn change(next: Transaction, answer: T) -> Self {
        Decision {
            next: Some(next),
            answer: Ok(answer),
        }
    }

    /// Changes nothing.
    pub(crate) fn keep(answer: T) -> Self {
        Decision {
            next: None,
            answer: Ok(answer),
        }
    }

    /// Changes nothing, and answers with an error.
    pub(crate) fn refuse(error: ErrorCode) -> Self {
        Decision {
            next: None,
            answer: Err(error),
        }
    }

    /// Answers `Err` with an error.
    fn or_refuse(decision: Result<Self, ErrorCode>) -> Self {
        decision.unwrap_or_else(Decision::refuse)
    }
}

/// What the rules need besides the state and the request.
pub(crate) struct Context<'a> {
    pub now: Timestamp,
    /// The level of the feature `transaction.version`.
    pub transaction_version: i16,
    pub producer_ids: &'a mut ProducerIds,
}

/// The state, if `producer` is the current one. No client has the epoch that fenced the last
/// producer.
fn state_of(
    existing: Option<&Transaction>,
    (id, epoch): Producer,
) -> Result<&Transaction, ErrorCode> {
    let state = existing.ok_or(ErrorCode::InvalidProducerIdMapping)?;
    if state.producer_id != id {
        return Err(ErrorCode::InvalidProducerIdMapping);
    }
    if state.producer_epoch != epoch || state.is_fenced_for_good() {
        return Err(ErrorCode::ProducerFenced);
    }

    Ok(state)
}
