//! `milena consume --decode`: turns keys and values that name a schema into JSON.

use std::collections::BTreeSet;

use milena_client::Record;
use milena_client::registry::{RecordPart, Registry, RegistryError, SchemaId};
use milena_runtime::Runtime;
use milena_terminal::{Problem, output};
use milena_types::{TopicName, TopicPartition};

use super::Consume;
use super::decoded::Decoded;
use crate::command::schema;

/// How many unusable ids are remembered. Binary data can look like any id.
const UNUSABLE_MAX: usize = 100_000;
const WARNINGS_MAX: u64 = 10;

pub struct Decoder {
    registry: Registry,
    /// The schemas whose subjects were compared with a topic.
    checked: BTreeSet<(TopicName, SchemaId)>,
    unusable: BTreeSet<SchemaId>,
    warnings: u64,
}

impl Decoder {
    /// A decoder with the registry that the options name.
    pub fn new(runtime: &Runtime, consume: &Consume) -> Result<Decoder, Problem> {
        let given = consume.registry.as_deref();
        let url = schema::url_beside(&consume.bootstrap, given, &consume.login)?;
        Ok(Decoder {
            registry: Registry::new(runtime, url),
            checked: BTreeSet::new(),
            unusable: BTreeSet::new(),
            warnings: 0,
        })
    }

    /// Decodes the value of `record`, and its key if that is shown.
    pub(super) async fn key_and_value(
        &mut self,
        partition: &TopicPartition,
        record: &Record,
        shows_key: bool,
    ) -> Result<[Option<Decoded>; 2], Problem> {
        let key = if shows_key {
            self.decode(partition, record, RecordPart::Key).await?
        } else {
            None
        };
        let value = self.decode(partition, record, RecordPart::Value).await?;
        Ok([key, value])
    }

    /// `None` if the data is to be shown as it is. Fails only if the registry cannot be asked.
    async fn decode(
        &mut self,
        partition: &TopicPartition,
        record: &Record,
        part: RecordPart,
    ) -> Result<Option<Decoded>, Problem> {
        let (name, data) = if part == RecordPart::Key {
            ("key", &record.key)
        } else {
            ("value", &record.value)
        };
        let framed = data
            .as_deref()
            .and_then(|data| part.split(data, &record.headers));
        let Some((id, payload)) = framed.filter(|(id, _)| !self.unusable.contains(id)) else {
            return Ok(None);
        };

        let reason = match self.registry.schema(id).await {
            Ok(schema) => match schema.decode(&payload) {
                Ok(json) => {
                    self.warn_if_foreign(&partition.topic, id).await;
                    return Ok(Some(decoded(json, id)));
                }
                Err(error) => error.to_string(),
            },
            Err(error) if is_unusable(&error) => {
                if self.unusable.len() < UNUSABLE_MAX {
                    self.unusable.insert(id);
                }
                error.to_string()
            }
            Err(error) => return Err(schema::explain(&error)),
        };

        self.warnings += 1;
        if self.warnings <= WARNINGS_MAX {
            let last = if self.warnings == WARNINGS_MAX {
                "; further cases are not reported"
            } else {
                ""
            };
            let place = format!(
                "offset {} of partition {}",
                record.offset, partition.partition
            );
            output::problem(format!(
                "cannot decode the {name} at {place} with schema {id}: {reason}{last}"
            ));
        }

        Ok(None)
    }

    /// Warns once of a schema that only other topics have. Each registry counts its ids from 1, so
    /// a restored or copied record can name an unrelated schema that happens to fit its bytes.
    async fn warn_if_foreign(&mut self, topic: &TopicName, id: SchemaId) {
        if matches!(id, SchemaId::Guid(_)) || !self.checked.insert((topic.clone(), id)) {
            return;
        }

        // Decoding must not need the right to see subjects.
        let subjects = self.registry.subjects(id).await.unwrap_or_default();
        let is_foreign = |subject: &String| {
            let owner = subject
                .strip_suffix("-value")
                .or(subject.strip_suffix("-key"));
            owner.is_some_and(|owner| owner != topic.as_str())
        };
        if let Some(subject) = subjects.first()
            && subjects.iter().all(is_foreign)
        {
            output::problem(format!(
                "warning: schema {id} belongs to {subject}, not to {topic}; if these records were \
                 written with another registry, they are decoded wrongly"
            ));
        }
    }
}

fn decoded(json: String, id: SchemaId) -> Decoded {
    match id {
        SchemaId::Id(number) => Decoded {
            json,
            id_kind: "id",
            id: number.into(),
        },
        SchemaId::Guid(_) => Decoded {
            json,
            id_kind: "guid",
            id: id.to_string().into(),
        },
    }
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
