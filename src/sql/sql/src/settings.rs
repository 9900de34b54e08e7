//! The settings of a server, and the properties that statements may override. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_access::AuthorizerSettings;
use milena_client::TopicName;
use milena_http::Url;
use milena_sql_core::ast::Statement;
use milena_sql_core::{Context, Parsed, SqlError, parse};
use milena_sql_formats::Format;
use milena_streams::{Handler, StreamsConfig};

use crate::error::{Error, Result, refuse};
use crate::harmless;
use crate::source::topic_name;

/// Keys and values. Those of Streams have no prefix here.
pub type Properties = BTreeMap<String, String>;

pub(crate) const DEFAULT_KEY_FORMAT: &str = "ksql.persistence.default.format.key";
pub(crate) const DEFAULT_VALUE_FORMAT: &str = "ksql.persistence.default.format.value";
pub(crate) const OFFSET_RESET: &str = "auto.offset.reset";
const TIMEOUT: &str = "milena.sql.query.timeout.ms";
const MAX_MEMORY: &str = "milena.sql.query.max.memory.bytes";
const MAX_ROWS: &str = "milena.sql.query.max.rows";
const LIMITS: [(&str, u64); 3] = [
    (TIMEOUT, 600_000),
    (MAX_MEMORY, 256 << 20),
    (MAX_ROWS, 1_000_000),
];
/// The keys of Streams that a statement may set. The others concern the machine.
const STREAMS_KEYS: &str = "auto.offset.reset processing.guarantee commit.interval.ms \
    statestore.cache.max.bytes num.stream.threads num.standby.replicas max.task.idle.ms \
    replication.factor compression.type max.request.size";
/// They switch on what is always on here, or choose between ways that give the same result.
const SWITCHES: [&str; 5] = [
    "ksql.query.pull.table.scan.enabled",
    "ksql.query.pull.stream.enabled",
    "ksql.query.pull.interpreter.enabled",
    "ksql.query.push.v2.enabled",
    "ksql.suppress.enabled",
];

/// Whether the cluster or a companion owns this topic.
pub(crate) fn is_internal(topic: &str) -> bool {
    let names = [
        "_schemas",
        "connect-configs",
        "connect-offsets",
        "connect-status",
        "connect-statuses",
    ];
    topic.starts_with("__") || topic.starts_with("_confluent") || names.contains(&topic)
}

/// The name under which [`Properties`] keep a key.
fn plain_key(key: &str) -> &str {
    let key = key.strip_prefix("ksql.streams.").unwrap_or(key);
    let key = key
        .strip_prefix("consumer.")
        .or(key.strip_prefix("producer."))
        .unwrap_or(key);
    match key {
        "cache.max.bytes.buffering" => "statestore.cache.max.bytes",
        key => key,
    }
}

fn session_keys() -> impl Iterator<Item = &'static str> {
    STREAMS_KEYS
        .split(' ')
        .chain(SWITCHES)
        .chain(LIMITS.map(|(key, _)| key))
        .chain([DEFAULT_KEY_FORMAT, DEFAULT_VALUE_FORMAT])
}

/// The plain name of a property that a statement may set.
pub(crate) fn check_key(key: &str) -> Result<&str> {
    if !session_keys().any(|known| known == plain_key(key)) {
        let error = SqlError::new(
            Default::default(),
            format!("Not a property that a statement can set: '{key}'."),
        );
        return Err(error.suggest(plain_key(key), session_keys()).into());
    }

    Ok(plain_key(key))
}

/// Whether a statement may set this property although it has no effect.
pub(crate) fn is_ignored(key: &str) -> bool {
    check_key(key).is_err() && harmless::is_harmless(plain_key(key))
}

