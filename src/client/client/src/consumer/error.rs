//! The errors of a consumer, and whether a retry may help.

use milena_types::{ErrorCode, Offset, TopicPartition};

use crate::ClientError;

/// The error of a consumer. After an error from [`Consumer::next`](crate::Consumer::next) the
/// consumer can be used further: the next call tries again.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ConsumerError {
    /// An error of the connection or of a broker.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// The group has no committed offset for the partition, and
    /// [`OffsetReset::None`](crate::OffsetReset) is set. Seek to continue.
    #[error(
        "the group has no committed offset for {partition}, and auto.offset.reset is `none`: \
         seek first"
    )]
    NoOffset {
        /// The partition.
        partition: TopicPartition,
    },
    /// The partition does not have the offset any more (or not yet), and
    /// [`OffsetReset::None`](crate::OffsetReset) is set. Seek to continue.
    #[error(
        "offset {offset} of {partition} does not exist, and auto.offset.reset is `none`: seek first"
    )]
    OffsetOutOfRange {
        /// The partition.
        partition: TopicPartition,
        /// The offset of the next record to read.
        offset: Offset,
    },
    /// An unclean election has removed records that this consumer had read, and
    /// [`OffsetReset::None`](crate::OffsetReset) is set. Seek to continue.
    #[error(
        "{partition} was truncated at offset {offset}, and auto.offset.reset is `none`: seek first"
    )]
    Truncated {
        /// The partition.
        partition: TopicPartition,
        /// The offset from which on its records differ from those that were read; -1: unknown.
        offset: Offset,
    },
    /// The consumer is not a member of the group any more, for example because it took too long to
    /// process records. Other members continue from the last commit. The consumer joins again with
    /// the next call of `next`.
    #[error(
        "the commit failed, because this consumer lost its membership in group {group:?}; other \
         members process the records after the last commit again"
    )]
    MembershipLost {
        /// The group id.
        group: String,
    },
    /// The partition is not assigned to this consumer (any more).
    #[error("{partition} is not assigned to this consumer")]
    NotAssigned {
        /// The partition.
        partition: TopicPartition,
    },
    /// Another consumer of the group uses the same `group.instance.id`.
    #[error("another consumer uses the group.instance.id {instance:?} in the same group")]
    Fenced {
        /// The `group.instance.id`.
        instance: String,
    },
    /// The call needs a group id.
    #[error("this needs a group: set `group` (group.id) in the consumer's configuration")]
    NoGroup,
    /// A setting or an argument is invalid.
    #[error("{0}")]
    InvalidConfig(String),
    /// The consumer has neither a subscription nor assigned partitions, so it would wait for ever.
    #[error("the consumer has nothing to read: subscribe to topics or assign partitions first")]
    NothingToRead,
    /// The consumer is closed, or its runtime has ended.
    #[error("the consumer is closed")]
    Closed,
}

impl ConsumerError {
    /// Whether the same call may succeed later without a change of the settings or the cluster.
    pub fn is_retriable(&self) -> bool {
        match self {
            ConsumerError::Client(ClientError::TimedOut { .. }) => true,
            ConsumerError::Client(error) => {
                error.is_retriable() || error.code() == Some(ErrorCode::RebalanceInProgress)
            }
            _ => false,
        }
    }

    /// The broker's error code, if there is one.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            ConsumerError::Client(error) => error.code(),
            ConsumerError::Fenced { .. } => Some(ErrorCode::FencedInstanceId),
            _ => None,
        }
    }
}
