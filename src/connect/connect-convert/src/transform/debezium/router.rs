//! `ByLogicalTableRouter`: sends the events of several tables to one topic, under one schema name.

use std::sync::Arc;

use milena_connect_api::KeyType::{Boolean, String as Text};
use milena_connect_api::{Config, Data, Field, Key, Result, Schema, Type, Value};

use super::envelope;
use crate::cache::SchemaCache;
use crate::class::Invalid;
use crate::model::{refuse, required};
use crate::transform::metadata::Router;
use crate::transform::shape::{Shape, text, with_fields};
use crate::transform::{Build, Built, Definition, on_record};

const fn keys(key_field: &'static str) -> [Key; 7] {
    [
        Key::required(
            "topic.regex",
            Text,
            "A regular expression for the whole name of the topic.",
        ),
        Key::required(
            "topic.replacement",
            Text,
            "The new name, with $1 or ${name} for groups.",
        ),
        Key::optional(
            "key.enforce.uniqueness",
            Boolean,
            "Whether the key gets a field for the old topic.",
        )
        .or("true"),
        Key::optional("key.field.name", Text, "The name of that field.").or(key_field),
        Key::optional(
            "key.field.regex",
            Text,
            "A regular expression for the old topic.",
        ),
        Key::optional(
            "key.field.replacement",
            Text,
            "What the field holds if it matches.",
        ),
        Key::optional(
            "schema.name.adjustment.mode",
            Text,
            "How schema names are made valid for Avro.",
        )
        .or("none")
        .one_of(&["none", "avro", "avro_unicode"]),
    ]
}

pub const BY_LOGICAL_TABLE_ROUTER: Definition = Definition {
    class: "io.debezium.transforms.ByLogicalTableRouter",
    keys: &keys("__dbz__physicalTableIdentifier"),
    build: Build::Record(build),
};
pub const TO_LOGICAL_TOPIC_ROUTER: Definition = Definition {
    class: "io.debezium.transforms.ToLogicalTopicRouter",
    keys: &keys("__dbz__sourceIdentifier"),
    build: Build::Record(build),
};

/// For each old schema, the last topic that it was routed to and the schema that was derived for
/// that topic.
#[derive(Default)]
struct Renamed(SchemaCache<Option<(Arc<str>, Arc<Schema>)>>);

impl Renamed {
    fn get(
        &mut self,
        old: &Arc<Schema>,
        topic: &Arc<str>,
        derive: impl FnOnce() -> Result<Schema>,
    ) -> Result<Arc<Schema>> {
        let known = self.0.get(old, || Ok(None))?;
        if let Some((name, schema)) = known
            && name == topic
        {
            return Ok(schema.clone());
        }

        let schema = Arc::new(derive()?);
        *known = Some((topic.clone(), schema.clone()));
        Ok(schema)
    }
}

fn build(config: &Config) -> Built {
    let mut topics = Router::new(config, "topic.regex", "topic.replacement")?;
    let mut tables = None;
    if !text(config, "key.field.regex").is_empty() {
        if text(config, "key.field.replacement").is_empty() {
            return Err(Invalid::new(
                "key.field.replacement",
                "It must be non-empty if key.field.regex is set",
            ));
        }
        tables = Some(Router::new(
            config,
            "key.field.regex",
            "key.field.replacement",
        )?);
    }

    let key_field = config
        .flag("key.enforce.uniqueness")
        .then(|| Field::new(text(config, "key.field.name"), required(Type::String)));
    let mode = text(config, "schema.name.adjustment.mode").to_ascii_lowercase();
    let mut keys = Renamed::default();
    let mut envelopes = Renamed::default();

    on_record(move |record, _| {
        let topic = match topics.route(&record.topic)? {
            Some(topic) if !topic.is_empty() => topic,
            _ => return Ok(true),
        };

        let renamed = |schema: &Schema, fields, suffix| -> Result<Schema> {
            let name = Some(adjusted(&format!("{topic}.{suffix}"), &mode));
            Ok(Schema {
                name,
                optional: schema.optional,
                ..with_fields(schema, fields)?
            })
        };

        if record.key.value == Value::Null {
            record.key = Data::default();
        } else {
            let Shape::Struct(schema, values) = Shape::of(&mut record.key, false)? else {
                refuse!("the key is not a struct")
            };

            *schema = keys.get(schema, &topic, || {
                let fields = [schema.fields(), key_field.as_slice()].concat();
                renamed(schema, fields, "Key")
            })?;

            if key_field.is_some() {
                let table = match &mut tables {
                    Some(tables) => tables.route(&record.topic)?,
                    None => None,
                };
                let table = table.as_ref().unwrap_or(&record.topic);
                values.push(Value::String(table.to_string()));
            }
        }

        if record.value.value != Value::Null
            && let Some(schema) = envelope(&record.value)
        {
            let derive = || {
                let mut fields = schema.fields().to_vec();
                for field in &mut fields {
                    if field.name == "before" || field.name == "after" {
                        let columns = field.schema.fields().to_vec();
                        field.schema = Arc::new(renamed(&field.schema, columns, "Value")?);
                    }
                }
                renamed(schema, fields, "Envelope")
            };
            record.value.schema = Some(envelopes.get(schema, &topic, derive)?);
        }

        record.topic = topic;
        Ok(true)
    })
}

/// `name` after `schema.name.adjustment.mode` has replaced what Avro forbids.
fn adjusted(name: &str, mode: &str) -> String {
    let mut adjusted = String::new();
    for (index, character) in name.chars().enumerate() {
        let is_valid = character.is_ascii_alphabetic()
            || (index > 0 && (character.is_ascii_digit() || character == '.'));

        match mode {
            "avro" if !is_valid && character.is_ascii_digit() => adjusted.extend(['_', character]),
            "avro" if !is_valid => adjusted += &"_".repeat(character.len_utf16()),
            "avro_unicode" if !is_valid => {
                for unit in character.encode_utf16(&mut [0; 2]) {
                    adjusted += &format!("_u{unit:04x}");
                }
            }
            _ => adjusted.push(character),
        }
    }
    adjusted
}
