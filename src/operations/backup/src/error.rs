//! Why a step of a backup or a restore has failed.

use milena_client::{ClientError, RpcError, TopicPartition};

/// Why a step of a backup or a restore has failed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Error {
    /// The cluster or the store is out of service. Another attempt may work.
    #[error("{0}")]
    Unavailable(String),
    /// One topic cannot be read.
    #[error("{reason}")]
    Unreadable {
        /// Its name.
        topic: String,
        /// A sentence that names the partition.
        reason: String,
    },
    /// A user must act.
    #[error("{0}")]
    Refused(String),
    /// The store has no room.
    #[error("{0}; make room, or shorten the retention")]
    Full(String),
    /// The store lacks the object with this key.
    #[error("the object {0} is missing")]
    Missing(String),
    /// The object with this key is not what was written.
    #[error("the object {0} is cut or changed")]
    Damaged(String),
    /// A restore needs records that are in no sound pack.
    #[error("{reason}")]
    Gap {
        /// A sentence that names the records and the damage.
        reason: String,
        /// An [`Error::Missing`] or an [`Error::Damaged`] for each pack that cannot be read.
        damage: Vec<Error>,
    },
}

pub(crate) type Result<T> = std::result::Result<T, Error>;

impl Error {
    pub(crate) fn is_retriable(&self) -> bool {
        matches!(self, Error::Unavailable(_) | Error::Unreadable { .. })
    }

    /// The keys of the missing and damaged objects that have caused this error.
    pub(crate) fn damaged_keys(&self) -> Vec<String> {
        match self {
            Error::Missing(key) | Error::Damaged(key) => vec![key.clone()],
            Error::Gap { damage, .. } => damage.iter().flat_map(Error::damaged_keys).collect(),
            _ => Vec::new(),
        }
    }

    pub(crate) fn is_damage(&self) -> bool {
        matches!(self, Error::Missing(_) | Error::Damaged(_))
    }
}

impl From<ClientError> for Error {
    fn from(error: ClientError) -> Error {
        let is_final = error.code().is_some() && !error.is_retriable();
        if is_final || error.is_denied() {
            Error::Refused(error.to_string())
        } else {
            Error::Unavailable(error.to_string())
        }
    }
}

impl From<RpcError> for Error {
    fn from(error: RpcError) -> Error {
        ClientError::from(error).into()
    }
}

impl From<milena_mirror_requests::Error> for Error {
    fn from(error: milena_mirror_requests::Error) -> Error {
        match error {
            milena_mirror_requests::Error::Client(error) => error.into(),
            milena_mirror_requests::Error::Refused(reason) => Error::Refused(reason),
        }
    }
}

impl From<Error> for String {
    fn from(error: Error) -> String {
        error.to_string()
    }
}

pub(crate) fn refuse<T>(reason: impl Into<String>) -> Result<T> {
    Err(Error::Refused(reason.into()))
}

pub(crate) fn unavailable<T>(reason: impl Into<String>) -> Result<T> {
    Err(Error::Unavailable(reason.into()))
}

pub(crate) fn unreadable(partition: &TopicPartition, error: impl std::fmt::Display) -> Error {
    Error::Unreadable {
        topic: partition.topic.to_string(),
        reason: format!("{partition}: {error}"),
    }
}
