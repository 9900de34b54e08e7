//! Why a tool fails. Scripts search the output for Kafka's messages and for the names of its
//! exceptions, so an error of a broker is shown with both.

use std::fmt;

use milena_client::{ClientError, ConsumerError, RpcError};
use milena_types::ErrorCode;
use milena_wire::Str;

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
            let name = exception(code);
            write!(f, "org.apache.kafka.common.errors.{name}Exception: ")?;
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

/// The name of Java's exception, without that word.
fn exception(code: ErrorCode) -> String {
    match code {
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
    }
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
        ErrorCode::GroupSubscribedToTopic => {
            "Deleting offsets of a topic is forbidden while the consumer group is actively \
             subscribed to it."
        }
        _ => code.name(),
    }
}
