//! A client of a Schema Registry, Milena's or Confluent's, and serialisers for serde types. It
//! needs the cargo feature `registry`; `registry-client` gives the client without the serialisers.
//!
//! ```no_run
//! # #[cfg(feature = "registry")]
//! use milena_client::registry::{Deserializer, Format, Registry, SchemaSource, Serializer};
//!
//! #[derive(serde::Serialize, serde::Deserialize)]
//! struct Order {
//!     id: i64,
//! }
//!
//! # #[cfg(feature = "registry")]
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let registry = Registry::new(&milena_host::current(), "http://localhost:8081".parse()?);
//! let schema = r#"{
//!     "type": "record",
//!     "name": "Order",
//!     "fields": [{"name": "id", "type": "long"}]
//! }"#;
//! let source = SchemaSource::new(Format::Avro, schema);
//! let serializer = Serializer::register(&registry, "orders-value", &source).await?;
//! let value = serializer.serialize(&Order { id: 7 })?; // the value of a `ProducerRecord`
//!
//! let order: Order = Deserializer::new(&registry).deserialize(&value).await?;
//! # Ok(())
//! # }
//! ```

mod cache;
mod error;
mod part;
mod rest;
#[cfg(feature = "registry")]
mod serializer;

pub use error::RegistryError;
pub use milena_http::{HttpError, InvalidUrl, Url};
pub use milena_schema::{Format, Level, Policy, Schema, SchemaId};
pub use part::RecordPart;
pub use rest::{Reference, Registry, SchemaSource, SubjectVersion, Version};
#[cfg(feature = "registry")]
pub use serializer::{Deserializer, Serializer};
