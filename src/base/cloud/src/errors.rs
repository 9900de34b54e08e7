//! Turns the errors of `object_store` into one line without secrets, and says what a caller can do.

use std::error::Error as _;

use milena_runtime::{StoreError, StoreErrorKind};
use object_store::Error;

/// A store may answer with a whole page of HTML.
const MESSAGE_CHARS_MAX: usize = 400;

/// What the errors of one store must say, and what they must not.
pub(super) struct ErrorContext {
    /// The beginning of each message, such as the URL of the store.
    pub(super) subject: String,
    /// The values of its keys and tokens.
    pub(super) secrets: Vec<String>,
}

impl ErrorContext {
    /// The error of a call that reads or deletes an object, which may be missing.
    pub(super) fn of_object(&self, error: &Error) -> StoreError {
        let text = with_causes(error);
        let code = element(&text, "Code");
        let kind = kind_of(error, status(&text), code);

        // The rest of an answer can quote the request, with its token.
        let words = match (code, element(&text, "Message")) {
            (Some(code), Some(message)) => format!("{code}: {message}"),
            (Some(code), None) => code.to_owned(),
            (None, _) => text.clone(),
        };
        self.error(kind, &words)
    }

    /// The error of a call that needs no object. If something is missing, it is the bucket.
    pub(super) fn of_bucket(&self, error: &Error) -> StoreError {
        let mut error = self.of_object(error);
        if error.kind == StoreErrorKind::NotFound {
            error.kind = StoreErrorKind::Refused;
        }
        error
    }

    pub(super) fn error(&self, kind: StoreErrorKind, words: &str) -> StoreError {
        let mut words = words.to_owned();
        for secret in self.secrets.iter().filter(|secret| !secret.is_empty()) {
            words = words.replace(secret, "[hidden]");
        }

        // The query of a URL can hold a signature, or the token of a web identity.
        let parts: Vec<&str> = words.split_whitespace().map(without_query).collect();
        let line: String = parts.join(" ").chars().take(MESSAGE_CHARS_MAX).collect();
        StoreError::new(kind, format!("{}: {line}", self.subject))
    }
}

/// Whether the store has refused a write because it came without a checksum.
pub(super) fn demands_checksum(error: &StoreError) -> bool {
    let message = error.message.to_ascii_lowercase();
    error.kind == StoreErrorKind::Refused
        && (message.contains("content-md5") || message.contains("x-amz-checksum"))
}

fn kind_of(error: &Error, status: Option<u16>, code: Option<&str>) -> StoreErrorKind {
    match code {
        Some("NoSuchBucket" | "ContainerNotFound") => return StoreErrorKind::Refused,
        // The object may not be replaced or deleted. These come with the status of a passing conflict.
        Some(
            "BlobImmutableDueToPolicy"
            | "BlobImmutableDueToLegalHold"
            | "ObjectLockedByBucketPolicy",
        ) => {
            return StoreErrorKind::Refused;
        }
        Some("NoSuchUpload" | "RequestTimeout" | "IncompleteBody") => {
            return StoreErrorKind::Unavailable;
        }
        _ => {}
    }

    // A directory has no status 416, and `object_store` keeps the type of this error private.
    if error.to_string().contains("Requested range was invalid") {
        return StoreErrorKind::Invalid;
    }

    match (error, status) {
        (Error::NotFound { .. }, _) => StoreErrorKind::NotFound,
        (Error::PermissionDenied { .. } | Error::Unauthenticated { .. }, _) => {
            StoreErrorKind::Refused
        }
        (Error::InvalidPath { .. }, _) | (_, Some(416)) => StoreErrorKind::Invalid,
        (_, Some(408 | 409 | 429)) => StoreErrorKind::Unavailable,
        (_, Some(300..500)) => StoreErrorKind::Refused,
        _ => StoreErrorKind::Unavailable,
    }
}

/// The text of `error`, followed by the causes that it does not quote itself.
fn with_causes(error: &Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        let words = error.to_string();
        if !text.contains(&words) {
            text = format!("{text}: {words}");
        }
        cause = error.source();
    }
    text
}

/// The HTTP status. `object_store` keeps the type that holds it private.
fn status(text: &str) -> Option<u16> {
    let (_, rest) = text.split_once("status code: ")?;
    rest.get(..3)?.parse().ok()
}

/// The content of an element of the XML in which all three clouds describe an error.
fn element<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = text.split_once(&format!("<{name}>"))?;
    let (content, _) = rest.split_once(&format!("</{name}>"))?;
    Some(content)
}

fn without_query(word: &str) -> &str {
    match word.split_once('?') {
        Some((address, query)) if address.contains("://") || query.contains("Token=") => address,
        _ => word,
    }
}
