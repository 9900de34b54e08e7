//! What the commands and services of the binary read from their user, and what they print and log.
//!
//! Users select loggers by name, so each `LOGGER` here lies below the binary's `milena::`.

pub mod input;
pub mod logging;
pub mod output;

/// An error message for the user.
pub type Problem = String;

/// Why this build cannot do what needs the cargo feature `name`.
pub fn missing_feature(name: &str) -> Problem {
    format!("this binary was built without the feature `{name}`")
}
