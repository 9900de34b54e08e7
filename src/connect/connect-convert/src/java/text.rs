//! Values as text.

use base64::prelude::{BASE64_STANDARD, Engine};
use milena_connect_api::{Result, Schema, Value};

use super::{DatePattern, Decimal, Float};
use crate::model::{DAY_MS, Logical, entry_schemas, integer, item_schema, refuse};

pub const ISO_DATE: &str = "yyyy-MM-dd";
pub const ISO_TIME: &str = "HH:mm:ss.SSS'Z'";
pub const ISO_TIMESTAMP: &str = "yyyy-MM-dd'T'HH:mm:ss.SSS'Z'";

fn formatted(pattern: &str, millis: i64) -> String {
    DatePattern::new(pattern)
        .expect("a constant pattern")
        .format(millis)
}

/// A moment as Kafka's `Values` prints it: the number decides between time, date and both.
pub fn iso_text(millis: i64) -> String {
    match millis {
        0..DAY_MS => formatted(ISO_TIME, millis),
        _ if millis % DAY_MS == 0 => formatted(ISO_DATE, millis),
        _ => formatted(ISO_TIMESTAMP, millis),
    }
}

/// The text of Java's `toString` in a JVM that runs in UTC, such as `Struct{id=1,tags=[a, b]}`.
/// Bytes are written in base64, where Java prints an address. Fails on a struct without a schema.
pub fn to_java_string(schema: Option<&Schema>, value: &Value) -> Result<String> {
    let logical = schema.and_then(Logical::of);
    if let Some(millis) = logical.and_then(|logical| logical.millis(value)) {
        return Ok(formatted("EEE MMM dd HH:mm:ss zzz y", millis));
    }

    Ok(match (value, logical) {
        (Value::Bytes(bytes), Some(Logical::Decimal(scale))) => {
            Decimal::from_bytes(bytes, scale)?.to_string()
        }
        (Value::Bytes(bytes), _) => BASE64_STANDARD.encode(bytes),
        (Value::String(text), _) => text.clone(),
        (Value::Boolean(flag), _) => flag.to_string(),
        (Value::Float32(number), _) => Float(*number).to_string(),
        (Value::Float64(number), _) => Float(*number).to_string(),
        (Value::Array(items), _) => {
            let mut parts = Vec::new();
            for item in items {
                parts.push(to_java_string(item_schema(schema), item)?);
            }
            format!("[{}]", parts.join(", "))
        }
        (Value::Map(entries), _) => {
            let (key_schema, value_schema) = entry_schemas(schema);
            let mut parts = Vec::new();
            for (key, value) in entries {
                let key = to_java_string(key_schema, key)?;
                let value = to_java_string(value_schema, value)?;
                parts.push(format!("{key}={value}"));
            }
            format!("{{{}}}", parts.join(", "))
        }
        (Value::Struct(values), _) => {
            let Some(schema) = schema else {
                refuse!("a struct has no schema")
            };

            let mut parts = Vec::new();
            for (field, value) in schema.fields().iter().zip(values) {
                if *value != Value::Null {
                    let value = to_java_string(Some(&field.schema), value)?;
                    parts.push(format!("{}={value}", field.name));
                }
            }
            format!("Struct{{{}}}", parts.join(","))
        }
        _ => integer(value).map_or_else(|| "null".to_owned(), |number| number.to_string()),
    })
}

/// A single value for people: dates and times in ISO 8601, decimals without an exponent, bytes in
/// base64. Other values are written like [`to_java_string`].
pub fn plain_text(schema: Option<&Schema>, value: &Value) -> Result<String> {
    let Some(logical) = schema.and_then(Logical::of) else {
        return to_java_string(schema, value);
    };

    Ok(match (logical, logical.millis(value), value) {
        (Logical::Decimal(scale), _, Value::Bytes(bytes)) => {
            Decimal::from_bytes(bytes, scale)?.plain()
        }
        (Logical::Date, Some(millis), _) => formatted(ISO_DATE, millis),
        (Logical::Time, Some(millis), _) => formatted("HH:mm:ss.SSS", millis),
        (_, Some(millis), _) => formatted(ISO_TIMESTAMP, millis),
        _ => to_java_string(schema, value)?,
    })
}
