//! The transforms that change the values of fields: Cast, MaskField and TimestampConverter.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_connect_api::{Config, Data, Error, Field, Key, KeyType, Result, Schema, Type, Value};
use milena_text::float::parse_float;

use super::shape::{FIELDS, Shape, entry, non_empty_list, text, with_fields};
use super::{Build, Built, Definition, Side, on_data};
use crate::cache::SchemaCache;
use crate::class::Invalid;
use crate::java::{DatePattern, Decimal, iso_text, to_java_string};
use crate::json::settings::REPLACE_NULL;
use crate::model::{
    DAY_MS, Logical, in_field, integer, integer_as, primitive_type, refuse, type_name, value_name,
};

/// Replaces the values of the named fields of a struct or map, except for null. A map gets null for
/// each name that it lacks. `change` is given what `named` has for the field.
fn change_fields<'a, T>(
    shape: &mut Shape,
    named: impl IntoIterator<Item = (&'a String, T)>,
    change: impl Fn(T, Option<&Schema>, &Value) -> Result<Value>,
) -> Result<()> {
    for (name, argument) in named {
        let (schema, value) = match shape {
            Shape::Map(entries) => (None, entry(entries, name)),
            Shape::Struct(schema, values) => {
                let Some(position) = schema.position(name) else {
                    continue;
                };
                let field_schema = &*schema.fields()[position].schema;
                (Some(field_schema), &mut values[position])
            }
        };
        if *value != Value::Null {
            *value = change(argument, schema, value).map_err(|error| in_field(name, error))?;
        }
    }

    Ok(())
}

/// The struct's schema with other schemas for some fields. Its own default would no longer fit.
fn retyped(
    schema: &Schema,
    new_schema: impl Fn(&Field) -> Result<Option<Schema>>,
) -> Result<Arc<Schema>> {
    let mut fields = schema.fields().to_vec();
    for field in &mut fields {
        if let Some(new) = new_schema(field)? {
            field.schema = Arc::new(new);
        }
    }

    Ok(Arc::new(Schema {
        optional: schema.optional,
        ..with_fields(schema, fields)?
    }))
}

pub const CAST: Definition = Definition {
    class: "org.apache.kafka.connect.transforms.Cast",
    keys: &[
        Key::required(
            "spec",
            KeyType::List,
            "Pairs such as field:int32, or one type for the whole.",
        ),
        REPLACE_NULL,
    ],
    build: Build::Sided(cast),
};

fn cast_target(name: &str) -> std::result::Result<Type, Invalid> {
    use Type::{Boolean, Float32, Float64, Int8, Int16, Int32, Int64, String};

    for kind in [Int8, Int16, Int32, Int64, Float32, Float64, Boolean, String] {
        if type_name(&kind).eq_ignore_ascii_case(name.trim()) {
            return Ok(kind);
        }
    }

    let reason = format!("Invalid type found in casting spec: {name}");
    Err(Invalid::new("spec", reason))
}

fn cast(config: &Config, side: Side) -> Built {
    let spec = non_empty_list(config, "spec")?;
    let mut schemas = SchemaCache::default();
    if let [whole] = &spec[..]
        && !whole.contains(':')
    {
        let kind = cast_target(whole)?;
        return on_data(side, move |data| cast_whole(data, &kind, &mut schemas));
    }

    let mut casts = BTreeMap::new();
    for pair in &spec {
        let Some((name, kind)) = pair.split_once(':') else {
            return Err(Invalid::new(
                "spec",
                "A type for the entire value must be the only entry",
            ));
        };
        casts.insert(name.trim().to_owned(), cast_target(kind)?);
    }

    let fills_defaults = config.flag(REPLACE_NULL.name);
    on_data(side, move |data| {
        if data.value == Value::Null {
            return Ok(());
        }

        let mut shape = Shape::of(data, fills_defaults)?;
        change_fields(&mut shape, &casts, cast_value)?;

        if let Shape::Struct(schema, _) = shape {
            let new_schema = |field: &Field| match casts.get(&field.name) {
                Some(kind) => cast_schema(kind, &field.schema).map(Some),
                None => Ok(None),
            };
            *schema = schemas.get(schema, || retyped(schema, new_schema))?.clone();
        }

        Ok(())
    })
}

