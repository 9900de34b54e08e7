//! The settings of a worker: the keys of `connect-distributed.properties`.

use std::sync::Arc;
use std::time::Duration;

use milena_access::ClusterLogin;
use milena_client::{HostPort, SecuritySettings, TopicName};
use milena_config::{ConfigSources, Endpoint, HttpConfig, Origin, Setting, Settings, broker_key};
use milena_connect_api::{Config, Error, Key, KeyType, Problem};
use milena_connect_convert::{Converter, DEFAULT_HEADER_CONVERTER, Role, find_class};

use crate::clients::{self, ClientSettings};
use crate::own_secrets::OwnSecrets;
use crate::secrets::{NoSources, Providers};
use crate::security;

const JSON: &str = "org.apache.kafka.connect.json.JsonConverter";

/// The connector classes that a worker does not offer.
pub(crate) const DISABLED: &str = "milena.disabled.connectors";

/// The directories and files that connectors may reach.
pub(crate) const ALLOWED_PATHS: &str = "milena.connect.allowed.paths";

const fn key(name: &'static str, kind: KeyType) -> Key {
    Key::optional(name, kind, "")
}

const KEYS: &[Key] = &[
    key("bootstrap.servers", KeyType::List).or("127.0.0.1:9092"),
    key("group.id", KeyType::String).or("connect-cluster"),
    key("config.storage.topic", KeyType::String).or("connect-configs"),
    key("config.storage.replication.factor", KeyType::Short).at_least(-1),
    key("offset.storage.topic", KeyType::String).or("connect-offsets"),
    key("offset.storage.replication.factor", KeyType::Short).at_least(-1),
    key("offset.storage.partitions", KeyType::Int)
        .at_least(-1)
        .or("25"),
    key("status.storage.topic", KeyType::String).or("connect-status"),
    key("status.storage.replication.factor", KeyType::Short).at_least(-1),
    key("status.storage.partitions", KeyType::Int)
        .at_least(-1)
        .or("5"),
    key("key.converter", KeyType::Class).or(JSON),
    key("value.converter", KeyType::Class).or(JSON),
    key("header.converter", KeyType::Class).or(DEFAULT_HEADER_CONVERTER),
    key("offset.flush.interval.ms", KeyType::Int)
        .at_least(0)
        .or("1000"),
    key("session.timeout.ms", KeyType::Int)
        .at_least(1)
        .or("10000"),
    key("heartbeat.interval.ms", KeyType::Int)
        .at_least(1)
        .or("3000"),
    key("rebalance.timeout.ms", KeyType::Int)
        .at_least(1)
        .or("60000"),
    key("task.shutdown.graceful.timeout.ms", KeyType::Int)
        .at_least(0)
        .or("5000"),
    key("exactly.once.source.support", KeyType::String)
        .one_of(&["enabled", "preparing", "disabled"])
        .or("enabled"),
    key("listeners", KeyType::List),
    key("rest.advertised.host.name", KeyType::String),
    key("rest.advertised.port", KeyType::Int).at_least(1),
    key("topic.creation.enable", KeyType::Boolean).or("true"),
    key("topic.tracking.enable", KeyType::Boolean).or("true"),
    key("topic.tracking.allow.reset", KeyType::Boolean).or("true"),
    key("connector.client.config.override.policy", KeyType::String)
        .one_of(&["All", "None"])
        .or("All"),
    key("config.providers", KeyType::List),
    key(DISABLED, KeyType::List),
    key(ALLOWED_PATHS, KeyType::List),
];

/// Keys below these belong to converters, providers, topics and the HTTP server.
const PREFIXES: &[&str] = &[
    "key.converter.",
    "value.converter.",
    "header.converter.",
    "config.providers.",
    "config.storage.",
    "offset.storage.",
    "status.storage.",
    "milena.http.",
    "milena.metrics.",
    "listeners.https.",
];

/// Why a worker cannot start, in one sentence.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}")]
pub struct StartError(pub(crate) String);

/// One of the topics that hold the state of a cluster of workers.
#[derive(Clone)]
pub(crate) struct StorageTopic {
    pub name: TopicName,
    pub partitions: i32,
    /// With `None`, the topic gets the replication factor of the brokers' offsets topic.
    pub replication_factor: Option<i16>,
    pub configs: Config,
}

