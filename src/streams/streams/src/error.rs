//! Why an instance stops, and which errors only make a thread start its tasks again.

use std::fmt::Display;

use milena_client::{ClientError, Offset, ProduceError, TopicPartition, TransactionError};
use milena_types::ErrorCode;

/// Why an instance cannot start, or has stopped. Its uncommitted work is done again by the next
/// owner of its tasks.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StreamsError {
    /// A setting is unknown or invalid.
    #[error("{0}")]
    Config(String),
    /// Topics are missing, or their partitions or offsets do not fit.
    #[error("{0}")]
    Topics(String),
    /// The streams group has refused the instance.
    #[error("{0}")]
    Group(String),
    /// A record could not be read, processed or written, and its handler says `fail`.
    #[error("{0}")]
    Record(String),
    /// The state directory cannot be used.
    #[error("state directory {path}: {reason}")]
    State {
        /// The directory.
        path: String,
        /// What is wrong.
        reason: String,
    },
    /// The instance was closed, but its last work may not be committed.
    #[error("the last commit has failed: {0}")]
    LastCommit(String),
    /// A request failed for good.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// Records cannot be written or committed.
    #[error(transparent)]
    Write(#[from] TransactionError),
}

impl StreamsError {
    /// No handler can skip this, because the number of records is unknown.
    pub(crate) fn unreadable(
        input: &TopicPartition,
        offset: Offset,
        error: impl Display,
    ) -> StreamsError {
        let TopicPartition { topic, partition } = input;
        StreamsError::Record(format!(
            "topic {topic}, partition {partition} cannot be read from offset {offset}: {error}"
        ))
    }
}

/// Why an attempt at some work has failed: a restore, the start of a producer, or the processing up
/// to a commit. Nothing of the attempt is known to be committed.
#[derive(Debug)]
pub(crate) enum AttemptError {
    /// The work is dropped and done again.
    Retriable(String),
    /// Another attempt would fail too, so the instance stops.
    Fatal(StreamsError),
}

/// Whether the cluster may answer differently later, although the client has given up.
pub(crate) fn is_temporary(error: &ClientError) -> bool {
    error.is_retriable() || matches!(error, ClientError::TimedOut { .. })
}

impl From<StreamsError> for AttemptError {
    fn from(error: StreamsError) -> AttemptError {
        AttemptError::Fatal(error)
    }
}

impl From<ClientError> for AttemptError {
    fn from(error: ClientError) -> AttemptError {
        use ErrorCode::{GroupIdNotFound, IllegalGeneration, StaleMemberEpoch, UnknownMemberId};

        let has_lost_tasks = matches!(
            error.code(),
            Some(GroupIdNotFound | IllegalGeneration | StaleMemberEpoch | UnknownMemberId)
        );

        if has_lost_tasks || is_temporary(&error) {
            AttemptError::Retriable(error.to_string())
        } else {
            AttemptError::Fatal(error.into())
        }
    }
}

impl From<TransactionError> for AttemptError {
    fn from(error: TransactionError) -> AttemptError {
        match error {
            error if error.is_retriable() => AttemptError::Retriable(error.to_string()),
            TransactionError::Fenced { .. } => AttemptError::Retriable(error.to_string()),
            TransactionError::Client(error) => error.into(),
            error => AttemptError::Fatal(error.into()),
        }
    }
}

impl From<ProduceError> for AttemptError {
    fn from(error: ProduceError) -> AttemptError {
        TransactionError::from(error).into()
    }
}
