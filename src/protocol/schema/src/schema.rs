//! A parsed schema of any format.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use crate::avro::{Avro, AvroRules, Style};
use crate::comparison::compare;
use crate::decoded::{Decoded, Form};
use crate::document::Json;
use crate::error::{Error, refuse};
use crate::json::{JsonRules, JsonSchema};
use crate::protobuf::{Protobuf, ProtobufRules};
use crate::{
    Direction, Format, Incompatibility, Level, MAX_DEPENDENCIES, MAX_TEXT_BYTES, MAX_TOTAL_BYTES,
    Policy,
};

/// A schema that another one refers to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dependency {
    /// The name of the reference: an Avro type, a `$ref` address or an imported file.
    pub name: String,
    /// The schema that it stands for.
    pub text: String,
}

/// A valid schema with everything that it refers to. Clones are cheap.
#[derive(Clone)]
pub struct Schema {
    text: Arc<str>,
    model: Model,
}

#[derive(Clone)]
enum Model {
    Avro(Arc<Avro>),
    Json(Arc<JsonSchema>),
    Protobuf(Arc<Protobuf>),
}

impl fmt::Debug for Schema {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Schema")
            .field(&self.format())
            .field(&self.text)
            .finish()
    }
}

impl Schema {
    /// Parses `text`. Protobuf may be source text or a `FileDescriptorProto` in base64.
    ///
    /// `dependencies` are all schemas that it refers to, directly or not. Protobuf's built-in
    /// imports need none. Fails if the schema is invalid, uses something that is not defined, or
    /// exceeds a limit of this crate.
    pub fn parse(format: Format, text: &str, dependencies: &[Dependency]) -> Result<Schema, Error> {
        let text = text.trim_start_matches('\u{feff}');
        check_limits(text, dependencies)?;

        let (text, model) = match format {
            Format::Avro => {
                let avro = Avro::parse(text, dependencies)?;
                if !dependencies.is_empty() {
                    // The limit on nesting also holds with the references written out.
                    avro.print(Style::Resolved)?;
                }
                (avro.print(Style::Stored)?, Model::Avro(Arc::new(avro)))
            }
            Format::Json => {
                let document = Json::parse(text)?;
                let schema = JsonSchema::load(&document, dependencies)?;
                (document.to_string(), Model::Json(Arc::new(schema)))
            }
            Format::Protobuf => {
                let (protobuf, text) = Protobuf::parse(text, dependencies)?;
                (text, Model::Protobuf(Arc::new(protobuf)))
            }
        };
        check_limits(&text, dependencies)?;
        Ok(Schema {
            text: text.into(),
            model,
        })
    }

    /// The stricter checks for a new schema, which stored ones may fail: Avro's defaults and
    /// namespaces.
    pub fn validate(&self) -> Result<(), Error> {
        match &self.model {
            Model::Avro(avro) => avro.validate(),
            Model::Json(_) | Model::Protobuf(_) => Ok(()),
        }
    }

    /// The types of an Avro schema; `None` for other formats.
    pub fn avro(&self) -> Option<Arc<Avro>> {
        if let Model::Avro(avro) = &self.model {
            Some(avro.clone())
        } else {
            None
        }
    }

    /// The language of the schema.
    pub fn format(&self) -> Format {
        match self.model {
            Model::Avro(_) => Format::Avro,
            Model::Json(_) => Format::Json,
            Model::Protobuf(_) => Format::Protobuf,
        }
    }

    /// The text that a registry stores and returns: without comments, and with uniform white space.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The text for `normalize=true`, which also does not depend on orders and spellings that have
    /// no meaning.
    pub fn normalized(&self) -> String {
        self.or_text(match &self.model {
            Model::Avro(avro) => avro.print(Style::Normalized),
            Model::Json(_) => Json::parse(&self.text).map(|json| json.sorted().to_string()),
            Model::Protobuf(protobuf) => protobuf.normalized(),
        })
    }

