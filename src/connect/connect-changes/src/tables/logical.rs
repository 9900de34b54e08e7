//! The logical types of Connect and of Debezium.

use milena_connect_api::{DECIMAL, Schema, Type};

use crate::tables::keys::Flavor;

/// The logical type of a field. Times have their units in a second.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Logical {
    Decimal,
    VariableDecimal,
    Date,
    Time(i64),
    Timestamp(i64),
    Duration,
    /// A string that starts with a date, with the name of its type in Postgres.
    Iso(&'static str),
    Bits,
    Point,
    /// Any other string, with the name of its type in Postgres.
    Text(&'static str),
}

pub fn logical(schema: &Schema) -> Option<Logical> {
    if let Some(units) = schema.timestamp_units() {
        return Some(Logical::Timestamp(units));
    }
    if let Some(units) = schema.time_units() {
        return Some(Logical::Time(units));
    }
    if schema.is_date() {
        return Some(Logical::Date);
    }

    let name = schema.name.as_deref()?;
    Some(match name.strip_prefix("io.debezium.").unwrap_or(name) {
        DECIMAL => Logical::Decimal,
        "time.MicroDuration" => Logical::Duration,
        "time.ZonedTimestamp" => Logical::Iso("timestamptz"),
        "time.IsoTimestamp" => Logical::Iso("timestamp"),
        "time.IsoDate" => Logical::Iso("date"),
        "time.ZonedTime" => Logical::Text("timetz"),
        "time.IsoTime" => Logical::Text("time"),
        "time.Interval" => Logical::Text("interval"),
        "data.Json" => Logical::Text("json"),
        "data.Uuid" => Logical::Text("uuid"),
        "data.Xml" => Logical::Text("xml"),
        "data.VariableScaleDecimal" => Logical::VariableDecimal,
        "data.Bits" => Logical::Bits,
        "data.geometry.Point" => Logical::Point,
        _ => return None,
    })
}

/// The logical type that decides how a value is written to a column of the type `target`. The Java
/// sinks take Avro's own times for plain numbers, so only a column of times gets them as times.
pub fn logical_in(schema: &Schema, target: &str) -> Option<Logical> {
    let holds_times = target.starts_with("date") || target.starts_with("time");
    logical(schema).filter(|_| holds_times || schema.written_name().is_some())
}

/// The logical type that decides the type of a new column. Only Debezium's sink knows more than
/// Connect's own.
pub fn known_logical(schema: &Schema, flavor: Flavor) -> Option<Logical> {
    let has_connect_name = schema.written_name()?.starts_with("org.apache.kafka.");
    let knows_name =
        flavor == Flavor::Debezium || has_connect_name || matches!(schema.kind, Type::Struct(_));
    if knows_name { logical(schema) } else { None }
}

/// Whole days, and the microseconds that remain, in `number` units of which a second has `units`.
pub fn days_and_micros(number: i64, units: i64) -> (i64, i64) {
    let units_per_day = units * 86_400;
    let rest = i128::from(number.rem_euclid(units_per_day));
    let micros = rest * 1_000_000 / i128::from(units);
    (number.div_euclid(units_per_day), micros as i64)
}
