//! The column types of Postgres, and the schemas and values that Debezium gives them. Pure.

mod defaults;
mod geometry;
mod number;
mod resolve;
#[cfg(test)]
mod tests;
mod text;
mod time;

use std::sync::Arc;

use milena_connect_api::{Schema, Type, Value};
use milena_connect_changes::decimal::{numeric, numeric_schema};
pub use milena_connect_changes::forms::{Binary, Decimals, Unit};

pub use geometry::Shape;
pub use resolve::{TypeInfo, Types};
pub use text::from_hex;

/// The settings that decide on the form of values.
#[derive(Clone, Debug)]
pub struct Modes {
    pub decimals: Decimals,
    pub binary: Binary,
    pub money_places: i32,
    /// The decimal places of money in the server's locale.
    pub server_money_places: i32,
    /// `None` chooses by the precision of the column.
    pub time: Option<Unit>,
    pub timestamp: Option<Unit>,
    pub is_interval_text: bool,
    pub is_hstore_map: bool,
    pub includes_unknown: bool,
    pub placeholder: Vec<u8>,
}

/// The type of a column.
#[derive(Clone, PartialEq, Debug)]
pub enum Kind {
    Boolean,
    Int16,
    Int32,
    Int64,
    Float32,
    Float64,
    /// With the name of its logical type, if it has one.
    Text(Option<&'static str>),
    Enum(Vec<String>),
    /// With its precision and scale, if they are fixed.
    Numeric(Option<(i32, i32)>),
    Money,
    Bytea,
    /// Its text is passed on as binary.
    Unknown,
    Bits(i32),
    Date(Unit),
    Time(Unit),
    Timestamp(Unit),
    ZonedTime,
    /// With its decimal places.
    ZonedTimestamp(usize),
    Interval,
    Hstore,
    Shape(Shape),
    /// Of pgvector, with the kind of its items.
    Vector(Box<Kind>),
    Array {
        items: Box<Kind>,
        has_nulls: bool,
    },
}

impl Kind {
    /// The schema of a required field.
    pub fn schema(&self, modes: &Modes) -> Schema {
        match self {
            Kind::Boolean => Schema::new(Type::Boolean),
            Kind::Int16 => Schema::new(Type::Int16),
            Kind::Int32 => Schema::new(Type::Int32),
            Kind::Int64 => Schema::new(Type::Int64),
            Kind::Float32 => Schema::new(Type::Float32),
            Kind::Float64 => Schema::new(Type::Float64),
            Kind::Text(None) => Schema::new(Type::String),
            Kind::Text(Some(name)) => Schema::logical(Type::String, name),
            Kind::Enum(labels) => Schema::logical(Type::String, "io.debezium.data.Enum")
                .with_parameter("allowed", labels.join(",")),
            Kind::Numeric(size) => numeric_schema(*size, modes.decimals),
            Kind::Money if modes.decimals == Decimals::Precise => {
                Schema::decimal(modes.money_places)
            }
            Kind::Money => numeric_schema(None, modes.decimals),
            Kind::Bytea | Kind::Unknown => modes.binary.schema(),
            Kind::Bits(length) => Schema::logical(Type::Bytes, "io.debezium.data.Bits")
                .with_parameter("length", length.to_string()),
            Kind::Date(unit) => unit.date_schema(),
            Kind::Time(unit) => unit.time_schema(),
            Kind::Timestamp(unit) => unit.timestamp_schema(),
            Kind::ZonedTime => Schema::logical(Type::String, "io.debezium.time.ZonedTime"),
            Kind::ZonedTimestamp(_) => {
                Schema::logical(Type::String, "io.debezium.time.ZonedTimestamp")
            }
            Kind::Interval if modes.is_interval_text => {
                Schema::logical(Type::String, "io.debezium.time.Interval")
            }
            Kind::Interval => Schema::logical(Type::Int64, "io.debezium.time.MicroDuration"),
            Kind::Hstore if modes.is_hstore_map => Schema::new(Type::Map(
                Arc::new(Schema::new(Type::String)),
                Arc::new(Schema::new(Type::String).or_null()),
            )),
            Kind::Hstore => Schema::logical(Type::String, "io.debezium.data.Json"),
            Kind::Shape(shape) => shape.schema(),
            Kind::Vector(items) => {
                let name = if **items == Kind::Float32 {
                    "io.debezium.data.FloatVector"
                } else {
                    "io.debezium.data.DoubleVector"
                };
                Schema::logical(Type::Array(Arc::new(items.schema(modes))), name)
            }
            Kind::Array { items, has_nulls } => {
                let mut item = items.schema(modes);
                if *has_nulls {
                    item = item.or_null();
                }
                Schema::new(Type::Array(Arc::new(item)))
            }
        }
    }

