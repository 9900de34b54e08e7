//! Writes values as JSON.

use std::fmt::Write;

use base64::prelude::{BASE64_STANDARD, Engine};
use milena_sql_core::{Field, SqlType, Value, format_double};
use milena_text::json::{Escapes, push_string};

/// How dates and times are written.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Times {
    /// As in records: days or milliseconds.
    Numbers,
    /// As in results: ISO 8601.
    Text,
}

fn quote(text: &str, out: &mut String) {
    push_string(text, Escapes::Controls, out);
}

pub fn object(fields: &[Field], values: &[Value], times: Times, out: &mut String) {
    out.push('{');
    for (index, (field, value)) in fields.iter().zip(values).enumerate() {
        out.push_str(if index == 0 { "" } else { "," });
        quote(&field.name, out);
        out.push(':');
        write(value, &field.ty, times, out);
    }
    out.push('}');
}

pub fn write(value: &Value, ty: &SqlType, times: Times, out: &mut String) {
    let inner = match ty {
        SqlType::Array(inner) | SqlType::Map(_, inner) => inner,
        _ => &SqlType::Any,
    };

    match value {
        Value::Null => out.push_str("null"),
        Value::Boolean(_) | Value::Int(_) | Value::BigInt(_) | Value::Decimal(_) => {
            _ = write!(out, "{value}")
        }
        Value::Double(number) if number.is_finite() => out.push_str(&format_double(*number)),
        Value::Date(number) | Value::Time(number) if times == Times::Numbers => {
            _ = write!(out, "{number}")
        }
        Value::Timestamp(number) if times == Times::Numbers => _ = write!(out, "{number}"),
        // The text of a cast has no milliseconds.
        Value::Time(ms) if ms % 1000 != 0 => {
            _ = write!(
                out,
                "\"{:02}:{:02}:{:02}.{:03}\"",
                ms / 3_600_000,
                ms / 60_000 % 60,
                ms / 1000 % 60,
                ms % 1000
            );
        }
        Value::Double(_)
        | Value::Date(_)
        | Value::Time(_)
        | Value::Timestamp(_)
        | Value::Moment(_) => quote(&value.to_string(), out),
        Value::String(text) => quote(text, out),
        Value::Bytes(bytes) => quote(&BASE64_STANDARD.encode(bytes), out),
        Value::Struct(values) if let SqlType::Struct(fields) = ty => {
            object(fields, values, times, out)
        }
        Value::Struct(values) => array(values, inner, times, out),
        Value::Array(values) => array(values, inner, times, out),
        Value::Map(entries) => {
            out.push('{');
            for (index, (key, value)) in entries.iter().enumerate() {
                out.push_str(if index == 0 { "" } else { "," });
                quote(&key.to_string(), out);
                out.push(':');
                write(value, inner, times, out);
            }
            out.push('}');
        }
    }
}

fn array(values: &[Value], element: &SqlType, times: Times, out: &mut String) {
    out.push('[');
    for (index, value) in values.iter().enumerate() {
        out.push_str(if index == 0 { "" } else { "," });
        write(value, element, times, out);
    }
    out.push(']');
}

pub fn to_json(value: &Value, ty: &SqlType, times: Times) -> String {
    let mut out = String::new();
    write(value, ty, times, &mut out);
    out
}
