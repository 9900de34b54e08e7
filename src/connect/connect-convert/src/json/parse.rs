//! Parses JSON with Kafka's leniencies, and with this crate's limit and errors.

use milena_connect_api::{Error, Result};
use milena_text::json::{Json, Problem, Syntax};

use crate::MAX_DEPTH;

pub fn parse(text: &str) -> Result<Json<'_>> {
    Json::parse(text, Syntax::Lenient, MAX_DEPTH).map_err(|error| match error.problem {
        Problem::TooDeep => {
            Error::Data(format!("the JSON is nested deeper than {MAX_DEPTH} levels"))
        }
        _ => Error::Data(format!("invalid JSON: {error}")),
    })
}

/// The value of an object's last member, from the text after its colon. `None` if that is not all
/// of the text.
pub fn parse_last_member(text: &str) -> Option<Json<'_>> {
    let (value, rest) = Json::parse_first(text, Syntax::Lenient, MAX_DEPTH - 1).ok()?;
    (rest == "}").then_some(value)
}
