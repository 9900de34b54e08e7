//! Writes values as Kafka's `JsonConverter` does, without building a document.

use std::sync::Arc;

use milena_connect_api::{Result, Schema, Type, Value};

use super::Json;
use super::tokens::{self, sequence};
use crate::java::Decimal;
use crate::model::{Logical, in_field, mismatch, refuse};

#[derive(Clone, Copy)]
pub struct Style {
    /// Otherwise decimals are their bytes in base64.
    pub numeric_decimals: bool,
    pub null_as_default: bool,
}

/// What is the same for all values of a schema.
pub struct Plan {
    schema: Arc<Schema>,
    style: Style,
    /// Of a decimal that is written as a number.
    scale: Option<i32>,
    /// For a field: the comma, the name and the colon before its value.
    prefix: Vec<u8>,
    /// Of the items, of keys and values, or of the fields.
    children: Vec<Plan>,
}

impl Plan {
    pub fn new(schema: &Arc<Schema>, style: Style) -> Plan {
        let children = match &schema.kind {
            Type::Array(items) => vec![Plan::new(items, style)],
            Type::Map(keys, values) => vec![Plan::new(keys, style), Plan::new(values, style)],
            _ => (schema.fields().iter().enumerate())
                .map(|(index, field)| {
                    let mut prefix = if index == 0 { Vec::new() } else { vec![b','] };
                    tokens::string(&field.name, &mut prefix);
                    prefix.push(b':');
                    Plan { prefix, ..Plan::new(&field.schema, style) }
                })
                .collect(),
        };
        let scale = match Logical::of(schema) {
            Some(Logical::Decimal(scale)) if style.numeric_decimals => Some(scale),
            _ => None,
        };
        Plan { schema: schema.clone(), style, scale, prefix: Vec::new(), children }
    }

    pub fn document(&self, value: &Value) -> Result<Json<'static>> {
        let mut out = Vec::new();
        self.write(value, &mut out)?;
        Ok(Json::parse(&String::from_utf8_lossy(&out))?.into_owned())
    }

    pub fn write(&self, value: &Value, out: &mut Vec<u8>) -> Result<()> {
        match (&self.schema.kind, value, &self.children[..]) {
            (Type::String, Value::String(text), _) => tokens::string(text, out),
            (Type::Int64, Value::Int64(number), _) => tokens::integer(*number, out),
            (Type::Int32, Value::Int32(number), _) => tokens::integer((*number).into(), out),
            (kind, Value::Null, _) => match &self.schema.default {
                Some(default) if self.style.null_as_default && *default != Value::Null => {
                    self.write(default, out)?
                }
                _ if self.schema.optional => out.extend_from_slice(b"null"),
                _ => return Err(mismatch(kind, value)),
            },
            (Type::Struct(fields), Value::Struct(values), plans) if values.len() == plans.len() => {
                out.push(b'{');
                for ((plan, value), field) in plans.iter().zip(values).zip(fields) {
                    out.extend_from_slice(&plan.prefix);
                    plan.write(value, out).map_err(|error| in_field(&field.name, error))?;
                }
                out.push(b'}');
            }
            (Type::Bytes, Value::Bytes(bytes), _) => match self.scale {
                Some(scale) => {
                    out.extend_from_slice(Decimal::from_bytes(bytes, scale)?.to_string().as_bytes())
                }
                None => tokens::base64(bytes, out),
            },
            (Type::Array(_), Value::Array(items), [plan]) => {
                sequence(b"[]", items, out, |item, out| plan.write(item, out))?;
            }
            (Type::Map(..), Value::Map(entries), [keys, values]) => {
                let is_object = keys.schema.kind == Type::String;
                map(
                    entries,
                    is_object,
                    out,
                    |key, out| keys.write(key, out),
                    |value, out| values.write(value, out),
                )?;
            }
            (Type::Int8, Value::Int8(_), _)
            | (Type::Int16, Value::Int16(_), _)
            | (Type::Float32, Value::Float32(_), _)
            | (Type::Float64, Value::Float64(_), _)
            | (Type::Boolean, Value::Boolean(_), _) => schemaless(value, out)?,
            (kind, ..) => return Err(mismatch(kind, value)),
        }
        Ok(())
    }
}

pub fn schemaless(value: &Value, out: &mut Vec<u8>) -> Result<()> {
    match value {
        Value::Null => out.extend_from_slice(b"null"),
        Value::Int8(number) => tokens::integer((*number).into(), out),
        Value::Int16(number) => tokens::integer((*number).into(), out),
        Value::Int32(number) => tokens::integer((*number).into(), out),
        Value::Int64(number) => tokens::integer(*number, out),
        Value::Float32(number) => tokens::float(*number, out),
        Value::Float64(number) => tokens::float(*number, out),
        Value::Boolean(flag) => out.extend_from_slice(if *flag { b"true" } else { b"false" }),
        Value::String(text) => tokens::string(text, out),
        Value::Bytes(bytes) => tokens::base64(bytes, out),
        Value::Array(items) => sequence(b"[]", items, out, schemaless)?,
        Value::Map(entries) => {
            let is_object = entries.iter().all(|(key, _)| matches!(key, Value::String(_)));
            map(entries, is_object, out, schemaless, schemaless)?;
        }
        Value::Struct(_) => refuse!("a struct has no schema"),
    }
    Ok(())
}

/// An object, or else an array of pairs.
fn map(
    entries: &[(Value, Value)],
    is_object: bool,
    out: &mut Vec<u8>,
    write_key: impl Fn(&Value, &mut Vec<u8>) -> Result<()>,
    write_value: impl Fn(&Value, &mut Vec<u8>) -> Result<()>,
) -> Result<()> {
    sequence(if is_object { b"{}" } else { b"[]" }, entries, out, |(key, value), out| {
        if is_object {
            write_key(key, out)?;
            if out.ends_with(b"null") {
                out.truncate(out.len() - 4);
                tokens::string("null", out);
            }
            out.push(b':');
            return write_value(value, out);
        }
        out.push(b'[');
        write_key(key, out)?;
        out.push(b',');
        write_value(value, out)?;
        out.push(b']');
        Ok(())
    })
}
