//! The keys of both flavors, read into one value. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_config::TlsSettings;
use milena_connect_api::{Config, Problem};
use milena_http::Url;
use milena_tls::TlsConnector;

use crate::keys::{Flavor, PASSWORD, UNSUPPORTED, URL};
use crate::target::{DataStreams, Existing, TIMESTAMP, Targets, Template, Timestamp, check_name};

const REQUEST_BYTES_DEFAULT: usize = 5 << 20;
/// Both services accept 100 MB by default.
const REQUEST_BYTES_MAX: usize = 64 << 20;

type Result<T> = std::result::Result<T, Problem>;

pub struct Settings {
    pub urls: Vec<Url>,
    pub timeout: Duration,
    pub idle_max: Duration,
    pub retries_max: u32,
    pub first_backoff: Duration,
    pub request_actions_max: usize,
    pub request_bytes_max: usize,

    pub targets: Targets,
    pub upserts: bool,
    pub ignores_key: ForTopics,
    pub ids_without_key: IdSource,
    /// Whether the service makes the id of each new document. A tombstone still names its key.
    pub omits_ids: bool,
    pub version_header: Option<String>,
    pub ignores_schema: ForTopics,
    pub has_compact_maps: bool,

    pub on_tombstone: OnTombstone,
    /// For a record that cannot become a document.
    pub on_invalid: OnRejection,
    /// For a document that the service rejects.
    pub on_malformed: OnRejection,
    /// For a record whose document has the same or a newer version.
    pub on_outdated: OnRejection,
    /// For a record whose id another record may have taken.
    pub on_duplicate: OnRejection,
}

/// A flag that is set for all topics or for some.
pub struct ForTopics {
    all: bool,
    listed: BTreeSet<String>,
}

impl ForTopics {
    pub fn holds_for(&self, topic: &str) -> bool {
        self.all || self.listed.contains(topic)
    }
}

#[derive(Clone, Copy, PartialEq)]
pub enum IdSource {
    Key,
    /// Topic, partition and offset.
    Position,
    /// The service makes it. A time series accepts no other.
    Service,
}

#[derive(Clone, Copy, PartialEq)]
pub enum OnTombstone {
    Ignore,
    Delete,
    Fail,
}

#[derive(Clone, Copy, PartialEq)]
pub enum OnRejection {
    /// The worker gets it, and applies `errors.tolerance`.
    Report,
    /// It is skipped, and named in the log.
    Skip,
}

