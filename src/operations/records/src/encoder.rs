//! Turns JSON into the wire format of a registered schema.

use bytes::Bytes;
use milena_client::registry::{Format, Registry, RegistryError, Schema, SchemaId, Version};
use milena_text::json::Json;

use crate::read::{Part, parse_json, refuse_repeated_keys};

/// Writes keys or values with one schema. An error is a clause about the data.
pub struct Encoder {
    id: SchemaId,
    schema: Schema,
    /// The Protobuf message that the user has chosen.
    message: Option<String>,
    has_warned: bool,
    warning: Option<String>,
}

impl Encoder {
    /// `name` is an id, a subject, or `SUBJECT@VERSION`. `None` if that schema lacks the Protobuf
    /// `message`, which by default is its first.
    pub async fn fetch(
        registry: &Registry,
        name: &str,
        message: Option<&str>,
    ) -> Result<Option<Encoder>, RegistryError> {
        let (id, schema) = find(registry, name).await?;

        let needs_message = schema.format() == Format::Protobuf || message.is_some();
        if needs_message && schema.find_message(message).is_none() {
            return Ok(None);
        }

        Ok(Some(Encoder {
            id,
            schema,
            message: message.map(str::to_owned),
            has_warned: false,
            warning: None,
        }))
    }

    /// The schema's id, and then `part` in its encoding.
    pub fn encode(&mut self, part: &Part) -> Result<Bytes, String> {
        let message = self.message.as_deref().or(part.message.as_deref());
        let payload = self
            .schema
            .encode(&part.json, message)
            .map_err(|problem| format!("it does not fit schema {}: {problem}", self.id))?;

        if !self.has_warned {
            self.warning = self.doubt(part);
            self.has_warned = self.warning.is_some();
        }
        Ok(self.id.frame(&payload).into())
    }

    /// Like [`Encoder::encode`], for JSON that a person has typed.
    pub fn encode_text(&mut self, text: &str) -> Result<Bytes, String> {
        refuse_repeated_keys(text.as_bytes())?;
        self.encode(&Part::new(parse_json(text.as_bytes())?))
    }

    /// A clause about the first data that may have got another meaning. It is returned once.
    pub fn take_warning(&mut self) -> Option<String> {
        self.warning.take()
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
                own.escape_debug()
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

    let (subject, version) = match name.rsplit_once('@') {
        Some((subject, "latest")) => (subject, Version::Latest),
        Some((subject, digits)) if let Ok(number @ 1..) = digits.parse() => {
            (subject, Version::Number(number))
        }
        _ => (name, Version::Latest),
    };
    let found = registry.version(subject, version).await?;
    let schema = registry.parse(subject, &found.source).await?;
    Ok((SchemaId::Id(found.id), schema))
}