    /// The text for the REST parameter `format`: `resolved` for Avro, `serialized` and
    /// `ignore_extensions` for Protobuf. Any other gives [`Schema::text`].
    pub fn formatted(&self, format: &str) -> String {
        self.or_text(match (&self.model, format.to_ascii_lowercase().as_str()) {
            (Model::Avro(avro), "resolved") => avro.print(Style::Resolved),
            (Model::Protobuf(protobuf), "serialized") => protobuf.serialized(),
            (Model::Protobuf(protobuf), "ignore_extensions") => protobuf.without_extensions(),
            _ => return self.text.to_string(),
        })
    }

    /// The text on indented lines, for people.
    pub fn pretty(&self) -> String {
        match self.model {
            Model::Protobuf(_) => self.text.to_string(),
            _ => self.or_text(Json::parse(&self.text).map(|json| json.pretty())),
        }
    }

    /// Another spelling can exceed a limit that the stored one keeps.
    fn or_text(&self, spelling: Result<String, Error>) -> String {
        spelling.unwrap_or_else(|_| self.text.to_string())
    }

    /// The full name of the Avro record or the first Protobuf message, or the JSON Schema's title.
    pub fn name(&self) -> Option<&str> {
        match &self.model {
            Model::Avro(avro) => avro.name(),
            Model::Json(json) => json.title.as_deref(),
            Model::Protobuf(protobuf) => protobuf.name.as_deref(),
        }
    }

    /// The names of the top-level fields.
    pub fn field_names(&self) -> BTreeSet<String> {
        match &self.model {
            Model::Avro(avro) => avro.field_names(),
            Model::Json(json) => json.field_names(),
            Model::Protobuf(protobuf) => protobuf.field_names(),
        }
    }

    /// Why this schema may not follow `earlier`, which holds versions and their schemas, oldest
    /// first.
    ///
    /// Empty if it may. Otherwise it has up to 50 reasons per direction, for the newest version
    /// that conflicts.
    pub fn check(
        &self,
        level: Level,
        policy: Policy,
        earlier: &[(i32, Schema)],
    ) -> Vec<Incompatibility> {
        let count = if level.is_transitive() { usize::MAX } else { 1 };
        for (version, old) in earlier.iter().rev().take(count) {
            let mut conflicts = Vec::new();
            for direction in level.directions() {
                conflicts.extend(self.compare(old, *version, *direction, policy));
            }
            if !conflicts.is_empty() {
                return conflicts;
            }
        }
        Vec::new()
    }

    fn compare(
        &self,
        old: &Schema,
        version: i32,
        direction: Direction,
        policy: Policy,
    ) -> Vec<Incompatibility> {
        let (reader, writer) = if direction == Direction::Backward {
            (self, old)
        } else {
            (old, self)
        };

        match (&reader.model, &writer.model) {
            (Model::Avro(reader), Model::Avro(writer)) => {
                let rules = AvroRules { reader, writer };
                compare(&rules, (reader.root, writer.root), version, direction)
            }
            (Model::Json(reader), Model::Json(writer)) => {
                let rules = JsonRules::new(reader, writer, policy);
                compare(&rules, JsonRules::ROOT, version, direction)
            }
            (Model::Protobuf(reader), Model::Protobuf(writer)) => {
                let rules = ProtobufRules {
                    reader: &reader.file,
                    writer: &writer.file,
                };
                compare(&rules, None, version, direction)
            }
            _ => vec![Incompatibility {
                version,
                direction,
                kind: "SCHEMA_TYPE_CHANGED",
                path: "#".into(),
                problem: format!(
                    "the reader uses {} and the writer a different schema type, {}",
                    reader.format(),
                    writer.format()
                ),
                remedy: "Use another subject, or the level NONE".into(),
            }],
        }
    }

