//! Why a statement fails.

use milena_access::Denial;
use milena_client::registry::RegistryError;
use milena_client::{ClientError, ProduceError};
use milena_sql_core::SqlError;

/// Why a statement fails. Each prints as whole sentences for the user.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The statement is wrong, or exceeds a limit.
    #[error(transparent)]
    Statement(#[from] SqlError),
    /// The brokers, the registry or another service did not answer. The statement may work later.
    #[error("{0}")]
    Unavailable(String),
    /// An `ASSERT` statement does not hold.
    #[error("{0}")]
    Assertion(String),
    /// The user's login is no longer valid, or the ACLs forbid the statement.
    #[error("{0}.")]
    Denied(Denial),
}

pub(crate) type Result<T, E = Error> = std::result::Result<T, E>;

impl Error {
    /// A mistake without a place in the statement.
    pub(crate) fn new(message: impl Into<String>) -> Error {
        SqlError::new(Default::default(), message).into()
    }

    /// The same error, with the place where it happened before its message.
    pub(crate) fn within(self, place: &str) -> Error {
        match self {
            Error::Unavailable(reason) => Error::Unavailable(format!("{place}: {reason}")),
            error => Error::new(format!("{place}: {error}")),
        }
    }
}

/// Returns an error, at a position if one stands before a semicolon.
macro_rules! refuse {
    ($text:literal $($rest:tt)*) => {
        return Err($crate::Error::new(format!($text $($rest)*)))
    };
    ($at:expr; $($text:tt)*) => {
        return Err(milena_sql_core::SqlError::new($at, format!($($text)*)).into())
    };
}
pub(crate) use refuse;

impl From<ClientError> for Error {
    fn from(error: ClientError) -> Error {
        let is_final = error.code().is_some() && !error.is_retriable();
        if error.is_denied() || is_final {
            Error::new(error.to_string())
        } else {
            Error::Unavailable(error.to_string())
        }
    }
}

impl From<Denial> for Error {
    fn from(denial: Denial) -> Error {
        match denial {
            Denial::Unavailable(_) => Error::Unavailable(denial.to_string()),
            _ => Error::Denied(denial),
        }
    }
}

impl From<ProduceError> for Error {
    fn from(error: ProduceError) -> Error {
        match error {
            ProduceError::TooLarge { .. } => Error::new(error.to_string()),
            _ => Error::Unavailable(error.to_string()),
        }
    }
}

impl From<RegistryError> for Error {
    fn from(error: RegistryError) -> Error {
        let message = format!("Schema Registry: {error}");
        if error.is_retriable() {
            Error::Unavailable(message)
        } else {
            Error::new(message)
        }
    }
}
