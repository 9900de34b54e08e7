//! Connectors that read changes from Postgres and write records to it.
//!
//! They have the class names, keys, events and offsets of Debezium's Postgres connector and of the
//! JDBC sinks.

mod calendar;
mod connection;
mod frame;
mod sink;
mod source;
mod tls;
mod unavailable;

use std::sync::Arc;

use milena_connect_api::{Config, Error, Plugin, Problem, Validator, Value};
use postgres_protocol::escape::escape_identifier;
#[doc(hidden)]
pub use source::decode_untrusted;

/// The source and the two sinks.
pub fn plugins() -> Vec<Plugin> {
    [source::plugin()]
        .into_iter()
        .chain(sink::plugins())
        .collect()
}

/// The further checks of [`plugins`].
pub fn validators() -> Vec<Arc<dyn Validator>> {
    let mut validators = sink::validators();
    validators.push(Arc::new(source::SourceValidator));
    validators
}

/// The problems of `keys` that must be empty or have the given value.
fn unsupported(config: &Config, keys: &[(&str, &str)]) -> Vec<Problem> {
    let problem = |&(key, harmless): &(&str, &str)| {
        let value = config
            .get(key)
            .filter(|value| !value.is_empty() && !value.eq_ignore_ascii_case(harmless))?;
        let reason = if harmless.is_empty() {
            "this key is not supported".to_owned()
        } else {
            format!("only {harmless} is supported")
        };
        Some(Problem::invalid(key, value, reason))
    };
    keys.iter().filter_map(problem).collect()
}

fn invalid(problems: Vec<Problem>) -> Error {
    problems.into_iter().next().map_or_else(
        || Error::Fatal("The configuration is incomplete".to_owned()),
        Error::from,
    )
}

fn qualified(schema: &str, table: &str) -> String {
    format!("{}.{}", escape_identifier(schema), escape_identifier(table))
}

fn integer(value: &Value) -> Option<i64> {
    match *value {
        Value::Int8(number) => Some(number.into()),
        Value::Int16(number) => Some(number.into()),
        Value::Int32(number) => Some(number.into()),
        Value::Int64(number) => Some(number),
        _ => None,
    }
}

fn to_hex(bytes: &[u8]) -> impl Iterator<Item = char> {
    bytes
        .iter()
        .flat_map(|byte| [byte >> 4, byte & 15])
        .map(|digit| char::from(b"0123456789abcdef"[usize::from(digit)]))
}