/// The settings of a worker.
#[derive(Clone)]
pub struct WorkerConfig {
    /// `bootstrap.servers`.
    pub bootstrap: Vec<HostPort>,
    /// `listeners`: the addresses of the REST API; 127.0.0.1:8083 by default.
    pub listeners: Vec<Endpoint>,
    /// One sentence for each key that has no effect.
    pub warnings: Vec<String>,
    /// A login that replaces `bootstrap` and the keys `security.protocol`, `ssl.*` and `sasl.*`.
    pub login: Option<ClusterLogin>,
    /// `milena.connect.allowed.paths`: what file connectors and config providers may reach for a
    /// connector. `None`: everything, or nothing if the worker logs in to a cluster without an
    /// authorizer.
    pub allowed_paths: Option<Vec<String>>,
    /// What no connector may reach. It starts with the files that the settings come from or name.
    pub own_secrets: OwnSecrets,
    pub(crate) values: Config,
    /// The registry of the converters that name none.
    pub(crate) registry: Option<String>,
    pub(crate) http: HttpConfig,
    pub(crate) providers: Providers,
    pub(crate) group: String,
    pub(crate) configs: StorageTopic,
    pub(crate) offsets: StorageTopic,
    pub(crate) statuses: StorageTopic,
    pub(crate) flush_interval: Duration,
    pub(crate) session_timeout: Duration,
    pub(crate) heartbeat_interval: Duration,
    pub(crate) rebalance_timeout: Duration,
    pub(crate) shutdown_timeout: Duration,
    pub(crate) exactly_once: bool,
}

impl WorkerConfig {
    /// Reads `settings`, of which later ones win; every key has a default. Fails for an invalid
    /// value. Config providers find nothing.
    pub fn new(settings: Vec<Setting>) -> Result<WorkerConfig, StartError> {
        WorkerConfig::with_sources(settings, Arc::new(NoSources))
    }

    /// Like [`WorkerConfig::new`]. Config providers read from `sources`, now and whenever a task
    /// starts.
    pub fn with_sources(
        settings: Vec<Setting>,
        sources: Arc<dyn ConfigSources + Send + Sync>,
    ) -> Result<WorkerConfig, StartError> {
        WorkerConfig::with_registry(settings, sources, None)
    }

    /// Like [`WorkerConfig::with_sources`]. `registry` is the URL for the converters that need one
    /// and name none, in the worker and in its connectors.
    pub fn with_registry(
        settings: Vec<Setting>,
        sources: Arc<dyn ConfigSources + Send + Sync>,
        registry: Option<String>,
    ) -> Result<WorkerConfig, StartError> {
        let providers = Providers::new(&settings, sources).map_err(StartError)?;
        let mut own_secrets = OwnSecrets::default();
        for setting in &settings {
            if let Origin::File { name, .. } = &setting.origin {
                own_secrets.paths.insert(name.to_string());
            }
        }

        let written: Config = settings
            .into_iter()
            .map(|setting| (setting.key, setting.value))
            .collect();
        let resolved = providers.resolve(&written);
        let config = match resolved.problems.first() {
            Some(problem) => Err(problem.clone().into()),
            None => WorkerConfig::of(
                resolved.config.with_defaults(KEYS),
                providers,
                own_secrets,
                registry,
            ),
        };
        config.map_err(|error| StartError(resolved.secrets.hide(&error.to_string())))
    }

