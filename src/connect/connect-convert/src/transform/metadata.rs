//! The transforms that read or change a record's topic, headers and position.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_connect_api::{
    Config, Data, Field, Header, Key, KeyType, Origin, Record, Result, Schema, Type, Value,
};
use milena_text::pattern::{Pattern, Replacement, TooMuchWork};

use super::shape::{
    FIELDS, Projection, Shape, copy_of, entry, is_key, non_empty_list, position, text, with_fields,
};
use super::{Build, Built, Definition, Side, on_record};
use crate::cache::SchemaCache;
use crate::class::Invalid;
use crate::converter::guess_type;
use crate::java::DatePattern;
use crate::json::settings::REPLACE_NULL;
use crate::model::{Logical, or_default, refuse};

const HEADERS: Key = Key::required("headers", KeyType::List, "The names of the headers.");
/// A router remembers this many topics.
const ROUTES_MAX: usize = 10_000;

pub const FILTER: Definition = Definition {
    class: "org.apache.kafka.connect.transforms.Filter",
    keys: &[],
    build: Build::Record(|_| on_record(|_, _| Ok(false))),
};

pub const DROP_HEADERS: Definition = Definition {
    class: "org.apache.kafka.connect.transforms.DropHeaders",
    keys: &[HEADERS],
    build: Build::Record(drop_headers),
};

fn drop_headers(config: &Config) -> Built {
    let names = non_empty_list(config, "headers")?;
    on_record(move |record, _| {
        record
            .headers
            .to_mut()
            .retain(|header| !names.contains(&header.name));
        Ok(true)
    })
}

pub const INSERT_HEADER: Definition = Definition {
    class: "org.apache.kafka.connect.transforms.InsertHeader",
    keys: &[
        Key::required("header", KeyType::String, "The name of the header."),
        Key::required("value.literal", KeyType::String, "Its value."),
    ],
    build: Build::Record(insert_header),
};

fn insert_header(config: &Config) -> Built {
    let header = Header {
        name: text(config, "header"),
        value: guess_type(Some(text(config, "value.literal").into())),
    };
    on_record(move |record, _| {
        record.headers.to_mut().push(header.clone());
        Ok(true)
    })
}

pub const HEADER_FROM: Definition = Definition {
    class: "org.apache.kafka.connect.transforms.HeaderFrom",
    keys: &[
        FIELDS,
        HEADERS,
        Key::required(
            "operation",
            KeyType::String,
            "Whether the fields are removed.",
        )
        .one_of(&["move", "copy"]),
        REPLACE_NULL,
    ],
    build: Build::Sided(header_from),
};

fn header_from(config: &Config, side: Side) -> Built {
    let fields = non_empty_list(config, "fields")?;
    let names = non_empty_list(config, "headers")?;
    if fields.len() != names.len() {
        return Err(Invalid::new(
            "headers",
            "It must have the same number of elements as 'fields'",
        ));
    }

    let moves = text(config, "operation").eq_ignore_ascii_case("move");
    let fills_defaults = config.flag(REPLACE_NULL.name);
    let mut projections = SchemaCache::default();
    on_record(move |record, _| {
        let shape = Shape::of(side.of(record), fills_defaults && moves)?;

        let mut headers = Vec::with_capacity(fields.len());
        for (field, name) in fields.iter().zip(&names) {
            let value = match &shape {
                Shape::Map(entries) => Data::schemaless(copy_of(entries, field)),
                Shape::Struct(schema, values) => {
                    let position = position(schema, field)?;
                    let schema = &schema.fields()[position].schema;
                    let value = &values[position];
                    let value = if fills_defaults {
                        or_default(schema, value)
                    } else {
                        value
                    };
                    Data::new(schema, value.clone())
                }
            };
            headers.push(Header {
                name: name.clone(),
                value,
            });
        }

        if moves {
            match shape {
                Shape::Map(entries) => {
                    entries.retain(|(key, _)| !fields.iter().any(|field| is_key(key, field)))
                }
                Shape::Struct(schema, values) => {
                    let kept =
                        |field: &Field| (!fields.contains(&field.name)).then(|| field.name.clone());
                    let projection = projections.get(schema, || Projection::new(schema, kept))?;
                    projection.apply(schema, values);
                }
            }
        }

        record.headers.to_mut().extend(headers);
        Ok(true)
    })
}