/// The warning for a property without effect; `None` for any other. Fails if its value asks for
/// another behaviour.
pub(crate) fn warning_for(key: &str, value: &str) -> Result<Option<String>> {
    if !is_ignored(key) {
        return Ok(None);
    }

    if let Some(fixed) = harmless::fixed_value(plain_key(key))
        && !value.trim().eq_ignore_ascii_case(fixed)
    {
        refuse!("The property '{key}' can only be '{fixed}' here.");
    }
    Ok(Some(format!("The property '{key}' has no effect here.")))
}

/// A value as Streams reads it. Older scripts have other names for exactly-once processing.
fn streams_value(value: &str) -> String {
    let value = value.trim().to_lowercase();
    if value == "exactly_once" || value == "exactly_once_beta" {
        "exactly_once_v2".to_owned()
    } else {
        value
    }
}

/// The plain name of a property with an effect, if the value is valid.
pub(crate) fn check_property(key: &str, value: &str) -> Result<String> {
    let key = check_key(key)?;
    if key == DEFAULT_KEY_FORMAT || key == DEFAULT_VALUE_FORMAT {
        Format::parse(value)?;
    } else if LIMITS.iter().any(|(name, _)| *name == key) {
        if !value.parse::<u64>().is_ok_and(|number| number > 0) {
            refuse!("{key} must be a positive whole number.");
        }
    } else if !SWITCHES.contains(&key) {
        StreamsConfig::default()
            .set(key, &streams_value(value))
            .map_err(|error| Error::new(error.to_string()))?;
    }

    Ok(key.to_owned())
}

/// The entries of a JSON object as text.
pub(crate) fn properties_of(json: &serde_json::Value) -> Properties {
    let mut properties = Properties::new();
    for (key, value) in json.as_object().into_iter().flatten() {
        let text = match value {
            serde_json::Value::Null => continue,
            serde_json::Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        properties.insert(plain_key(key).to_owned(), text);
    }
    properties
}

/// What a query that a client waits for may use.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    /// Not for push queries.
    pub time: Duration,
    pub memory: usize,
    /// Not for push queries.
    pub rows: u64,
}

impl Limits {
    /// Those of `properties`, but no higher than those of `server`.
    pub fn new(properties: &Properties, server: Option<&Properties>) -> Limits {
        let [time, memory, rows] = LIMITS.map(|(key, default)| {
            let limit_in = |layer: &Properties| {
                layer
                    .get(key)
                    .and_then(|text| text.parse().ok())
                    .unwrap_or(default)
            };
            limit_in(properties).min(server.map_or(u64::MAX, limit_in))
        });

        Limits {
            time: Duration::from_millis(time),
            memory: usize::try_from(memory).unwrap_or(usize::MAX),
            rows,
        }
    }

    pub fn check_memory(&self, bytes: usize) -> Result<()> {
        if bytes > self.memory {
            refuse!(
                "The query needs more than {} bytes of memory. Narrow it, or raise {MAX_MEMORY}.",
                self.memory
            );
        }
        Ok(())
    }

    pub fn too_many_rows(&self) -> Error {
        Error::new(format!(
            "The result has more than {} rows. Add a LIMIT, or raise {MAX_ROWS}.",
            self.rows
        ))
    }

    pub fn too_slow(&self) -> Error {
        let time = self.time.as_millis();
        Error::new(format!(
            "The query did not end within {time} ms. Narrow it with ROWTIME, or raise {TIMEOUT}."
        ))
    }
}

/// The properties and variables of a client.
#[derive(Clone, Debug, Default)]
pub struct Session {
    pub(crate) properties: Properties,
    pub(crate) variables: BTreeMap<String, String>,
    /// Those that the user has not been shown yet.
    pub(crate) warnings: Vec<String>,
    /// Whether its statements are those of `ksql.queries.file`.
    pub(crate) is_queries_file: bool,
}

impl Session {
    /// As `SET 'key' = 'value'`. Fails for an unknown key or an invalid value. A harmless key of
    /// ksqlDB or of Kafka's clients only gives a warning.
    pub fn set(&mut self, key: &str, value: &str) -> Result<(), Error> {
        match warning_for(key, value)? {
            Some(warning) => self.warnings.push(warning),
            None => {
                let key = check_property(key, value)?;
                self.properties.insert(key, value.to_owned());
            }
        }

        Ok(())
    }

