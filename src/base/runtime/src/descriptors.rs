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
    let is_reworded = error
        .get_ref()
        .is_some_and(|inner| inner.is::<OutOfDescriptors>());
    is_reworded || matches!(error.raw_os_error(), Some(ENFILE | EMFILE))
}

/// `error` with the message `text`. It keeps its kind, and the answer of [`is_out_of_descriptors`].
pub fn reworded(error: &Error, text: String) -> Error {
    if is_out_of_descriptors(error) {
        Error::new(error.kind(), OutOfDescriptors(text))
    } else {
        Error::new(error.kind(), text)
    }
}

#[derive(Debug)]
struct OutOfDescriptors(String);

impl fmt::Display for OutOfDescriptors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for OutOfDescriptors {}