pub const INSERT_FIELD: Definition = Definition {
    class: "org.apache.kafka.connect.transforms.InsertField",
    keys: &[
        Key::optional(
            "topic.field",
            KeyType::String,
            "The field for the topic. A final ! makes a field required.",
        ),
        Key::optional(
            "partition.field",
            KeyType::String,
            "The field for the partition.",
        ),
        Key::optional(
            "offset.field",
            KeyType::String,
            "The field for the offset; only for sinks.",
        ),
        Key::optional(
            "timestamp.field",
            KeyType::String,
            "The field for the record's timestamp.",
        ),
        Key::optional(
            "static.field",
            KeyType::String,
            "The field for static.value.",
        ),
        Key::optional("static.value", KeyType::String, "A fixed string."),
        REPLACE_NULL,
    ],
    build: Build::Sided(insert_field),
};

enum Inserted {
    Topic,
    Partition,
    Offset,
    Timestamp,
    Static(String),
}

impl Inserted {
    fn value(&self, record: &Record, origin: Option<&Origin>) -> Result<Value> {
        Ok(match (self, origin) {
            (Inserted::Topic, _) => Value::String(record.topic.to_string()),
            (Inserted::Partition, _) => record.partition.map_or(Value::Null, Value::Int32),
            (Inserted::Offset, Some(origin)) => Value::Int64(origin.offset),
            (Inserted::Offset, None) => refuse!("only the records of a sink have an offset"),
            (Inserted::Timestamp, _) => record.timestamp.map_or(Value::Null, Value::Int64),
            (Inserted::Static(text), _) => Value::String(text.clone()),
        })
    }
}

fn insert_field(config: &Config, side: Side) -> Built {
    let all = [
        ("topic.field", Inserted::Topic, Schema::new(Type::String)),
        (
            "partition.field",
            Inserted::Partition,
            Schema::new(Type::Int32),
        ),
        ("offset.field", Inserted::Offset, Schema::new(Type::Int64)),
        (
            "timestamp.field",
            Inserted::Timestamp,
            Logical::Timestamp.schema(),
        ),
        (
            "static.field",
            Inserted::Static(text(config, "static.value")),
            Schema::new(Type::String),
        ),
    ];

    let mut fields = Vec::new();
    let mut inserted = Vec::new();
    for (key, what, mut schema) in all {
        let Some(spec) = config.get(key) else {
            continue;
        };

        schema.optional = !spec.ends_with('!');
        let name = spec.strip_suffix(['?', '!']).unwrap_or(spec);
        fields.push(Field::new(name, schema));
        inserted.push(what);
    }

    if fields.is_empty() {
        return Err(Invalid::new(
            "static.field",
            "No field insertion configured",
        ));
    }

    if config.get("static.field").is_some() && config.get("static.value").is_none() {
        return Err(Invalid::new(
            "static.value",
            "No value specified for `static.field`",
        ));
    }

    let fills_defaults = config.flag(REPLACE_NULL.name);
    let mut schemas = SchemaCache::default();
    on_record(move |record, origin| {
        if side.of(record).value == Value::Null {
            return Ok(true);
        }

        let new = inserted
            .iter()
            .map(|inserted| inserted.value(record, origin))
            .collect::<Result<Vec<_>>>()?;

        match Shape::of(side.of(record), fills_defaults)? {
            Shape::Map(entries) => {
                for (field, value) in fields.iter().zip(new) {
                    if value != Value::Null {
                        *entry(entries, &field.name) = value;
                    }
                }
            }
            Shape::Struct(schema, values) => {
                let longer =
                    || with_fields(schema, [schema.fields(), &fields].concat()).map(Arc::new);
                *schema = schemas.get(schema, longer)?.clone();
                values.extend(new);
            }
        }

        Ok(true)
    })
}

