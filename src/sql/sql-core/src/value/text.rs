//! Values as text: what a cast to STRING gives in ksqlDB, and JSON.

use std::fmt::{self, Write};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use milena_text::date::iso;
use milena_text::float::Float;
use milena_text::json::{Escapes, push_string};

use super::Value;
use crate::SqlType;

fn field(ty: &SqlType, index: usize) -> (Option<&str>, &SqlType) {
    match ty {
        SqlType::Struct(fields) if index < fields.len() => {
            (Some(&fields[index].name), &fields[index].ty)
        }
        _ => (None, &SqlType::Any),
    }
}

fn write_text(out: &mut dyn Write, value: &Value, ty: &SqlType) -> fmt::Result {
    let separator = |index, text| if index == 0 { "" } else { text };
    match value {
        Value::Null => out.write_str("null"),
        Value::Boolean(value) => write!(out, "{value}"),
        Value::Int(number) => write!(out, "{number}"),
        Value::BigInt(number) => write!(out, "{number}"),
        Value::Double(number) => write!(out, "{}", Float(*number)),
        Value::Decimal(number) => write!(out, "{number}"),
        Value::String(text) => out.write_str(text),
        Value::Bytes(bytes) => out.write_str(&STANDARD.encode(bytes)),
        Value::Date(days) => out.write_str(&iso::format_date(i64::from(*days))),
        Value::Time(millis) => out.write_str(&iso::format_short_time(i64::from(*millis))),
        Value::Timestamp(millis) => out.write_str(&iso::format_timestamp(*millis)),
        Value::Moment(moment) => write!(out, "{moment}"),
        Value::Array(elements) => {
            out.write_str("[")?;
            for (index, element) in elements.iter().enumerate() {
                out.write_str(separator(index, ", "))?;
                write_text(out, element, ty.parts().1)?;
            }
            out.write_str("]")
        }
        Value::Map(entries) => {
            out.write_str("{")?;
            for (index, (key, value)) in entries.iter().enumerate() {
                out.write_str(separator(index, ", "))?;
                write_text(out, key, ty.parts().0)?;
                out.write_str("=")?;
                write_text(out, value, ty.parts().1)?;
            }
            out.write_str("}")
        }
        Value::Struct(fields) => {
            out.write_str("Struct{")?;
            let present = fields
                .iter()
                .enumerate()
                .filter(|(_, value)| !value.is_null());

            for (written, (index, value)) in present.enumerate() {
                out.write_str(separator(written, ","))?;
                let (name, ty) = field(ty, index);
                if let Some(name) = name {
                    write!(out, "{name}=")?;
                }
                write_text(out, value, ty)?;
            }

            out.write_str("}")
        }
    }
}

fn write_json(out: &mut String, value: &Value, ty: &SqlType) {
    let member = |out: &mut String, index: usize, name: Option<&str>, value, ty| {
        out.push_str(if index == 0 { "" } else { "," });
        if let Some(name) = name {
            push_string(name, Escapes::Required, out);
            out.push(':');
        }
        write_json(out, value, ty);
    };

    match value {
        Value::Array(elements) => {
            out.push('[');
            for (index, element) in elements.iter().enumerate() {
                member(out, index, None, element, ty.parts().1);
            }
            out.push(']');
        }
        Value::Map(entries) => {
            out.push('{');
            let (key_type, value_type) = ty.parts();
            for (index, (key, value)) in entries.iter().enumerate() {
                member(out, index, Some(&key.to_text(key_type)), value, value_type);
            }
            out.push('}');
        }
        Value::Struct(fields) => {
            out.push('{');
            let mut sorted = Vec::from_iter((0..).map(|index| field(ty, index)).zip(fields.iter()));
            sorted.sort_by_key(|((name, _), _)| *name);
            for (index, ((name, ty), value)) in sorted.into_iter().enumerate() {
                member(out, index, Some(name.unwrap_or_default()), value, ty);
            }
            out.push('}');
        }
        Value::Double(number) if !number.is_finite() => {
            push_string(&value.to_string(), Escapes::Required, out)
        }
        Value::String(_)
        | Value::Bytes(_)
        | Value::Date(_)
        | Value::Time(_)
        | Value::Timestamp(_)
        | Value::Moment(_) => {
            push_string(&value.to_string(), Escapes::Required, out);
        }
        _ => out.push_str(&value.to_string()),
    }
}

/// The value as compact JSON with sorted members; times and bytes become strings.
pub(crate) fn to_json(value: &Value, ty: &SqlType) -> String {
    let mut out = String::new();
    write_json(&mut out, value, ty);
    out
}

impl Value {
    /// What `CAST(… AS STRING)` gives for a value of type `ty`; bytes in Base64, NULL as `null`.
    pub fn to_text(&self, ty: &SqlType) -> String {
        fmt::from_fn(|f| write_text(f, self, ty)).to_string()
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_text(f, self, &SqlType::Any)
    }
}
