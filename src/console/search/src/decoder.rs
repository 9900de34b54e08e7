//! Decodes keys and values as the user has chosen, or else by what they look like.

use milena_client::Record;
use milena_client::registry::{RecordPart, Registry, RegistryError};
use milena_sql_formats::Layouts;
use milena_types::TopicPartition;

use crate::data::{Data, Encoded, Shown};
use crate::decoding::Decoding;
use crate::internal::is_internal;

/// Decodes the records of one search.
pub struct Decoder {
    key: Choice,
    value: Choice,
    schemas: Option<milena_records::Decoder>,
    layouts: Layouts,
    warnings: Vec<String>,
    /// Whether the brokers' own topics get [`Decoding::Internal`] unasked. That does not suit output
    /// that may be produced again.
    pub detects_internal: bool,
}

struct Choice {
    decoding: Option<Decoding>,
    has_warned: bool,
}

impl Decoder {
    /// A decoder without a registry.
    pub fn new(key: Option<Decoding>, value: Option<Decoding>) -> Decoder {
        let choice = |decoding| Choice {
            decoding,
            has_warned: false,
        };
        Decoder {
            key: choice(key),
            value: choice(value),
            schemas: None,
            layouts: Layouts::cached(),
            warnings: Vec::new(),
            detects_internal: true,
        }
    }

    /// Decodes data with a schema id too, until `unusable_max` ids have had no usable schema.
    pub fn use_registry(&mut self, registry: Registry, unusable_max: usize) {
        self.schemas = Some(milena_records::Decoder::new(registry, unusable_max));
    }

    /// `None` for null. Data that does not fit its decoding is shown as it is, with a warning.
    ///
    /// Fails if the registry does not answer, or withholds a schema. That question is not asked
    /// again, so the next call shows the data as it is.
    pub async fn decode<'a>(
        &mut self,
        partition: &TopicPartition,
        record: &'a Record,
        part: RecordPart,
    ) -> Result<Option<Data<'a>>, RegistryError> {
        let (name, bytes, choice) = match part {
            RecordPart::Key => ("key", &record.key, &mut self.key),
            RecordPart::Value => ("value", &record.value, &mut self.value),
        };
        let Some(bytes) = bytes else {
            return Ok(None);
        };

        let layouts = self.layouts.clone();
        let is_detected = self.detects_internal && is_internal(&partition.topic, part);
        let of_topic = is_detected.then_some(Decoding::Internal);
        let Some(decoding) = choice.decoding.as_ref().or(of_topic.as_ref()) else {
            let data = self
                .decode_with_schema(partition, record, part, bytes)
                .await;
            if let Err(RegistryError::Unavailable(_)) = data {
                self.schemas = None;
            }
            return data.map(|data| Some(Data { layouts, ..data }));
        };

        let reason = match decoding.read(&partition.topic, record, part, bytes) {
            Ok(data) => return Ok(Some(Data { layouts, ..data })),
            Err(reason) => reason,
        };
        if !choice.has_warned {
            choice.has_warned = true;
            self.warnings.push(format!(
                "{name}s that do not fit the decoder {} are shown as they are, first at offset {} \
                 of partition {}: {reason}",
                decoding.name(),
                record.offset,
                partition.partition
            ));
        }
        Ok(Some(Data::plain(bytes)))
    }

    /// The warnings since the last call, as clauses.
    pub fn take_warnings(&mut self) -> Vec<String> {
        std::mem::take(&mut self.warnings)
    }

    async fn decode_with_schema<'a>(
        &mut self,
        partition: &TopicPartition,
        record: &'a Record,
        part: RecordPart,
        bytes: &'a [u8],
    ) -> Result<Data<'a>, RegistryError> {
        let Some(schemas) = &mut self.schemas else {
            return Ok(Data::plain(bytes));
        };

        let decoded = schemas.decode(partition, record, part).await;
        self.warnings.extend(schemas.take_warnings());
        let Some((decoded, schema)) = decoded? else {
            return Ok(Data::plain(bytes));
        };

        let mut data = Data::new(bytes, Shown::Schema(decoded));
        if let Some((_, payload)) = part.split(bytes, &record.headers) {
            data.encoded = Some(Encoded { schema, payload });
        }
        Ok(data)
    }
}
