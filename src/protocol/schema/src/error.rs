//! The error of this crate.

use std::fmt;

use crate::{MAX_DEPTH, MAX_NAME_BYTES};

pub(crate) type Result<T> = std::result::Result<T, Error>;

/// Why a schema or a record is invalid. It is displayed as one sentence that names the place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    message: String,
    /// Innermost first.
    path: Vec<String>,
}

/// Returns an [`Error`] with a formatted message.
macro_rules! refuse {
    ($($message:tt)*) => { return Err($crate::Error::new(format!($($message)*))) };
}
pub(crate) use refuse;

impl Error {
    pub(crate) fn new(message: impl ToString) -> Error {
        Error {
            message: message.to_string(),
            path: Vec::new(),
        }
    }

    /// Adds the next outer step to the place.
    pub(crate) fn within(mut self, step: impl ToString) -> Error {
        self.path.push(excerpt(step));
        self
    }

    pub(crate) fn in_reference(self, name: &str) -> Error {
        Error::new(format!("in the reference `{name}`: {self}"))
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut path: Vec<&str> = self.path.iter().rev().map(String::as_str).collect();
        if path.len() > 16 {
            path.splice(8..path.len() - 8, ["…"]);
        }

        if path.is_empty() {
            f.write_str(&self.message)
        } else {
            write!(f, "{} (at {})", self.message, path.join("/"))
        }
    }
}

impl std::error::Error for Error {}

/// The start of a user's text, for a message.
pub(crate) fn excerpt(text: impl ToString) -> String {
    let text = text.to_string();
    match text.char_indices().nth(120) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

/// The next level of a recursion, unless that is too deep.
pub(crate) fn deeper(depth: usize) -> Result<usize> {
    if depth < MAX_DEPTH {
        Ok(depth + 1)
    } else {
        Err(too_deep())
    }
}

pub(crate) fn too_deep() -> Error {
    Error::new(format!(
        "the nesting is deeper than the limit of {MAX_DEPTH} levels"
    ))
}

/// Inner names repeat outer ones, so a long name would multiply the memory that a schema needs.
pub(crate) fn check_name_length(name: &str) -> Result<()> {
    if name.len() > MAX_NAME_BYTES {
        refuse!(
            "the name `{}` is longer than the limit of {MAX_NAME_BYTES} bytes",
            excerpt(name)
        );
    }
    Ok(())
}