    /// The value of what Postgres prints, or `None` if the schema cannot hold it.
    pub fn value(&self, text: &str, modes: &Modes) -> Option<Value> {
        Some(match self {
            Kind::Boolean => Value::Boolean(matches!(text, "t" | "true" | "1")),
            Kind::Int16 => Value::Int16(text.parse().ok()?),
            Kind::Int32 => Value::Int32(text.parse().ok()?),
            Kind::Int64 => Value::Int64(text.parse().ok()?),
            Kind::Float32 => Value::Float32(text.parse().ok()?),
            Kind::Float64 => Value::Float64(text.parse().ok()?),
            Kind::Enum(labels) if !labels.iter().any(|label| label == text) => return None,
            Kind::Text(_) | Kind::Enum(_) => Value::String(text.to_owned()),
            Kind::Numeric(size) => numeric(text, size.map(|(_, scale)| scale), modes.decimals)?,
            Kind::Money => number::money(text, modes)?,
            Kind::Bytea => modes.binary.value(from_hex(text.strip_prefix("\\x")?)?),
            Kind::Unknown => modes.binary.value(text.into()),
            Kind::Bits(_) => text::bits(text),
            Kind::Date(unit) => time::date(text, *unit)?,
            Kind::Time(unit) => time::time(text, *unit)?,
            Kind::Timestamp(unit) => time::timestamp(text, *unit)?,
            Kind::ZonedTime => time::zoned_time(text)?,
            Kind::ZonedTimestamp(places) => time::zoned_timestamp(text, *places)?,
            Kind::Interval => time::interval(text, modes.is_interval_text)?,
            Kind::Hstore => text::hstore(text::pairs(text)?, modes.is_hstore_map),
            Kind::Shape(shape) => shape.value(text)?,
            Kind::Vector(items) => Value::Array(
                text.trim_matches(['[', ']'])
                    .split(',')
                    .map(|item| items.value(item, modes))
                    .collect::<Option<_>>()?,
            ),
            Kind::Array { items, has_nulls } => {
                let values = text::items(text)?.into_iter().map(|item| match item {
                    Some(text) => items.value(&text, modes),
                    None if *has_nulls => Some(Value::Null),
                    None => None,
                });
                Value::Array(values.collect::<Option<_>>()?)
            }
        })
    }

    /// The value of an array with null for each item that does not fit, so that the others are kept.
    pub fn value_with_gaps(&self, text: &str, modes: &Modes) -> Option<Value> {
        let Kind::Array {
            items,
            has_nulls: true,
        } = self
        else {
            return None;
        };
        // An enum is widened instead.
        if matches!(**items, Kind::Enum(_)) {
            return None;
        }

        let values = text::items(text)?
            .into_iter()
            .map(|item| items.value(&item?, modes));
        Some(Value::Array(
            values.map(Option::unwrap_or_default).collect(),
        ))
    }

    /// Changes the kind so that it may hold `text`: a new label, or a null in an array. False if
    /// nothing changed.
    pub fn widen(&mut self, text: &str) -> bool {
        match self {
            Kind::Enum(labels) if !labels.iter().any(|label| label == text) => {
                labels.push(text.to_owned());
                true
            }
            Kind::Array { items, has_nulls } => {
                let mut has_changed = false;
                for item in text::items(text).unwrap_or_default() {
                    match item {
                        Some(text) => has_changed |= items.widen(&text),
                        None => {
                            has_changed |= !*has_nulls;
                            *has_nulls = true;
                        }
                    }
                }
                has_changed
            }
            _ => false,
        }
    }
}
