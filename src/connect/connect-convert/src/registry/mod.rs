//! Confluent's three converters, whose records start with the id of a schema in a registry.

mod avro;
mod json_schema;
mod keys;
mod protobuf;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
pub use keys::keys;
use milena_client::registry::{Registry, RegistryError, SchemaSource, Url, Version};
use milena_connect_api::{Config, Data, Error, Result, Schema, Value};
use milena_runtime::Runtime;
use milena_schema::{Format, Level, MAX_DEPENDENCIES, Policy, SchemaId};

use crate::MAX_DEPTH;
use crate::cache::{CACHE_BYTES_MAX, SchemaCache};
use crate::class::Invalid;
use crate::json::Json;
use crate::model::refuse;

/// The most topics that are remembered for one schema.
const TOPICS_MAX: usize = 10_000;

trait Writer: Send + Sync {
    /// Appends what follows the id.
    fn write(&self, data: &Data, out: &mut Vec<u8>) -> Result<()>;
}

trait Reader: Send {
    /// Reads what follows the id.
    fn read(&mut self, payload: &[u8]) -> Result<Data>;

    /// About the bytes of the schemas that it holds.
    fn weight(&self) -> usize;
}

#[derive(Clone, Copy, PartialEq)]
enum Strategy {
    Topic,
    Record,
    TopicAndRecord,
}

#[derive(Clone)]
struct Binding {
    id: i32,
    writer: Arc<dyn Writer>,
}

/// A cache that is emptied when its entries weigh too much.
struct Bounded<K, V>(BTreeMap<K, V>, usize);

impl<K: Ord, V> Bounded<K, V> {
    fn insert(&mut self, key: K, value: V, bytes: usize) {
        if self.1 + bytes > CACHE_BYTES_MAX {
            *self = Bounded(BTreeMap::new(), 0);
        }
        self.1 += bytes + 1024;
        self.0.insert(key, value);
    }
}

/// A checked configuration.
pub struct Settings {
    format: Format,
    config: Config,
    urls: Vec<Url>,
}

impl Settings {
    pub fn new(format: Format, config: Config) -> std::result::Result<Settings, Invalid> {
        let user = config
            .get("basic.auth.user.info")
            .or(config.get("schema.registry.basic.auth.user.info"));
        let is_used = config
            .get("basic.auth.credentials.source")
            .is_some_and(|name| name.eq_ignore_ascii_case("USER_INFO"));
        let user = match user.and_then(|user| user.split_once(':')) {
            None if is_used => {
                return Err(Invalid::new(
                    "basic.auth.user.info",
                    "Expected name:password",
                ));
            }
            user => user.filter(|_| is_used),
        };

        let others = config
            .0
            .clone()
            .into_iter()
            .filter(|(key, _)| key.starts_with("bearer.auth."));
        let tls = config
            .under("schema.registry.")
            .0
            .into_iter()
            .filter(|(key, _)| key.starts_with("ssl."));

        let others: BTreeMap<String, String> = others.chain(tls).collect();
        let url = |text: &str| {
            let url: Url = text
                .parse()
                .map_err(|error| Invalid::new(keys::URL, error))?;
            let url = url
                .with_settings(&others)
                .map_err(|reason| Invalid::new(keys::URL, reason))?;
            Ok(if let Some((name, password)) = user {
                url.with_user(name, password)
            } else {
                url
            })
        };

        let urls: Vec<_> = config
            .list(keys::URL)
            .into_iter()
            .map(url)
            .collect::<std::result::Result<_, _>>()?;
        if urls.is_empty() {
            return Err(Invalid::new(
                keys::URL,
                "Expected a URL such as http://localhost:8081",
            ));
        }

        Ok(Settings {
            format,
            config,
            urls,
        })
    }
}

pub struct RegistryConverter {
    format: Format,
    config: Config,
    /// The first is used. It moves to the end when it is unavailable.
    registries: Vec<Registry>,
    strategy: Strategy,
    is_key: bool,
    by_address: SchemaCache<BTreeMap<String, Binding>>,
    /// By subject and schema text.
    by_text: Bounded<(String, String), Binding>,
    /// By id and topic.
    readers: Bounded<(SchemaId, String), Box<dyn Reader>>,
}

