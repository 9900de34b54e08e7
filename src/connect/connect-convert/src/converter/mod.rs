//! Converters by their class names.

mod binary;
mod header;
mod json;
mod simple;

pub use binary::{CLASS as BINARY_CLASS, DELEGATE};
use bytes::Bytes;
pub use header::decode as guess_type;
use json::JsonConverter;
use milena_connect_api::{Config, Data, Error, Key, Problem, Result, Type};
use milena_runtime::Runtime;
use simple::SimpleConverter;

use crate::class::{Class, Invalid, Role, checked, is_named};
use crate::registry::{self, RegistryConverter, Settings};

/// The class of `header.converter` unless a configuration names another.
pub const DEFAULT_HEADER_CONVERTER: &str = "org.apache.kafka.connect.storage.SimpleHeaderConverter";

enum Format {
    Simple(Type),
    Binary,
    Json,
    HeaderText,
    Registry(milena_schema::Format),
}

static FORMATS: [(&str, Format); 14] = [
    (
        "io.confluent.connect.avro.AvroConverter",
        Format::Registry(milena_schema::Format::Avro),
    ),
    (
        "io.confluent.connect.json.JsonSchemaConverter",
        Format::Registry(milena_schema::Format::Json),
    ),
    (
        "io.confluent.connect.protobuf.ProtobufConverter",
        Format::Registry(milena_schema::Format::Protobuf),
    ),
    (binary::CLASS, Format::Binary),
    (
        "org.apache.kafka.connect.converters.BooleanConverter",
        Format::Simple(Type::Boolean),
    ),
    (
        "org.apache.kafka.connect.converters.ByteArrayConverter",
        Format::Simple(Type::Bytes),
    ),
    (
        "org.apache.kafka.connect.converters.DoubleConverter",
        Format::Simple(Type::Float64),
    ),
    (
        "org.apache.kafka.connect.converters.FloatConverter",
        Format::Simple(Type::Float32),
    ),
    (
        "org.apache.kafka.connect.converters.IntegerConverter",
        Format::Simple(Type::Int32),
    ),
    (
        "org.apache.kafka.connect.converters.LongConverter",
        Format::Simple(Type::Int64),
    ),
    (
        "org.apache.kafka.connect.converters.ShortConverter",
        Format::Simple(Type::Int16),
    ),
    ("org.apache.kafka.connect.json.JsonConverter", Format::Json),
    (DEFAULT_HEADER_CONVERTER, Format::HeaderText),
    (
        "org.apache.kafka.connect.storage.StringConverter",
        Format::Simple(Type::String),
    ),
];

impl Format {
    fn keys(&self) -> Vec<Key> {
        match self {
            Format::Simple(Type::String) => simple::STRING_KEYS.to_vec(),
            Format::Simple(_) | Format::HeaderText => Vec::new(),
            Format::Binary => vec![DELEGATE],
            Format::Json => json::KEYS.to_vec(),
            Format::Registry(format) => registry::keys(*format),
        }
    }

    fn has_role(&self, role: Role) -> bool {
        match self {
            Format::HeaderText => role == Role::HeaderConverter,
            Format::Registry(_) => role == Role::Converter,
            _ => true,
        }
    }
}

pub fn classes() -> impl Iterator<Item = Class> {
    let mut classes = Vec::new();
    for role in [Role::Converter, Role::HeaderConverter] {
        for (name, format) in &FORMATS {
            if format.has_role(role) {
                classes.push(Class {
                    name: (*name).to_owned(),
                    role,
                    keys: format.keys(),
                });
            }
        }
    }
    classes.into_iter()
}

/// A converter that needs no registry.
enum Local {
    Simple(SimpleConverter),
    Binary,
    Json(Box<JsonConverter>),
    HeaderText,
}

impl Local {
    fn encode(&mut self, data: &Data) -> Result<Option<Bytes>> {
        match self {
            Local::Simple(converter) => converter.encode(data),
            Local::Binary => binary::encode(data),
            Local::Json(converter) => converter.encode(data),
            Local::HeaderText => header::encode(data),
        }
    }

    fn decode(&mut self, bytes: Option<Bytes>) -> Result<Data> {
        match self {
            Local::Simple(converter) => converter.decode(bytes),
            Local::Binary => Ok(binary::decode(bytes)),
            Local::Json(converter) => converter.decode(bytes),
            Local::HeaderText => Ok(header::decode(bytes)),
        }
    }
}

/// A converter of either kind. For one with a registry, `R` is first its settings, and after
/// `start` the converter itself.
enum Built<R> {
    Local(Local),
    Registry(R),
}

impl Built<Settings> {
    fn start(self, runtime: &Runtime, is_key: bool) -> Built<Box<RegistryConverter>> {
        match self {
            Built::Local(local) => Built::Local(local),
            Built::Registry(settings) => {
                Built::Registry(Box::new(RegistryConverter::new(runtime, settings, is_key)))
            }
        }
    }
}