/// The regular expression in the setting `key`.
pub fn compile(key: &'static str, source: &str) -> std::result::Result<Pattern, Invalid> {
    Pattern::new(source).map_err(|error| Invalid::new(key, format!("Invalid regex: {error}")))
}

/// A record whose name a pattern cannot decide on is an error of that record.
pub fn undecided(error: TooMuchWork) -> milena_connect_api::Error {
    milena_connect_api::Error::Data(error.to_string())
}

/// Renames the topics that a pattern matches.
pub struct Router {
    pattern: Pattern,
    replacement: Replacement,
    /// The results of earlier calls of `route`.
    known: BTreeMap<Arc<str>, Option<Arc<str>>>,
}

impl Router {
    pub fn new(
        config: &Config,
        regex: &'static str,
        replacement: &'static str,
    ) -> std::result::Result<Router, Invalid> {
        let pattern = compile(regex, &text(config, regex))?;
        let replacement = pattern
            .replacement(&text(config, replacement))
            .map_err(|error| Invalid::new(replacement, format!("Invalid replacement: {error}")))?;
        Ok(Router {
            pattern,
            replacement,
            known: BTreeMap::new(),
        })
    }

    /// The new name, or `None` if the pattern does not match the whole of `topic`. As in Java's
    /// `replaceFirst`, the first match is replaced, which may be shorter than that.
    pub fn route(&mut self, topic: &Arc<str>) -> Result<Option<Arc<str>>> {
        if let Some(known) = self.known.get(topic) {
            return Ok(known.clone());
        }

        let mut routed = None;
        if self.pattern.matches(topic).map_err(undecided)? {
            let replaced = self.pattern.replace_first(topic, &self.replacement);
            routed = Some(replaced.map_err(undecided)?.into());
        }

        // Longer texts come from fields, and are no valid topics.
        if self.known.len() < ROUTES_MAX && topic.len() < 256 {
            self.known.insert(topic.clone(), routed.clone());
        }

        Ok(routed)
    }
}

pub const REGEX_ROUTER: Definition = Definition {
    class: "org.apache.kafka.connect.transforms.RegexRouter",
    keys: &[
        Key::required(
            "regex",
            KeyType::String,
            "A regular expression for the whole name of the topic.",
        ),
        Key::required(
            "replacement",
            KeyType::String,
            "The new name, with $1 or ${name} for groups.",
        ),
    ],
    build: Build::Record(regex_router),
};

fn regex_router(config: &Config) -> Built {
    let mut router = Router::new(config, "regex", "replacement")?;
    on_record(move |record, _| {
        if let Some(topic) = router.route(&record.topic)? {
            record.topic = topic;
        }
        Ok(true)
    })
}

pub const TIMESTAMP_ROUTER: Definition = Definition {
    class: "org.apache.kafka.connect.transforms.TimestampRouter",
    keys: &[
        Key::optional(
            "topic.format",
            KeyType::String,
            "The new name of the topic.",
        )
        .or("${topic}-${timestamp}"),
        Key::optional(
            "timestamp.format",
            KeyType::String,
            "A pattern as for Java's SimpleDateFormat.",
        )
        .or("yyyyMMdd"),
    ],
    build: Build::Record(timestamp_router),
};

fn timestamp_router(config: &Config) -> Built {
    let format = text(config, "topic.format");
    let pattern = DatePattern::new(&text(config, "timestamp.format"))
        .map_err(|reason| Invalid::new("timestamp.format", reason))?;
    on_record(move |record, _| {
        let Some(timestamp) = record.timestamp else {
            refuse!("Timestamp missing on record")
        };

        record.topic = format
            .replace("${topic}", &record.topic)
            .replace("${timestamp}", &pattern.format(timestamp))
            .into();
        Ok(true)
    })
}
