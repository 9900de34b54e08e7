//! Writes values as Kafka's `JsonConverter` does, without building a document.

use std::sync::Arc;

use milena_connect_api::{Result, Schema, Type, Value};

use super::parse::parse;
use super::tokens::{self, sequence};
use super::{Json, ONE_OF};
use crate::java::Decimal;
use crate::model::{Logical, in_field, mismatch, refuse};

#[derive(Clone, Copy, Default)]
pub struct Style {
    /// Otherwise decimals are their bytes in base64.
    pub numeric_decimals: bool,
    pub null_as_default: bool,
    /// The JSON of Confluent's converter has unions, and other entries in maps.
    pub is_confluent: bool,
}

impl Style {
    /// Whether a map with such keys is an object, and not an array of entries.
    pub fn is_object(self, keys: &Schema) -> bool {
        keys.kind == Type::String && !(self.is_confluent && keys.optional)
    }

    pub fn is_union(self, schema: &Schema) -> bool {
        self.is_confluent && schema.name.as_deref() == Some(ONE_OF)
    }
}

/// What is the same for all values of a schema.
pub struct Plan {
    schema: Arc<Schema>,
    style: Style,
    /// The scale, if the schema is a decimal that is written as a number.
    scale: Option<i32>,
    /// For a field: the comma, the name and the colon before its value.
    prefix: Vec<u8>,
    /// The plans of an array's items, a map's keys and values, or a struct's fields.
    children: Vec<Plan>,
}

impl Plan {
    pub fn new(schema: &Arc<Schema>, style: Style) -> Plan {
        let children = match &schema.kind {
            Type::Array(items) => vec![Plan::new(items, style)],
            Type::Map(keys, values) => vec![Plan::new(keys, style), Plan::new(values, style)],
            Type::Struct(fields) => {
                let mut plans = Vec::with_capacity(fields.len());
                for (index, field) in fields.iter().enumerate() {
                    let mut plan = Plan::new(&field.schema, style);
                    if index > 0 {
                        plan.prefix.push(b',');
                    }
                    tokens::string(&field.name, &mut plan.prefix);
                    plan.prefix.push(b':');
                    plans.push(plan);
                }
                plans
            }
            _ => Vec::new(),
        };

        let scale = match Logical::of(schema) {
            Some(Logical::Decimal(scale)) if style.numeric_decimals => Some(scale),
            _ => None,
        };

        Plan {
            schema: schema.clone(),
            style,
            scale,
            prefix: Vec::new(),
            children,
        }
    }

    pub fn document(&self, value: &Value) -> Result<Json<'static>> {
        document(|out| self.write(value, out))
    }

    pub fn write(&self, value: &Value, out: &mut Vec<u8>) -> Result<()> {
        match (&self.schema.kind, value, &self.children[..]) {
            (Type::String, Value::String(text), _) => tokens::string(text, out),
            (Type::Int64, Value::Int64(number), _) => tokens::integer(*number, out),
            (Type::Int32, Value::Int32(number), _) => tokens::integer((*number).into(), out),
            (kind, Value::Null, _) => match self.null_replacement() {
                Some(default) => self.write(default, out)?,
                None if self.schema.optional => out.extend_from_slice(b"null"),
                None => return Err(mismatch(kind, value)),
            },
            (Type::Struct(_), Value::Struct(values), plans)
                if self.style.is_union(&self.schema) =>
            {
                let mut branches = plans.iter().zip(values);
                match branches.find(|(_, value)| **value != Value::Null) {
                    Some((plan, value)) => plan.write(value, out)?,
                    None => out.extend_from_slice(b"null"),
                }
            }
            (Type::Struct(fields), Value::Struct(values), plans) if values.len() == plans.len() => {
                out.push(b'{');
                for ((plan, value), field) in plans.iter().zip(values).zip(fields) {
                    out.extend_from_slice(&plan.prefix);
                    plan.write(value, out)
                        .map_err(|error| in_field(&field.name, error))?;
                }
                out.push(b'}');
            }
            (Type::Bytes, Value::Bytes(bytes), _) => match self.scale {
                Some(scale) => {
                    let decimal = Decimal::from_bytes(bytes, scale)?;
                    out.extend_from_slice(decimal.to_string().as_bytes());
                }
                None => tokens::base64(bytes, out),
            },
            (Type::Array(_), Value::Array(items), [plan]) => {
                sequence(b"[]", items, out, |item, out| plan.write(item, out))?;
            }
            (Type::Map(..), Value::Map(entries), [keys, values]) => {
                let form = if self.style.is_object(&keys.schema) {
                    MapForm::Members
                } else if self.style.is_confluent {
                    MapForm::Entries
                } else {
                    MapForm::Pairs
                };

                let write_key = |key: &Value, out: &mut Vec<u8>| match form {
                    MapForm::Members => keys.write_member_name(key, out),
                    MapForm::Pairs | MapForm::Entries => keys.write(key, out),
                };
                let write_value = |value: &Value, out: &mut Vec<u8>| values.write(value, out);
                map(entries, form, out, write_key, write_value)?;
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

    /// Writes a map's key as the name of an object's member. That must be a string, so a null key
    /// becomes `"null"`.
    fn write_member_name(&self, key: &Value, out: &mut Vec<u8>) -> Result<()> {
        let stays_null = matches!(key, Value::Null) && self.null_replacement().is_none();
        if stays_null && self.schema.optional {
            tokens::string("null", out);
            return Ok(());
        }

        self.write(key, out)
    }

    /// The default, if it is written in place of null.
    fn null_replacement(&self) -> Option<&Value> {
        match &self.schema.default {
            Some(default) if self.style.null_as_default && *default != Value::Null => Some(default),
            _ => None,
        }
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
            let is_object = entries
                .iter()
                .all(|(key, _)| matches!(key, Value::String(_)));
            let form = if is_object {
                MapForm::Members
            } else {
                MapForm::Pairs
            };
            map(entries, form, out, schemaless, schemaless)?;
        }
        Value::Struct(_) => refuse!("a struct has no schema"),
    }

    Ok(())
}

#[derive(Clone, Copy, PartialEq)]
enum MapForm {
    /// `{"a":1}`
    Members,
    /// `[["a",1]]`
    Pairs,
    /// `[{"key":"a","value":1}]`
    Entries,
}

fn map(
    entries: &[(Value, Value)],
    form: MapForm,
    out: &mut Vec<u8>,
    write_key: impl Fn(&Value, &mut Vec<u8>) -> Result<()>,
    write_value: impl Fn(&Value, &mut Vec<u8>) -> Result<()>,
) -> Result<()> {
    let (brackets, [before, between, after]) = match form {
        MapForm::Members => (b"{}", ["", ":", ""]),
        MapForm::Pairs => (b"[]", ["[", ",", "]"]),
        MapForm::Entries => (b"[]", [r#"{"key":"#, r#","value":"#, "}"]),
    };

    sequence(brackets, entries, out, |(key, value), out| {
        out.extend_from_slice(before.as_bytes());
        write_key(key, out)?;
        out.extend_from_slice(between.as_bytes());
        write_value(value, out)?;
        out.extend_from_slice(after.as_bytes());
        Ok(())
    })
}

pub fn schemaless_document(value: &Value) -> Result<Json<'static>> {
    document(|out| schemaless(value, out))
}

fn document(write: impl FnOnce(&mut Vec<u8>) -> Result<()>) -> Result<Json<'static>> {
    let mut out = Vec::new();
    write(&mut out)?;
    Ok(parse(&String::from_utf8_lossy(&out))?.into_owned())
}
