//! Connect's converters, transforms and predicates, under their Java class names.
//!
//! A [`Converter`] turns keys or values into bytes and back, a [`HeaderConverter`] does so for
//! headers, and [`Transforms`] is the chain of one connector. [`classes`] lists all of them with
//! their configuration keys.

mod cache;
mod catalogue;
mod class;
mod converter;
mod effect;
mod java;
mod json;
mod model;
mod nulls;
mod registry;
mod transform;

pub use bytes::Bytes;
pub use cache::{SchemaCache, value_weight, weight as schema_weight};
pub use catalogue::{classes, find_class};
pub use class::{Class, Role};
pub use converter::{Converter, DEFAULT_HEADER_CONVERTER, HeaderConverter};
pub use effect::{Effect, effect};
pub use java::{plain_text, to_java_string};
pub use json::PlainJson;
pub use milena_connect_api::{
    Config, Data, Error, Key, Origin, Problem, Record, Result, Schema, Value,
};
pub use milena_runtime::Runtime;
pub use nulls::KeptNulls;
pub use registry::AvroDecoder;
pub use registry::PlainAvro;
pub use transform::{TransformError, Transforms};

/// The deepest nesting of a value or schema that is parsed.
pub const MAX_DEPTH: usize = 200;
