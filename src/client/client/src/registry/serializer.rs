//! Serde values in Confluent's wire format: a schema id, then Avro or JSON.

use std::sync::Arc;

use bytes::Bytes;
use milena_batch::Header;
use milena_schema::AvroCodec;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::cache::Cache;
use super::{Format, RecordPart, Registry, RegistryError, Schema, SchemaId, SchemaSource, Version};

#[derive(Clone, Debug)]
enum Codec {
    Avro(Arc<AvroCodec>),
    Json(Schema),
}

impl Codec {
    fn new(schema: Schema) -> Result<Codec, RegistryError> {
        match schema.format() {
            Format::Avro => {
                let codec = AvroCodec::new(&schema).map_err(RegistryError::schema)?;
                Ok(Codec::Avro(Arc::new(codec)))
            }
            Format::Json => Ok(Codec::Json(schema)),
            Format::Protobuf => Err(RegistryError::schema(
                "serde types need Avro or JSON Schema, not Protobuf",
            )),
        }
    }
}

/// Writes values with one Avro schema or JSON Schema. It calls the registry only when it is
/// created.
///
/// Other clients expect the subject `TOPIC-value` or `TOPIC-key` unless they are configured
/// otherwise.
#[derive(Clone, Debug)]
pub struct Serializer {
    id: i32,
    codec: Codec,
}

impl Serializer {
    /// Registers `source` under `subject` if it is new. Refused with the status 409 if it is
    /// incompatible.
    pub async fn register(
        registry: &Registry,
        subject: &str,
        source: &SchemaSource,
    ) -> Result<Serializer, RegistryError> {
        let codec = Codec::new(registry.parse(subject, source).await?)?;
        let id = registry.register(subject, source).await?;
        Ok(Serializer { id, codec })
    }

    /// Uses a version that is already registered; [`Registry::look_up`] finds that of a given
    /// schema.
    pub async fn of_version(
        registry: &Registry,
        subject: &str,
        version: Version,
    ) -> Result<Serializer, RegistryError> {
        let found = registry.version(subject, version).await?;
        let schema = registry.parse(subject, &found.source).await?;
        Ok(Serializer {
            id: found.id,
            codec: Codec::new(schema)?,
        })
    }

    /// The id that it writes.
    pub fn schema_id(&self) -> i32 {
        self.id
    }

    /// The key or value of a record. Fails with [`RegistryError::Data`] if `value` does not fit the
    /// schema; see [`Schema::check_json`] for the keywords that are not checked.
    pub fn serialize<T: Serialize>(&self, value: &T) -> Result<Bytes, RegistryError> {
        let payload = match &self.codec {
            Codec::Avro(avro) => avro.encode(value).map_err(RegistryError::data)?,
            Codec::Json(schema) => {
                let text = serde_json::to_string(value).map_err(RegistryError::data)?;
                schema.check_json(&text).map_err(RegistryError::data)?;
                text.into_bytes()
            }
        };
        Ok(SchemaId::Id(self.id).frame(&payload).into())
    }
}

/// Reads Avro and JSON Schema records. It fetches each writer's schema once.
///
/// For Avro, a struct needs the name of its record, if necessary by `#[serde(rename)]`; see
/// [`AvroCodec`].
#[derive(Clone)]
pub struct Deserializer {
    registry: Registry,
    writers: Cache<Codec>,
    reader: Option<Codec>,
}

impl Deserializer {
    /// Reads each record as it was written. Fields that some versions lack need `Option` or
    /// `#[serde(default)]`.
    pub fn new(registry: &Registry) -> Deserializer {
        Deserializer {
            registry: registry.clone(),
            writers: Cache::new(&registry.runtime),
            reader: None,
        }
    }

    /// Reads each record with the schema `reader`: Avro is converted to it, and JSON is checked
    /// against it.
    pub fn with_reader(registry: &Registry, reader: Schema) -> Result<Deserializer, RegistryError> {
        Ok(Deserializer {
            reader: Some(Codec::new(reader)?),
            ..Deserializer::new(registry)
        })
    }

    /// Reads a key or value that starts with its schema id.
    pub async fn deserialize<T: DeserializeOwned>(&self, data: &[u8]) -> Result<T, RegistryError> {
        self.deserialize_part(RecordPart::Value, data, &[]).await
    }

    /// Reads a key or value whose schema id may also be in the record's headers.
    pub async fn deserialize_part<T: DeserializeOwned>(
        &self,
        part: RecordPart,
        data: &[u8],
        headers: &[Header],
    ) -> Result<T, RegistryError> {
        let (id, payload) = part.split(data, headers).ok_or(RegistryError::NoSchemaId)?;
        let writer = self
            .writers
            .get_or(id, async { Codec::new(self.registry.schema(id).await?) })
            .await?;

        match (writer, &self.reader) {
            (Codec::Avro(writer), None) => {
                writer.decode(&payload, None).map_err(RegistryError::data)
            }
            (Codec::Avro(writer), Some(Codec::Avro(reader))) => writer
                .decode(&payload, Some(reader))
                .map_err(RegistryError::data),
            (Codec::Json(_), None) => serde_json::from_slice(&payload).map_err(RegistryError::data),
            (Codec::Json(_), Some(Codec::Json(reader))) => {
                reader
                    .check_json(&String::from_utf8_lossy(&payload))
                    .map_err(RegistryError::data)?;
                serde_json::from_slice(&payload).map_err(RegistryError::data)
            }
            _ => Err(RegistryError::Data(format!(
                "schema {id} has another schema type than the reader's"
            ))),
        }
    }
}
