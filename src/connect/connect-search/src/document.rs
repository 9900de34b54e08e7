//! The value of a record as a document, and its schema as a mapping. Pure.

use milena_connect_api::{
    DATE, DECIMAL, Data, Error, Json, Record, Result, Schema, TIME, TIMESTAMP, Type, Value,
};
use milena_text::date::DAY_MS;
use milena_text::decimal::Decimal;
use serde_json::json;

use crate::target::{self, Timestamp};

/// Converting a longer decimal would be slow, and a `double` cannot hold it.
const DECIMAL_BYTES_MAX: usize = 1024;

/// The members of a JSON object. The keys are strings, and no value has a struct.
pub type Members = Vec<(Value, Value)>;

#[derive(Clone, Copy)]
pub struct Style {
    /// Whether the document has to fit [`mapping`]. Otherwise it is what `JsonConverter` writes.
    pub is_mapped: bool,
    pub has_compact_maps: bool,
}

/// `data` without its schema: structs become maps, and defaults replace nulls.
pub fn plain(data: &Data, style: Style) -> Result<Value> {
    match &data.schema {
        Some(schema) => convert(schema, &data.value, style),
        None => Ok(data.value.clone()),
    }
}

fn convert(schema: &Schema, value: &Value, style: Style) -> Result<Value> {
    let value = match (value, &schema.default) {
        (Value::Null, Some(default)) => default,
        _ => value,
    };

    Ok(match (&schema.kind, value) {
        (Type::Struct(fields), Value::Struct(values)) => {
            let mut members = Vec::with_capacity(fields.len());
            for (field, value) in fields.iter().zip(values) {
                members.push(member(&field.name, convert(&field.schema, value, style)?));
            }
            Value::Map(members)
        }
        (Type::Array(schema), Value::Array(items)) => {
            let items = items.iter().map(|item| convert(schema, item, style));
            Value::Array(items.collect::<Result<_>>()?)
        }
        (Type::Map(keys, values), Value::Map(entries)) => {
            let mut converted = Vec::with_capacity(entries.len());
            for (key, value) in entries {
                converted.push((convert(keys, key, style)?, convert(values, value, style)?));
            }
            map(keys, converted, style)
        }
        (Type::Bytes, Value::Bytes(bytes)) if style.is_mapped && is_named(schema, DECIMAL) => {
            Value::Float64(decimal(schema, bytes)?)
        }
        _ => value.clone(),
    })
}

fn map(keys: &Schema, mut entries: Members, style: Style) -> Value {
    if is_object(keys, style) {
        for (key, _) in &mut entries {
            if *key == Value::Null {
                *key = Value::String("null".to_owned());
            }
        }
        return Value::Map(entries);
    }

    let entry = |(key, value)| match style.is_mapped {
        true => Value::Map(vec![member("key", key), member("value", value)]),
        false => Value::Array(vec![key, value]),
    };
    Value::Array(entries.into_iter().map(entry).collect())
}

fn is_object(keys: &Schema, style: Style) -> bool {
    keys.kind == Type::String && (style.has_compact_maps || !style.is_mapped)
}

fn decimal(schema: &Schema, bytes: &[u8]) -> Result<f64> {
    let scale = schema.parameter("scale").map(str::parse::<i16>);
    match scale {
        Some(Ok(scale)) if (1..=DECIMAL_BYTES_MAX).contains(&bytes.len()) => {
            Ok(Decimal::from_be_bytes_unlimited(bytes, scale.into()).to_f64())
        }
        _ => Err(Error::Data(
            "a decimal has no usable scale or length".to_owned(),
        )),
    }
}