impl Settings {
    /// `config` has the defaults, and valid values for single keys.
    pub fn read(flavor: Flavor, config: &Config) -> Result<Settings> {
        if let Some(key) = UNSUPPORTED.iter().find(|key| text(config, key).is_some()) {
            return Err(Problem::new(*key, format!("{key} is not supported")));
        }

        // A key of the other flavor has no effect, as its warning says.
        let tolerates_all = is(config, "errors.tolerance", "all");
        let urls = urls(flavor, config)?;
        let config = &own_values(flavor, config);

        let upserts =
            is(config, "write.method", "upsert") || is(config, "index.write.method", "upsert");
        let ids_without_key = match choice(config, "key.ignore.id.strategy").as_str() {
            "record.key" => IdSource::Key,
            "none" => IdSource::Service,
            _ => IdSource::Position,
        };

        let on_tombstone = match choice(config, "behavior.on.null.values").as_str() {
            "ignore" => OnTombstone::Ignore,
            "delete" => OnTombstone::Delete,
            _ => OnTombstone::Fail,
        };

        let targets = targets(flavor, config)?;
        if targets.data_streams.is_some() && (upserts || on_tombstone == OnTombstone::Delete) {
            let message = "Documents in a data stream cannot be updated or deleted";
            let key = match (upserts, flavor) {
                (true, Flavor::Confluent) => "write.method",
                (true, _) => "index.write.method",
                (false, _) => "behavior.on.null.values",
            };
            return Err(Problem::new(key, message));
        }

        // A worker that tolerates errors skips the record too, and also counts it and sends it to
        // the dead letter queue.
        let reported_if = |is_reported| match is_reported {
            true => OnRejection::Report,
            false => OnRejection::Skip,
        };
        let fails = |key| is(config, key, "fail") || is(config, key, "report");

        // Java's clients take 0 for no timeout. A request that hangs must end at some time.
        let read_timeout = match number(config, "read.timeout.ms") {
            None | Some(0) => Duration::from_secs(600),
            Some(millis) => Duration::from_millis(millis as u64),
        };
        let millis = |key| Duration::from_millis(number(config, key).unwrap_or(0) as u64);
        let idle_max = match millis("max.connection.idle.time.ms") {
            Duration::ZERO => Duration::MAX,
            limit => limit,
        };
        let request_bytes_max = match config.get("bulk.size.bytes") {
            Some(_) => number(config, "bulk.size.bytes").unwrap_or(REQUEST_BYTES_MAX),
            None => REQUEST_BYTES_DEFAULT,
        };

        Ok(Settings {
            urls,
            timeout: read_timeout + millis("connection.timeout.ms"),
            idle_max,
            retries_max: number(config, "max.retries").unwrap_or(0) as u32,
            first_backoff: millis("retry.backoff.ms"),
            request_actions_max: number(config, "batch.size").unwrap_or(1),
            request_bytes_max: request_bytes_max.min(REQUEST_BYTES_MAX),
            targets,
            upserts,
            ignores_key: for_topics(config, "key.ignore"),
            ids_without_key,
            omits_ids: config.flag("use.autogenerated.ids") && !upserts,
            version_header: text(config, "external.version.header").map(str::to_owned),
            ignores_schema: for_topics(config, "schema.ignore"),
            has_compact_maps: config.flag("compact.map.entries"),
            on_tombstone,
            on_invalid: reported_if(tolerates_all || !config.flag("drop.invalid.message")),
            on_malformed: reported_if(tolerates_all || fails("behavior.on.malformed.documents")),
            on_outdated: reported_if(fails("behavior.on.version.conflict")),
            on_duplicate: reported_if(tolerates_all || fails("behavior.on.version.conflict")),
        })
    }
}

fn own_values(flavor: Flavor, config: &Config) -> Config {
    let keys = flavor.keys();
    keys.iter()
        .filter_map(|key| Some((key.name, config.get(key.name)?)))
        .collect()
}

fn urls(flavor: Flavor, config: &Config) -> Result<Vec<Url>> {
    let tls_values = config.under(flavor.tls_prefix());
    let tls = TlsSettings::from_properties(&tls_values.0)
        .map_err(|error| Problem::new(URL, format!("The TLS settings are invalid: {error}")))?;
    let tls = if flavor == Flavor::Aiven && config.flag("connection.trust.all.certificates") {
        TlsConnector::trusting_any(tls)
    } else {
        TlsConnector::new(tls)
    };

    let user = match (text(config, "connection.username"), text(config, PASSWORD)) {
        (Some(name), Some(password)) => Some((name, password)),
        (None, None) => None,
        _ => {
            let message = "Either both or neither of connection.username and connection.password \
                           must be set";
            return Err(Problem::new(PASSWORD, message));
        }
    };

    let mut urls = Vec::new();
    for address in config.list(URL) {
        let mut url = address
            .parse::<Url>()
            .map_err(|error| Problem::new(URL, format!("Invalid {URL}: {error}")))?;
        if is(config, "elastic.security.protocol", "SSL") && !url.is_https() {
            let message = format!("elastic.security.protocol is SSL, but {url} is not https");
            return Err(Problem::new(URL, message));
        }

        if let Some((name, password)) = user {
            url = url.with_user(name, password);
        }
        urls.push(url.with_tls(tls.clone()));
    }

    if urls.is_empty() {
        return Err(Problem::new(URL, format!("{URL} has no address")));
    }
    Ok(urls)
}