impl RegistryConverter {
    pub fn new(
        runtime: &Runtime,
        Settings {
            format,
            config,
            urls,
        }: Settings,
        is_key: bool,
    ) -> RegistryConverter {
        let strategy = config
            .get(if is_key {
                keys::KEY_STRATEGY
            } else {
                keys::VALUE_STRATEGY
            })
            .unwrap_or("");

        let strategy = match strategy.to_ascii_lowercase().rsplit('.').next() {
            Some("recordnamestrategy") => Strategy::Record,
            Some("topicrecordnamestrategy") => Strategy::TopicAndRecord,
            _ => Strategy::Topic,
        };

        let registry =
            |url| Registry::new(runtime, url).normalizing(config.flag("normalize.schemas"));
        RegistryConverter {
            format,
            registries: urls.into_iter().map(registry).collect(),
            config,
            strategy,
            is_key,
            by_address: SchemaCache::default(),
            by_text: Bounded(BTreeMap::new(), 0),
            readers: Bounded(BTreeMap::new(), 0),
        }
    }

    pub async fn encode(&mut self, topic: &str, data: &Data) -> Result<Option<Bytes>> {
        let writes_null = self.format == Format::Json
            && data.schema.as_ref().is_some_and(|schema| schema.optional);
        if matches!(data.value, Value::Null) && !writes_null {
            return Ok(None);
        }

        if let Some(schema) = &data.schema
            && let Some(binding) = self
                .by_address
                .get(schema, || Ok(BTreeMap::new()))?
                .get(topic)
        {
            return framed(binding, data);
        }

        let mut tries = 0;
        let binding = loop {
            let result = self.bind(topic, data.schema.as_ref()).await;
            if !self.fails_over(&result, &mut tries) {
                break result?;
            }
        };

        if let Some(schema) = &data.schema {
            let topics = self.by_address.get(schema, || Ok(BTreeMap::new()))?;
            if topics.len() >= TOPICS_MAX {
                topics.clear();
            }
            topics.insert(topic.to_owned(), binding.clone());
        }

        framed(&binding, data)
    }

    pub async fn decode(&mut self, topic: &str, bytes: Option<Bytes>) -> Result<Data> {
        let Some(bytes) = bytes else {
            return Ok(Data::default());
        };
        let Some((id, payload)) = SchemaId::split(&bytes) else {
            refuse!("Unknown magic byte! The record does not start with the id of a schema");
        };

        let key = (id, topic.to_owned());
        if let Some(reader) = self.readers.0.get_mut(&key) {
            return reader.read(payload);
        }

        let mut tries = 0;
        let (mut reader, bytes) = loop {
            let result = self.reader(topic, id).await;
            if !self.fails_over(&result, &mut tries) {
                break result?;
            }
        };
        let data = reader.read(payload);
        let bytes = bytes + reader.weight();
        self.readers.insert(key, reader, bytes);
        data
    }

    /// Whether another registry is left to try after `result`.
    fn fails_over<T>(&mut self, result: &Result<T>, tries: &mut usize) -> bool {
        if !matches!(result, Err(Error::Retriable(_))) {
            return false;
        }
        self.registries.rotate_left(1);
        *tries += 1;
        *tries < self.registries.len()
    }

    fn subject(&self, topic: &str, record: Option<&str>) -> Result<String> {
        Ok(match (self.strategy, record) {
            (Strategy::Topic, _) => {
                format!("{topic}-{}", if self.is_key { "key" } else { "value" })
            }
            (Strategy::Record, Some(record)) => record.to_owned(),
            (Strategy::TopicAndRecord, Some(record)) => format!("{topic}-{record}"),
            (_, None) => refuse!("the subject name strategy needs a struct with a name"),
        })
    }

    async fn bind(&mut self, topic: &str, schema: Option<&Arc<Schema>>) -> Result<Binding> {
        let (text, record) = match (self.format, schema) {
            (Format::Avro, _) => avro::describe(schema.map(Arc::as_ref), &self.config)?,
            (Format::Protobuf, Some(schema)) => protobuf::describe(schema, &self.config)?,
            (Format::Json, Some(schema)) => (
                json_schema::describe(schema, &self.config)?,
                schema.name.clone(),
            ),
            (_, None) => (String::new(), None),
        };
        let key = (self.subject(topic, record.as_deref())?, text);
        if let Some(known) = self.by_text.0.get(&key) {
            return Ok(known.clone());
        }

        let is_foreign = schema.is_none();
        let (id, parsed) = resolve(
            &self.registries[0],
            self.format,
            &self.config,
            &key,
            is_foreign,
        )
        .await?;

        let writer: Arc<dyn Writer> = match self.format {
            Format::Avro => Arc::new(avro::AvroWriter::new(&parsed, &self.config)?),
            Format::Protobuf => Arc::new(protobuf::ProtobufWriter::new(
                &parsed,
                record.as_deref(),
                &self.config,
            )?),
            Format::Json => Arc::new(json_schema::JsonWriter::new(&parsed, schema, &self.config)),
        };

        let bytes = 8 * (key.1.len() + parsed.text().len());
        self.by_text.insert(
            key,
            Binding {
                id,
                writer: writer.clone(),
            },
            bytes,
        );

        Ok(Binding { id, writer })
    }

