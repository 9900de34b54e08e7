//! What statements need from outside: topics, schemas and the time. A cluster provides it, or a
//! sandbox.

use milena_access::Need;
use milena_client::{NewTopic, TopicName};
use milena_runtime::BoxFuture;
use milena_schema::{Schema, SchemaId};
use milena_sql_core::Env;
use milena_sql_formats::KnownSchemas;

use crate::error::{Error, Result};

/// A reader forgets its schemas when it has this many.
const KNOWN_SCHEMAS_MAX: usize = 1000;

pub trait Services: Send + Sync {
    fn env(&self) -> Env;
    /// Fails unless the user of the statement has these permissions.
    fn require(&self, _needs: Vec<Need>) -> BoxFuture<'_, Result<()>> {
        Box::pin(async { Ok(()) })
    }
    /// The numbers of partitions and replicas, if the topic exists.
    fn topic<'a>(&'a self, name: &'a TopicName) -> BoxFuture<'a, Result<Option<(i32, i16)>>>;
    fn create_topic(&self, topic: NewTopic) -> BoxFuture<'_, Result<()>>;
    fn schema(&self, id: SchemaId) -> BoxFuture<'_, Result<Schema>>;
    /// The latest version of a subject, and its id.
    fn latest<'a>(&'a self, subject: &'a str) -> BoxFuture<'a, Result<Option<(i32, Schema)>>>;
    fn register<'a>(&'a self, subject: &'a str, schema: &'a Schema) -> BoxFuture<'a, Result<i32>>;
}

/// Adds a schema to `known`, or the reason why there is none. Fails only if the registry does not
/// answer.
pub async fn learn_schema(
    services: &dyn Services,
    id: SchemaId,
    known: &mut KnownSchemas,
) -> Result<()> {
    let found = match services.schema(id).await {
        Err(error @ Error::Unavailable(_)) => return Err(error),
        found => found.map_err(|error| format!("schema {id}: {error}").into()),
    };
    if known.len() >= KNOWN_SCHEMAS_MAX {
        known.clear();
    }

    known.insert(id, found);
    Ok(())
}
