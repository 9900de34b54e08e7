//! Why a step of a mirror has failed.

use milena_client::{ClientError, ErrorCode, RpcError};
use milena_wire::Str;

/// Why a step of a mirror has failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    /// A request has failed.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// The state of a cluster does not allow the step.
    #[error("{0}")]
    Refused(String),
}

/// The result of such a step.
pub type Result<T> = std::result::Result<T, Error>;

impl From<RpcError> for Error {
    fn from(error: RpcError) -> Error {
        Error::Client(error.into())
    }
}

impl From<Error> for String {
    fn from(error: Error) -> String {
        error.to_string()
    }
}

impl Error {
    /// The error code of a broker, if this is one.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            Error::Client(error) => error.code(),
            Error::Refused(_) => None,
        }
    }

    /// Whether a login or a permission is missing, so that waiting does not help.
    pub fn is_denied(&self) -> bool {
        matches!(self, Error::Client(error) if error.is_denied())
    }
}

/// Fails if `code` is an error.
pub fn check(what: &str, code: i16, message: Option<&Str>) -> Result<()> {
    match ErrorCode::from_wire(code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => Ok(()),
        code => Err(Error::Client(ClientError::Api {
            what: what.to_owned(),
            code,
            message: message.map(ToString::to_string),
        })),
    }
}

/// The error for a response that lacks the answer to `what`.
pub fn incomplete(what: &str) -> Error {
    ClientError::Incomplete(what.to_owned()).into()
}
