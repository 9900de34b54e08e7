//! Turns keys and values that name a schema into JSON, and collects what the user must be told.

use std::collections::BTreeSet;

use milena_client::Record;
use milena_client::registry::{RecordPart, Registry, RegistryError, Schema, SchemaId};
use milena_schema::Form;
use milena_types::{TopicName, TopicPartition};

use crate::write::{Decoded, SchemaName};

/// How many keys and values get a warning.
const WARNINGS_MAX: u64 = 10;

/// Decodes with the schemas of one registry.
pub struct Decoder {
    registry: Registry,
    /// The schemas that have decoded a record of a topic.
    used: BTreeSet<(TopicName, SchemaId)>,
    unusable: BTreeSet<SchemaId>,
    unusable_max: usize,
    warnings: Vec<String>,
    undecoded: u64,
}

impl Decoder {
    /// Binary data can look like any id. After `unusable_max` ids without a usable schema, the
    /// decoder asks for no new ones.
    pub fn new(registry: Registry, unusable_max: usize) -> Decoder {
        Decoder {
            registry,
            used: BTreeSet::new(),
            unusable: BTreeSet::new(),
            unusable_max,
            warnings: Vec::new(),
            undecoded: 0,
        }
    }

    /// The JSON and its schema; `None` if the data is to be shown as it is. Fails only if the registry
    /// cannot be asked, or withholds the schema; that schema is not asked for again.
    pub async fn decode(
        &mut self,
        partition: &TopicPartition,
        record: &Record,
        part: RecordPart,
    ) -> Result<Option<(Decoded, Schema)>, RegistryError> {
        let (name, data) = match part {
            RecordPart::Key => ("key", &record.key),
            RecordPart::Value => ("value", &record.value),
        };
        let framed = data
            .as_deref()
            .and_then(|data| part.split(data, &record.headers));
        let Some((id, payload)) = framed.filter(|(id, _)| self.may_ask(&partition.topic, *id))
        else {
            return Ok(None);
        };
        let place = || {
            format!(
                "the {name} at offset {} of partition {} with schema {id}",
                record.offset, partition.partition
            )
        };

        let decoded = match self.registry.schema(id).await {
            Ok(schema) => schema
                .decode_as(&payload, Form::Lossless)
                .map(|decoded| (decoded, schema))
                .map_err(|error| error.to_string()),
            Err(error) => {
                self.give_up(id);
                if !is_unusable(&error) {
                    return Err(error);
                }
                // Every small integer of eight bytes starts like this id.
                if id == SchemaId::Id(0) {
                    return Ok(None);
                }
                Err(error.to_string())
            }
        };
        let (decoded, schema) = match decoded {
            Ok(decoded) => decoded,
            Err(reason) => {
                self.warn(format!("cannot decode {}: {reason}", place()));
                return Ok(None);
            }
        };

        if let Some(reason) = decoded.warning {
            self.warn(format!("cannot decode a part of {}: {reason}", place()));
        }
        if self.used.insert((partition.topic.clone(), id)) {
            let warning = foreign_schema(&self.registry, &partition.topic, id).await;
            self.warnings.extend(warning);
        }

        let schema_name = match id {
            SchemaId::Id(number) => SchemaName::Id(number),
            SchemaId::Guid(_) => SchemaName::Guid(id.to_string()),
        };
        let decoded = Decoded {
            json: decoded.json,
            schema: schema_name,
            message: decoded.message,
        };
        Ok(Some((decoded, schema)))
    }

    /// The warnings since the last call, as clauses.
    pub fn take_warnings(&mut self) -> Vec<String> {
        std::mem::take(&mut self.warnings)
    }

    fn may_ask(&self, topic: &TopicName, id: SchemaId) -> bool {
        let has_room = self.unusable.len() < self.unusable_max;
        !self.unusable.contains(&id) && (has_room || self.used.contains(&(topic.clone(), id)))
    }

    fn give_up(&mut self, id: SchemaId) {
        self.unusable.insert(id);
        if self.unusable.len() == self.unusable_max {
            self.warnings.push(format!(
                "{} ids have no schema, so no new ones are looked up",
                self.unusable_max
            ));
        }
    }

    fn warn(&mut self, warning: String) {
        self.undecoded += 1;
        match self.undecoded {
            ..WARNINGS_MAX => self.warnings.push(warning),
            WARNINGS_MAX => self
                .warnings
                .push(warning + "; further cases are not reported"),
            _ => {}
        }
    }
}

/// A warning if only other topics have the schema. Each registry counts its ids from 1, so a
/// restored or copied record can name an unrelated schema that happens to fit its bytes.
pub async fn foreign_schema(
    registry: &Registry,
    topic: &TopicName,
    id: SchemaId,
) -> Option<String> {
    if matches!(id, SchemaId::Guid(_)) {
        return None;
    }

    // Decoding must not need the right to see subjects.
    let subjects = registry.subjects(id).await.ok()?;
    let is_foreign = |subject: &String| {
        let owner = subject
            .strip_suffix("-value")
            .or(subject.strip_suffix("-key"));
        owner.is_some_and(|owner| owner != topic.as_str())
    };
    let subject = subjects.first()?;
    subjects.iter().all(is_foreign).then(|| {
        format!(
            "schema {id} belongs to {subject}, not to {topic}; if these records were written with \
             another registry, they are decoded wrongly"
        )
    })
}

/// Whether the registry does not have the schema, or the schema cannot be used.
fn is_unusable(error: &RegistryError) -> bool {
    matches!(
        error,
        RegistryError::Refused {
            code: 40401..=40403,
            ..
        } | RegistryError::Schema(_)
    )
}
