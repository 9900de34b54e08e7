//! The casts between the type of a field and that of its column. Pure.
//!
//! The JDBC sinks send typed parameters, which Postgres casts when it assigns them. This sink sends
//! text, which the type of the column reads. That gives the same value for most pairs of types. The
//! others are listed here: `integer` does not read `3.0`, and `timestamp` would drop the offset of
//! a time instead of applying it.

use milena_connect_api::{Schema, Type};
use milena_connect_changes::tables::logical::{Logical, logical};

const DATE: &str = "date";
const TIME: &str = "time without time zone";
const TIME_WITH_ZONE: &str = "time with time zone";
const TIMESTAMP: &str = "timestamp without time zone";

/// The Postgres type of a field, or of its items, if some columns need a cast from it.
pub fn source_type(schema: &Schema) -> Option<&'static str> {
    match (logical(schema), &schema.kind) {
        (Some(Logical::Decimal | Logical::VariableDecimal), _) => Some("numeric"),
        (Some(Logical::Duration), _) => Some("interval"),
        (Some(Logical::Point), _) => Some("point"),
        (Some(Logical::Iso(name) | Logical::Text(name)), _) => Some(name),
        (_, Type::Float32) => Some("float4"),
        (_, Type::Float64) => Some("float8"),
        (_, Type::Array(items)) => source_type(items),
        _ => None,
    }
}

/// The parameter `number` in a statement, for a field with `schema` and a column of the type
/// `target`.
///
/// The cast to `target` is written out, so that a condition finds the key as it was stored, and
/// uses its index.
pub fn parameter(number: usize, schema: &Schema, target: &str) -> String {
    let item = target.trim_end_matches("[]");
    let brackets = &target[item.len()..];

    let source = match (source_type(schema), item) {
        (Some(source @ ("float4" | "float8" | "numeric")), "smallint" | "integer" | "bigint") => {
            source
        }
        // As text, money would take the point for a separator of thousands in some locales.
        (Some("float4" | "float8" | "numeric"), "money") => "numeric",
        (Some(source @ "timestamptz"), DATE | TIME | TIME_WITH_ZONE | TIMESTAMP) => source,
        (Some(source @ ("timestamp" | "interval")), TIME) => source,
        (Some(source @ "time"), "interval") => source,
        (Some(source @ "point"), "box") => source,
        _ => return format!("${number}"),
    };
    format!("${number}::{source}{brackets}::{target}")
}
