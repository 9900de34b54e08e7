//! Avro without a registry, for connectors that have a schema of their own.

use std::sync::Arc;

use milena_connect_api::{Config, Result, Schema, Value};
use milena_schema::Format;

use super::decode::decode;
use super::interpret::interpret;
use super::types::Types;
use crate::registry::keys::keys;

/// Reads values of one Avro schema as `AvroConverter` does with its defaults.
pub struct AvroDecoder {
    types: Types,
    schema: Arc<Schema>,
}

impl AvroDecoder {
    /// Fails with `Error::Data` if `schema` is not Avro, or has no counterpart in Connect.
    pub fn new(schema: &milena_schema::Schema) -> Result<AvroDecoder> {
        let types = Types::new(schema)?;
        let defaults = Config::default().with_defaults(&keys(Format::Avro));
        let schema = Arc::new(interpret(&types, None, &defaults)?);
        Ok(AvroDecoder { types, schema })
    }

    /// Connect's schema of the values.
    pub fn schema(&self) -> &Arc<Schema> {
        &self.schema
    }

    /// One value in Avro's binary encoding. Fails with `Error::Data` if it is malformed.
    pub fn decode(&self, bytes: &[u8]) -> Result<Value> {
        decode(&self.types, self.types.avro.root(), bytes)
    }
}