fn cast_whole(data: &mut Data, kind: &Type, schemas: &mut SchemaCache<Arc<Schema>>) -> Result<()> {
    if data.value == Value::Null {
        return Ok(());
    }

    data.value = cast_value(kind, data.schema.as_deref(), &data.value)?;
    if let Some(schema) = &mut data.schema {
        let derive = || {
            let plain = cast_schema(kind, schema)?;
            // The name of a logical type would no longer fit. Any other name stays.
            if Logical::of(schema).is_some() {
                return Ok(Arc::new(plain));
            }
            Ok(Arc::new(Schema {
                kind: kind.clone(),
                default: plain.default,
                ..Schema::clone(schema)
            }))
        };
        *schema = schemas.get(schema, derive)?.clone();
    }

    Ok(())
}

fn cast_schema(kind: &Type, schema: &Schema) -> Result<Schema> {
    let default = match &schema.default {
        Some(default) => Some(cast_value(kind, Some(schema), default)?),
        None => None,
    };
    Ok(Schema {
        optional: schema.optional,
        default,
        ..Schema::new(kind.clone())
    })
}

/// Numbers are narrowed as Java narrows them.
fn cast_value(kind: &Type, schema: Option<&Schema>, value: &Value) -> Result<Value> {
    let impossible = || {
        Error::Data(format!(
            "this {} cannot be cast to {}",
            value_name(value),
            type_name(kind)
        ))
    };

    if primitive_type(value).is_none() {
        return Err(impossible());
    }

    let logical = schema.and_then(Logical::of);
    // Java converts a float to a type below 64 bits by way of `int`.
    let of_float = |number: f64| match kind {
        Type::Int64 | Type::Boolean => wrapped(kind, number as i64),
        Type::Float32 => Value::Float32(number as f32),
        Type::Float64 => Value::Float64(number),
        _ => wrapped(kind, (number as i32).into()),
    };

    Ok(match (kind, value, logical) {
        (Type::String, ..) => {
            Value::String(match logical.and_then(|logical| logical.millis(value)) {
                Some(millis) => iso_text(millis),
                None => to_java_string(schema, value)?,
            })
        }
        (_, Value::String(text), _) => parsed(kind, text).ok_or_else(impossible)?,
        (Type::Float32 | Type::Float64, Value::Bytes(bytes), Some(Logical::Decimal(scale))) => {
            parsed(kind, &Decimal::from_bytes(bytes, scale)?.to_string()).ok_or_else(impossible)?
        }
        (_, Value::Bytes(bytes), Some(Logical::Decimal(scale))) => {
            wrapped(kind, Decimal::from_bytes(bytes, scale)?.truncated())
        }
        (_, Value::Float32(number), _) => of_float((*number).into()),
        (_, Value::Float64(number), _) => of_float(*number),
        (_, Value::Boolean(flag), _) => wrapped(kind, (*flag).into()),
        _ => wrapped(kind, integer(value).ok_or_else(impossible)?),
    })
}

/// `number` in the type `kind`, which keeps only its low bits if it is too narrow.
fn wrapped(kind: &Type, number: i64) -> Value {
    match kind {
        Type::Int8 => Value::Int8(number as i8),
        Type::Int16 => Value::Int16(number as i16),
        Type::Int32 => Value::Int32(number as i32),
        Type::Float32 => Value::Float32(number as f32),
        Type::Float64 => Value::Float64(number as f64),
        Type::Boolean => Value::Boolean(number != 0),
        _ => Value::Int64(number),
    }
}

fn parsed(kind: &Type, text: &str) -> Option<Value> {
    match kind {
        Type::Boolean => Some(Value::Boolean(text.eq_ignore_ascii_case("true"))),
        Type::Float32 => parse_float(text.trim()).map(Value::Float32),
        Type::Float64 => parse_float(text.trim()).map(Value::Float64),
        _ => integer_as(kind, text.parse().ok()?).ok(),
    }
}

