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

    let text = text(data.schema.as_deref(), &data.value, false)?;
    Ok(Some(text.into()))
}

fn text(schema: Option<&Schema>, value: &Value, is_nested: bool) -> Result<String> {
    let logical = schema.and_then(Logical::of);
    if let Some(millis) = logical.and_then(|logical| logical.millis(value)) {
        return Ok(iso_text(millis));
    }

    Ok(match (value, schema) {
        (Value::String(_) | Value::Bytes(_), _) if is_nested && logical.is_none() => {
            quoted(&to_java_string(schema, value)?)
        }
        (Value::Array(items), _) => {
            let mut parts = Vec::new();
            for item in items {
                parts.push(text(item_schema(schema), item, true)?);
            }
            format!("[{}]", parts.join(","))
        }
        (Value::Map(entries), _) => {
            let (key_schema, value_schema) = entry_schemas(schema);
            let mut parts = Vec::new();
            for (key, value) in entries {
                let key = text(key_schema, key, true)?;
                let value = text(value_schema, value, true)?;
                parts.push(format!("{key}:{value}"));
            }
            format!("{{{}}}", parts.join(","))
        }
        (Value::Struct(values), Some(schema)) => {
            let mut parts = Vec::new();
            for (field, value) in schema.fields().iter().zip(values) {
                let value = text(Some(&field.schema), or_default(&field.schema, value), true)?;
                parts.push(format!("{}:{value}", quoted(&field.name)));
            }
            format!("{{{}}}", parts.join(","))
        }
        _ => to_java_string(schema, value)?,
    })
}

fn quoted(text: &str) -> String {
    let escaped = text.replace('\\', "\\\\").replace('"', "\\\"");
    format!("\"{escaped}\"")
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

/// The date, time or timestamp that is printed exactly as `text`.
fn moment(text: &str) -> Option<Data> {
    let (pattern, logical) = match text.len() {
        10 => (ISO_DATE, Logical::Date),
        13 => (ISO_TIME, Logical::Time),
        24 => (ISO_TIMESTAMP, Logical::Timestamp),
        _ => return None,
    };

    let pattern = DatePattern::new(pattern).ok()?;
    let millis = pattern.parse(text)?;
    if pattern.format(millis) != text {
        return None;
    }

    let schema = Arc::new(logical.schema());
    let number = if logical == Logical::Date {
        millis / DAY_MS
    } else {
        millis
    };
    let value = integer_as(&schema.kind, number).ok()?;
    Some(Data::new(&schema, value))
}

/// The number in the narrowest type that has room for it.
fn number(text: &str) -> Option<Data> {
    if text.starts_with('.') {
        return None;
    }

    let decimal = Decimal::parse(text)?;
    if let Some(whole) = decimal.exact_integer() {
        let kinds = [Type::Int8, Type::Int16, Type::Int32, Type::Int64];
        return kinds
            .iter()
            .find_map(|kind| integer_as(kind, whole).ok())
            .map(typed);
    }

    // A fraction becomes a float if it is in the range of one. Any other number becomes a decimal.
    let single = text.parse::<f32>().ok()?;
    let double = text.parse::<f64>().ok()?;
    if decimal.scale() != 0 && single.is_finite() {
        return Some(typed(Value::Float32(single)));
    }
    if decimal.scale() != 0 && double.is_finite() {
        return Some(typed(Value::Float64(double)));
    }

    let schema = Arc::new(Schema::decimal(decimal.scale()));
    Some(Data::new(&schema, Value::Bytes(decimal.to_bytes())))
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
            let (schema, items) = with_common_schema(items.iter())?;
            Data {
                schema: schema.map(|items| required(Type::Array(items))),
                value: Value::Array(items),
            }
        }
        Json::Object(members) => {
            let (schema, values) = with_common_schema(members.iter().map(|(_, value)| value))?;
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
/// Returns `None` if an item is null, or would lose its meaning without a schema.
fn with_common_schema<'a>(
    items: impl Iterator<Item = &'a Json<'a>>,
) -> Option<(Option<Arc<Schema>>, Vec<Value>)> {
    let items: Vec<Data> = items.map(of_json).collect::<Option<_>>()?;
    if let Some(kind) = widest_number_type(&items) {
        let values = items
            .into_iter()
            .map(|item| widened(item.value, &kind))
            .collect::<Option<_>>()?;
        return Some((Some(required(kind)), values));
    }

    let first_schema = items.first().and_then(|first| first.schema.clone());
    let have_same_schema = items.iter().all(|item| item.schema == first_schema);
    let common = if have_same_schema { first_schema } else { None };

    // Without its schema, a date or decimal would turn into a plain number or bytes.
    let is_logical = |item: &Data| item.schema.as_deref().is_some_and(contains_logical);
    if common.is_none() && items.iter().any(is_logical) {
        return None;
    }

    let values = items.into_iter().map(|item| item.value).collect();
    Some((common, values))
}

/// `None` if there are no items, or one is not a plain number.
fn widest_number_type(items: &[Data]) -> Option<Type> {
    const NUMBERS: [Type; 6] = [
        Type::Int8,
        Type::Int16,
        Type::Int32,
        Type::Int64,
        Type::Float32,
        Type::Float64,
    ];

    let mut widest = None;
    for item in items {
        let schema = item.schema.as_deref()?;
        let rank = NUMBERS
            .iter()
            .position(|kind| *schema == Schema::new(kind.clone()))?;
        widest = widest.max(Some(rank));
    }
    widest.map(|rank| NUMBERS[rank].clone())
}

fn widened(value: Value, kind: &Type) -> Option<Value> {
    if let Some(number) = integer(&value) {
        return match kind {
            Type::Float32 => Some(Value::Float32(number as f32)),
            Type::Float64 => Some(Value::Float64(number as f64)),
            _ => integer_as(kind, number).ok(),
        };
    }

    match (kind, value) {
        (Type::Float64, Value::Float32(number)) => Some(Value::Float64(number.into())),
        (_, value) => Some(value),
    }
}

fn contains_logical(schema: &Schema) -> bool {
    match &schema.kind {
        Type::Array(inner) | Type::Map(_, inner) => contains_logical(inner),
        _ => schema.name.is_some(),
    }
}
