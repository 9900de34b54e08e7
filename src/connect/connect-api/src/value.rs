//! Values of Connect's data model.

use std::sync::Arc;

use bytes::Bytes;

use crate::Schema;

/// A value. One of a logical type, such as a date, is held as its physical type.
#[derive(Clone, PartialEq, Debug, Default)]
#[allow(missing_docs, reason = "the names of the primitive types say it all")]
pub enum Value {
    #[default]
    Null,
    Int8(i8),
    Int16(i16),
    Int32(i32),
    Int64(i64),
    Float32(f32),
    Float64(f64),
    Boolean(bool),
    String(String),
    Bytes(Bytes),
    Array(Vec<Value>),
    /// Keys and values in their order. A JSON object without a schema is a map with string keys.
    Map(Vec<(Value, Value)>),
    /// One value for each field of the schema, in its order. A struct always has a schema.
    Struct(Vec<Value>),
}

/// The key or value of a record or header. The default is null without a schema.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Data {
    /// `None` for schemaless data.
    pub schema: Option<Arc<Schema>>,
    /// The value, which fits the schema.
    pub value: Value,
}

impl Data {
    /// A value with its schema.
    pub fn new(schema: &Arc<Schema>, value: Value) -> Data {
        Data {
            schema: Some(schema.clone()),
            value,
        }
    }

    /// A value without a schema.
    pub fn schemaless(value: Value) -> Data {
        Data {
            schema: None,
            value,
        }
    }
}
