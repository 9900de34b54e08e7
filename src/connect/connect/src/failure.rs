//! Sorts the errors of the client into those after which a task starts again and those that end it.

use milena_client::{ClientError, ConsumerError, ProduceError, TransactionError};
use milena_connect_api::Error;

pub(crate) fn unavailable(reason: impl ToString) -> Error {
    Error::Retriable(reason.to_string())
}

/// An error of the client.
pub(crate) trait Failure: ToString + Sized {
    fn is_temporary(&self) -> bool;

    fn into_error(self) -> Error {
        if self.is_temporary() {
            unavailable(self)
        } else {
            Error::Fatal(self.to_string())
        }
    }
}

impl Failure for ClientError {
    fn is_temporary(&self) -> bool {
        let is_rejection =
            matches!(self, ClientError::Api { .. } | ClientError::Batch(_)) || self.is_denied();
        !is_rejection || self.is_retriable()
    }
}

impl Failure for ProduceError {
    fn is_temporary(&self) -> bool {
        TransactionError::Produce(self.clone()).is_retriable()
    }
}

impl Failure for ConsumerError {
    fn is_temporary(&self) -> bool {
        match self {
            ConsumerError::Client(error) if error.is_temporary() => true,
            ConsumerError::MembershipLost { .. } | ConsumerError::NotAssigned { .. } => true,
            _ => self.is_retriable(),
        }
    }
}

impl Failure for TransactionError {
    fn is_temporary(&self) -> bool {
        match self {
            TransactionError::Client(error) if error.is_temporary() => true,
            // A worker that has lost the task may fence its new owner once more before it notices.
            TransactionError::Fenced { .. } => true,
            _ => self.is_retriable(),
        }
    }
}