pub const MASK_FIELD: Definition = Definition {
    class: "org.apache.kafka.connect.transforms.MaskField",
    keys: &[
        FIELDS,
        Key::optional(
            "replacement",
            KeyType::String,
            "What replaces strings and numbers.",
        ),
        REPLACE_NULL,
    ],
    build: Build::Sided(mask_field),
};

fn mask_field(config: &Config, side: Side) -> Built {
    let names = non_empty_list(config, "fields")?;
    let fills_defaults = config.flag(REPLACE_NULL.name);
    let replacement = config.get("replacement").map(str::to_owned);
    if replacement.as_deref() == Some("") {
        return Err(Invalid::new("replacement", "String must be non-empty"));
    }

    on_data(side, move |data| {
        let named = names.iter().map(|name| (name, replacement.as_deref()));
        change_fields(&mut Shape::of(data, fills_defaults)?, named, masked)
    })
}

/// What replaces `value`: `replacement` in the value's type, or else its zero or empty value.
fn masked(replacement: Option<&str>, schema: Option<&Schema>, value: &Value) -> Result<Value> {
    let impossible = || {
        let how = if replacement.is_some() {
            " with this replacement"
        } else {
            ""
        };
        Error::Data(format!(
            "Cannot mask value of type {}{how}",
            value_name(value)
        ))
    };

    let digits = replacement.unwrap_or("0");
    let number = || Decimal::parse(digits).ok_or_else(impossible);
    Ok(match (value, schema.and_then(Logical::of), replacement) {
        (Value::String(_), ..) => Value::String(replacement.unwrap_or("").to_owned()),
        (_, Some(Logical::Decimal(scale)), _) => {
            Value::Bytes(number()?.rescaled(scale)?.to_bytes())
        }
        (Value::Boolean(_), _, None) => Value::Boolean(false),
        (Value::Array(_), _, None) => Value::Array(Vec::new()),
        (Value::Map(_), _, None) => Value::Map(Vec::new()),
        (_, Some(_), Some(_)) | (Value::Bytes(_) | Value::Boolean(_), ..) => {
            return Err(impossible());
        }
        _ => {
            let kind = primitive_type(value).ok_or_else(impossible)?;
            let number = number()?;
            match kind {
                Type::Float32 | Type::Float64 => parsed(&kind, digits).ok_or_else(impossible)?,
                _ => wrapped(&kind, number.truncated()),
            }
        }
    })
}

pub const TIMESTAMP_CONVERTER: Definition = Definition {
    class: "org.apache.kafka.connect.transforms.TimestampConverter",
    keys: &[
        Key::optional(
            "field",
            KeyType::String,
            "The field to convert; empty for the whole.",
        )
        .or(""),
        Key::required("target.type", KeyType::String, "What to convert to.").one_of(&[
            "string",
            "unix",
            "Date",
            "Time",
            "Timestamp",
        ]),
        Key::optional(
            "format",
            KeyType::String,
            "The pattern of strings, as for Java's SimpleDateFormat.",
        )
        .or(""),
        Key::optional("unix.precision", KeyType::String, "The unit of numbers.")
            .or("milliseconds")
            .one_of(&["nanoseconds", "microseconds", "milliseconds", "seconds"]),
        REPLACE_NULL,
    ],
    build: Build::Sided(timestamp_converter),
};

struct Timestamps {
    target: Schema,
    pattern: Option<DatePattern>,
    units_per_second: i128,
}

