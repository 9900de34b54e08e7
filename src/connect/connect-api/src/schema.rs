//! Schemas of Connect's data model. They do not depend on a serialisation format.

use std::sync::Arc;

use milena_text::date::TimeType;
use milena_text::logical::Logical;

use crate::Value;

/// Bytes: an unscaled big-endian integer in two's complement. The parameter `scale` counts the
/// decimal places.
pub const DECIMAL: &str = "org.apache.kafka.connect.data.Decimal";
/// Int32: days since 1970-01-01.
pub const DATE: &str = "org.apache.kafka.connect.data.Date";
/// Int32: milliseconds since midnight.
pub const TIME: &str = "org.apache.kafka.connect.data.Time";
/// Int64: milliseconds since 1970-01-01T00:00Z.
pub const TIMESTAMP: &str = "org.apache.kafka.connect.data.Timestamp";

/// The physical type of a value.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs, reason = "the names of the primitive types say it all")]
pub enum Type {
    Int8,
    Int16,
    Int32,
    Int64,
    Float32,
    Float64,
    Boolean,
    String,
    Bytes,
    /// The schema of the items.
    Array(Arc<Schema>),
    /// The schemas of keys and values.
    Map(Arc<Schema>, Arc<Schema>),
    Struct(Vec<Field>),
}

/// A field of a struct.
#[derive(Clone, PartialEq, Debug)]
pub struct Field {
    /// Unique within the struct.
    pub name: String,
    /// The schema of its values.
    pub schema: Arc<Schema>,
}

impl Field {
    /// A field with this name and schema.
    pub fn new(name: impl Into<String>, schema: impl Into<Arc<Schema>>) -> Field {
        Field {
            name: name.into(),
            schema: schema.into(),
        }
    }
}

/// The type of a value and what is known about it. Records of one shape should share one
/// `Arc<Schema>`: converters and transforms find their cached results by its address first.
#[derive(Clone, PartialEq, Debug)]
pub struct Schema {
    /// The physical type.
    pub kind: Type,
    /// Whether the value may be null.
    pub optional: bool,
    /// The value of a missing field.
    pub default: Option<Value>,
    /// The name of a struct or of a logical type such as [`DECIMAL`].
    pub name: Option<String>,
    /// The version of the named type.
    pub version: Option<i32>,
    /// A description for people.
    pub doc: Option<String>,
    /// Further facts, in the order in which they are serialised.
    pub parameters: Vec<(String, String)>,
}

impl Schema {
    /// A required, unnamed schema.
    pub fn new(kind: Type) -> Schema {
        Schema {
            kind,
            optional: false,
            default: None,
            name: None,
            version: None,
            doc: None,
            parameters: Vec::new(),
        }
    }

    /// Version 1 of the logical type `name`.
    pub fn logical(kind: Type, name: &str) -> Schema {
        Schema {
            version: Some(1),
            ..Schema::new(kind).named(name)
        }
    }

    /// A [`DECIMAL`] with `scale` decimal places.
    pub fn decimal(scale: i32) -> Schema {
        Schema::logical(Type::Bytes, DECIMAL).with_parameter("scale", scale.to_string())
    }

    /// Allows null.
    pub fn or_null(self) -> Schema {
        Schema {
            optional: true,
            ..self
        }
    }

    /// Sets the name.
    pub fn named(self, name: impl Into<String>) -> Schema {
        Schema {
            name: Some(name.into()),
            ..self
        }
    }

    /// Adds a parameter.
    pub fn with_parameter(mut self, name: impl Into<String>, value: impl Into<String>) -> Schema {
        self.parameters.push((name.into(), value.into()));
        self
    }

    /// The value of a parameter.
    pub fn parameter(&self, name: &str) -> Option<&str> {
        self.parameters
            .iter()
            .find(|(key, _)| key == name)
            .map(|(_, value)| value.as_str())
    }

    /// The fields of a struct; empty for other types.
    pub fn fields(&self) -> &[Field] {
        match &self.kind {
            Type::Struct(fields) => fields,
            _ => &[],
        }
    }

    /// Whether this is the schema of a change event of Debezium: by its name, or without a name by
    /// its whole shape. Single fields prove nothing, since audit tables have `op` and `after` too.
    pub fn is_envelope(&self) -> bool {
        if let Some(name) = &self.name {
            return name.ends_with(".Envelope");
        }

        let kind = |name| Some(&self.fields()[self.position(name)?].schema.kind);
        let is_struct = |name| matches!(kind(name), Some(Type::Struct(_)));
        kind("op") == Some(&Type::String)
            && ["before", "after", "source"].into_iter().all(is_struct)
    }

    /// How many units of a timestamp make a second. `None` for other types.
    pub fn timestamp_units(&self) -> Option<i64> {
        self.time_type()
            .filter(|time| !time.is_time_of_day)?
            .units_per_second()
    }

    /// How many units of a time of day make a second. `None` for other types.
    pub fn time_units(&self) -> Option<i64> {
        self.time_type()
            .filter(|time| time.is_time_of_day)?
            .units_per_second()
    }

    fn time_type(&self) -> Option<TimeType> {
        Logical::named(self.name.as_deref()?)?.time_type()
    }

    /// The name to serialise. Confluent's converter gives a plain number for a time of Avro that
    /// Connect has no type for. Here a name such as `avro:time-micros` keeps its unit inside a task.
    pub fn written_name(&self) -> Option<&str> {
        self.name
            .as_deref()
            .filter(|name| !name.starts_with("avro:"))
    }

    /// Whether the values count days since 1970, as the dates of Connect and Debezium do.
    pub fn is_date(&self) -> bool {
        self.time_type() == Some(TimeType::DATE)
    }

    /// The position of a field in [`Value::Struct`].
    pub fn position(&self, name: &str) -> Option<usize> {
        self.fields().iter().position(|field| field.name == name)
    }
}