    fn of(
        mut values: Config,
        providers: Providers,
        mut own_secrets: OwnSecrets,
        registry: Option<String>,
    ) -> Result<WorkerConfig, Error> {
        add_registry(&mut values, registry.as_deref());

        let mut problems = values.problems("", KEYS);
        problems.extend(unsupported_extensions(&values));
        problems.extend(misspelt_allowed_paths(&values));
        problems.extend(security::problems(&values, &Config::default(), ""));
        problems.extend(ClientSettings::default().apply(&values, "").invalid);
        problems.extend(Converter::problems(&values));
        if let Some(problem) = problems.into_iter().next() {
            return Err(problem.into());
        }

        security::settings(&values)
            .parse()
            .map_err(|error| Error::Fatal(error.to_string()))?;

        for (key, value) in &values.0 {
            own_secrets.add_named_by(key, value);
        }

        let allowed_paths = values.get(ALLOWED_PATHS).map(|_| {
            let paths = values.list(ALLOWED_PATHS);
            paths.into_iter().map(str::to_owned).collect()
        });

        let millis = |key| values.parse(key).map(Duration::from_millis);
        let config = WorkerConfig {
            bootstrap: items(&values, "bootstrap.servers", broker)?,
            listeners: match values.get("listeners") {
                Some(_) => items(&values, "listeners", listener)?,
                None => vec![Endpoint {
                    host: "127.0.0.1".to_owned(),
                    port: 8083,
                }],
            },
            warnings: warnings(&values),
            login: None,
            allowed_paths,
            own_secrets,
            http: http(&values)?,
            providers,
            group: values.parse("group.id")?,
            configs: StorageTopic {
                partitions: 1,
                ..storage(&values, "config")?
            },
            offsets: storage(&values, "offset")?,
            statuses: storage(&values, "status")?,
            flush_interval: millis("offset.flush.interval.ms")?,
            session_timeout: millis("session.timeout.ms")?,
            heartbeat_interval: millis("heartbeat.interval.ms")?,
            rebalance_timeout: millis("rebalance.timeout.ms")?,
            shutdown_timeout: millis("task.shutdown.graceful.timeout.ms")?,
            exactly_once: is(&values, "exactly.once.source.support", "enabled"),
            registry,
            values,
        };

        match config.conflict() {
            Some(message) => Err(Error::Fatal(message.to_owned())),
            None => Ok(config),
        }
    }

    /// `security.protocol`, `ssl.*` and `sasl.*`: the worker's own login.
    pub fn security(&self) -> SecuritySettings {
        security::settings(&self.values)
    }

    /// What is wrong between keys whose values are each valid.
    fn conflict(&self) -> Option<&'static str> {
        let configs = &self.configs.name;
        let offsets = &self.offsets.name;
        let statuses = &self.statuses.name;
        if configs == offsets || configs == statuses || offsets == statuses {
            Some("config.storage.topic, offset.storage.topic and status.storage.topic must differ")
        } else if self.heartbeat_interval >= self.session_timeout {
            Some("heartbeat.interval.ms must be less than session.timeout.ms")
        } else if self.group.is_empty() || self.group.len() > 1000 {
            Some("group.id must have 1 to 1000 bytes")
        } else {
            None
        }
    }
}

/// Gives `registry` to the converters of `config` that need one and name none.
pub(crate) fn add_registry(config: &mut Config, registry: Option<&str>) {
    const URL: &str = "schema.registry.url";

    let Some(registry) = registry else { return };
    for converter in ["key.converter", "value.converter"] {
        let class = config
            .get(converter)
            .and_then(|name| find_class(Role::Converter, name));
        if class.is_some_and(|class| class.keys.iter().any(|key| key.name == URL)) {
            let url = config.0.entry(format!("{converter}.{URL}"));
            url.or_insert_with(|| registry.to_owned());
        }
    }
}

/// Whether `key` has `value`, in any case.
pub(crate) fn is(config: &Config, key: &str, value: &str) -> bool {
    config
        .get(key)
        .is_some_and(|set| set.eq_ignore_ascii_case(value))
}

/// The items of the list `key`, which must not be empty.
fn items<T>(
    values: &Config,
    key: &str,
    parse: fn(&str) -> Result<T, String>,
) -> Result<Vec<T>, Error> {
    let texts = values.list(key);
    if texts.is_empty() {
        return Err(Error::Fatal(format!("`{key}` is empty")));
    }

    let mut items = Vec::new();
    for text in texts {
        items.push(parse(text).map_err(|reason| Problem::invalid(key, text, reason))?);
    }
    Ok(items)
}

/// Kafka's clients ignore a protocol in front of the address.
fn broker(text: &str) -> Result<HostPort, String> {
    let address = text.split_once("://").map_or(text, |(_, address)| address);
    address.parse().map_err(|error| format!("{error}"))
}

fn listener(text: &str) -> Result<Endpoint, String> {
    if let Some((scheme, address)) = text.split_once("://")
        && (scheme.eq_ignore_ascii_case("http") || scheme.eq_ignore_ascii_case("https"))
    {
        return Endpoint::parse(address);
    }
    Err("expected http://host:port or https://host:port".to_owned())
}

