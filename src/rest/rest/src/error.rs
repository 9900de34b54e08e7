//! Why a request or a record has failed, with the error codes of Confluent's REST Proxy.

use milena_access::Denial;
use milena_client::ProduceError;
use milena_http::StatusCode;
use milena_types::{PartitionIndex, TopicName};

/// Why a request or one of its records has failed. Each prints as the message for the client.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Error {
    /// The request is refused with this status, which is also its code.
    #[error("{1}")]
    Refused(StatusCode, String),
    /// The login or the ACLs do not allow it.
    #[error(transparent)]
    Denied(#[from] Denial),
    /// The topic does not exist.
    #[error("There is no topic {0}. The REST proxy does not create topics")]
    NoTopic(TopicName),
    /// The topic lacks this partition.
    #[error("The topic has no partition {0}")]
    NoPartition(PartitionIndex),
    /// The time of the request was over before the producer took the record.
    #[error("The record was not sent, because earlier records are still waiting for the brokers")]
    NotSent,
    /// The brokers have not acknowledged the record.
    #[error("Kafka error: {0}{doubt}", doubt = doubt_about(.0))]
    Produce(#[from] ProduceError),
}

impl Error {
    pub(crate) fn bad_request(message: impl Into<String>) -> Error {
        Error::Refused(StatusCode::BAD_REQUEST, message.into())
    }

    /// The `error_code`: an HTTP status, or a status with two more digits.
    pub fn code(&self) -> u16 {
        const PERMANENT: u16 = 50002;
        const RETRIABLE: u16 = 50003;

        match self {
            Error::Refused(status, _) => status.as_u16(),
            Error::Denied(Denial::Unauthenticated) => 40101,
            Error::Denied(Denial::Forbidden(_)) => 40301,
            Error::Denied(denial) => denial.status().as_u16(),
            Error::NoTopic(_) => 40401,
            Error::NoPartition(_) => 40402,
            Error::Produce(ProduceError::TooLarge { .. }) => PERMANENT,
            Error::Produce(ProduceError::Refused { code, .. }) if !code.is_retriable() => PERMANENT,
            Error::Produce(_) | Error::NotSent => RETRIABLE,
        }
    }

    /// The status of a request that fails as a whole.
    pub(crate) fn status(&self) -> StatusCode {
        match self {
            Error::Refused(status, _) => *status,
            Error::Denied(denial) => denial.status(),
            Error::NoTopic(_) | Error::NoPartition(_) => StatusCode::NOT_FOUND,
            Error::Produce(_) | Error::NotSent => StatusCode::INTERNAL_SERVER_ERROR,
        }
    }
}

/// A client must learn that sending the record again may duplicate it. The producer's message for a
/// timeout says so already.
fn doubt_about(error: &ProduceError) -> &'static str {
    match error {
        ProduceError::Refused {
            maybe_appended: true,
            ..
        }
        | ProduceError::Disconnected(_) => "; it may have been appended",
        _ => "",
    }
}