    /// Turns the bytes after a record's schema id into one line of JSON. Fails if they do not fit
    /// the schema's encoding.
    ///
    /// An Avro decimal is shown as a number. A union is shown as its value, or as `{"NAME": …}` if
    /// the value does not tell the branch. Protobuf follows its JSON mapping, with the field names
    /// of the schema and with 64-bit integers as numbers. A part that cannot be decoded is shown as
    /// `"@bytes"`, in base64.
    pub fn decode(&self, payload: &[u8]) -> Result<String, Error> {
        Ok(self.decode_as(payload, Form::Lossless)?.json)
    }

    /// Like [`Schema::decode`], with what the JSON does not say.
    pub fn decode_as(&self, payload: &[u8], form: Form) -> Result<Decoded, Error> {
        match &self.model {
            Model::Avro(avro) => avro.decode(payload, form),
            Model::Json(_) => {
                let text = str::from_utf8(payload).map_err(Error::new)?;
                Ok(Decoded {
                    json: Json::parse(text)?.to_string(),
                    ..Decoded::default()
                })
            }
            Model::Protobuf(protobuf) => protobuf.decode(payload, form),
        }
    }

    /// The reverse of [`Schema::decode`]. `message` is the full name of a Protobuf message, by
    /// default the first. Fails if `json` does not fit, or has two readings.
    pub fn encode(
        &self,
        json: &milena_text::json::Json,
        message: Option<&str>,
    ) -> Result<Vec<u8>, Error> {
        match &self.model {
            Model::Avro(avro) => avro.encode(json),
            Model::Json(schema) => {
                let text = json.to_string();
                schema.check(&text)?;
                Ok(text.into_bytes())
            }
            Model::Protobuf(protobuf) => protobuf.encode(json, message),
        }
    }

    /// The Protobuf message that the indexes at the start of `payload` name. They are removed from
    /// it.
    pub fn message(&self, payload: &mut &[u8]) -> Result<prost_reflect::MessageDescriptor, Error> {
        match &self.model {
            Model::Protobuf(protobuf) => protobuf.message(payload),
            _ => refuse!("the schema type is {}, not PROTOBUF", self.format()),
        }
    }

    /// The Protobuf message with the full name `name`, or the first one, and the indexes
    /// that select it in a record. `None` if there is no such message.
    pub fn find_message(
        &self,
        name: Option<&str>,
    ) -> Option<(prost_reflect::MessageDescriptor, Vec<u8>)> {
        match &self.model {
            Model::Protobuf(protobuf) => protobuf.find_message(name),
            _ => None,
        }
    }

    /// Checks a JSON text against this JSON Schema, and names the first place that violates it.
    ///
    /// Not checked: `format`, `unevaluatedProperties`, `unevaluatedItems`, dynamic references, and
    /// patterns with look-around or back references.
    pub fn check_json(&self, text: &str) -> Result<(), Error> {
        match &self.model {
            Model::Json(json) => json.check(text),
            _ => refuse!("the schema type is {}, not JSON", self.format()),
        }
    }
}

fn check_limits(text: &str, dependencies: &[Dependency]) -> Result<(), Error> {
    if text.trim().is_empty() {
        refuse!("the schema is empty");
    }

    if dependencies.len() > MAX_DEPENDENCIES {
        refuse!(
            "the schema refers to {} schemas; the limit is {MAX_DEPENDENCIES}",
            dependencies.len()
        );
    }

    let sizes = dependencies
        .iter()
        .map(|dependency| dependency.text.len())
        .chain([text.len()]);
    if let Some(size) = sizes.clone().find(|size| *size > MAX_TEXT_BYTES) {
        refuse!("the schema has {size} bytes; the limit is {MAX_TEXT_BYTES}");
    }

    if sizes.sum::<usize>() > MAX_TOTAL_BYTES {
        refuse!("the schema and its references exceed the limit of {MAX_TOTAL_BYTES} bytes");
    }

    Ok(())
}