    /// With about the bytes that the parsed schema takes.
    async fn reader(&mut self, topic: &str, id: SchemaId) -> Result<(Box<dyn Reader>, usize)> {
        let registry = &self.registries[0];
        let source = registry.source(id).await.map_err(failed)?;
        if source.format != self.format {
            refuse!(
                "schema {id} has the type {}, but the converter reads {}",
                source.format,
                self.format
            );
        }

        let parsed = registry.parse("", &source).await.map_err(failed)?;
        let version = match self.subject(topic, parsed.name()) {
            Ok(subject) => match registry.look_up(&subject, &source).await {
                Err(error) if error.is_retriable() => return Err(failed(error)),
                found => found.ok().map(|found| found.version),
            },
            Err(_) => None,
        };

        let reader: Box<dyn Reader> = match self.format {
            Format::Avro => Box::new(avro::AvroReader::new(&parsed, version, &self.config)?),
            Format::Protobuf => Box::new(protobuf::ProtobufReader::new(
                &parsed,
                version,
                &self.config,
            )),
            Format::Json => {
                let referenced = referenced(registry, &source).await?;
                Box::new(json_schema::JsonReader::new(
                    &parsed,
                    &referenced,
                    version,
                    &self.config,
                )?)
            }
        };
        Ok((reader, 16 * parsed.text().len()))
    }
}

fn framed(binding: &Binding, data: &Data) -> Result<Option<Bytes>> {
    let mut out = Vec::with_capacity(256);
    SchemaId::Id(binding.id).put(&mut out);
    binding.writer.write(data, &mut out)?;
    Ok(Some(out.into()))
}

/// The id and the schema to write with. `is_foreign` says that `text` does not describe the data.
async fn resolve(
    registry: &Registry,
    format: Format,
    config: &Config,
    (subject, text): &(String, String),
    is_foreign: bool,
) -> Result<(i32, milena_schema::Schema)> {
    let own = || match milena_schema::Schema::parse(format, text, &[]) {
        _ if text.is_empty() => refuse!("this converter needs data with a schema"),
        Err(error) => refuse!("the schema is not valid as {format}: {error}"),
        Ok(parsed) => Ok(parsed),
    };

    let registers = config.flag("auto.register.schemas");
    let fixed_id = config.parse("use.schema.id").unwrap_or(-1);
    if registers || (fixed_id < 0 && !config.flag("use.latest.version")) {
        let own = own()?;
        let source = SchemaSource::new(format, own.text());
        let id = if registers {
            registry.register(subject, &source).await
        } else {
            registry
                .look_up(subject, &source)
                .await
                .map(|found| found.id)
        };
        return Ok((id.map_err(|error| failed_in(subject, error))?, own));
    }

    let (id, source, strict) = if fixed_id >= 0 {
        (
            fixed_id,
            registry
                .source(SchemaId::Id(fixed_id))
                .await
                .map_err(failed)?,
            "id.compatibility.strict",
        )
    } else {
        let latest = registry
            .version(subject, Version::Latest)
            .await
            .map_err(|error| failed_in(subject, error))?;
        (latest.id, latest.source, "latest.compatibility.strict")
    };

    if source.format != format {
        refuse!(
            "schema {id} has the type {}, but the converter writes {format}",
            source.format
        );
    }

    let parsed = registry.parse(subject, &source).await.map_err(failed)?;
    if config.flag(strict)
        && !is_foreign
        && let Some(found) = parsed
            .check(Level::Backward, Policy::Strict, &[(0, own()?)])
            .first()
    {
        refuse!(
            "schema {id} cannot hold the records: at {}, {}; see `{strict}`",
            found.path,
            found.problem
        );
    }

    Ok((id, parsed))
}

