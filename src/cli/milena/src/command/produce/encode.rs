//! `milena produce --encode`: turns JSON into the wire format of a registered schema.

use bytes::Bytes;
use milena_client::registry::{Format, Registry, RegistryError, Schema, SchemaId, Version};
use milena_runtime::Runtime;
use milena_terminal::Problem;
use milena_text::json::Json;

use super::options::Produce;
use crate::command::schema;

/// Writes keys or values with one schema.
pub struct Encoder {
    id: SchemaId,
    schema: Schema,
    /// The Protobuf message that the options name.
    message: Option<String>,
}

/// The encoders of keys and of values, as far as the options ask for them.
pub async fn encoders(
    runtime: &Runtime,
    produce: &Produce,
) -> Result<[Option<Encoder>; 2], Problem> {
    let value_schema = produce.value_schema();
    if produce.key_schema.is_none() && value_schema.is_none() {
        return Ok([None, None]);
    }

    let given = produce.registry.as_deref();
    let url = schema::url_beside(&produce.bootstrap, given, &produce.login)?;
    let registry = Registry::new(runtime, url);

    let key = match &produce.key_schema {
        Some(name) => Some(Encoder::fetch(&registry, name, None).await?),
        None => None,
    };
    let value = match &value_schema {
        Some(name) => Some(Encoder::fetch(&registry, name, produce.message.as_deref()).await?),
        None => None,
    };
    Ok([key, value])
}

impl Encoder {
    /// `name` is an id, a subject, or `SUBJECT@VERSION`.
    async fn fetch(
        registry: &Registry,
        name: &str,
        message_name: Option<&str>,
    ) -> Result<Encoder, Problem> {
        let (id, schema) = find(registry, name).await.map_err(|error| match error {
            RegistryError::Refused { status: 404, .. } => format!(
                "the registry has no schema {name}: {error}; milena schema list shows those that \
                 it has, and milena schema register adds one"
            ),
            _ => schema::explain(&error),
        })?;

        let message = schema.find_message(message_name);
        if message.is_none() && (schema.format() == Format::Protobuf || message_name.is_some()) {
            return Err(format!(
                "the schema {name} has no such Protobuf message; --message takes its name with \
                 its package, as in shop.Order"
            ));
        }

        Ok(Encoder {
            id,
            schema,
            message: message_name.map(str::to_owned),
        })
    }

    /// The schema's id, and then `json` in its encoding. `message` is the one that its line names.
    pub fn encode(&self, json: &Json, message: Option<&str>) -> Result<Bytes, Problem> {
        let message = self.message.as_deref().or(message);
        let payload = self
            .schema
            .encode(json, message)
            .map_err(|problem| format!("it does not fit schema {}: {problem}", self.id))?;
        Ok(self.id.frame(&payload).into())
    }
}

async fn find(registry: &Registry, name: &str) -> Result<(SchemaId, Schema), RegistryError> {
    if let Ok(id) = name.parse() {
        let id = SchemaId::Id(id);
        return Ok((id, registry.schema(id).await?));
    }

    let (subject, version) = name
        .rsplit_once('@')
        .and_then(|(subject, version)| Some((subject, schema::parse_version(version).ok()?)))
        .unwrap_or((name, Version::Latest));
    let found = registry.version(subject, version).await?;
    let schema = registry.parse(subject, &found.source).await?;
    Ok((SchemaId::Id(found.id), schema))
}
