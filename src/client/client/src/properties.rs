//! Reads the settings of a producer or a consumer from Kafka's property names.

use std::time::Duration;

use milena_runtime::Runtime;
use milena_types::parse_iso_duration;

use crate::{
    Acks, AcquireMode, Assignor, Client, ClientConfig, Compression, ConsumerConfig, GroupProtocol,
    HostPort, Isolation, OffsetReset, ProducerConfig, Security, ShareConsumerConfig,
};
#[cfg(feature = "security")]
use crate::{InvalidSecurity, SecuritySettings};

/// Brokers remember the last five batches of a producer, so it must not have more in flight.
const IDEMPOTENT_IN_FLIGHT_MAX: usize = 5;

/// With `group.protocol=consumer` the broker decides these, so setting one would have no effect.
const CLASSIC_KEYS: [&str; 3] = [
    "session.timeout.ms",
    "heartbeat.interval.ms",
    "partition.assignment.strategy",
];

/// Properties that cannot be used. No message contains the value of an unknown key or a secret.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PropertyError {
    /// The key is misspelt, belongs to another kind of client, or is not supported.
    #[error("`{key}` is not a property that this client supports")]
    #[non_exhaustive]
    UnknownKey {
        /// The key.
        key: String,
    },
    /// The value cannot be read, is out of range, or contradicts another property.
    #[error("`{value}` is not a valid value of `{key}`: expected {expected}")]
    #[non_exhaustive]
    InvalidValue {
        /// The key.
        key: String,
        /// The value.
        value: String,
        /// What the value should be.
        expected: &'static str,
    },
    /// A required key is not set.
    #[error("`{key}` must be set")]
    #[non_exhaustive]
    MissingKey {
        /// The key.
        key: String,
    },
    /// The keys `security.protocol`, `ssl.*` and `sasl.*` cannot be used.
    #[cfg(feature = "security")]
    #[error(transparent)]
    Security(#[from] InvalidSecurity),
}

/// The properties that producers and consumers share: where the cluster is, and how to connect.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ClientProperties {
    /// `bootstrap.servers`, which is required.
    pub bootstrap: Vec<HostPort>,
    /// `client.id`, timeouts and backoffs.
    pub config: ClientConfig,
    /// `security.protocol`, `ssl.*` and `sasl.*`.
    #[cfg(feature = "security")]
    pub security: SecuritySettings,
}

/// The settings of a producer, read from Kafka's property names. The fields of [`ProducerConfig`]
/// and [`ClientConfig`] name the keys. Transactions are set up with
/// [`TransactionConfig`](crate::TransactionConfig).
///
/// ```
/// use milena_client::{Producer, ProducerProperties, PropertyError, Runtime};
///
/// async fn producer(runtime: &Runtime) -> Result<Producer, PropertyError> {
///     let properties = ProducerProperties::parse([
///         ("bootstrap.servers", "localhost:9092"),
///         ("compression.type", "zstd"),
///         ("linger.ms", "20"),
///     ])?;
///     let client = properties.client.load(runtime).await?;
///     Ok(Producer::new(&client, properties.config))
/// }
///
/// let error = ProducerProperties::parse([("lingre.ms", "20")]).unwrap_err();
/// assert!(matches!(error, PropertyError::UnknownKey { key, .. } if key == "lingre.ms"));
/// ```
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ProducerProperties {
    /// The settings of its client.
    pub client: ClientProperties,
    /// The settings of the producer.
    pub config: ProducerConfig,
}

/// The settings of a consumer, read from Kafka's property names. The fields of [`ConsumerConfig`],
/// [`GroupProtocol`] and [`ClientConfig`] name the keys.
///
/// ```
/// use milena_client::{Consumer, ConsumerProperties, PropertyError, Runtime};
///
/// async fn consumer(runtime: &Runtime) -> Result<Consumer, PropertyError> {
///     let properties = ConsumerProperties::parse([
///         ("bootstrap.servers", "localhost:9092"),
///         ("group.id", "readers"),
///         ("auto.offset.reset", "earliest"),
///     ])?;
///     let client = properties.client.load(runtime).await?;
///     Ok(Consumer::with_protocol(&client, properties.config, properties.protocol))
/// }
/// ```
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ConsumerProperties {
    /// The settings of its client.
    pub client: ClientProperties,
    /// The settings of the consumer.
    pub config: ConsumerConfig,
    /// `group.protocol` and `group.remote.assignor`.
    pub protocol: GroupProtocol,
}