fn http(values: &Config) -> Result<HttpConfig, Error> {
    let origin = Origin::Environment("the worker's settings".into());
    let mut own = Vec::new();
    for (key, value) in &values.0 {
        if !milena_http::is_listener_key(key) {
            continue;
        }
        // A misspelt key must not switch authentication off.
        if broker_key(key).is_none() {
            return Err(Error::Fatal(format!(
                "`{key}` is not a key of HTTP listeners"
            )));
        }
        own.push(Setting {
            key: key.clone(),
            value: value.clone(),
            origin: origin.clone(),
        });
    }

    let is_https = |text: &&str| text.to_ascii_lowercase().starts_with("https:");
    let listeners = values.list("listeners");
    let https = if listeners.iter().any(is_https) {
        security::https(values, &origin)
    } else {
        Vec::new()
    };

    let http = Settings::from(https.into_iter().chain(own))
        .and_then(|(settings, _)| HttpConfig::new(&settings))
        .map_err(|error| Error::Fatal(error.to_string()))?;

    let has_certificate = http.tls.is_some();
    for text in &listeners {
        if is_https(text) && !has_certificate {
            return Err(Error::Fatal(format!(
                "the listener {text} needs listeners.https.ssl.keystore.location"
            )));
        }
        if !is_https(text) && has_certificate {
            return Err(Error::Fatal(format!(
                "the listener {text} must be https, since a certificate is set"
            )));
        }
    }

    Ok(http)
}

/// The topic of the keys under `{what}.storage.`. Those that remain become its configuration.
fn storage(values: &Config, what: &str) -> Result<StorageTopic, Error> {
    let mut configs = values.under(&format!("{what}.storage."));
    let mut take = |key: &str| configs.0.remove(key).unwrap_or_default().trim().to_owned();
    let name = take("topic");
    let invalid = |error| Problem::invalid(&format!("{what}.storage.topic"), &name, error);
    let name = TopicName::new(&name).map_err(invalid)?;
    let partitions = take("partitions").parse();
    let replication_factor = take("replication.factor").parse();
    Ok(StorageTopic {
        name,
        partitions: partitions.unwrap_or(1),
        replication_factor: replication_factor.ok(),
        configs,
    })
}

/// Refuses `rest.extension.classes`, since ignoring this key would drop authentication.
fn unsupported_extensions(values: &Config) -> Option<Problem> {
    const KEY: &str = "rest.extension.classes";

    let value = values.get(KEY)?;
    if values.list(KEY).is_empty() {
        return None;
    }

    let reason = "REST extensions are not supported; requests log in as Kafka users, or as those \
                  of milena.http.users";
    Some(Problem::invalid(KEY, value, reason))
}

/// Refuses a key that may be meant as [`ALLOWED_PATHS`], since ignoring it would leave every path
/// open.
fn misspelt_allowed_paths(values: &Config) -> Option<Problem> {
    let is_misspelt = |key: &&String| {
        let folded = key.to_ascii_lowercase();
        *key != ALLOWED_PATHS && folded.starts_with("milena.") && folded.contains("path")
    };
    let key = values.0.keys().find(is_misspelt)?;
    Some(Problem::new(
        key,
        format!("`{key}` is not a key of the worker; did you mean `{ALLOWED_PATHS}`?"),
    ))
}

fn is_under_prefix(key: &str) -> bool {
    PREFIXES.iter().any(|prefix| key.starts_with(prefix))
}

fn has_effect(name: &str) -> bool {
    let unprefixed = ["producer.", "consumer.", "admin."]
        .iter()
        .find_map(|role| name.strip_prefix(role));
    if SecuritySettings::is_misspelt(unprefixed.unwrap_or(name)) {
        return false;
    }

    KEYS.iter().any(|key| key.name == name)
        || is_under_prefix(name)
        || SecuritySettings::is_key(name)
        || clients::is_supported(name)
}

fn warnings(values: &Config) -> Vec<String> {
    let unknown = values
        .0
        .keys()
        .filter(|key| !has_effect(key))
        .map(|key| ignored(key));
    unknown.chain(crate::warnings::of_worker(values)).collect()
}

fn ignored(key: &str) -> String {
    match key {
        "plugin.path" => "`plugin.path` is ignored: Java plugins cannot be loaded".to_owned(),
        _ => format!("`{key}` has no effect in this worker, and is ignored"),
    }
}