impl Timestamps {
    fn convert(&self, schema: Option<&Schema>, value: &Value) -> Result<Value> {
        let millis = self.millis(schema, value)?;
        let time = millis.rem_euclid(DAY_MS);

        match (Logical::of(&self.target), &self.target.kind, &self.pattern) {
            (Some(Logical::Timestamp), ..) => Ok(Value::Int64(millis)),
            // Without a schema, only milliseconds keep the meaning for a later transform.
            (Some(Logical::Date), ..) if schema.is_none() => {
                Ok(Value::Int64(millis.saturating_sub(time)))
            }
            (Some(Logical::Time), ..) if schema.is_none() => Ok(Value::Int64(time)),
            (Some(Logical::Date), kind, _) => integer_as(kind, millis.div_euclid(DAY_MS)),
            (Some(_), kind, _) => integer_as(kind, time),
            (_, Type::String, Some(pattern)) => Ok(Value::String(pattern.format(millis))),
            _ => Ok(Value::Int64(scaled(millis, self.units_per_second, 1000))),
        }
    }

    /// The milliseconds since 1970 that `value` stands for.
    fn millis(&self, schema: Option<&Schema>, value: &Value) -> Result<i64> {
        // A logical type has its own unit. `unix.precision` is that of plain numbers.
        if let (Some(schema), Some(number)) = (schema, integer(value)) {
            if schema.is_date() {
                return Ok(number.saturating_mul(DAY_MS));
            }
            if let Some(units) = schema.timestamp_units().or(schema.time_units()) {
                return Ok(scaled(number, 1000, units.into()));
            }
        }

        match (value, &self.pattern) {
            (Value::Int64(units), _) => Ok(scaled(*units, 1000, self.units_per_second)),
            (Value::String(text), Some(pattern)) => match pattern.parse(text) {
                Some(millis) => Ok(millis),
                None => refuse!("Could not parse timestamp: the value does not match `format`"),
            },
            (Value::String(_), None) => refuse!("a timestamp in a string needs `format`"),
            _ => refuse!("{} is not a known type of timestamps", value_name(value)),
        }
    }

    fn schema(&self, old: &Schema) -> Schema {
        Schema {
            optional: old.optional,
            ..self.target.clone()
        }
    }
}

/// `number * times / by`, limited to the range of `i64`.
fn scaled(number: i64, times: i128, by: i128) -> i64 {
    let exact = i128::from(number) * times / by;
    exact.clamp(i64::MIN.into(), i64::MAX.into()) as i64
}

fn timestamp_converter(config: &Config, side: Side) -> Built {
    let lower = |key| text(config, key).to_ascii_lowercase();
    let format = config.get("format").filter(|format| !format.is_empty());
    let timestamps = Timestamps {
        target: match lower("target.type").as_str() {
            "string" if format.is_none() => {
                return Err(Invalid::new(
                    "format",
                    "It is required for string timestamps",
                ));
            }
            "string" => Schema::new(Type::String),
            "unix" => Schema::new(Type::Int64),
            "date" => Logical::Date.schema(),
            "time" => Logical::Time.schema(),
            _ => Logical::Timestamp.schema(),
        },
        pattern: format
            .map(DatePattern::new)
            .transpose()
            .map_err(|reason| Invalid::new("format", reason))?,
        units_per_second: match lower("unix.precision").as_str() {
            "seconds" => 1,
            "microseconds" => 1_000_000,
            "nanoseconds" => 1_000_000_000,
            _ => 1000,
        },
    };

    let name = text(config, "field");
    let fills_defaults = config.flag(REPLACE_NULL.name);
    let mut schemas = SchemaCache::default();
    on_data(side, move |data| {
        if !matches!(data.value, Value::Null) {
            if name.is_empty() {
                data.value = timestamps.convert(data.schema.as_deref(), &data.value)?;
            } else {
                let mut shape = Shape::of(data, fills_defaults)?;
                change_fields(&mut shape, [(&name, &timestamps)], Timestamps::convert)?;
            }
        }

        if let Some(schema) = &mut data.schema {
            let derive = || {
                if name.is_empty() {
                    return Ok(Arc::new(timestamps.schema(schema)));
                }
                if !matches!(schema.kind, Type::Struct(_)) {
                    let found = type_name(&schema.kind);
                    refuse!("Only Struct objects supported, found: {found}");
                }
                retyped(schema, |field| {
                    Ok((field.name == name).then(|| timestamps.schema(&field.schema)))
                })
            };
            *schema = schemas.get(schema, derive)?.clone();
        }

        Ok(())
    })
}
