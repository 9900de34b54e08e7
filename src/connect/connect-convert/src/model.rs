//! Questions about schemas and values that several converters and transforms ask.

use std::sync::Arc;

use milena_connect_api::{DATE, DECIMAL, Error, Result, Schema, TIME, TIMESTAMP, Type, Value};
pub use milena_text::date::DAY_MS;

/// Returns `Error::Data` with a formatted text.
macro_rules! refuse {
    ($($text:tt)*) => {
        return Err(milena_connect_api::Error::Data(format!($($text)*)))
    };
}
pub(crate) use refuse;

/// The logical types that Connect itself knows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Logical {
    /// A decimal with its scale.
    Decimal(i32),
    Date,
    Time,
    Timestamp,
}

impl Logical {
    pub fn of(schema: &Schema) -> Option<Logical> {
        match (&schema.kind, schema.name.as_deref()?) {
            (Type::Bytes, DECIMAL) => {
                let scale = schema.parameter("scale")?.parse().ok()?;
                Some(Logical::Decimal(scale))
            }
            (Type::Int32, DATE) => Some(Logical::Date),
            (Type::Int32, TIME) => Some(Logical::Time),
            (Type::Int64, TIMESTAMP) => Some(Logical::Timestamp),
            _ => None,
        }
    }

    pub fn schema(self) -> Schema {
        match self {
            Logical::Decimal(scale) => Schema::decimal(scale),
            Logical::Date => Schema::logical(Type::Int32, DATE),
            Logical::Time => Schema::logical(Type::Int32, TIME),
            Logical::Timestamp => Schema::logical(Type::Int64, TIMESTAMP),
        }
    }

    /// A date, time or timestamp as milliseconds since 1970.
    pub fn millis(self, value: &Value) -> Option<i64> {
        match (self, value) {
            (Logical::Date, Value::Int32(days)) => Some(i64::from(*days) * DAY_MS),
            (Logical::Time, Value::Int32(millis)) => Some(i64::from(*millis)),
            (Logical::Timestamp, Value::Int64(millis)) => Some(*millis),
            _ => None,
        }
    }
}

pub fn type_name(kind: &Type) -> &'static str {
    match kind {
        Type::Int8 => "int8",
        Type::Int16 => "int16",
        Type::Int32 => "int32",
        Type::Int64 => "int64",
        Type::Float32 => "float32",
        Type::Float64 => "float64",
        Type::Boolean => "boolean",
        Type::String => "string",
        Type::Bytes => "bytes",
        Type::Array(_) => "array",
        Type::Map(..) => "map",
        Type::Struct(_) => "struct",
    }
}

/// The type of a value that is neither null nor a container.
pub fn primitive_type(value: &Value) -> Option<Type> {
    Some(match value {
        Value::Int8(_) => Type::Int8,
        Value::Int16(_) => Type::Int16,
        Value::Int32(_) => Type::Int32,
        Value::Int64(_) => Type::Int64,
        Value::Float32(_) => Type::Float32,
        Value::Float64(_) => Type::Float64,
        Value::Boolean(_) => Type::Boolean,
        Value::String(_) => Type::String,
        Value::Bytes(_) => Type::Bytes,
        _ => return None,
    })
}

/// The type of a value for messages, which never show the value itself.
pub fn value_name(value: &Value) -> &'static str {
    match value {
        Value::Array(_) => "array",
        Value::Map(_) => "map",
        Value::Struct(_) => "struct",
        _ => primitive_type(value).map_or("null", |kind| type_name(&kind)),
    }
}

pub fn mismatch(kind: &Type, value: &Value) -> Error {
    Error::Data(match value {
        Value::Null => format!("a required {} without a default is null", type_name(kind)),
        _ => format!(
            "the schema says {}, but the value is {}",
            type_name(kind),
            value_name(value)
        ),
    })
}

/// Adds the field's name to the error of its value.
pub fn in_field(name: &str, error: Error) -> Error {
    match error {
        Error::Data(text) => Error::Data(format!("field `{name}`: {text}")),
        other => other,
    }
}

pub fn integer(value: &Value) -> Option<i64> {
    match *value {
        Value::Int8(number) => Some(number.into()),
        Value::Int16(number) => Some(number.into()),
        Value::Int32(number) => Some(number.into()),
        Value::Int64(number) => Some(number),
        _ => None,
    }
}

/// `number` as a value of an integer type, if it fits.
pub fn integer_as(kind: &Type, number: i64) -> Result<Value> {
    let value = match kind {
        Type::Int8 => number.try_into().ok().map(Value::Int8),
        Type::Int16 => number.try_into().ok().map(Value::Int16),
        Type::Int32 => number.try_into().ok().map(Value::Int32),
        Type::Int64 => Some(Value::Int64(number)),
        _ => None,
    };
    value.ok_or_else(|| Error::Data(format!("the number does not fit into {}", type_name(kind))))
}

/// `value`, or the schema's default in place of null.
pub fn or_default<'a>(schema: &'a Schema, value: &'a Value) -> &'a Value {
    match (value, &schema.default) {
        (Value::Null, Some(default)) => default,
        _ => value,
    }
}

pub fn required(kind: Type) -> Arc<Schema> {
    Arc::new(Schema::new(kind))
}

pub fn optional(kind: Type) -> Arc<Schema> {
    Arc::new(Schema::new(kind).or_null())
}

pub fn item_schema(schema: Option<&Schema>) -> Option<&Schema> {
    if let Type::Array(items) = &schema?.kind {
        Some(items)
    } else {
        None
    }
}

pub fn entry_schemas(schema: Option<&Schema>) -> (Option<&Schema>, Option<&Schema>) {
    match schema.map(|schema| &schema.kind) {
        Some(Type::Map(keys, values)) => (Some(keys), Some(values)),
        _ => (None, None),
    }
}

/// A struct type. Fails if two fields have the same name.
pub fn structure(fields: Vec<milena_connect_api::Field>) -> Result<Type> {
    let mut names = std::collections::BTreeSet::new();
    for field in &fields {
        if !names.insert(field.name.as_str()) {
            refuse!(
                "the struct would have two fields with the name `{}`",
                field.name
            );
        }
    }

    Ok(Type::Struct(fields))
}

/// Limits the memory of what a few bytes of input can stand for, such as defaults and repeated
/// types.
#[derive(Default)]
pub struct Budget(usize);

impl Budget {
    const BYTES_MAX: usize = 256 << 20;

    pub fn spend(&mut self, bytes: usize) -> Result<()> {
        self.0 = self.0.saturating_add(bytes);
        if self.0 > Budget::BYTES_MAX {
            refuse!(
                "the record would take more than {} MiB of memory",
                Budget::BYTES_MAX >> 20
            );
        }
        Ok(())
    }
}