/// Builds the converter `class`, which `key` names, from the keys that start with `prefix`.
/// Returns it with the full name of its class.
fn build(
    role: Role,
    key: &str,
    class: &str,
    config: &Config,
    prefix: &str,
) -> std::result::Result<(&'static str, Built<Settings>), Vec<Problem>> {
    let Some((name, format)) = FORMATS
        .iter()
        .find(|(name, format)| format.has_role(role) && is_named(name, class))
    else {
        let reason = format!("Class {class} could not be found.");
        return Err(vec![Problem::invalid(key, class, reason)]);
    };

    let own = checked(config, prefix, &format.keys())?;
    let problems = |invalid: Invalid| vec![invalid.problem(config, prefix)];
    let built = match format {
        Format::Simple(kind) => {
            let converter = SimpleConverter::new(kind.clone(), &own);
            Built::Local(Local::Simple(converter))
        }
        Format::Json => {
            let converter = JsonConverter::new(&own).map_err(problems)?;
            Built::Local(Local::Json(Box::new(converter)))
        }
        Format::Binary => Built::Local(Local::Binary),
        Format::HeaderText => Built::Local(Local::HeaderText),
        Format::Registry(format) => Built::Registry(Settings::new(*format, own).map_err(problems)?),
    };
    Ok((name, built))
}

fn problems(role: Role, key: &str, config: &Config) -> Vec<Problem> {
    let Some(class) = config.get(key) else {
        return Vec::new();
    };

    let prefix = format!("{key}.");
    match build(role, key, class, config, &prefix) {
        Ok((class, _)) if role == Role::Converter => {
            delegate(class, config, &prefix).err().unwrap_or_default()
        }
        Ok(_) => Vec::new(),
        Err(problems) => problems,
    }
}

/// Builds the delegate of the converter `class`, whose keys start with `prefix`, if it has one.
fn delegate(
    class: &str,
    config: &Config,
    prefix: &str,
) -> std::result::Result<Option<Built<Settings>>, Vec<Problem>> {
    if class != binary::CLASS {
        return Ok(None);
    }

    let key = format!("{prefix}{}", DELEGATE.name);
    let Some(name) = config.get(&key) else {
        return Ok(None);
    };
    let (_, built) = build(Role::Converter, &key, name, config, &format!("{key}."))?;
    Ok(Some(built))
}

pub fn fatal(problems: Vec<Problem>) -> Error {
    let messages: Vec<String> = problems
        .into_iter()
        .map(|problem| problem.message)
        .collect();
    Error::Fatal(messages.join("; "))
}

/// Turns the keys or the values of one task into bytes and back.
pub struct Converter {
    class: &'static str,
    inner: Built<Box<RegistryConverter>>,
    /// Writes what `BinaryDataConverter` does not.
    delegate: Option<Built<Box<RegistryConverter>>>,
}

impl Converter {
    /// `config` has the converter's keys without a prefix. Fails with `Error::Fatal` if the class
    /// is unknown or a key is wrong. It does no I/O.
    pub fn new(runtime: &Runtime, class: &str, config: &Config, is_key: bool) -> Result<Converter> {
        let key = if is_key {
            "key.converter"
        } else {
            "value.converter"
        };
        let (class, inner) = build(Role::Converter, key, class, config, "").map_err(fatal)?;
        let delegate = delegate(class, config, "").map_err(fatal)?;
        Ok(Converter {
            class,
            inner: inner.start(runtime, is_key),
            delegate: delegate.map(|delegate| delegate.start(runtime, is_key)),
        })
    }

    /// What is wrong with `key.converter`, `value.converter`, `header.converter` and their keys in
    /// a connector's or worker's configuration. Those that it does not name are not checked.
    pub fn problems(config: &Config) -> Vec<Problem> {
        let roles = [
            (Role::Converter, "key.converter"),
            (Role::Converter, "value.converter"),
            (Role::HeaderConverter, "header.converter"),
        ];
        roles
            .into_iter()
            .flat_map(|(role, key)| problems(role, key, config))
            .collect()
    }

    /// The full name of its class.
    pub fn class(&self) -> &'static str {
        self.class
    }

    /// The bytes of a key or value. A format with a registry registers the schema first.
    ///
    /// Fails with `Error::Retriable` if the registry is unavailable, and with `Error::Data` if the
    /// format or the registry refuses the data. The converter stays usable after both.
    pub async fn encode(&mut self, topic: &str, data: &Data) -> Result<Option<Bytes>> {
        let writer = match &mut self.delegate {
            Some(delegate) if binary::needs_delegate(data) => delegate,
            _ => &mut self.inner,
        };

        match writer {
            Built::Local(local) => local.encode(data),
            Built::Registry(converter) => converter.encode(topic, data).await,
        }
    }

    /// The key or value in `bytes`. It fails like [`Converter::encode`].
    pub async fn decode(&mut self, topic: &str, bytes: Option<Bytes>) -> Result<Data> {
        match &mut self.inner {
            Built::Local(local) => local.decode(bytes),
            Built::Registry(converter) => converter.decode(topic, bytes).await,
        }
    }
}

/// Turns the values of headers into bytes and back.
pub struct HeaderConverter {
    class: &'static str,
    inner: Local,
}

impl HeaderConverter {
    /// Like [`Converter::new`]. The formats with a registry are not header converters.
    pub fn new(class: &str, config: &Config) -> Result<HeaderConverter> {
        let (class, inner) =
            build(Role::HeaderConverter, "header.converter", class, config, "").map_err(fatal)?;
        let Built::Local(inner) = inner else {
            return Err(Error::Fatal(format!("{class} is not a header converter")));
        };
        Ok(HeaderConverter { class, inner })
    }

    /// The full name of its class.
    pub fn class(&self) -> &'static str {
        self.class
    }

    /// The bytes of a header's value. Fails with `Error::Data` if the format cannot hold it.
    pub fn encode(&mut self, data: &Data) -> Result<Option<Bytes>> {
        self.inner.encode(data)
    }

    /// The value in `bytes`. Fails with `Error::Data` if they are not in the format.
    pub fn decode(&mut self, bytes: Option<Bytes>) -> Result<Data> {
        self.inner.decode(bytes)
    }
}