fn targets(flavor: Flavor, config: &Config) -> Result<Targets> {
    let (kind_key, mapping_key) = match flavor {
        Flavor::Confluent => (
            "external.resource.usage",
            "topic.to.external.resource.mapping",
        ),
        Flavor::Aiven => (
            "existing.resource.type",
            "topic.to.existing.resource.mapping",
        ),
        Flavor::AivenElasticsearch => {
            return Ok(Targets {
                existing: None,
                renamed: resource_names(config, "topic.index.map")?,
                data_streams: None,
            });
        }
    };

    let kind = choice(config, kind_key);
    let is_enabled = !matches!(kind.as_str(), "disabled" | "none");
    let names = resource_names(config, mapping_key)?;
    if is_enabled == names.is_empty() {
        let message = format!("Either both or neither of {kind_key} and {mapping_key} must be set");
        return Err(Problem::new(mapping_key, message));
    }

    let is_existing_stream = kind.contains("stream");
    let data_streams = match flavor {
        Flavor::Confluent => confluent_streams(config, is_existing_stream)?,
        _ => aiven_streams(config, is_existing_stream),
    };
    let existing = is_enabled.then_some(Existing {
        key: mapping_key,
        names,
    });
    Ok(Targets {
        existing,
        renamed: BTreeMap::new(),
        data_streams,
    })
}

fn resource_names(config: &Config, key: &str) -> Result<BTreeMap<String, String>> {
    let mut names = BTreeMap::new();
    for pair in config.list(key) {
        let Some((topic, name)) = pair.split_once(':') else {
            return Err(Problem::invalid(key, pair, "Expected topic:resource"));
        };
        let name = name.trim().to_owned();
        check_name(&name).map_err(|error| Problem::invalid(key, pair, error))?;

        if names.insert(topic.trim().to_owned(), name).is_some() {
            return Err(Problem::invalid(key, pair, "The topic is mapped twice"));
        }
    }
    Ok(names)
}

fn confluent_streams(config: &Config, is_existing: bool) -> Result<Option<DataStreams>> {
    let kind = text(config, "data.stream.type").filter(|kind| !kind.eq_ignore_ascii_case("none"));
    let prefix = match (kind, text(config, "data.stream.dataset")) {
        (Some(kind), Some(dataset)) => format!("{kind}-{dataset}-"),
        _ if is_existing => String::new(),
        (None, None) => return Ok(None),
        _ => {
            let message = "Either both or neither of data.stream.type and data.stream.dataset \
                           must be set";
            return Err(Problem::new("data.stream.dataset", message));
        }
    };

    let fields = config.list("data.stream.timestamp.field");
    let timestamp = if fields.is_empty() {
        Timestamp::OfRecord
    } else {
        Timestamp::FirstOf(fields.into_iter().map(str::to_owned).collect())
    };
    let namespace = config.get("data.stream.namespace").unwrap_or_default();
    Ok(Some(DataStreams {
        prefix,
        namespace: Some(namespace.to_owned()),
        timestamp,
        template: None,
    }))
}

fn aiven_streams(config: &Config, is_existing: bool) -> Option<DataStreams> {
    if !is_existing && !config.flag("data.stream.enabled") {
        return None;
    }

    let field = text(config, "data.stream.timestamp.field").unwrap_or(TIMESTAMP);
    let timestamp = if field == TIMESTAMP {
        Timestamp::OfRecordIfMissing
    } else {
        Timestamp::Unchanged
    };
    let template = Template {
        name: text(config, "data.streams.existing.index.template.name").map(str::to_owned),
        timestamp_field: field.to_owned(),
    };
    let prefix = text(config, "data.stream.prefix").map(|prefix| format!("{prefix}-"));
    Some(DataStreams {
        prefix: prefix.unwrap_or_default(),
        namespace: None,
        timestamp,
        template: Some(template),
    })
}

fn for_topics(config: &Config, key: &str) -> ForTopics {
    let listed = config.list(&format!("topic.{key}"));
    ForTopics {
        all: config.flag(key),
        listed: listed.into_iter().map(str::to_owned).collect(),
    }
}

/// The value, unless it is empty.
fn text<'a>(config: &'a Config, key: &str) -> Option<&'a str> {
    config.get(key).filter(|value| !value.is_empty())
}

fn choice(config: &Config, key: &str) -> String {
    config.get(key).unwrap_or_default().to_ascii_lowercase()
}

fn is(config: &Config, key: &str, value: &str) -> bool {
    choice(config, key).eq_ignore_ascii_case(value)
}

/// The value, unless it is negative.
fn number(config: &Config, key: &str) -> Option<usize> {
    config.parse(key).ok()
}
