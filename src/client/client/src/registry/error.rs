//! The errors of the registry client and the serialisers.

/// Why a call to the registry, or the conversion of a record, failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RegistryError {
    /// The registry did not answer.
    #[error(transparent)]
    Unavailable(#[from] milena_http::HttpError),
    /// The registry refused the request.
    #[error("{message} (error {code})")]
    Refused {
        /// The HTTP status, such as 409 for an incompatible schema.
        status: u16,
        /// The registry's error code, such as 40401 for an unknown subject; the status if there is
        /// none.
        code: i32,
        /// The registry's explanation.
        message: String,
    },
    /// The answer is not that of a Schema Registry.
    #[error("unexpected answer from the schema registry: {0}")]
    Answer(String),
    /// The schema is invalid, exceeds a limit, or has a type that this call does not support.
    #[error("cannot use the schema: {0}")]
    Schema(String),
    /// The value or the record does not fit its schema or the Rust type.
    #[error("the data does not fit the schema: {0}")]
    Data(String),
    /// The record was not written by a serialiser.
    #[error("the data does not start with a schema id")]
    NoSchemaId,
}

impl RegistryError {
    /// Whether the same call may succeed later.
    pub fn is_retriable(&self) -> bool {
        match self {
            RegistryError::Unavailable(error) => {
                !matches!(error, milena_http::HttpError::Insecure(..))
            }
            RegistryError::Refused { status, .. } => matches!(status, 408 | 429 | 500..),
            _ => false,
        }
    }

    pub(super) fn schema(error: impl ToString) -> RegistryError {
        RegistryError::Schema(error.to_string())
    }

    #[cfg(feature = "registry")]
    pub(super) fn data(error: impl ToString) -> RegistryError {
        RegistryError::Data(error.to_string())
    }
}
