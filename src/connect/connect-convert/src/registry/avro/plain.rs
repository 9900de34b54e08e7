//! Avro without a registry.

use milena_connect_api::{Config, Error, Result, Schema, Value};
use milena_schema::Format;

use super::describe::describe;
use super::write::AvroWriter;

/// Values of one schema in Avro's binary encoding, for connectors that write Avro themselves.
pub struct PlainAvro {
    text: String,
    writer: AvroWriter,
}

impl PlainAvro {
    /// Maps `schema` as the `AvroConverter` does with the keys in `config`. Fails with
    /// `Error::Data` if Avro cannot express it.
    pub fn new(schema: Option<&Schema>, config: &Config) -> Result<PlainAvro> {
        let (text, _) = describe(schema, config)?;
        let parsed = milena_schema::Schema::parse(Format::Avro, &text, &[])
            .map_err(|error| Error::Data(format!("the schema is not valid in Avro: {error}")))?;
        let writer = AvroWriter::new(&parsed, config)?;
        Ok(PlainAvro { text, writer })
    }

    /// The Avro schema as JSON.
    pub fn schema_text(&self) -> &str {
        &self.text
    }

    /// Appends `value`, whose schema is the one that `new` got.
    pub fn write(&self, schema: Option<&Schema>, value: &Value, out: &mut Vec<u8>) -> Result<()> {
        self.writer.datum(schema, value, out)
    }
}
