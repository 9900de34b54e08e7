//! The column type for a field, and its values as text that Postgres reads. Pure.

use milena_connect_api::{Schema, Type, Value};
use milena_connect_changes::tables::keys::Flavor;
use milena_connect_changes::tables::logical::{
    Logical, days_and_micros, known_logical, logical_in,
};
use milena_connect_changes::tables::zones::Zones;
use milena_text::date::Calendar;
use milena_text::date::iso::{push_date, push_time};
use milena_text::decimal::Decimal;

use crate::calendar::{DAY, FIRST_DAY, FIRST_MILLISECOND, LAST_DAY, LAST_MILLISECOND};
use crate::unavailable::PLACEHOLDER;
use crate::{integer, to_hex};

/// Postgres has at most 131,072 digits before the point and 16,383 after it.
const MAX_DECIMAL_BYTES: usize = 62_000;
const MAX_SCALE: u32 = 131_072;
const MAX_BITS: usize = 83_886_080;
/// The most text of an array or a map. A scale or a bit length makes each item far larger than it
/// is in a record.
const MAX_JOINED_BYTES: usize = 64 << 20;

/// `None` if no column can hold the field.
pub fn column_type(schema: &Schema, flavor: Flavor) -> Option<String> {
    let name = match (known_logical(schema, flavor), &schema.kind) {
        (Some(Logical::Decimal | Logical::VariableDecimal), _) => "numeric",
        (Some(Logical::Date), _) => "date",
        (Some(Logical::Time(_)), _) => "time",
        (Some(Logical::Timestamp(_)), _) => "timestamp",
        (Some(Logical::Duration), _) => "interval",
        (Some(Logical::Iso(name) | Logical::Text(name)), _) => name,
        (Some(Logical::Bits), _) => "varbit",
        (Some(Logical::Point), _) => "point",
        (None, Type::Int8 | Type::Int16) => "smallint",
        (None, Type::Int32) => "integer",
        (None, Type::Int64) => "bigint",
        (None, Type::Float32) => "real",
        (None, Type::Float64) => "double precision",
        (None, Type::Boolean) => "boolean",
        (None, Type::String) => "text",
        (None, Type::Bytes) => "bytea",
        (None, Type::Array(items)) if !matches!(items.kind, Type::Array(_)) => {
            return Some(column_type(items, flavor)? + "[]");
        }
        (None, Type::Map(keys, values))
            if keys.kind == Type::String && values.kind == Type::String =>
        {
            "hstore"
        }
        (None, _) => return None,
    };
    Some(name.to_owned())
}

/// Like [`text`], with the local time for a column that has no time zone. Such a column ignores the
/// offset in the text.
pub fn text_in(zones: &Zones, schema: &Schema, value: &Value, target: &str) -> Option<String> {
    match target.trim_end_matches(" without time zone") {
        "date" | "time" | "timestamp" => text(schema, &zones.local(schema, value), target),
        _ => text(schema, value, target),
    }
}

/// The text of a value that is not null, for a column of the type `target`. `None` if it does not
/// fit its schema, or is too large.
pub fn text(schema: &Schema, value: &Value, target: &str) -> Option<String> {
    // A column that was created for the physical type gets the physical value.
    let is_physical =
        ["smallint", "integer", "bigint", "bytea", "text"].contains(&target.trim_end_matches("[]"));

    Some(match (logical_in(schema, target), value) {
        (Some(Logical::Decimal), Value::Bytes(bytes)) => {
            let scale = schema.parameter("scale")?.parse().ok()?;
            decimal(bytes, scale)?
        }
        (Some(Logical::VariableDecimal), Value::Struct(parts)) => {
            let [Value::Int32(scale), Value::Bytes(bytes)] = &parts[..] else {
                return None;
            };
            decimal(bytes, *scale)?
        }
        (Some(Logical::Point), Value::Struct(parts)) => {
            let [Value::Float64(x), Value::Float64(y), ..] = &parts[..] else {
                return None;
            };
            format!("({x:?},{y:?})")
        }
        (Some(Logical::Bits), Value::Bytes(bytes)) if !is_physical => {
            let length = schema.parameter("length")?.parse().ok()?;
            bits(bytes, length)
        }
        (Some(Logical::Iso(_)), Value::String(text)) if !is_physical => iso(text),
        (Some(logical), Value::Int32(_) | Value::Int64(_))
            if !is_physical || target.starts_with("text") =>
        {
            temporal(logical, integer(value)?)?
        }
        (_, Value::String(text)) if text == PLACEHOLDER && target.starts_with("json") => {
            format!("\"{text}\"")
        }
        (_, Value::String(text)) => text.clone(),
        (_, Value::Boolean(flag)) if target.starts_with("bit") => u8::from(*flag).to_string(),
        (_, Value::Boolean(flag)) => flag.to_string(),
        (_, Value::Float32(number)) => format!("{number:?}"),
        (_, Value::Float64(number)) => format!("{number:?}"),
        (_, Value::Bytes(bytes)) => "\\x".chars().chain(to_hex(bytes)).collect(),
        (_, Value::Array(items)) => {
            let Type::Array(schema) = &schema.kind else {
                return None;
            };
            if target.ends_with("vector") || target.ends_with("halfvec") {
                joined("[", items.iter().map(|item| text(schema, item, target)))? + "]"
            } else {
                joined("{", items.iter().map(|item| quoted(schema, item, target)))? + "}"
            }
        }
        (_, Value::Map(pairs)) => {
            let Type::Map(keys, values) = &schema.kind else {
                return None;
            };

            let entries = pairs.iter().map(|(key, value)| {
                let key = quoted(keys, key, "")?;
                let value = quoted(values, value, "")?;
                Some(format!("{key}=>{value}"))
            });
            joined("", entries)?
        }
        _ => integer(value)?.to_string(),
    })
}

