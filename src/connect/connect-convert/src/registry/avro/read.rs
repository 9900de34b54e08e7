//! Reads the records of one Avro schema.

use std::sync::Arc;

use bytes::Bytes;
use milena_connect_api::{Config, Data, Result, Schema, Value};
use milena_schema::avro::Kind;

use super::decode::decode;
use super::interpret::interpret;
use super::types::Types;
use crate::cache::weight;
use crate::registry::Reader;

pub struct AvroReader {
    types: Types,
    schema: Option<Arc<Schema>>,
}

impl AvroReader {
    /// `version` is that of the schema in its subject.
    pub fn new(
        schema: &milena_schema::Schema,
        version: Option<i32>,
        config: &Config,
    ) -> Result<AvroReader> {
        let types = Types::new(schema)?;
        let is_schemaless = types.mapping(types.avro.root()).is_anything;
        let schema = if is_schemaless {
            None
        } else {
            Some(Arc::new(interpret(&types, version, config)?))
        };
        Ok(AvroReader { types, schema })
    }
}

impl Reader for AvroReader {
    fn weight(&self) -> usize {
        self.schema.as_deref().map_or(0, weight)
    }

    fn read(&mut self, payload: &[u8]) -> Result<Data> {
        let root = self.types.avro.root();
        let value = match self.types.avro[root].kind {
            // Confluent's serialisers leave out the length.
            Kind::Bytes => Value::Bytes(Bytes::copy_from_slice(payload)),
            _ => decode(&self.types, root, payload)?,
        };

        if value == Value::Null {
            return Ok(Data::default());
        }
        Ok(Data {
            schema: self.schema.clone(),
            value,
        })
    }
}
