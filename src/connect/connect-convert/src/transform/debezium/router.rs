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

pub const BY_LOGICAL_TABLE_ROUTER: Definition = Definition(
    "io.debezium.transforms.ByLogicalTableRouter",
    &keys("__dbz__physicalTableIdentifier"),
    Build::Record(build),
);
pub const TO_LOGICAL_TOPIC_ROUTER: Definition = Definition(
    "io.debezium.transforms.ToLogicalTopicRouter",
    &keys("__dbz__sourceIdentifier"),
    Build::Record(build),
);

/// The schemas that were derived, each with the topic in its name.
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
        match known {
            Some((name, schema)) if name == topic => Ok(schema.clone()),
            _ => Ok(known.insert((topic.clone(), Arc::new(derive()?))).1.clone()),
        }
    }
}

fn build(config: &Config) -> Built {
    let mut topics = Router::new(config, "topic.regex", "topic.replacement")?;
    let mut tables = match (
        text(config, "key.field.regex").is_empty(),
        text(config, "key.field.replacement").is_empty(),
    ) {
        (true, _) => None,
        (_, true) => {
            return Err(Invalid::new(
                "key.field.replacement",
                "It must be non-empty if key.field.regex is set",
            ));
        }
        _ => Some(Router::new(
            config,
            "key.field.regex",
            "key.field.replacement",
        )?),
    };

    let key_field = config
        .flag("key.enforce.uniqueness")
        .then(|| Field::new(text(config, "key.field.name"), required(Type::String)));
    let mode = text(config, "schema.name.adjustment.mode").to_ascii_lowercase();
    let mut keys = Renamed::default();
    let mut envelopes = Renamed::default();
    on_record(move |record, _| {
        let Some(topic) = topics
            .route(&record.topic)?
            .filter(|topic| !topic.is_empty())
        else {
            return Ok(true);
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
                renamed(
                    schema,
                    [schema.fields(), key_field.as_slice()].concat(),
                    "Key",
                )
            })?;

            if key_field.is_some() {
                let table = tables
                    .as_mut()
                    .map(|tables| tables.route(&record.topic))
                    .transpose()?
                    .flatten();
                values.push(Value::String(
                    table.as_ref().unwrap_or(&record.topic).to_string(),
                ));
            }
        }

        if let Some(schema) = envelope(&record.value).filter(|_| record.value.value != Value::Null)
        {
            let field = |field: &Field| match field.name.as_str() {
                "before" | "after" => Ok(Field::new(
                    &field.name,
                    renamed(&field.schema, field.schema.fields().to_vec(), "Value")?,
                )),
                _ => Ok(field.clone()),
            };

            let derive = || {
                renamed(
                    schema,
                    schema.fields().iter().map(field).collect::<Result<_>>()?,
                    "Envelope",
                )
            };
            record.value.schema = Some(envelopes.get(schema, &topic, derive)?);
        }

        record.topic = topic;
        Ok(true)
    })
}

fn adjusted(name: &str, mode: &str) -> String {
    let character = |(index, next): (usize, char)| {
        let is_valid =
            next.is_ascii_alphabetic() || (index > 0 && (next.is_ascii_digit() || next == '.'));

        match mode {
            "avro" if !is_valid && next.is_ascii_digit() => format!("_{next}"),
            "avro" if !is_valid => "_".repeat(next.len_utf16()),
            "avro_unicode" if !is_valid => next
                .encode_utf16(&mut [0; 2])
                .iter()
                .map(|unit| format!("_u{unit:04x}"))
                .collect(),
            _ => next.to_string(),
        }
    };
    name.chars().enumerate().map(character).collect()
}