/// Sets the time field of a document for a data stream. The service rejects one without it.
pub fn set_timestamp(members: &mut Members, rule: &Timestamp, record: &Record) {
    let schema = record.value.schema.as_deref();
    let of_record = record.timestamp.map(Value::Int64);
    let time = match rule {
        Timestamp::OfRecord => of_record,
        Timestamp::OfRecordIfMissing if get(members, target::TIMESTAMP).is_none() => of_record,
        Timestamp::FirstOf(fields) => fields
            .iter()
            .find_map(|name| time_in(members, schema, name)),
        Timestamp::OfRecordIfMissing => time_in(members, schema, target::TIMESTAMP),
        Timestamp::Unchanged => None,
    };

    if let Some(time) = time {
        members.retain(|(key, _)| !is_text(key, target::TIMESTAMP));
        members.push(member(target::TIMESTAMP, time));
    }
}

/// The field `name`. The service takes each number for milliseconds, so other units are converted.
fn time_in(members: &Members, schema: Option<&Schema>, name: &str) -> Option<Value> {
    let value = get(members, name)?;
    let field = schema.and_then(|schema| Some(&*schema.fields()[schema.position(name)?].schema));

    Some(match (value, field.and_then(Schema::timestamp_units)) {
        (Value::Int64(time), Some(units)) => Value::Int64(time.div_euclid(units / 1000)),
        (Value::Int32(days), _) if field.is_some_and(Schema::is_date) => {
            Value::Int64(i64::from(*days) * DAY_MS)
        }
        _ => value.clone(),
    })
}

/// Whether merging `later` into a document leaves no trace of having merged `earlier` before. The
/// service merges objects member by member, and replaces everything else.
///
/// It may say no although the answer is yes: the members must be in the same order.
pub fn overwrites(later: &Value, earlier: &Value) -> bool {
    match (later, earlier) {
        (Value::Map(later), Value::Map(earlier)) => {
            let mut rest = later.iter();
            earlier.iter().all(|(key, old)| {
                let same_key = rest.find(|(other, _)| other == key);
                same_key.is_some_and(|(_, new)| overwrites(new, old))
            })
        }
        // `earlier` has removed the stored members, which `later` alone would keep.
        (Value::Map(_), _) => false,
        _ => true,
    }
}

/// The mapping for the documents of `schema`, with the field types of the Java connectors.
pub fn mapping(schema: &Schema, style: Style) -> Json {
    let of_type = |name: &str| json!({ "type": name });
    if [DATE, TIME, TIMESTAMP]
        .iter()
        .any(|name| is_named(schema, name))
    {
        return of_type("date");
    }

    match &schema.kind {
        Type::Boolean => of_type("boolean"),
        Type::Int8 => of_type("byte"),
        Type::Int16 => of_type("short"),
        Type::Int32 => of_type("integer"),
        Type::Int64 => of_type("long"),
        Type::Float32 => of_type("float"),
        Type::Float64 => of_type("double"),
        Type::Bytes if is_named(schema, DECIMAL) => of_type("double"),
        Type::Bytes => of_type("binary"),
        Type::String => json!({
            "type": "text",
            "fields": { "keyword": { "type": "keyword", "ignore_above": 256 } },
        }),
        // Each field may hold several values.
        Type::Array(items) => mapping(items, style),
        Type::Map(keys, _) if is_object(keys, style) => json!({ "properties": {} }),
        Type::Map(keys, values) => json!({
            "properties": { "key": mapping(keys, style), "value": mapping(values, style) },
        }),
        Type::Struct(fields) => {
            let mut properties = serde_json::Map::new();
            for field in fields {
                properties.insert(field.name.clone(), mapping(&field.schema, style));
            }
            json!({ "properties": properties })
        }
    }
}

fn is_named(schema: &Schema, name: &str) -> bool {
    schema.name.as_deref() == Some(name)
}

fn member(name: &str, value: Value) -> (Value, Value) {
    (Value::String(name.to_owned()), value)
}

fn get<'a>(members: &'a Members, name: &str) -> Option<&'a Value> {
    let found = members.iter().find(|(key, _)| is_text(key, name));
    found.map(|(_, value)| value)
}

fn is_text(value: &Value, text: &str) -> bool {
    matches!(value, Value::String(own) if own == text)
}
