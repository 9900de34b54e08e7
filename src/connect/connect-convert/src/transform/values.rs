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

/// Replaces the values of the named fields, of a struct or of a map, which gets those that it
/// lacks.
fn change_fields<'a, T>(
    shape: &mut Shape,
    named: impl IntoIterator<Item = (&'a String, T)>,
    change: impl Fn(T, Option<&Schema>, &Value) -> Result<Value>,
) -> Result<()> {
    for (name, argument) in named {
        let (schema, value) = match shape {
            Shape::Map(entries) => (None, entry(entries, name)),
            Shape::Struct(schema, values) => match schema.position(name) {
                Some(position) => (
                    Some(&*schema.fields()[position].schema),
                    &mut values[position],
                ),
                None => continue,
            },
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
    let field = |field: &Field| {
        Ok(new_schema(field)?.map_or_else(|| field.clone(), |new| Field::new(&field.name, new)))
    };
    let fields = schema.fields().iter().map(field).collect::<Result<_>>()?;
    Ok(Arc::new(Schema {
        optional: schema.optional,
        ..with_fields(schema, fields)?
    }))
}

pub const CAST: Definition = Definition(
    "org.apache.kafka.connect.transforms.Cast",
    &[
        Key::required(
            "spec",
            KeyType::List,
            "Pairs such as field:int32, or one type for the whole.",
        ),
        REPLACE_NULL,
    ],
    Build::Sided(cast),
);

fn cast(config: &Config, side: Side) -> Built {
    use Type::{Boolean, Float32, Float64, Int8, Int16, Int32, Int64, String};

    let target = |name: &str| {
        let mut targets =
            [Int8, Int16, Int32, Int64, Float32, Float64, Boolean, String].into_iter();
        let found = targets.find(|kind| type_name(kind).eq_ignore_ascii_case(name.trim()));
        found.ok_or_else(|| {
            Invalid::new(
                "spec",
                format!("Invalid type found in casting spec: {name}"),
            )
        })
    };

    let spec = non_empty_list(config, "spec")?;
    let mut schemas = SchemaCache::default();
    if let [whole] = &spec[..]
        && !whole.contains(':')
    {
        let kind = target(whole)?;
        return on_data(side, move |data| cast_whole(data, &kind, &mut schemas));
    }

    let mut casts = BTreeMap::new();
    for pair in &spec {
        let alone = || Invalid::new("spec", "A type for the entire value must be the only entry");
        let (name, kind) = pair.split_once(':').ok_or_else(alone)?;
        casts.insert(name.trim().to_owned(), target(kind)?);
    }

    let fills = config.flag(REPLACE_NULL.name);
    on_data(side, move |data| {
        if data.value == Value::Null {
            return Ok(());
        }

        let mut shape = Shape::of(data, fills)?;
        change_fields(&mut shape, &casts, cast_value)?;

        if let Shape::Struct(schema, _) = shape {
            let new = |field: &Field| {
                casts
                    .get(&field.name)
                    .map(|kind| cast_schema(kind, &field.schema))
                    .transpose()
            };
            *schema = schemas.get(schema, || retyped(schema, new))?.clone();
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
            let named = || Schema {
                kind: kind.clone(),
                default: plain.default.clone(),
                ..Schema::clone(schema)
            };
            Ok(Arc::new(if Logical::of(schema).is_none() {
                named()
            } else {
                plain
            }))
        };
        *schema = schemas.get(schema, derive)?.clone();
    }

    Ok(())
}

fn cast_schema(kind: &Type, schema: &Schema) -> Result<Schema> {
    let default = schema
        .default
        .as_ref()
        .map(|default| cast_value(kind, Some(schema), default))
        .transpose()?;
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

    let logical = schema.and_then(Logical::of);
    primitive_type(value).ok_or_else(impossible)?;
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

pub const MASK_FIELD: Definition = Definition(
    "org.apache.kafka.connect.transforms.MaskField",
    &[
        FIELDS,
        Key::optional(
            "replacement",
            KeyType::String,
            "What replaces strings and numbers.",
        ),
        REPLACE_NULL,
    ],
    Build::Sided(mask_field),
);

fn mask_field(config: &Config, side: Side) -> Built {
    let names = non_empty_list(config, "fields")?;
    let fills = config.flag(REPLACE_NULL.name);
    let replacement = config.get("replacement").map(str::to_owned);
    if replacement.as_deref() == Some("") {
        return Err(Invalid::new("replacement", "String must be non-empty"));
    }

    on_data(side, move |data| {
        let named = names.iter().map(|name| (name, replacement.as_deref()));
        change_fields(&mut Shape::of(data, fills)?, named, masked)
    })
}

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
        _ => match (primitive_type(value).ok_or_else(impossible)?, number()?) {
            (kind @ (Type::Float32 | Type::Float64), _) => {
                parsed(&kind, digits).ok_or_else(impossible)?
            }
            (kind, number) => wrapped(&kind, number.truncated()),
        },
    })
}

pub const TIMESTAMP_CONVERTER: Definition = Definition(
    "org.apache.kafka.connect.transforms.TimestampConverter",
    &[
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
    Build::Sided(timestamp_converter),
);

struct Timestamps {
    target: Schema,
    pattern: Option<DatePattern>,
    units_per_second: i128,
}

impl Timestamps {
    fn convert(&self, schema: Option<&Schema>, value: &Value) -> Result<Value> {
        let scaled = |number: i64, times: i128, by: i128| {
            (i128::from(number) * times / by).clamp(i64::MIN.into(), i64::MAX.into()) as i64
        };
        let millis = match (
            schema
                .and_then(Logical::of)
                .and_then(|logical| logical.millis(value)),
            value,
            &self.pattern,
        ) {
            (Some(millis), ..) => millis,
            (_, Value::Int64(units), _) => scaled(*units, 1000, self.units_per_second),
            (_, Value::String(text), Some(pattern)) => match pattern.parse(text) {
                Some(millis) => millis,
                None => refuse!("Could not parse timestamp: the value does not match `format`"),
            },
            (_, Value::String(_), None) => refuse!("a timestamp in a string needs `format`"),
            _ => refuse!("{} is not a known type of timestamps", value_name(value)),
        };
        let time = millis.rem_euclid(DAY_MS);

        match (Logical::of(&self.target), &self.target.kind, &self.pattern) {
            (Some(Logical::Timestamp), ..) => Ok(Value::Int64(millis)),
            // without a schema, only milliseconds keep the meaning for a later transform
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

    fn schema(&self, old: &Schema) -> Schema {
        Schema {
            optional: old.optional,
            ..self.target.clone()
        }
    }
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
    let fills = config.flag(REPLACE_NULL.name);
    let mut schemas = SchemaCache::default();
    on_data(side, move |data| {
        match data.value {
            Value::Null => {}
            _ if name.is_empty() => {
                data.value = timestamps.convert(data.schema.as_deref(), &data.value)?
            }
            _ => change_fields(
                &mut Shape::of(data, fills)?,
                [(&name, &timestamps)],
                Timestamps::convert,
            )?,
        }

        if let Some(schema) = &mut data.schema {
            let derive = || match (name.is_empty(), &schema.kind) {
                (true, _) => Ok(Arc::new(timestamps.schema(schema))),
                (_, Type::Struct(_)) => retyped(schema, |field| {
                    Ok((field.name == name).then(|| timestamps.schema(&field.schema)))
                }),
                (_, kind) => refuse!("Only Struct objects supported, found: {}", type_name(kind)),
            };
            *schema = schemas.get(schema, derive)?.clone();
        }

        Ok(())
    })
}
