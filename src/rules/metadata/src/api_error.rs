//! The error of a request or of a part of it, as the client sees it.

use milena_types::ErrorCode;
use milena_wire::Str;

/// Kafka's error code with a message.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ApiError {
    /// The error code.
    pub code: ErrorCode,
    /// The message for people, if the response has a field for it.
    pub message: String,
}

impl ApiError {
    /// `code`, explained by `message`.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> ApiError {
        milena_probe::always!(code.is_error(), "an API error needs an error code");
        ApiError {
            code,
            message: message.into(),
        }
    }

    /// The error code of a response with this result.
    pub(crate) fn code_of(error: Option<&ApiError>) -> i16 {
        error.map_or(ErrorCode::None, |error| error.code).code()
    }

    /// The message as a field of a response.
    pub(crate) fn text(&self) -> Option<Str> {
        Some(Str::from(self.message.clone()))
    }
}
