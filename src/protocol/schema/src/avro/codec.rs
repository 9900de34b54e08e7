//! Serde values in Avro's binary encoding.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use apache_avro::reader::datum::GenericDatumReader;
use apache_avro::writer::datum::GenericDatumWriter;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::input::Input;
use super::model::{Avro, Kind};
use super::output::put_bytes;
use crate::Schema;
use crate::error::{Error, refuse};

/// Encodes and decodes serde values with one Avro schema.
///
/// Types map as in the crate `apache-avro`: a struct that is read has the name of its record, `int`
/// is `i32`, `long` is `i64`, and a union with `null` is an `Option`. Values are read to a depth of
/// 32 levels.
#[derive(Clone)]
pub struct AvroCodec {
    model: Arc<Avro>,
    /// An error if a default is invalid. The records can still be read with another schema.
    library: Result<apache_avro::Schema, Error>,
}

impl fmt::Debug for AvroCodec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("AvroCodec")
            .field(&self.model.name())
            .finish()
    }
}

impl AvroCodec {
    /// Fails if `schema` is not Avro.
    pub fn new(schema: &Schema) -> Result<AvroCodec, Error> {
        let Some(model) = schema.avro() else {
            refuse!("the schema type is {}, not AVRO", schema.format())
        };

        let library = apache_avro::Schema::parse_str(&schema.formatted("resolved"));
        Ok(AvroCodec {
            model,
            library: library.map_err(Error::new),
        })
    }

    /// The bytes that follow the schema id. Fails if `value` does not fit the schema.
    pub fn encode<T: Serialize>(&self, value: &T) -> Result<Vec<u8>, Error> {
        let writer = GenericDatumWriter::builder(self.library()?)
            .build()
            .map_err(Error::new)?;
        let bytes = writer.write_ser_to_vec(value).map_err(Error::new)?;
        Ok(if self.is_raw() {
            Input(&bytes).bytes()?.to_vec()
        } else {
            bytes
        })
    }

    /// Reads what was written with this schema. With a `reader`, its defaults, aliases and
    /// promotions apply.
    pub fn decode<T: DeserializeOwned>(
        &self,
        payload: &[u8],
        reader: Option<&AvroCodec>,
    ) -> Result<T, Error> {
        let mut bytes = Cow::Borrowed(payload);
        if self.is_raw() {
            bytes = Cow::Owned(Vec::new());
            put_bytes(payload, bytes.to_mut());
        }

        if let Some(reader) = reader {
            bytes = Cow::Owned(self.model.resolve(&bytes, &reader.model)?);
        }

        let schema = reader.unwrap_or(self).library()?;
        let reader = GenericDatumReader::builder(schema)
            .build()
            .map_err(Error::new)?;
        reader.read_deser(&mut &*bytes).map_err(Error::new)
    }

    fn library(&self) -> Result<&apache_avro::Schema, Error> {
        self.library.as_ref().map_err(Error::clone)
    }

    /// Confluent's serialisers write top-level bytes without their length.
    fn is_raw(&self) -> bool {
        matches!(self.model.types[self.model.root].kind, Kind::Bytes)
    }
}
