//! Why a segment could not be written to the store or read from it.

use milena_runtime::{StoreError, StoreErrorKind};
use milena_types::{ErrorCode, Offset};

/// A failed operation on a segment.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TierError {
    /// The store failed, or refused.
    #[error("{0}")]
    Store(#[from] StoreError),
    /// An object does not have the content that was uploaded.
    #[error("the object {key} is damaged: {reason}")]
    Damaged {
        /// The object.
        key: String,
        /// What is wrong.
        reason: String,
    },
    /// An object uses a feature of Aiven's plug-in that Milena does not have.
    #[error("the object {key} cannot be read: Milena does not support {feature}")]
    Unsupported {
        /// The object.
        key: String,
        /// The name of the feature.
        feature: String,
    },
    /// No segment is known for an offset that is not on the local disk.
    #[error("no remote segment is known for offset {0}")]
    NoSegment(Offset),
    /// The local segment could not be read, or is damaged.
    #[error("the local segment cannot be uploaded: {0}")]
    Local(String),
}

impl TierError {
    /// The error for a client. Clients retry `KAFKA_STORAGE_ERROR`.
    pub fn code(&self) -> ErrorCode {
        match self {
            TierError::Store(_) | TierError::NoSegment(_) | TierError::Local(_) => {
                ErrorCode::KafkaStorageError
            }
            TierError::Damaged { .. } | TierError::Unsupported { .. } => ErrorCode::CorruptMessage,
        }
    }

    /// Whether an object does not exist.
    pub fn is_not_found(&self) -> bool {
        matches!(self, TierError::Store(error) if error.kind == StoreErrorKind::NotFound)
    }

    /// The error of a read of a range that the object `key` must have.
    pub(crate) fn of_range(key: &str, error: StoreError) -> TierError {
        // The key is valid, so the store objects to the range.
        if error.kind == StoreErrorKind::Invalid {
            return TierError::damaged(key, "it is too short");
        }
        error.into()
    }

    pub(crate) fn damaged(key: &str, reason: impl ToString) -> TierError {
        TierError::Damaged {
            key: key.to_owned(),
            reason: reason.to_string(),
        }
    }
}