/// `start`, then the items with commas between them. `None` if an item is, or the text is too long.
fn joined(start: &str, items: impl Iterator<Item = Option<String>>) -> Option<String> {
    let mut text = start.to_owned();
    for (index, item) in items.enumerate() {
        let item = item?;
        if text.len() + item.len() >= MAX_JOINED_BYTES {
            return None;
        }

        if index > 0 {
            text.push(',');
        }
        text.push_str(&item);
    }
    Some(text)
}

/// An item of an array or an hstore.
fn quoted(schema: &Schema, value: &Value, target: &str) -> Option<String> {
    if matches!(value, Value::Null) {
        return Some("NULL".to_owned());
    }

    let text = text(schema, value, target).filter(|text| text.len() < MAX_JOINED_BYTES)?;
    let escaped = text.replace('\\', "\\\\").replace('"', "\\\"");
    Some(format!("\"{escaped}\""))
}

fn decimal(bytes: &[u8], scale: i32) -> Option<String> {
    if bytes.len() > MAX_DECIMAL_BYTES || scale.unsigned_abs() > MAX_SCALE {
        return None;
    }
    Some(Decimal::from_be_bytes_unlimited(bytes, scale.into()).to_string())
}

/// From a little-endian number. Without a fixed length, leading zeros are not known.
fn bits(bytes: &[u8], length: usize) -> String {
    let all: String = bytes
        .iter()
        .rev()
        .map(|byte| format!("{byte:08b}"))
        .collect();
    let digits = all.trim_start_matches('0');
    let padding = if length > MAX_BITS {
        0
    } else {
        length.saturating_sub(digits.len())
    };
    "0".repeat(padding) + digits
}

/// Postgres reads ISO 8601, but not the sign of a year.
fn iso(text: &str) -> String {
    // ISO 8601 has a year 0, which is 1 BC.
    if let Some(unsigned) = text.strip_prefix('-')
        && let Some((year, rest)) = unsigned.split_once('-')
        && let Ok(year) = year.parse::<u32>()
    {
        if year >= 5_000_000 {
            return "-infinity".to_owned();
        }
        return format!("{:04}-{rest} BC", year + 1);
    }
    if let Some(rest) = text.strip_prefix("0000-") {
        return format!("0001-{rest} BC");
    }

    // These are the years of `LAST_DAY` and `LAST_MILLISECOND`.
    if text.starts_with("+5877611-") || text.starts_with("+292278994-") {
        return "infinity".to_owned();
    }
    text.trim_start_matches('+').to_owned()
}

/// The text of a date, a time, a timestamp or a duration.
fn temporal(logical: Logical, number: i64) -> Option<String> {
    let mut text = String::with_capacity(32);
    let (days, micros) = match (logical, number) {
        (Logical::Date, LAST_DAY) | (Logical::Timestamp(_), LAST_MILLISECOND..) => {
            return Some("infinity".to_owned());
        }
        (Logical::Date, FIRST_DAY) | (Logical::Timestamp(_), ..=FIRST_MILLISECOND) => {
            return Some("-infinity".to_owned());
        }
        (Logical::Date, days) => (i32::try_from(days).ok()?.into(), None),
        (Logical::Timestamp(units), _) => {
            let (days, micros) = days_and_micros(number, units);
            (days, Some(micros))
        }
        (Logical::Time(units), 0..) => {
            let (days, micros) = days_and_micros(number, units);
            push_time(&mut text, days.checked_mul(DAY)?.checked_add(micros)?, 0);
            return Some(text);
        }
        (Logical::Duration, _) => {
            let seconds = number / 1_000_000;
            let micros = number % 1_000_000;
            return Some(format!("{seconds} seconds {micros} microseconds"));
        }
        _ => return None,
    };

    let (year, month, day) = Calendar::Iso.date_of(days);
    let year_of_era = if year > 0 { year } else { 1 - year };
    push_date(&mut text, (year_of_era, month, day));

    if let Some(micros) = micros {
        text.push(' ');
        push_time(&mut text, micros, 0);
        text.push_str("+00");
    }

    Some(if year > 0 { text } else { text + " BC" })
}
