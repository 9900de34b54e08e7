//! The JSON that all routes share: the body of a request, and that of an error.

use milena_access::Denial;
use milena_http::StatusCode;
use serde_json::{Value as Json, json};

use crate::error::{Error, Result};

pub fn json_of(body: &[u8]) -> Result<Json> {
    // `curl --data-binary @FILE` sends a file as its editor has saved it.
    let text = milena_text::encoding::decode(body)
        .map_err(|error| Error::new(format!("The request is not valid JSON: {error}.")))?;
    serde_json::from_str(&text)
        .map_err(|error| Error::new(format!("The request is not valid JSON: {error}.")))
}

pub fn error_entity(error: &Error) -> (StatusCode, Json) {
    let (status, code) = match error {
        Error::Statement(_) => (StatusCode::BAD_REQUEST, 40001),
        Error::Unavailable(_) => (StatusCode::SERVICE_UNAVAILABLE, 50300),
        Error::Assertion(_) => (StatusCode::EXPECTATION_FAILED, 41700),
        Error::Denied(denial @ Denial::Forbidden(_)) => (denial.status(), 40301),
        Error::Denied(denial) => (denial.status(), 40100),
    };

    (
        status,
        json!({ "@type": "generic_error", "error_code": code, "message": error.to_string() }),
    )
}
