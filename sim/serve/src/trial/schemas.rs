//! Encodes the input and decodes the results, through the registry of a round.

use milena_batch::Record;
use milena_client::ProducerRecord;
use milena_client::registry::{Format, RecordPart, Registry, SchemaSource};
use milena_config::{Endpoint, ServerConfig};
use milena_http::Server;
use milena_records::{Decoder, Encoder};
use milena_runtime::sync::Mutex;
use milena_text::json::Json;
use milena_types::TopicPartition;

use super::SchemaOption;
use super::folder::failure;
use super::input::{Input, subjects_of};
use crate::{Served, registry};

/// The machine without faults, and the registry's port there. Only the real port has outages.
const HOST: &str = "lab";
const PORT: u16 = 8081;
/// How many ids without a schema are looked up. Binary data can look like any id.
const UNKNOWN_IDS_MAX: usize = 100;

pub(super) struct Schemas {
    registry: Registry,
    decoder: Mutex<Decoder>,
    _server: Server,
}

impl Schemas {
    pub async fn open(served: &Served) -> Result<Schemas, String> {
        let runtime = served.cluster.spare_runtime();
        let endpoint = Endpoint {
            host: String::new(),
            port: PORT,
        };
        let service = registry::service(served).await?;
        let server =
            Server::start(&runtime, &endpoint, &ServerConfig::default().http, service).await;

        let url = format!("http://{HOST}:{PORT}")
            .parse()
            .expect("it is a URL");
        let registry = Registry::new(&runtime, url);
        Ok(Schemas {
            decoder: Mutex::new(Decoder::new(registry.clone(), UNKNOWN_IDS_MAX)),
            registry,
            _server: server.map_err(|error| error.to_string())?,
        })
    }

    /// Registers a schema, and encodes the parts of `records` that have its subject.
    pub async fn apply(
        &self,
        schema: &SchemaOption,
        input: &Input,
        records: &mut [ProducerRecord],
    ) -> Result<(), String> {
        if let Some(path) = &schema.file {
            let format = match path.extension().and_then(|ending| ending.to_str()) {
                Some("avsc") => Format::Avro,
                Some("proto") => Format::Protobuf,
                Some("json") => Format::Json,
                _ => return Err("the file must end in .avsc, .proto or .json".to_owned()),
            };
            let text = std::fs::read_to_string(path).map_err(|error| failure(path, &error))?;
            let source = SchemaSource::new(format, text);
            let registered = self.registry.register(&schema.subject, &source).await;
            registered.map_err(|error| error.to_string())?;
        }

        let fetched = Encoder::fetch(&self.registry, &schema.subject, None).await;
        let mut encoder = fetched
            .map_err(|error| error.to_string())?
            .ok_or("it has no message")?;
        for (given, record) in input.records.iter().zip(records) {
            let [key, value] = &given.parts;
            let (part, bytes, header) = match subjects_of(&record.topic) {
                [subject, _] if subject == schema.subject => {
                    (key, &mut record.key, "__key_schema_id")
                }
                [_, subject] if subject == schema.subject => {
                    (value, &mut record.value, "__value_schema_id")
                }
                _ => continue,
            };

            // Tombstones stay, and so do bytes, with which a user feeds a record that is broken.
            if part.json != Json::Null && !part.is_binary() {
                let encoded = encoder.encode(part);
                *bytes = Some(encoded.map_err(|why| format!("line {}: {why}", given.line))?);
                record.headers.retain(|stale| stale.key != header);
            }
        }
        Ok(())
    }

    /// The record with JSON in place of each part that names a schema.
    pub async fn decode(
        &self,
        partition: &TopicPartition,
        record: &Record,
    ) -> Result<Record, String> {
        let mut decoder = self.decoder.lock().await;
        let mut plain = record.clone();
        for (part, bytes) in [
            (RecordPart::Key, &mut plain.key),
            (RecordPart::Value, &mut plain.value),
        ] {
            match decoder.decode(partition, record, part).await {
                Ok(Some((decoded, _))) => *bytes = Some(decoded.json.into()),
                Ok(None) => {}
                Err(error) => return Err(format!("{partition} cannot be decoded: {error}")),
            }
        }
        Ok(plain)
    }
}
