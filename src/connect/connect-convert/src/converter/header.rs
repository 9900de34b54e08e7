//! Kafka's `SimpleHeaderConverter`: values as text, whose type is guessed when it is read.

use std::sync::Arc;

use bytes::Bytes;
use milena_connect_api::{Data, Result, Schema, Type, Value};

use crate::java::{
    DatePattern, Decimal, ISO_DATE, ISO_TIME, ISO_TIMESTAMP, iso_text, to_java_string,
};
use crate::json::{self, Json};
use crate::model::{
    DAY_MS, Logical, entry_schemas, integer, integer_as, item_schema, or_default, primitive_type,
    required,
};

pub fn encode(data: &Data) -> Result<Option<Bytes>> {
    if data.value == Value::Null {
        return Ok(None);
    }
    Ok(Some(
        text(data.schema.as_deref(), &data.value, false)?.into(),
    ))
}

fn text(schema: Option<&Schema>, value: &Value, is_nested: bool) -> Result<String> {
    let logical = schema.and_then(Logical::of);
    if let Some(millis) = logical.and_then(|logical| logical.millis(value)) {
        return Ok(iso_text(millis));
    }

    let quoted = |text: &str| format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
    let joined = |parts: &mut dyn Iterator<Item = Result<String>>| -> Result<String> {
        Ok(parts.collect::<Result<Vec<_>>>()?.join(","))
    };
    Ok(match (value, schema) {
        (Value::String(_) | Value::Bytes(_), _) if is_nested && logical.is_none() => {
            quoted(&to_java_string(schema, value)?)
        }
        (Value::Array(items), _) => {
            format!(
                "[{}]",
                joined(
                    &mut items
                        .iter()
                        .map(|item| text(item_schema(schema), item, true))
                )?
            )
        }
        (Value::Map(entries), _) => {
            let (keys, values) = entry_schemas(schema);
            let mut entries = (entries.iter()).map(|(key, value)| {
                Ok(format!(
                    "{}:{}",
                    text(keys, key, true)?,
                    text(values, value, true)?
                ))
            });
            format!("{{{}}}", joined(&mut entries)?)
        }
        (Value::Struct(values), Some(schema)) => {
            let mut fields = schema.fields().iter().zip(values).map(|(field, value)| {
                let value = text(Some(&field.schema), or_default(&field.schema, value), true)?;
                Ok(format!("{}:{value}", quoted(&field.name)))
            });
            format!("{{{}}}", joined(&mut fields)?)
        }
        _ => to_java_string(schema, value)?,
    })
}

/// Kafka drops what follows a number and turns other bytes than UTF-8 into U+FFFD. Here both stay
/// whole.
pub fn decode(bytes: Option<Bytes>) -> Data {
    let Some(bytes) = bytes else {
        return Data::default();
    };
    let Ok(text) = str::from_utf8(&bytes) else {
        return typed(Value::Bytes(bytes));
    };

    let guessed = match text.trim() {
        "null" => Some(Data::default()),
        word @ ("true" | "false") => Some(typed(Value::Boolean(word == "true"))),
        nested if nested.starts_with(['[', '{']) => {
            json::parse(nested).ok().and_then(|json| of_json(&json))
        }
        word => moment(word).or_else(|| number(word)),
    };
    guessed.unwrap_or_else(|| typed(Value::String(text.to_owned())))
}

fn typed(value: Value) -> Data {
    Data {
        schema: primitive_type(&value).map(required),
        value,
    }
}

fn moment(text: &str) -> Option<Data> {
    let (pattern, logical) = match text.len() {
        10 => (ISO_DATE, Logical::Date),
        13 => (ISO_TIME, Logical::Time),
        24 => (ISO_TIMESTAMP, Logical::Timestamp),
        _ => return None,
    };

    let pattern = DatePattern::new(pattern).ok()?;
    let millis = pattern
        .parse(text)
        .filter(|millis| pattern.format(*millis) == text)?;
    let schema = Arc::new(logical.schema());
    let value = integer_as(
        &schema.kind,
        if logical == Logical::Date {
            millis / DAY_MS
        } else {
            millis
        },
    );
    Some(Data::new(&schema, value.ok()?))
}

