//! Topics and schemas in memory, in place of a cluster.

use std::collections::BTreeMap;

use milena_client::{NewTopic, TopicName};
use milena_runtime::{BoxFuture, Runtime, Shared};
use milena_schema::{Schema, SchemaId};
use milena_sql_core::Env;

use crate::error::{Error, Result};
use crate::services::Services;

#[derive(Default)]
pub struct Contents {
    topics: BTreeMap<String, NewTopic>,
    now_ms: i64,
    /// With their subjects. The id of a schema is its position, from 1. A deleted subject is empty.
    schemas: Vec<(String, Schema)>,
    /// Varies the random numbers.
    calls: u64,
}

pub struct Memory {
    contents: Shared<Contents>,
}

impl Memory {
    pub fn new(runtime: &Runtime, now_ms: i64) -> Memory {
        Memory {
            contents: runtime.shared(Contents {
                now_ms,
                ..Contents::default()
            }),
        }
    }

    pub fn now_ms(&self) -> i64 {
        self.contents.with_now(|contents| contents.now_ms)
    }

    /// Moves the clock by a millisecond.
    pub fn tick(&self) {
        self.contents.with_now(|contents| contents.now_ms += 1);
    }

    /// 1 for a topic that nothing has created.
    pub fn partition_count(&self, topic: &TopicName) -> i32 {
        self.contents.with_now(|contents| {
            contents
                .topics
                .get(topic.as_str())
                .map_or(1, |topic| topic.partitions)
        })
    }

    pub fn is_compacted(&self, topic: &TopicName) -> bool {
        self.contents.with_now(|contents| {
            let mut configs = contents
                .topics
                .get(topic.as_str())
                .into_iter()
                .flat_map(|topic| &topic.configs);
            configs.any(|(key, value)| key == "cleanup.policy" && value.contains("compact"))
        })
    }

    /// Also deletes its subjects. Their schemas keep their ids.
    pub fn delete_topic(&self, topic: &TopicName) {
        let subjects = [format!("{topic}-key"), format!("{topic}-value")];
        self.contents.with_now(|contents| {
            contents.topics.remove(topic.as_str());
            for (subject, _) in &mut contents.schemas {
                if subjects.contains(subject) {
                    subject.clear();
                }
            }
        });
    }

    /// Whether a schema has both the subject and the id, as far as they are given.
    pub fn has_schema(&self, subject: Option<&str>, id: Option<i32>) -> bool {
        self.contents.with_now(|contents| {
            (1..)
                .zip(&contents.schemas)
                .any(|(own_id, (own_subject, _))| {
                    subject.is_none_or(|subject| subject == own_subject)
                        && id.is_none_or(|id| id == own_id)
                })
        })
    }
}

fn ready<'a, T: Send + 'a>(value: T) -> BoxFuture<'a, T> {
    Box::pin(std::future::ready(value))
}

impl Services for Memory {
    fn env(&self) -> Env {
        let calls = self.contents.with_now(|contents| {
            contents.calls += 1;
            contents.calls
        });
        Env::new(self.now_ms(), calls)
    }

    fn topic<'a>(&'a self, name: &'a TopicName) -> BoxFuture<'a, Result<Option<(i32, i16)>>> {
        let shape = |topic: &NewTopic| (topic.partitions, topic.replication_factor.max(1));
        ready(Ok(self.contents.with_now(|contents| {
            contents.topics.get(name.as_str()).map(shape)
        })))
    }

    fn create_topic(&self, topic: NewTopic) -> BoxFuture<'_, Result<()>> {
        self.contents
            .with_now(|contents| _ = contents.topics.entry(topic.name.clone()).or_insert(topic));
        ready(Ok(()))
    }

    fn schema(&self, id: SchemaId) -> BoxFuture<'_, Result<Schema>> {
        let found = self.contents.with_now(|contents| {
            for (own_id, (_, schema)) in (1..).zip(&contents.schemas) {
                if SchemaId::Id(own_id) == id {
                    return Some(schema.clone());
                }
            }
            None
        });
        ready(found.ok_or_else(|| Error::new(format!("There is no schema {id}."))))
    }

    fn latest<'a>(&'a self, subject: &'a str) -> BoxFuture<'a, Result<Option<(i32, Schema)>>> {
        let latest = self.contents.with_now(|contents| {
            let index = contents
                .schemas
                .iter()
                .rposition(|(own, _)| own == subject)?;
            let (_, schema) = &contents.schemas[index];
            Some((index as i32 + 1, schema.clone()))
        });
        ready(Ok(latest))
    }

    fn register<'a>(&'a self, subject: &'a str, schema: &'a Schema) -> BoxFuture<'a, Result<i32>> {
        let id = self.contents.with_now(|contents| {
            let known = contents
                .schemas
                .iter()
                .position(|(own, other)| own == subject && other.text() == schema.text());
            if let Some(index) = known {
                return index as i32 + 1;
            }

            contents.schemas.push((subject.to_owned(), schema.clone()));
            contents.schemas.len() as i32
        });
        ready(Ok(id))
    }
}
