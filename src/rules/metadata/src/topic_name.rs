//! Checks the topic names of requests, with Kafka's messages.

use milena_types::{ErrorCode, InvalidTopicName, TopicName};

use crate::api_error::ApiError;

/// Checks a topic name. The error has Kafka's message.
pub fn check_topic_name(name: &str) -> Result<TopicName, ApiError> {
    TopicName::new(name).map_err(|illegal| {
        let message = match illegal {
            InvalidTopicName::Empty => {
                "Topic name is invalid: the empty string is not allowed".to_owned()
            }
            InvalidTopicName::Dots => format!("Topic name is invalid: '{name}' is not allowed"),
            InvalidTopicName::TooLong(_) => format!(
                "Topic name is invalid: the length of '{name}' is longer than the max allowed \
                 length {}",
                TopicName::MAX_LENGTH
            ),
            InvalidTopicName::Character(_) => format!(
                "Topic name is invalid: '{name}' contains one or more characters other than ASCII \
                 alphanumerics, '.', '_' and '-'"
            ),
        };
        ApiError::new(ErrorCode::InvalidTopicException, message)
    })
}