/// The settings of a share consumer, read from Kafka's property names. The fields of
/// [`ShareConsumerConfig`] and [`ClientConfig`] name the keys.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ShareConsumerProperties {
    /// The settings of its client.
    pub client: ClientProperties,
    /// The settings of the consumer.
    pub config: ShareConsumerConfig,
}

impl ProducerProperties {
    /// Reads pairs of key and value. If a key is repeated, its last value counts.
    ///
    /// As in Kafka, `acks=0`, `acks=1` and `retries=0` turn idempotence off, and are an error
    /// together with `enable.idempotence=true`.
    pub fn parse(
        properties: impl IntoIterator<Item = (impl AsRef<str>, impl AsRef<str>)>,
    ) -> Result<ProducerProperties, PropertyError> {
        let mut client = ClientProperties::default();
        let mut config = ProducerConfig::default();
        let mut idempotence = None;
        let mut delivery_timeout = None;
        for (key, value) in properties {
            let property = Property::new(key.as_ref(), value.as_ref());
            match property.key {
                "acks" => config.acks = property.acks()?,
                "enable.idempotence" => idempotence = Some(property.boolean()?),
                "max.in.flight.requests.per.connection" => {
                    config.max_in_flight = property.positive()? as usize;
                }
                "batch.size" => config.batch_bytes = property.int()? as usize,
                "linger.ms" => config.linger = property.millis()?,
                "max.request.size" => config.max_request_bytes = property.positive()? as usize,
                "buffer.memory" => config.buffer_bytes = property.memory()?,
                "max.block.ms" => config.max_block = property.millis()?,
                "delivery.timeout.ms" => delivery_timeout = Some(property.millis()?),
                "retries" => config.retries = property.int()? as u32,
                "compression.type" => config.compression = property.compression()?,
                _ => client.set(property)?,
            }
        }
        client.check()?;

        // One key sets each of these for both the producer and its client.
        config.request_timeout = client.config.request_timeout;
        config.retry_backoff = client.config.retry_backoff;
        config.retry_backoff_max = client.config.retry_backoff_max;

        // A record must be able to linger, and then wait for one answer, before it expires.
        let one_attempt = config.linger + config.request_timeout;
        config.delivery_timeout =
            delivery_timeout.unwrap_or(config.delivery_timeout.max(one_attempt));
        if config.delivery_timeout < one_attempt {
            let value = config.delivery_timeout.as_millis().to_string();
            let property = Property::new("delivery.timeout.ms", &value);
            return Err(property.invalid("at least linger.ms plus request.timeout.ms"));
        }

        let can_be_idempotent = config.acks == Acks::All && config.retries > 0;
        config.idempotent = idempotence.unwrap_or(can_be_idempotent);
        if config.idempotent && !can_be_idempotent {
            let property = Property::new("enable.idempotence", "true");
            return Err(property.invalid("false, unless acks=all and retries is at least 1"));
        }
        if config.idempotent && config.max_in_flight > IDEMPOTENT_IN_FLIGHT_MAX {
            let value = config.max_in_flight.to_string();
            let property = Property::new("max.in.flight.requests.per.connection", &value);
            return Err(property.invalid("at most 5, unless enable.idempotence=false"));
        }

        Ok(ProducerProperties { client, config })
    }
}