    pub(crate) fn take_warnings(&mut self) -> Vec<String> {
        std::mem::take(&mut self.warnings)
    }

    /// As `DEFINE name = 'value'`.
    pub fn define(&mut self, name: &str, value: &str) {
        self.variables
            .retain(|other, _| !other.eq_ignore_ascii_case(name));
        self.variables.insert(name.to_owned(), value.to_owned());
    }

    /// Returns whether the statement concerns only the session.
    pub(crate) fn apply(&mut self, statement: &Statement) -> Result<bool> {
        match statement {
            Statement::Set { name, value } => self.set(name, value)?,
            Statement::Unset { name } if is_ignored(name) => {}
            Statement::Unset { name } => _ = self.properties.remove(check_key(name)?),
            Statement::Define { name, value } => self.define(name, value),
            Statement::Undefine { name } => self
                .variables
                .retain(|other, _| !other.eq_ignore_ascii_case(name)),
            _ => return Ok(false),
        }

        Ok(true)
    }
}

/// The settings of a server, under the keys of `ksql-server.properties`.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Settings {
    /// `ksql.service.id`: servers with the same id share their streams, tables and queries.
    /// `default_` by default.
    pub service_id: String,
    /// `ksql.schema.registry.url`.
    pub registry: Option<Url>,
    /// `ksql.connect.url`.
    pub connect: Option<Url>,
    /// `ksql.internal.topic.replicas`, for the command topic. `None`: as the offsets topic.
    pub replicas: Option<i16>,
    /// `ksql.max.concurrent.push.queries`: the most queries that clients wait for at once, of all
    /// kinds. 100 by default.
    pub max_client_queries: usize,
    /// `ksql.query.persistent.active.limit`: 1000 by default.
    pub max_persistent_queries: usize,
    /// `milena.sql.table.cache.bytes`: for the rows of tables that pull queries read. 256 MiB by
    /// default.
    pub table_cache_bytes: usize,
    /// `ksql.streams.*`.
    pub streams: StreamsConfig,
    /// `ksql.queries.file`. With it the server is headless: it runs these statements, and takes
    /// none from clients.
    pub queries_file: Option<QueriesFile>,
    /// The settings of the brokers' authorizer, if they are known. The creators of queries are
    /// checked with them.
    pub authorizer: Option<AuthorizerSettings>,
    /// The defaults for sessions.
    pub(crate) properties: Properties,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            service_id: "default_".to_owned(),
            registry: None,
            connect: None,
            replicas: None,
            max_client_queries: 100,
            max_persistent_queries: 1000,
            table_cache_bytes: 256 << 20,
            streams: StreamsConfig::default(),
            queries_file: None,
            authorizer: None,
            properties: Properties::new(),
        }
    }
}

