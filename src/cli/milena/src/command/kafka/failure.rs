//! Why a tool fails. Scripts search the output for Kafka's messages and for the names of its
//! exceptions, so an error of a broker is shown with both.

use std::fmt;

use milena_batch::BatchError;
use milena_broker_admin::Error as AdminError;
use milena_client::{ClientError, ConsumerError, RpcError};
use milena_types::ErrorCode;
use milena_wire::{DecodeError, Str};

pub type Outcome<T = ()> = Result<T, Failure>;

#[derive(Clone)]
pub struct Failure {
    pub message: String,
    /// Set if a broker has refused something.
    pub code: Option<ErrorCode>,
    pub exit_code: u8,
}

impl Failure {
    /// The end by a signal, with the exit code that Ctrl-C gives.
    pub fn interrupted() -> Failure {
        Failure {
            exit_code: 130,
            ..Failure::from("interrupted")
        }
    }

    /// The end because the reader of standard output has gone, which is not reported.
    pub fn no_reader() -> Failure {
        Failure {
            exit_code: 0,
            ..Failure::from("standard output is closed")
        }
    }

    pub fn refused(code: ErrorCode, message: Option<String>) -> Failure {
        let message = message.filter(|text| !text.is_empty());
        Failure {
            message: message.unwrap_or_else(|| usual_message(code).to_owned()),
            code: Some(code),
            exit_code: 1,
        }
    }
}

/// Fails unless the error code of a response is 0.
pub fn check(code: i16, message: Option<&Str>) -> Outcome {
    match ErrorCode::from_wire(code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => Ok(()),
        code => Err(Failure::refused(code, message.map(Str::to_string))),
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(code) = self.code {
            write!(f, "{}: ", exception(code))?;
        }
        f.write_str(&self.message)
    }
}

impl From<String> for Failure {
    fn from(message: String) -> Failure {
        Failure {
            message,
            code: None,
            exit_code: 1,
        }
    }
}

impl From<&str> for Failure {
    fn from(message: &str) -> Failure {
        message.to_owned().into()
    }
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Failure {
        match error {
            ClientError::Api { code, message, .. } => Failure::refused(code, message),
            other => other.to_string().into(),
        }
    }
}

impl From<RpcError> for Failure {
    fn from(error: RpcError) -> Failure {
        error.to_string().into()
    }
}

impl From<ConsumerError> for Failure {
    fn from(error: ConsumerError) -> Failure {
        Failure {
            code: error.code(),
            ..Failure::from(error.to_string())
        }
    }
}

impl From<AdminError> for Failure {
    fn from(error: AdminError) -> Failure {
        match error {
            AdminError::Client(error) => error.into(),
            AdminError::Answer { code, .. } => check(code, None).expect_err("the code is not 0"),
            other => other.to_string().into(),
        }
    }
}

impl From<BatchError> for Failure {
    fn from(error: BatchError) -> Failure {
        error.to_string().into()
    }
}

impl From<DecodeError> for Failure {
    fn from(error: DecodeError) -> Failure {
        error.to_string().into()
    }
}

/// The class of Java's exception.
pub fn exception(code: ErrorCode) -> String {
    let name = match code {
        ErrorCode::TopicAlreadyExists => "TopicExists".to_owned(),
        ErrorCode::NonEmptyGroup => "GroupNotEmpty".to_owned(),
        ErrorCode::InvalidConfig => "InvalidConfiguration".to_owned(),
        ErrorCode::RequestTimedOut => "Timeout".to_owned(),
        _ => {
            let name = code
                .name()
                .trim_end_matches("_FAILED")
                .trim_end_matches("_EXCEPTION")
                .trim_end_matches("_ERROR");
            let capitalised = |word: &str| word[..1].to_owned() + &word[1..].to_ascii_lowercase();
            name.split('_').map(capitalised).collect()
        }
    };
    format!("org.apache.kafka.common.errors.{name}Exception")
}

/// For the responses that have only a code.
fn usual_message(code: ErrorCode) -> &'static str {
    match code {
        ErrorCode::GroupIdNotFound => "The group id does not exist.",
        ErrorCode::NonEmptyGroup => "The group is not empty.",
        ErrorCode::UnknownTopicOrPartition => "This server does not host this topic-partition.",
        ErrorCode::GroupAuthorizationFailed => "Group authorization failed.",
        ErrorCode::TopicAuthorizationFailed => "Topic authorization failed.",
        ErrorCode::ClusterAuthorizationFailed => "Cluster authorization failed.",
        ErrorCode::OffsetOutOfRange => {
            "The requested offset is not within the range of offsets maintained by the server."
        }
        ErrorCode::PolicyViolation => "Request parameters do not satisfy the configured policy.",
        ErrorCode::PreferredLeaderNotAvailable => "The preferred leader was not available.",
        ErrorCode::EligibleLeadersNotAvailable => {
            "Eligible topic partition leaders are not available."
        }
        ErrorCode::GroupSubscribedToTopic => {
            "Deleting offsets of a topic is forbidden while the consumer group is actively \
             subscribed to it."
        }
        _ => code.name(),
    }
}
