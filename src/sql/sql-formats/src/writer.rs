//! Writes columns as a key or value.

use std::sync::Arc;

use bytes::Bytes;
use milena_schema::avro::Avro;
use milena_schema::{Schema, SchemaId};
use milena_sql_core::{SqlType, Value};
use prost_reflect::MessageDescriptor;

use crate::error::{Result, refuse};
use crate::json_read::Parsed;
use crate::json_write::{Times, to_json};
use crate::{Format, Part, avro, message, plain, protobuf};

#[derive(Clone, Debug)]
enum Model {
    Plain,
    Avro(Arc<Avro>),
    Protobuf(MessageDescriptor),
}

/// Writes all columns of a key or value.
#[derive(Clone, Debug)]
pub struct Writer {
    part: Part,
    ty: SqlType,
    model: Model,
    /// The schema id and the message indexes.
    prefix: Vec<u8>,
}

impl Writer {
    /// `registered` is the schema that it writes with, if the format uses the registry.
    pub fn new(part: &Part, registered: Option<(i32, Schema)>) -> Result<Writer> {
        let mut prefix = registered
            .as_ref()
            .map_or(Vec::new(), |(id, _)| SchemaId::Id(*id).frame(&[]));
        let schema = match registered {
            Some((_, schema)) => Some(schema),
            None => part.schema("")?,
        };

        let model = match (part.encoding.format, &schema) {
            (Format::Avro, Some(schema)) => match schema.avro() {
                Some(avro) => Model::Avro(avro),
                None => refuse!("The schema has the type {}, not AVRO.", schema.format()),
            },
            (Format::Protobuf | Format::ProtobufNoSr, Some(schema)) => {
                let (descriptor, indexes) = message(schema, part.encoding.schema_name.as_deref())?;
                // PROTOBUF_NOSR has neither a schema id nor message indexes.
                if !prefix.is_empty() {
                    prefix.extend(indexes);
                }
                Model::Protobuf(descriptor)
            }
            _ => Model::Plain,
        };

        Ok(Writer {
            part: part.clone(),
            ty: part.ty(),
            model,
            prefix,
        })
    }

    /// `values` has one value for each column. `None`: there is no column, or a single bare one is
    /// NULL.
    pub fn write(&self, values: &[Value]) -> Parsed<Option<Bytes>> {
        let whole = match values {
            [] => return Ok(None),
            [Value::Null] if self.part.is_key || self.part.is_bare() => return Ok(None),
            [only] if self.part.is_bare() => only.clone(),
            _ => Value::structure(values.iter().cloned()),
        };

        let mut out = self.prefix.clone();
        match (&self.model, self.part.encoding.format) {
            (Model::Avro(schema), _) => avro::encode(schema, &whole, &self.ty, &mut out)?,
            (Model::Protobuf(message), _) => {
                protobuf::encode(message, &self.part.fields, values, &mut out)?
            }
            (_, Format::Kafka) => out = plain::write_kafka(&whole),
            (_, Format::Delimited) => {
                out = plain::join(values, self.part.encoding.delimiter).into_bytes()
            }
            _ => out.extend_from_slice(to_json(&whole, &self.ty, Times::Numbers).as_bytes()),
        }

        Ok(Some(out.into()))
    }
}
