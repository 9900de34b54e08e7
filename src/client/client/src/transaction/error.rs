//! The errors of transactions, and whether the next transaction may succeed.

use milena_types::ErrorCode;

use crate::{ClientError, ConsumerError, ProduceError};

/// The error of a transaction or its producer.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TransactionError {
    /// A coordinator refused a request, or could not be reached.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// A record was not delivered.
    #[error(transparent)]
    Produce(#[from] ProduceError),
    /// The consumer failed.
    #[error(transparent)]
    Consumer(#[from] ConsumerError),
    /// The consumer's group has changed, so another member may process the same records.
    #[error(
        "the transaction cannot be committed, because the group of its consumer has rebalanced"
    )]
    Rebalanced,
    /// A call that sends a record or offsets was dropped before it returned.
    #[error("the transaction cannot be committed, because sending a part of it was cancelled")]
    Cancelled,
    /// The commit was sent, but its answer is missing. The transaction is either committed or
    /// aborted as a whole. Records that [`Transaction::consume`](crate::Transaction::consume)
    /// returned are read again only if it was aborted. Other work may be done twice if the
    /// application repeats it.
    #[error("it is unknown whether the transaction is committed: {0}")]
    InDoubt(ClientError),
    /// Another producer or an administrator has taken over the transactional id. This producer must
    /// stop.
    #[error("the producer is fenced: another one has taken over the transactional id {id:?}")]
    Fenced {
        /// The transactional id.
        id: String,
    },
    /// A setting is invalid.
    #[error("{0}")]
    InvalidConfig(String),
}

impl TransactionError {
    /// Whether a new transaction of the same producer may succeed. Brokers give the same codes to a
    /// producer whose transaction timed out and to a fenced one; the next `begin` finds out which
    /// it is.
    pub fn is_retriable(&self) -> bool {
        use TransactionError as Error;

        match self {
            Error::Client(ClientError::TimedOut { .. }) => true,
            Error::Client(error) => {
                error.is_retriable() || error.code().is_some_and(needs_new_epoch)
            }
            Error::Produce(ProduceError::Refused { code, .. }) => {
                code.is_retriable() || needs_new_epoch(*code)
            }
            Error::Produce(error) => !matches!(error, ProduceError::TooLarge { .. }),
            Error::Consumer(error) => error.is_retriable(),
            Error::Rebalanced | Error::Cancelled | Error::InDoubt(_) => true,
            Error::Fenced { .. } | Error::InvalidConfig(_) => false,
        }
    }
}

/// Whether `code` says that the transaction cannot go on, although one with a new epoch might.
pub(super) fn needs_new_epoch(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::ProducerFenced
            | ErrorCode::InvalidProducerEpoch
            | ErrorCode::InvalidProducerIdMapping
            | ErrorCode::InvalidTxnState
            | ErrorCode::TransactionAbortable
            | ErrorCode::OperationNotAttempted
            | ErrorCode::OutOfOrderSequenceNumber
            | ErrorCode::UnknownProducerId
    )
}