impl Settings {
    /// Changes one setting. Returns false if the key has no effect here. Fails for an invalid
    /// value, and for keys of encryption and authentication, which must not be ignored: they belong
    /// in the server's login and in the URLs.
    pub fn set(&mut self, key: &str, value: &str) -> Result<bool, Error> {
        let invalid = |why: &dyn std::fmt::Display| Error::new(format!("{key}: {why}"));
        let is_security = [
            "ssl.",
            "sasl.",
            "authentication.",
            "basic.auth",
            "ksql.security.",
        ]
        .iter()
        .any(|part| key.contains(part));

        match key {
            "ksql.service.id" if value.len() > 64 || TopicName::new(value).is_err() => {
                return Err(invalid(
                    &"expected up to 64 characters that are valid in a topic name",
                ));
            }
            "ksql.service.id" => value.clone_into(&mut self.service_id),
            "ksql.schema.registry.url" => {
                self.registry = Some(value.parse().map_err(|error| invalid(&error))?)
            }
            "ksql.connect.url" => {
                self.connect = Some(value.parse().map_err(|error| invalid(&error))?)
            }
            "ksql.internal.topic.replicas" => {
                self.replicas = Some(value.parse().map_err(|error| invalid(&error))?)
            }
            "ksql.max.concurrent.push.queries" => {
                self.max_client_queries = value.parse().map_err(|error| invalid(&error))?
            }
            "milena.sql.table.cache.bytes" => {
                self.table_cache_bytes = value.parse().map_err(|error| invalid(&error))?
            }
            "ksql.query.persistent.active.limit" => {
                self.max_persistent_queries = value.parse().map_err(|error| invalid(&error))?
            }
            _ if is_security || (key.ends_with("security.protocol") && value != "PLAINTEXT") => {
                return Err(invalid(
                    &"this key is not supported; see security.protocol, ssl.*, sasl.* and \
                      milena.http.*",
                ));
            }
            _ if check_key(key).is_ok() => {
                let key = check_property(key, value)?;
                self.properties.insert(key, value.to_owned());
            }
            _ if ["state.dir", "memory.max.bytes", "transaction.timeout.ms"]
                .contains(&plain_key(key)) =>
            {
                self.streams
                    .set(plain_key(key), value)
                    .map_err(|error| invalid(&error))?;
            }
            _ => return Ok(false),
        }

        Ok(true)
    }

    pub(crate) fn command_topic(&self) -> Result<TopicName> {
        topic_name(&format!(
            "_confluent-ksql-{}_command_topic",
            self.service_id
        ))
    }

    /// The settings of a persistent query. It skips bad records itself; its start offsets are
    /// committed for it.
    pub(crate) fn streams_config(&self, properties: &Properties) -> Result<StreamsConfig> {
        let mut config = self.streams.clone();
        for (key, value) in properties {
            if key == OFFSET_RESET || !STREAMS_KEYS.split(' ').any(|known| known == key) {
                continue;
            }
            config
                .set(key, &streams_value(value))
                .map_err(|error| Error::new(error.to_string()))?;
        }

        config.on_production_error = Handler::Continue;
        config.on_deserialization_error = Handler::Continue;
        Ok(config)
    }
}

/// The statements of `ksql.queries.file`.
#[derive(Clone, Debug)]
pub struct QueriesFile {
    pub(crate) path: String,
    pub(crate) statements: Vec<Parsed>,
}

impl QueriesFile {
    /// Parses `script`, which was read from `path`. Fails for a statement that cannot be repeated
    /// at every start, and, as ksqlDB does, if there is no persistent query.
    pub fn new(path: &str, script: &str) -> Result<QueriesFile, Error> {
        let statements = checked_statements(script).map_err(|error| error.within(path))?;
        Ok(QueriesFile {
            path: path.to_owned(),
            statements,
        })
    }
}

fn checked_statements(script: &str) -> Result<Vec<Parsed>> {
    let statements = parse(script, &Context::default())?;

    let mut session = Session::default();
    let mut has_query = false;
    for parsed in &statements {
        match &parsed.statement {
            Statement::CreateAs(_) | Statement::InsertInto { .. } => has_query = true,
            Statement::CreateSource(_)
            | Statement::CreateType { .. }
            | Statement::AssertTopic { .. }
            | Statement::AssertSchema { .. } => {}
            statement if session.apply(statement)? => {}
            _ => {
                refuse!(
                    parsed.at;
                    "A queries file can have only CREATE STREAM, TABLE and TYPE, INSERT INTO with \
                     a query, SET, UNSET, DEFINE, UNDEFINE, and ASSERT TOPIC and SCHEMA."
                )
            }
        }
    }

    if !has_query {
        refuse!(
            "It has no persistent query: no CREATE ... AS SELECT, and no INSERT INTO ... SELECT."
        );
    }
    Ok(statements)
}