impl ConsumerProperties {
    /// Reads pairs of key and value. If a key is repeated, its last value counts.
    pub fn parse(
        properties: impl IntoIterator<Item = (impl AsRef<str>, impl AsRef<str>)>,
    ) -> Result<ConsumerProperties, PropertyError> {
        let mut client = ClientProperties::default();
        let mut config = ConsumerConfig::default();
        let mut commits_automatically = None;
        let mut classic_setting = None;
        let mut protocol = GroupProtocol::Classic;
        let mut remote_assignor = None;
        for (key, value) in properties {
            let property = Property::new(key.as_ref(), value.as_ref());
            if CLASSIC_KEYS.contains(&property.key) {
                classic_setting = Some((property.key.to_owned(), property.value.to_owned()));
            }

            match property.key {
                "group.id" => config.group = Some(property.name()?),
                "group.instance.id" => config.instance = Some(property.name()?),
                "group.protocol" => protocol = property.group_protocol()?,
                "group.remote.assignor" => remote_assignor = Some(property.name()?),
                "session.timeout.ms" => config.session_timeout = property.interval()?,
                "heartbeat.interval.ms" => config.heartbeat_interval = property.interval()?,
                "max.poll.interval.ms" => config.max_poll_interval = property.interval()?,
                "partition.assignment.strategy" => config.assignors = property.assignors()?,
                "auto.offset.reset" => config.offset_reset = property.offset_reset()?,
                "isolation.level" => config.isolation = property.isolation()?,
                "enable.auto.commit" => commits_automatically = Some(property.boolean()?),
                "auto.commit.interval.ms" => config.auto_commit = Some(property.interval()?),
                "max.poll.records" => config.max_batch_records = property.positive()? as usize,
                "fetch.min.bytes" => config.fetch_min_bytes = property.int()?,
                "fetch.max.wait.ms" => config.fetch_max_wait = property.millis()?,
                "fetch.max.bytes" => config.fetch_max_bytes = property.int()?,
                "max.partition.fetch.bytes" => config.partition_max_bytes = property.int()?,
                _ => client.set(property)?,
            }
        }
        client.check()?;

        if commits_automatically == Some(true) && config.group.is_none() {
            let property = Property::new("enable.auto.commit", "true");
            return Err(property.invalid("false, unless group.id is set"));
        }
        if commits_automatically == Some(false) {
            config.auto_commit = None;
        }

        if let Some((key, value)) = classic_setting
            && protocol != GroupProtocol::Classic
        {
            let property = Property::new(&key, &value);
            return Err(property.invalid("no value, unless group.protocol=classic"));
        }

        if let Some(name) = remote_assignor {
            let GroupProtocol::Consumer { assignor } = &mut protocol else {
                let property = Property::new("group.remote.assignor", &name);
                return Err(property.invalid("no value, unless group.protocol=consumer"));
            };
            *assignor = Some(name);
        }

        Ok(ConsumerProperties {
            client,
            config,
            protocol,
        })
    }
}

impl ShareConsumerProperties {
    /// Reads pairs of key and value. If a key is repeated, its last value counts.
    pub fn parse(
        properties: impl IntoIterator<Item = (impl AsRef<str>, impl AsRef<str>)>,
    ) -> Result<ShareConsumerProperties, PropertyError> {
        let mut client = ClientProperties::default();
        let mut config = ShareConsumerConfig::new("");
        for (key, value) in properties {
            let property = Property::new(key.as_ref(), value.as_ref());
            match property.key {
                "group.id" => config.group = property.name()?,
                "max.poll.records" => config.max_records = property.positive()? as usize,
                "share.acquire.mode" => config.acquire_mode = property.acquire_mode()?,
                "fetch.max.wait.ms" => config.max_wait = property.millis()?,
                "fetch.max.bytes" => config.max_bytes = property.positive()?,
                _ => client.set(property)?,
            }
        }
        client.check()?;

        if config.group.is_empty() {
            let key = "group.id".to_owned();
            return Err(PropertyError::MissingKey { key });
        }
        Ok(ShareConsumerProperties { client, config })
    }
}

impl ClientProperties {
    /// Reads the key store and the trust store, if there are any, and creates the client. It
    /// connects on first use.
    pub async fn load(&self, runtime: &Runtime) -> Result<Client, PropertyError> {
        #[cfg(feature = "security")]
        let security: Security = self.security.load(runtime).await?;
        #[cfg(not(feature = "security"))]
        let security = Security::default();

        let bootstrap = self.bootstrap.clone();
        let config = self.config.clone();
        Ok(Client::with_security(runtime, bootstrap, config, security))
    }

