//! Reads the replies to requests for which the client library has no call.

use milena_client::ClientError;
use milena_types::ErrorCode;

/// The result for the only resource of a request. `what` names the operation.
pub fn only<'a, T>(what: &str, results: &'a [T]) -> Result<&'a T, ClientError> {
    let missing = || ClientError::Incomplete(what.to_owned());
    results.first().ok_or_else(missing)
}

/// Fails unless `code` is 0.
pub fn check(what: &str, code: i16, message: Option<&str>) -> Result<(), ClientError> {
    if code == 0 {
        return Ok(());
    }

    Err(ClientError::Api {
        what: what.to_owned(),
        code: ErrorCode::from_wire(code).unwrap_or(ErrorCode::UnknownServerError),
        message: message.map(str::to_owned),
    })
}
