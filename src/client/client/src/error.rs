//! The errors of the client, and whether a retry may help.

use std::collections::BTreeMap;

use milena_batch::BatchError;
use milena_rpc::RpcError;
use milena_types::{ErrorCode, TopicName};

/// The error of a call.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ClientError {
    /// A connection or protocol error.
    #[error(transparent)]
    Rpc(#[from] RpcError),
    /// An error code from the broker.
    #[error("{what}: {code}{}", explanation(*.code, .message.as_deref()))]
    Api {
        /// The operation.
        what: String,
        /// The error code.
        code: ErrorCode,
        /// The broker's message.
        message: Option<String>,
    },
    /// No broker could be reached.
    #[error("no broker of {tried} can be reached: {last}")]
    NoBroker {
        /// The addresses that were tried.
        tried: String,
        /// The error of the last attempt.
        last: String,
    },
    /// All retries failed within the time limit.
    #[error("{what} did not succeed in time; the last attempt: {last}")]
    TimedOut {
        /// The operation.
        what: String,
        /// The error of the last attempt.
        last: String,
    },
    /// The fetched bytes are not valid record batches.
    #[error("fetched records are damaged: {0}")]
    Batch(String),
    /// The response does not contain the requested partition.
    #[error("the response to {0} is incomplete")]
    Incomplete(String),
}

impl ClientError {
    pub(crate) fn api(what: impl Into<String>, code: i16) -> ClientError {
        let code = ErrorCode::from_wire(code).unwrap_or(ErrorCode::UnknownServerError);
        ClientError::Api {
            what: what.into(),
            code,
            message: None,
        }
    }

    /// The broker's error code, if there is one.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            ClientError::Api { code, .. } | ClientError::Rpc(RpcError::Refused { error: code }) => {
                Some(*code)
            }
            _ => None,
        }
    }

    /// Whether the same call may succeed later.
    pub fn is_retriable(&self) -> bool {
        // Kafka does not list this code as retriable, because its clients handle it below their
        // calls.
        if self.code() == Some(ErrorCode::RebootstrapRequired) {
            return true;
        }

        match self {
            ClientError::Rpc(error) => matches!(
                error,
                RpcError::Connect { .. }
                    | RpcError::Disconnected { .. }
                    | RpcError::TimedOut { .. }
            ),
            ClientError::Api { code, .. } => code.is_retriable(),
            ClientError::NoBroker { .. } => true,
            ClientError::TimedOut { .. } | ClientError::Batch(_) | ClientError::Incomplete(_) => {
                false
            }
        }
    }

    /// Whether a login or a certificate was refused, or the ACLs forbid the call. Such a call is
    /// not repeated.
    pub fn is_denied(&self) -> bool {
        matches!(self, ClientError::Rpc(error) if error.is_authentication())
            || self.code().is_some_and(is_forbidden)
    }

    /// The error for records that are not sent because of this one, which [is a
    /// denial](Self::is_denied).
    pub(crate) fn to_refusal(&self, maybe_appended: bool) -> ProduceError {
        let (code, message) = match self {
            ClientError::Api { what, code, .. } => (*code, format!("{what}: {NOT_ALLOWED}")),
            other => (ErrorCode::SaslAuthenticationFailed, other.to_string()),
        };
        ProduceError::Refused {
            code,
            message: Some(message),
            maybe_appended,
        }
    }

    /// Whether the request certainly reached no broker.
    pub(crate) fn is_unsent(&self) -> bool {
        matches!(
            self,
            ClientError::NoBroker { .. } | ClientError::Rpc(RpcError::Connect { .. })
        )
    }

    /// Whether the cluster metadata may be outdated.
    pub(crate) fn is_stale_metadata(&self) -> bool {
        match self {
            ClientError::Rpc(_) | ClientError::NoBroker { .. } => true,
            _ => self.code().is_some_and(is_stale_metadata),
        }
    }
}

impl From<BatchError> for ClientError {
    fn from(error: BatchError) -> ClientError {
        ClientError::Batch(error.to_string())
    }
}

const NOT_ALLOWED: &str = "the ACLs do not allow this for the user";

/// Whether `code` means that the ACLs forbid something.
pub(crate) fn is_forbidden(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::TopicAuthorizationFailed
            | ErrorCode::GroupAuthorizationFailed
            | ErrorCode::ClusterAuthorizationFailed
            | ErrorCode::TransactionalIdAuthorizationFailed
            | ErrorCode::DelegationTokenAuthorizationFailed
    )
}

fn explanation(code: ErrorCode, message: Option<&str>) -> String {
    match message {
        Some(text) => format!(" ({text})"),
        None if is_forbidden(code) => format!(" ({NOT_ALLOWED})"),
        None => String::new(),
    }
}

/// Fails with the first of the topics in an answer to Metadata that the user may not see.
pub(crate) fn forbidden_topic(errors: &BTreeMap<TopicName, ErrorCode>) -> Result<(), ClientError> {
    match errors.iter().find(|(_, code)| is_forbidden(**code)) {
        Some((topic, code)) => Err(ClientError::api(
            format!("asking about topic {topic}"),
            code.code(),
        )),
        None => Ok(()),
    }
}

/// Whether `code` means that the partition's leader may have changed.
pub(crate) fn is_stale_metadata(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::UnknownTopicOrPartition
            | ErrorCode::LeaderNotAvailable
            | ErrorCode::NotLeaderOrFollower
            | ErrorCode::ReplicaNotAvailable
            | ErrorCode::UnknownTopicId
            | ErrorCode::InconsistentTopicId
            | ErrorCode::FencedLeaderEpoch
            | ErrorCode::UnknownLeaderEpoch
            | ErrorCode::KafkaStorageError
            | ErrorCode::NetworkException
    )
}

/// Why a record was not delivered.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ProduceError {
    /// The broker rejected it.
    #[error("the record was refused: {code}{}", explanation(*.code, .message.as_deref()))]
    Refused {
        /// The error code.
        code: ErrorCode,
        /// The broker's message.
        message: Option<String>,
        /// Whether an earlier attempt may have been appended nevertheless.
        maybe_appended: bool,
    },
    /// The delivery timeout passed.
    #[error("the record was not acknowledged in time{}{}",
        if *.maybe_appended { ", and may have been appended" } else { "" },
        .refusal.map(|code| format!("; the broker last answered {code}")).unwrap_or_default())]
    TimedOut {
        /// Whether an attempt may have been appended.
        maybe_appended: bool,
        /// The error code of the last rejection by a broker, if any.
        refusal: Option<ErrorCode>,
    },
    /// The connection broke and no retries were left.
    #[error("the connection broke before the record was acknowledged: {0}")]
    Disconnected(String),
    /// The record is larger than `max.request.size`.
    #[error("the record has {size} bytes, but a request can have {max} at most")]
    TooLarge {
        /// Its size.
        size: usize,
        /// The limit.
        max: usize,
    },
    /// No buffer space or metadata became available in time.
    #[error("the record could not be queued in time: {0}")]
    Blocked(String),
    /// The broker did not assign a producer id.
    #[error("no producer id was assigned: {0}")]
    NoIdentity(String),
    /// The producer was closed.
    #[error("the producer is closed")]
    Closed,
}