    fn set(&mut self, property: Property<'_>) -> Result<(), PropertyError> {
        let config = &mut self.config;
        match property.key {
            "bootstrap.servers" => self.bootstrap = property.addresses()?,
            "client.id" if property.value.is_empty() => config.client_id.clear(),
            "client.id" => config.client_id = property.name()?,
            "client.rack" if property.value.is_empty() => config.rack = None,
            "client.rack" => config.rack = Some(property.name()?),
            "request.timeout.ms" => config.request_timeout = property.millis()?,
            "socket.connection.setup.timeout.ms" => config.connect_timeout = property.millis()?,
            "default.api.timeout.ms" => config.api_timeout = property.millis()?,
            "retry.backoff.ms" => config.retry_backoff = property.millis()?,
            "retry.backoff.max.ms" => config.retry_backoff_max = property.millis()?,
            "reconnect.backoff.ms" => config.reconnect_backoff = property.millis()?,
            "reconnect.backoff.max.ms" => config.reconnect_backoff_max = property.millis()?,
            "metadata.max.age.ms" => config.metadata_max_age = property.millis()?,
            "allow.auto.create.topics" => config.allow_auto_create_topics = property.boolean()?,
            #[cfg(feature = "security")]
            key if SecuritySettings::is_key(key) && !SecuritySettings::is_misspelt(key) => {
                self.security.set(key, property.value);
            }
            #[cfg(not(feature = "security"))]
            "security.protocol" => {
                let expected = "PLAINTEXT, because the cargo feature `security` is off";
                property.one_of([("PLAINTEXT", ())], expected)?;
            }
            key => {
                let key = key.to_owned();
                return Err(PropertyError::UnknownKey { key });
            }
        }

        Ok(())
    }

    fn check(&self) -> Result<(), PropertyError> {
        if self.bootstrap.is_empty() {
            let key = "bootstrap.servers".to_owned();
            return Err(PropertyError::MissingKey { key });
        }

        #[cfg(feature = "security")]
        self.security.parse()?;
        Ok(())
    }
}

/// One key with its value. The methods read the value as one of Kafka's types.
#[derive(Clone, Copy)]
struct Property<'a> {
    key: &'a str,
    value: &'a str,
}

