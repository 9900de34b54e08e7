//! Avro, JSON Schema and Protobuf schemas: parse, print, compare; records to and from JSON. Pure.
//!
//! The stored text and the compatibility rules are those of Confluent's Schema Registry.
//!
//! ```
//! use milena_schema::{Format, Level, Policy, Schema};
//!
//! let old = Schema::parse(Format::Avro, r#"{"type": "int"}"#, &[])?;
//! let new = Schema::parse(Format::Avro, r#""long""#, &[])?;
//! assert_eq!(old.text(), r#""int""#);
//! let versions = [(1, old)];
//! assert!(new.check(Level::Backward, Policy::Strict, &versions).is_empty());
//! assert_eq!(new.check(Level::Full, Policy::Strict, &versions)[0].kind, "TYPE_MISMATCH");
//! # Ok::<(), milena_schema::Error>(())
//! ```

pub mod avro;
mod comparison;
mod decoded;
mod document;
mod error;
mod id;
mod incompatibility;
mod json;
pub mod protobuf;
mod schema;
mod settings;
#[cfg(test)]
mod tests;
pub mod varint;

#[cfg(feature = "avro-serde")]
pub use avro::AvroCodec;
pub use decoded::{Decoded, Form};
pub use error::Error;
pub use id::SchemaId;
pub use incompatibility::{Direction, Incompatibility};
pub use schema::{Dependency, Schema};
pub use settings::{Format, Level, Policy};

/// The longest text of one schema, as given and as stored.
pub const MAX_TEXT_BYTES: usize = 1 << 20;
/// The longest text of a schema and all its dependencies together.
pub const MAX_TOTAL_BYTES: usize = 16 << 20;
/// The most schemas that one schema may depend on, directly or not.
pub const MAX_DEPENDENCIES: usize = 1000;
/// The deepest nesting of a schema in JSON and of a decoded record.
pub const MAX_DEPTH: usize = 200;
/// The longest full name of a type, and the longest `$id`.
pub const MAX_NAME_BYTES: usize = 1024;
/// The longest JSON text that one record is decoded to.
pub const MAX_DECODED_BYTES: usize = 64 << 20;
