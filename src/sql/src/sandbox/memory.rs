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
    partitions: BTreeMap<String, i32>,
    /// The id of a schema is its position, from 1.
    schemas: Vec<(String, Schema)>,
    /// Varies the random numbers.
    calls: u64,
}

pub struct Memory {
    contents: Shared<Contents>,
    now_ms: i64,
}

impl Memory {
    pub fn new(runtime: &Runtime, now_ms: i64) -> Memory {
        Memory { contents: runtime.shared(Contents::default()), now_ms }
    }
}

fn ready<'a, T: Send + 'a>(value: T) -> BoxFuture<'a, T> {
    Box::pin(std::future::ready(value))
}

impl Services for Memory {
    fn env(&self) -> Env {
        let calls = self.contents.with_now(|it| {
            it.calls += 1;
            it.calls
        });
        Env::new(self.now_ms, calls)
    }

    fn topic<'a>(&'a self, name: &'a TopicName) -> BoxFuture<'a, Result<Option<(i32, i16)>>> {
        ready(Ok(self.contents.with_now(|it| it.partitions.get(name.as_str()).map(|count| (*count, 1)))))
    }

    fn create_topic(&self, topic: NewTopic) -> BoxFuture<'_, Result<()>> {
        self.contents.with_now(|it| _ = it.partitions.entry(topic.name).or_insert(topic.partitions));
        ready(Ok(()))
    }

    fn schema(&self, id: SchemaId) -> BoxFuture<'_, Result<Schema>> {
        let found = self.contents.with_now(|it| {
            (1..).zip(&it.schemas).find(|(own, _)| SchemaId::Id(*own) == id).map(|it| it.1.1.clone())
        });
        ready(found.ok_or_else(|| Error::new(format!("There is no schema {id}."))))
    }

    fn latest<'a>(&'a self, subject: &'a str) -> BoxFuture<'a, Result<Option<(i32, Schema)>>> {
        let latest = |it: &mut Contents| {
            (1..).zip(&it.schemas).filter(|(_, it)| it.0 == subject).last().map(|(id, it)| (id, it.1.clone()))
        };
        ready(Ok(self.contents.with_now(latest)))
    }

    fn register<'a>(&'a self, subject: &'a str, schema: &'a Schema) -> BoxFuture<'a, Result<i32>> {
        ready(Ok(self.contents.with_now(|it| {
            let known =
                it.schemas.iter().position(|(own, other)| own == subject && other.text() == schema.text());
            1 + known.unwrap_or_else(|| {
                it.schemas.push((subject.to_owned(), schema.clone()));
                it.schemas.len() - 1
            }) as i32
        })))
    }
}