impl<'a> Property<'a> {
    fn new(key: &'a str, value: &'a str) -> Property<'a> {
        let value = value.trim();
        Property { key, value }
    }

    fn invalid(self, expected: &'static str) -> PropertyError {
        PropertyError::InvalidValue {
            key: self.key.to_owned(),
            value: self.value.to_owned(),
            expected,
        }
    }

    fn one_of<T>(
        self,
        choices: impl IntoIterator<Item = (&'static str, T)>,
        expected: &'static str,
    ) -> Result<T, PropertyError> {
        for (name, choice) in choices {
            if name.eq_ignore_ascii_case(self.value) {
                return Ok(choice);
            }
        }
        Err(self.invalid(expected))
    }

    fn boolean(self) -> Result<bool, PropertyError> {
        self.one_of([("true", true), ("false", false)], "true or false")
    }

    fn int(self) -> Result<i32, PropertyError> {
        match self.value.parse() {
            Ok(number @ 0..) => Ok(number),
            _ => Err(self.invalid("a number from 0 to 2147483647")),
        }
    }

    fn positive(self) -> Result<i32, PropertyError> {
        match self.value.parse() {
            Ok(number @ 1..) => Ok(number),
            _ => Err(self.invalid("a number from 1 to 2147483647")),
        }
    }

    fn memory(self) -> Result<usize, PropertyError> {
        match self.value.parse() {
            Ok(bytes @ 1..) => Ok(bytes),
            _ => Err(self.invalid("a number of bytes, at least 1")),
        }
    }

    /// Configurations write the largest `long` for "no limit". A longer time than the protocol can
    /// carry counts as its maximum, which is about 25 days.
    fn millis(self) -> Result<Duration, PropertyError> {
        match self.value.parse::<u64>() {
            Ok(millis) => Ok(Duration::from_millis(millis.min(i32::MAX as u64))),
            Err(_) => Err(self.invalid("a number of milliseconds, at least 0")),
        }
    }

    /// A time that is not zero.
    fn interval(self) -> Result<Duration, PropertyError> {
        match self.millis() {
            Ok(interval) if !interval.is_zero() => Ok(interval),
            _ => Err(self.invalid("a number of milliseconds, at least 1")),
        }
    }

    fn name(self) -> Result<String, PropertyError> {
        if self.value.is_empty() || self.value.len() > i16::MAX as usize {
            return Err(self.invalid("1 to 32767 bytes"));
        }
        Ok(self.value.to_owned())
    }

    fn addresses(self) -> Result<Vec<HostPort>, PropertyError> {
        let mut addresses = Vec::new();
        for entry in self.value.split(',') {
            // Kafka's clients ignore a listener's name, as in `PLAINTEXT://host:9092`.
            let address = entry
                .split_once("://")
                .map_or(entry, |(_, address)| address);
            let Ok(address) = address.parse() else {
                return Err(self.invalid("host:port, or several with commas between them"));
            };
            addresses.push(address);
        }
        Ok(addresses)
    }

    fn acks(self) -> Result<Acks, PropertyError> {
        let choices = [
            ("all", Acks::All),
            ("-1", Acks::All),
            ("0", Acks::None),
            ("1", Acks::Leader),
        ];
        self.one_of(choices, "all, -1, 0 or 1")
    }

    fn compression(self) -> Result<Compression, PropertyError> {
        Compression::from_name(&self.value.to_ascii_lowercase())
            .ok_or_else(|| self.invalid("none, gzip, snappy, lz4 or zstd"))
    }

    fn group_protocol(self) -> Result<GroupProtocol, PropertyError> {
        let choices = [
            ("classic", GroupProtocol::Classic),
            ("consumer", GroupProtocol::Consumer { assignor: None }),
        ];
        self.one_of(choices, "classic or consumer")
    }

    fn acquire_mode(self) -> Result<AcquireMode, PropertyError> {
        let choices = [
            ("batch_optimized", AcquireMode::BatchOptimized),
            ("record_limit", AcquireMode::RecordLimit),
        ];
        self.one_of(choices, "batch_optimized or record_limit")
    }

    fn isolation(self) -> Result<Isolation, PropertyError> {
        let choices = [
            ("read_committed", Isolation::ReadCommitted),
            ("read_uncommitted", Isolation::ReadUncommitted),
        ];
        self.one_of(choices, "read_committed or read_uncommitted")
    }

    fn offset_reset(self) -> Result<OffsetReset, PropertyError> {
        let expected = "earliest, latest, none, or a duration such as by_duration:P1DT12H";
        if let Some(duration) = self.value.strip_prefix("by_duration:") {
            let age = parse_iso_duration(duration).ok_or_else(|| self.invalid(expected))?;
            return Ok(OffsetReset::ByDuration(age));
        }

        let choices = [
            ("earliest", OffsetReset::Earliest),
            ("latest", OffsetReset::Latest),
            ("none", OffsetReset::None),
        ];
        self.one_of(choices, expected)
    }

    /// The Java client names assignors by their class, and librdkafka by their name in the
    /// protocol. Both are accepted.
    fn assignors(self) -> Result<Vec<Assignor>, PropertyError> {
        let mut assignors = Vec::new();
        for name in self.value.split(',').map(str::trim) {
            let assignor = match name.trim_start_matches("org.apache.kafka.clients.consumer.") {
                "range" | "RangeAssignor" => Assignor::Range,
                "roundrobin" | "RoundRobinAssignor" => Assignor::RoundRobin,
                "cooperative-sticky" | "CooperativeStickyAssignor" => Assignor::CooperativeSticky,
                _ => return Err(self.invalid("a list of range, roundrobin and cooperative-sticky")),
            };
            assignors.push(assignor);
        }
        Ok(assignors)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The pairs in `text`, which has the form `key=value key=value`, after a bootstrap server.
    fn pairs(text: &str) -> Vec<(&str, &str)> {
        let mut pairs = vec![("bootstrap.servers", "a:1, PLAINTEXT://b:2")];
        for pair in text.split_whitespace() {
            pairs.push(pair.split_once('=').unwrap());
        }
        pairs
    }

    fn producer(text: &str) -> Result<ProducerProperties, PropertyError> {
        ProducerProperties::parse(pairs(text))
    }

    fn consumer(text: &str) -> Result<ConsumerProperties, PropertyError> {
        ConsumerProperties::parse(pairs(text))
    }

    fn invalid_key(error: PropertyError) -> String {
        match error {
            PropertyError::InvalidValue { key, .. } => key,
            other => panic!("{other}"),
        }
    }

    #[test]
    fn keys_that_are_not_set_keep_their_defaults() {
        let config = producer("").unwrap().config;
        assert_eq!(
            format!("{config:?}"),
            format!("{:?}", ProducerConfig::default())
        );
        let config = consumer("").unwrap().config;
        assert_eq!(
            format!("{config:?}"),
            format!("{:?}", ConsumerConfig::default())
        );
    }

    #[test]
    fn a_producer_and_its_client_are_configured() {
        let text = "linger.ms=1 linger.ms=20 compression.type=zstd request.timeout.ms=7 \
                    client.id=shop max.block.ms=9223372036854775807";
        let ProducerProperties { client, config } = producer(text).unwrap();
        assert_eq!(client.bootstrap[1].to_string(), "b:2");
        assert_eq!(client.config.client_id, "shop");
        assert_eq!(client.config.request_timeout.as_millis(), 7);
        assert_eq!(config.request_timeout.as_millis(), 7);
        assert_eq!(config.linger.as_millis(), 20);
        assert_eq!(config.max_block.as_millis(), 2_147_483_647);
        assert_eq!(config.compression, Compression::Zstd);
    }

    #[test]
    fn idempotence_gives_way_unless_it_was_asked_for() {
        assert!(!producer("acks=1").unwrap().config.idempotent);
        assert!(!producer("retries=0").unwrap().config.idempotent);
        let error = producer("enable.idempotence=true acks=1").unwrap_err();
        assert_eq!(invalid_key(error), "enable.idempotence");

        let key = "max.in.flight.requests.per.connection";
        assert_eq!(invalid_key(producer(&format!("{key}=6")).unwrap_err()), key);
        assert_eq!(invalid_key(producer(&format!("{key}=0")).unwrap_err()), key);
        assert!(producer(&format!("{key}=6 enable.idempotence=false")).is_ok());
    }

    #[test]
    fn a_consumer_is_configured_in_any_order() {
        let text = "group.id=g enable.auto.commit=false auto.commit.interval.ms=9 \
                    group.remote.assignor=range group.protocol=CONSUMER \
                    auto.offset.reset=by_duration:P1DT1M";
        let ConsumerProperties {
            config, protocol, ..
        } = consumer(text).unwrap();
        assert_eq!(config.group.as_deref(), Some("g"));
        assert_eq!(config.auto_commit, None);
        let age = Duration::from_secs(86_460);
        assert_eq!(config.offset_reset, OffsetReset::ByDuration(age));
        let assignor = Some("range".to_owned());
        assert_eq!(protocol, GroupProtocol::Consumer { assignor });
    }

    #[test]
    fn settings_that_would_have_no_effect_are_refused() {
        let key = "partition.assignment.strategy";
        let text = format!("{key}=roundrobin,org.apache.kafka.clients.consumer.RangeAssignor");
        let config = consumer(&text).unwrap().config;
        assert_eq!(config.assignors, [Assignor::RoundRobin, Assignor::Range]);
        let error = consumer(&format!("{text} group.protocol=consumer")).unwrap_err();
        assert_eq!(invalid_key(error), key);

        let error = consumer("enable.auto.commit=true").unwrap_err();
        assert_eq!(invalid_key(error), "enable.auto.commit");
    }

    #[test]
    fn the_delivery_timeout_leaves_time_for_one_attempt() {
        let config = producer("linger.ms=130000").unwrap().config;
        assert_eq!(config.delivery_timeout.as_millis(), 160_000);

        let error = producer("delivery.timeout.ms=1000").unwrap_err();
        assert_eq!(invalid_key(error), "delivery.timeout.ms");
    }

    #[test]
    fn errors_name_the_key() {
        for key in ["linger.ms", "group.di", "ssl.key.pasword"] {
            let error = consumer(&format!("{key}=secret")).unwrap_err();
            assert_eq!(error, PropertyError::UnknownKey { key: key.into() });
        }

        for pair in [
            "bootstrap.servers=a",
            "group.id=",
            "group.remote.assignor=range",
            "fetch.max.bytes=-1",
            "heartbeat.interval.ms=0",
            "enable.auto.commit=yes",
            "partition.assignment.strategy=sticky",
            "auto.offset.reset=by_duration:PT",
            "auto.offset.reset=by_duration:P1M",
            "auto.offset.reset=by_duration:PT1S1H",
        ] {
            let (key, _) = pair.split_once('=').unwrap();
            assert_eq!(invalid_key(consumer(pair).unwrap_err()), key);
        }

        let error = ProducerProperties::parse([("acks", "1")]).unwrap_err();
        assert_eq!(error.to_string(), "`bootstrap.servers` must be set");
    }

    #[test]
    fn a_security_protocol_is_checked() {
        assert!(producer("security.protocol=PLAINTEXT").is_ok());
        let error = producer("security.protocol=TLS").unwrap_err();
        assert!(error.to_string().contains("security.protocol"), "{error}");
    }
}