fn number(text: &str) -> Option<Data> {
    let decimal = Decimal::parse(text).filter(|_| !text.starts_with('.'))?;
    if let Some(whole) = decimal.exact_integer() {
        let kinds = [Type::Int8, Type::Int16, Type::Int32, Type::Int64];
        return kinds
            .iter()
            .find_map(|kind| integer_as(kind, whole).ok())
            .map(typed);
    }

    Some(
        match (text.parse::<f32>().ok()?, text.parse::<f64>().ok()?) {
            (single, _) if single.is_finite() && decimal.scale() != 0 => {
                typed(Value::Float32(single))
            }
            (_, double) if double.is_finite() && decimal.scale() != 0 => {
                typed(Value::Float64(double))
            }
            _ => Data::new(
                &Arc::new(Schema::decimal(decimal.scale())),
                Value::Bytes(decimal.to_bytes()),
            ),
        },
    )
}

/// `None` if the items of an array or map have no common schema.
fn of_json(json: &Json) -> Option<Data> {
    Some(match json {
        Json::Null => return None,
        Json::Boolean(flag) => typed(Value::Boolean(*flag)),
        Json::Number(digits) => number(digits)?,
        Json::String(text) => {
            moment(text).unwrap_or_else(|| typed(Value::String(text.to_string())))
        }
        Json::Array(items) => {
            let (schema, items) = aligned(items.iter())?;
            Data {
                schema: schema.map(|items| required(Type::Array(items))),
                value: Value::Array(items),
            }
        }
        Json::Object(members) => {
            let (schema, values) = aligned(members.iter().map(|(_, value)| value))?;
            let keys = members
                .iter()
                .map(|(key, _)| Value::String(key.to_string()));
            let schema = schema.map(|values| required(Type::Map(required(Type::String), values)));
            Data {
                schema,
                value: Value::Map(keys.zip(values).collect()),
            }
        }
    })
}

/// The values with their common schema, if they have one. Numbers get the widest type among them.
fn aligned<'a>(
    items: impl Iterator<Item = &'a Json<'a>>,
) -> Option<(Option<Arc<Schema>>, Vec<Value>)> {
    const NUMBERS: [Type; 6] = [
        Type::Int8,
        Type::Int16,
        Type::Int32,
        Type::Int64,
        Type::Float32,
        Type::Float64,
    ];

    let items: Vec<Data> = items.map(of_json).collect::<Option<_>>()?;
    let rank = |item: &Data| {
        NUMBERS
            .iter()
            .position(|kind| item.schema.as_deref() == Some(&Schema::new(kind.clone())))
    };
    let widest = items
        .iter()
        .map(rank)
        .collect::<Option<Vec<_>>>()
        .and_then(|ranks| ranks.into_iter().max());

    if let Some(kind) = widest.map(|rank| NUMBERS[rank].clone()) {
        let widen = |item: Data| match (&kind, integer(&item.value), item.value) {
            (Type::Float32, Some(number), _) => Some(Value::Float32(number as f32)),
            (Type::Float64, Some(number), _) => Some(Value::Float64(number as f64)),
            (Type::Float64, _, Value::Float32(number)) => Some(Value::Float64(number.into())),
            (_, Some(number), _) => integer_as(&kind, number).ok(),
            (.., value) => Some(value),
        };
        let values = items.into_iter().map(widen).collect::<Option<_>>()?;
        return Some((Some(required(kind)), values));
    }

    let first = items.first().and_then(|first| first.schema.clone());
    let common = first.filter(|first| items.iter().all(|item| item.schema.as_ref() == Some(first)));

    // without its schema, a date or decimal would turn into a plain number or bytes
    let has_logical = || {
        items
            .iter()
            .any(|item| item.schema.as_deref().is_some_and(contains_logical))
    };
    (common.is_some() || !has_logical())
        .then(|| (common, items.into_iter().map(|item| item.value).collect()))
}

fn contains_logical(schema: &Schema) -> bool {
    match &schema.kind {
        Type::Array(inner) | Type::Map(_, inner) => contains_logical(inner),
        _ => schema.name.is_some(),
    }
}
