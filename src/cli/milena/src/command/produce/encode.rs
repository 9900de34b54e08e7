//! `milena produce --encode`: turns JSON into the wire format of a registered schema.

use bytes::Bytes;
use milena_client::registry::{Format, Registry, RegistryError, Schema, SchemaId, Version};
use milena_records::Part;
use milena_runtime::Runtime;
use milena_terminal::{Problem, output};
use milena_text::json::Json;

use super::options::Produce;
use crate::command::schema;

/// Writes keys or values with one schema.
pub struct Encoder {
    id: SchemaId,
    schema: Schema,
    /// The Protobuf message that the options name.
    message: Option<String>,
    has_warned: bool,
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
            has_warned: false,
        })
    }

    /// The schema's id, and then `part` in its encoding.
    pub fn encode(&mut self, part: &Part) -> Result<Bytes, Problem> {
        let message = self.message.as_deref().or(part.message.as_deref());
        let payload = self
            .schema
            .encode(&part.json, message)
            .map_err(|problem| format!("it does not fit schema {}: {problem}", self.id))?;

        if !self.has_warned
            && let Some(doubt) = self.doubt(part)
        {
            self.has_warned = true;
            output::problem(format_args!("warning: {doubt}"));
        }
        Ok(self.id.frame(&payload).into())
    }

    /// Why `part` may get another meaning, although it fits.
    fn doubt(&self, part: &Part) -> Option<String> {
        if let Some(own) = part.schema_id
            && SchemaId::Id(own) != self.id
        {
            return Some(format!(
                "data of schema {own} is encoded with schema {}; check that both have the same \
                 units of time and the same first message",
                self.id
            ));
        }

        let (first, _) = self.schema.find_message(None)?;
        let first = first.full_name();

        // A decoded line leaves out the name of the first message.
        let own = part.message.as_deref().or(part.is_decoded.then_some(first));
        match (self.message.as_deref(), own) {
            (Some(chosen), Some(own)) if chosen != own => Some(format!(
                "--message turns {} into {chosen}",
                output::printable(own)
            )),
            (None, None) => self.other_message_for(&part.json).map(|other| {
                format!(
                    "data that also fits {other} is sent as {first}; choose with --message, or \
                     copy with --json"
                )
            }),
            _ => None,
        }
    }

    /// A Protobuf message that `json` fits, apart from the first.
    fn other_message_for(&self, json: &Json) -> Option<String> {
        let (first, _) = self.schema.find_message(None)?;
        for other in first.parent_pool().all_messages() {
            if other == first || other.parent_file() != first.parent_file() {
                continue;
            }

            // This runs for each record, and names rule out most messages quickly.
            let has_fields = json.members().iter().all(|(name, _)| {
                name.starts_with(['@', '['])
                    || other.get_field_by_name(name).is_some()
                    || other.get_field_by_json_name(name).is_some()
            });
            if has_fields && self.schema.encode(json, Some(other.full_name())).is_ok() {
                return Some(other.full_name().to_owned());
            }
        }
        None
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
