//! The Parquet schema of a Connect schema. Lists and maps have the standard three levels.

use std::sync::Arc;

use milena_connect_api::{DATE, DECIMAL, Schema, TIME, TIMESTAMP, Type};
use milena_text::logical::is_utc;
use parquet::basic::{LogicalType, Repetition, TimeUnit, Type as Physical};
use parquet::errors::{ParquetError, Result};
use parquet::schema::types::{Type as Node, TypePtr};

/// The precision of a decimal whose schema names none. It is the most that Spark and Trino read.
const DEFAULT_PRECISION: i32 = 38;

/// Which dates and timestamps get their type in Parquet. The others are plain numbers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Times {
    /// As in the Java sinks.
    OfConnect,
    /// Also those of Debezium and Avro.
    All,
}

/// The root of the schema for the struct `schema`.
pub fn message(schema: &Schema, times: Times) -> Result<TypePtr> {
    let name = schema.name.as_deref().unwrap_or("record");
    let root = Node::group_type_builder(name).with_fields(members(name, schema, times)?);
    root.build().map(Arc::new)
}

/// The precision and the scale, if `schema` is a decimal that Parquet can describe.
pub fn decimal(schema: &Schema) -> Option<(i32, i32)> {
    if schema.name.as_deref() != Some(DECIMAL) {
        return None;
    }

    let number = |name| schema.parameter(name)?.parse().ok();
    let precision = number("connect.decimal.precision").unwrap_or(DEFAULT_PRECISION);
    Some((precision, number("scale")?))
}

fn members(name: &str, schema: &Schema, times: Times) -> Result<Vec<TypePtr>> {
    let fields = schema.fields();
    if fields.is_empty() {
        return Err(ParquetError::General(format!(
            "the struct `{name}` has no fields"
        )));
    }
    fields
        .iter()
        .map(|field| node(&field.name, &field.schema, times))
        .collect()
}

fn node(name: &str, schema: &Schema, times: Times) -> Result<TypePtr> {
    let repetition = if schema.optional {
        Repetition::OPTIONAL
    } else {
        Repetition::REQUIRED
    };
    let primitive = |physical, logical| {
        Node::primitive_type_builder(name, physical)
            .with_repetition(repetition)
            .with_logical_type(logical)
    };
    let int32 = |logical| primitive(Physical::INT32, Some(logical)).build();

    let built = match (&schema.kind, schema.name.as_deref()) {
        (Type::Int8, _) => int32(LogicalType::integer(8, true)),
        (Type::Int16, _) => int32(LogicalType::integer(16, true)),
        (Type::Int32, Some(DATE)) => int32(LogicalType::Date),
        (Type::Int32, Some(TIME)) => int32(LogicalType::time(true, TimeUnit::MILLIS)),
        (Type::Int32, _) if times == Times::All && schema.is_date() => int32(LogicalType::Date),
        (Type::Int32, _) => primitive(Physical::INT32, None).build(),
        (Type::Int64, Some(name))
            if (times == Times::All || name == TIMESTAMP)
                && let Some(units) = schema.timestamp_units() =>
        {
            let unit = match units {
                1000 => TimeUnit::MILLIS,
                1_000_000 => TimeUnit::MICROS,
                _ => TimeUnit::NANOS,
            };
            let logical = LogicalType::timestamp(is_utc(name), unit);
            primitive(Physical::INT64, Some(logical)).build()
        }
        (Type::Int64, _) => primitive(Physical::INT64, None).build(),
        (Type::Float32, _) => primitive(Physical::FLOAT, None).build(),
        (Type::Float64, _) => primitive(Physical::DOUBLE, None).build(),
        (Type::Boolean, _) => primitive(Physical::BOOLEAN, None).build(),
        (Type::String, _) => primitive(Physical::BYTE_ARRAY, Some(LogicalType::String)).build(),
        (Type::Bytes, _) => match decimal(schema) {
            Some((precision, scale)) => {
                let logical = LogicalType::decimal(scale, precision);
                primitive(Physical::BYTE_ARRAY, Some(logical))
                    .with_precision(precision)
                    .with_scale(scale)
                    .build()
            }
            None => primitive(Physical::BYTE_ARRAY, None).build(),
        },
        (Type::Struct(_), _) => {
            return group(name, repetition, None, members(name, schema, times)?);
        }
        (Type::Array(items), _) => {
            let list = group(
                "list",
                Repetition::REPEATED,
                None,
                vec![node("element", items, times)?],
            )?;
            return group(name, repetition, Some(LogicalType::List), vec![list]);
        }
        (Type::Map(keys, values), _) => {
            let pair = vec![
                node("key", &required(keys), times)?,
                node("value", values, times)?,
            ];
            let entries = group("key_value", Repetition::REPEATED, None, pair)?;
            return group(name, repetition, Some(LogicalType::Map), vec![entries]);
        }
    };
    built.map(Arc::new)
}

/// The keys of a map cannot be null in Parquet.
fn required(keys: &Schema) -> Schema {
    Schema {
        optional: false,
        ..keys.clone()
    }
}

fn group(
    name: &str,
    repetition: Repetition,
    logical: Option<LogicalType>,
    fields: Vec<TypePtr>,
) -> Result<TypePtr> {
    Node::group_type_builder(name)
        .with_repetition(repetition)
        .with_logical_type(logical)
        .with_fields(fields)
        .build()
        .map(Arc::new)
}
