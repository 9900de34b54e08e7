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
    let mut problems = Vec::new();
    for &(key, harmless) in keys {
        let Some(value) = config.get(key) else {
            continue;
        };
        if value.is_empty() || value.eq_ignore_ascii_case(harmless) {
            continue;
        }

        let reason = if harmless.is_empty() {
            "this key is not supported".to_owned()
        } else {
            format!("only {harmless} is supported")
        };
        problems.push(Problem::invalid(key, value, reason));
    }
    problems
}

fn invalid(problems: Vec<Problem>) -> Error {
    match problems.into_iter().next() {
        Some(first) => Error::from(first),
        None => Error::Fatal("The configuration is incomplete".to_owned()),
    }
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