/// The texts of all schemas that `source` refers to, directly or not, by the names of the
/// references.
async fn referenced(
    registry: &Registry,
    source: &SchemaSource,
) -> Result<BTreeMap<String, String>> {
    let mut texts = BTreeMap::new();
    let mut open = source.references.clone();
    while let Some(reference) = open.pop() {
        if !texts.contains_key(&reference.name) && texts.len() < MAX_DEPENDENCIES {
            let found = registry
                .version(&reference.subject, Version::Number(reference.version))
                .await
                .map_err(failed)?;
            open.extend(found.source.references);
            texts.insert(reference.name, found.source.text);
        }
    }

    Ok(texts)
}

fn failed(error: RegistryError) -> Error {
    failed_in("", error)
}

fn failed_in(subject: &str, error: RegistryError) -> Error {
    let text = match subject {
        "" => format!("schema registry: {error}"),
        _ => format!("schema registry, subject {subject}: {error}"),
    };

    match error {
        _ if error.is_retriable() => Error::Retriable(text),
        RegistryError::Refused {
            status: 401 | 403, ..
        }
        | RegistryError::Answer(_) => Error::Fatal(text),
        _ => Error::Data(text),
    }
}

/// Connect's schemas are trees, so each use of a named type is written out. This keeps the tree
/// finite and small.
#[derive(Default)]
struct Unfolding {
    open: BTreeSet<String>,
    depth: usize,
    bytes: usize,
}

impl Unfolding {
    /// `name` is empty for a type that cannot be referred to.
    fn enter(&mut self, name: &str) -> Result<()> {
        if !name.is_empty() && !self.open.insert(name.to_owned()) {
            refuse!("the type `{name}` contains itself; recursive schemas are not supported");
        }

        self.depth += 1;
        if self.depth > MAX_DEPTH {
            refuse!("the schema is nested deeper than {MAX_DEPTH} levels");
        }
        Ok(())
    }

    /// `bytes` is what the type took, without those nested in it.
    fn leave(&mut self, name: &str, bytes: usize) -> Result<()> {
        self.open.remove(name);
        self.depth -= 1;
        self.bytes += bytes;

        if self.bytes > CACHE_BYTES_MAX {
            refuse!(
                "with its named types written out, the schema takes more than {} MiB",
                CACHE_BYTES_MAX >> 20
            );
        }
        Ok(())
    }
}

/// With `scrubs`, a name becomes an identifier in the way of Confluent's `scrub.invalid.names`.
fn identifier(name: &str, scrubs: bool, is_bad_start: fn(u8) -> bool) -> Cow<'_, str> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
    if !scrubs || (name.bytes().all(is_plain) && !name.bytes().next().is_some_and(is_bad_start)) {
        return name.into();
    }

    let scrubbed = name.bytes().map(|byte| match byte {
        _ if is_plain(byte) => char::from(byte).to_string(),
        b' ' | b'.' | b'-' | b'*' => "_".to_owned(),
        _ => format!("_{byte:02X}"),
    });
    let scrubbed: String = scrubbed.collect();
    if scrubbed.bytes().next().is_some_and(is_bad_start) {
        format!("x{scrubbed}")
    } else {
        scrubbed
    }
    .into()
}

/// Adds or replaces parameters. Values other than strings are kept as JSON.
fn set_parameters<'a>(
    schema: &mut Schema,
    members: impl IntoIterator<Item = &'a (Cow<'a, str>, Json<'a>)>,
) {
    let mut positions: BTreeMap<_, _> = schema
        .parameters
        .iter()
        .map(|(name, _)| name.clone())
        .zip(0..)
        .collect();

    for (name, value) in members {
        let parameter = (
            name.to_string(),
            value
                .as_str()
                .map_or_else(|| value.to_text(), str::to_owned),
        );

        let position = *positions
            .entry(name.to_string())
            .or_insert(schema.parameters.len());
        match schema.parameters.get_mut(position) {
            Some(known) => *known = parameter,
            None => schema.parameters.push(parameter),
        }
    }
}

/// The symbols of a string schema that stands for an enum, each with its parameter's value.
fn symbols<'a>(schema: &'a Schema, parameter: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
    let symbol = move |(name, value): &'a (String, String)| {
        Some((name.strip_prefix(parameter)?.strip_prefix('.')?, &**value))
    };
    schema.parameters.iter().filter_map(symbol)
}
