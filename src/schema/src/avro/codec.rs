//! Serde values in Avro's binary encoding.

use apache_avro::reader::datum::GenericDatumReader;
use apache_avro::types::Value;
use apache_avro::writer::datum::GenericDatumWriter;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::{Error, refuse};
use crate::{Format, Schema};

/// Encodes and decodes serde values with one Avro schema. Types map as in the crate `apache-avro`.
#[derive(Clone, Debug)]
pub struct AvroCodec(apache_avro::Schema);

impl AvroCodec {
    /// Fails if `schema` is not Avro or has an invalid default.
    pub fn new(schema: &Schema) -> Result<AvroCodec, Error> {
        if schema.format() != Format::Avro {
            refuse!("the schema type is {}, not AVRO", schema.format());
        }
        apache_avro::Schema::parse_str(&schema.formatted("resolved")).map(AvroCodec).map_err(Error::new)
    }

    /// The bytes that follow the schema id. Fails if `value` does not fit the schema.
    pub fn encode<T: Serialize>(&self, value: &T) -> Result<Vec<u8>, Error> {
        let writer = GenericDatumWriter::builder(&self.0).build().map_err(Error::new)?;
        let mut bytes = writer.write_ser_to_vec(value).map_err(Error::new)?;
        if self.is_raw() {
            let length = bytes.iter().position(|byte| *byte < 0x80).map_or(0, |last| last + 1);
            bytes.drain(..length);
        }
        Ok(bytes)
    }

    /// Reads what was written with this schema. With a `reader`, its defaults, aliases and promotions apply.
    pub fn decode<T: DeserializeOwned>(
        &self,
        mut payload: &[u8],
        reader: Option<&AvroCodec>,
    ) -> Result<T, Error> {
        let mut read = || {
            if self.is_raw() {
                return apache_avro::from_value(&Value::Bytes(payload.to_vec()));
            }
            let Some(AvroCodec(reader)) = reader else {
                return GenericDatumReader::builder(&self.0).build()?.read_deser(&mut payload);
            };
            // The library resolves only generic values, and maps those to serde differently than bytes.
            let value = GenericDatumReader::builder(&self.0)
                .reader_schema(reader)
                .build()?
                .read_value(&mut payload)?;
            let resolved = GenericDatumWriter::builder(reader).build()?.write_value_to_vec(value)?;
            GenericDatumReader::builder(reader).build()?.read_deser(&mut resolved.as_slice())
        };
        read().map_err(Error::new)
    }

    /// Confluent's serialisers write top-level bytes without their length.
    fn is_raw(&self) -> bool {
        matches!(self.0, apache_avro::Schema::Bytes)
    }
}
