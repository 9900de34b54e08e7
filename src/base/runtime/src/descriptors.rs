//! The error for a lack of file descriptors. It says nothing about a disk or a peer, so callers must
//! be able to tell it from other errors, but [`crate::io::ErrorKind`] has no value for it.

use std::fmt;

use crate::io::Error;

/// The system has no descriptors left.
const ENFILE: i32 = 23;
/// The process has none left.
const EMFILE: i32 = 24;

/// Whether `error` means that the process or the system has no file descriptor left.
pub fn is_out_of_descriptors(error: &Error) -> bool {
    let code = match Reworded::of(error) {
        Some(reworded) => reworded.code,
        None => error.raw_os_error(),
    };
    matches!(code, Some(ENFILE | EMFILE))
}

/// `error` with the message `text`. It keeps its kind, and the answer of [`is_out_of_descriptors`].
pub fn reworded(error: &Error, text: String) -> Error {
    let reworded = Reworded {
        text,
        earlier_text: error.to_string(),
        code: Reworded::of(error).map_or(error.raw_os_error(), |earlier| earlier.code),
    };
    Error::new(error.kind(), reworded)
}

/// The message that `error` had before it was [`reworded`], for a caller that has its own words for
/// what was tried.
pub fn before_rewording(error: &Error) -> String {
    match Reworded::of(error) {
        Some(reworded) => reworded.earlier_text.clone(),
        None => error.to_string(),
    }
}

#[derive(Debug)]
struct Reworded {
    text: String,
    earlier_text: String,
    /// The system's number of the first error.
    code: Option<i32>,
}

impl Reworded {
    fn of(error: &Error) -> Option<&Reworded> {
        error.get_ref()?.downcast_ref()
    }
}

impl fmt::Display for Reworded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl std::error::Error for Reworded {}
