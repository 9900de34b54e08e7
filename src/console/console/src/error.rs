//! Why a request fails: a status, and one sentence for the page.

use milena_access::Denial;
use milena_admin::connectors::WorkerError;
use milena_client::registry::RegistryError;
use milena_client::{ClientError, RpcError};
use milena_http::{HttpError, StatusCode};
use milena_types::ErrorCode;

const OTHER_LOGIN: &str = "A user of the brokers needs the same login at this service. The users in \
                           the console's milena.http.users share the login of its client file.";

pub type Result<T> = std::result::Result<T, Error>;

#[derive(Debug)]
pub struct Error {
    pub status: StatusCode,
    pub message: String,
}

impl Error {
    pub fn new(status: StatusCode, message: impl ToString) -> Error {
        Error {
            status,
            message: message.to_string(),
        }
    }

    pub fn invalid(message: impl ToString) -> Error {
        Error::new(StatusCode::BAD_REQUEST, message)
    }

    pub fn not_found(message: impl ToString) -> Error {
        Error::new(StatusCode::NOT_FOUND, message)
    }

    pub fn unavailable(message: impl ToString) -> Error {
        Error::new(StatusCode::SERVICE_UNAVAILABLE, message)
    }

    /// The refusal of the registry, Connect or the SQL server.
    pub fn of_companion(status: u16, message: impl ToString) -> Error {
        let status = match StatusCode::from_u16(status) {
            // After a 401 the browser would ask for the console's password again, in vain.
            Ok(StatusCode::UNAUTHORIZED) => {
                let message = format!(
                    "{}. {OTHER_LOGIN}",
                    message.to_string().trim_end_matches('.')
                );
                return Error::new(StatusCode::FORBIDDEN, message);
            }
            Ok(status) if status.is_client_error() => status,
            _ => StatusCode::BAD_GATEWAY,
        };
        Error::new(status, message)
    }
}

impl From<ClientError> for Error {
    fn from(error: ClientError) -> Error {
        let status = match error.code() {
            _ if error.is_denied() => StatusCode::FORBIDDEN,
            _ if matches!(error, ClientError::Rpc(RpcError::Encode(_))) => StatusCode::BAD_REQUEST,
            Some(
                ErrorCode::UnknownTopicOrPartition
                | ErrorCode::GroupIdNotFound
                | ErrorCode::TransactionalIdNotFound,
            ) => StatusCode::NOT_FOUND,
            Some(code) if !code.is_retriable() => StatusCode::BAD_REQUEST,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        Error::new(status, error)
    }
}

impl From<RpcError> for Error {
    fn from(error: RpcError) -> Error {
        ClientError::from(error).into()
    }
}

impl From<Denial> for Error {
    fn from(denial: Denial) -> Error {
        Error::new(denial.status(), denial)
    }
}

impl From<WorkerError> for Error {
    fn from(error: WorkerError) -> Error {
        match error {
            WorkerError::Http(error) => error.into(),
            WorkerError::Refused { status, message } => {
                Error::of_companion(status.as_u16(), message)
            }
        }
    }
}

impl From<HttpError> for Error {
    fn from(error: HttpError) -> Error {
        Error::new(StatusCode::BAD_GATEWAY, error)
    }
}

impl From<RegistryError> for Error {
    fn from(error: RegistryError) -> Error {
        match error {
            RegistryError::Refused {
                status, message, ..
            } => Error::of_companion(status, message),
            other => Error::new(StatusCode::BAD_GATEWAY, other),
        }
    }
}
