//! The settings of an instance, under the names of Kafka Streams, and how its memory is divided.
//! Pure.

use std::collections::BTreeMap;
use std::str::FromStr;
use std::time::Duration;

use milena_client::{
    Compression, HostPort, OffsetReset, ProducerConfig, SecuritySettings, TopicName,
};
use milena_streams_core::{ErrorPolicy, OnError};

use crate::StreamsError;

const THREADS_MAX: usize = 1024;
const MEMORY_PER_THREAD_MIN: usize = 16 << 10;

/// `processing.guarantee`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Guarantee {
    /// `at_least_once`: after a crash, the records since the last commit are processed again.
    AtLeastOnce,
    /// `exactly_once_v2`: output, state and input offsets are committed in one transaction.
    ExactlyOnce,
}

/// What happens to a record that causes an error.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Handler {
    /// `fail`: the instance stops.
    Fail,
    /// `continue`: the record is logged, counted and skipped. It goes to the dead-letter topic, if
    /// there is one.
    Continue,
}

/// The settings of an instance. Start from the default, and change fields or call
/// [`StreamsConfig::set`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct StreamsConfig {
    /// `processing.guarantee`: at least once by default.
    pub guarantee: Guarantee,
    /// `num.stream.threads`: how many members of the group process records at the same time; 1 to
    /// 1024.
    pub threads: usize,
    /// `state.dir`: the local state is in a directory there, named after the application. Each
    /// instance needs its own.
    pub state_dir: String,
    /// `commit.interval.ms`. `None`: 100 ms with exactly-once, otherwise 1 s.
    pub commit_interval: Option<Duration>,
    /// `memory.max.bytes`: for stores, caches and buffers together. 128 MiB by default, at least 16
    /// KiB per thread.
    pub memory_bytes: usize,
    /// `statestore.cache.max.bytes`: for the caches that combine updates of a key between commits.
    /// 10 MiB by default, and at most 8 % of `memory_bytes`. With 0, each update is forwarded.
    pub cache_bytes: usize,
    /// `num.standby.replicas`. If it is given, the instance sets `streams.num.standby.replicas` of
    /// its group.
    pub standby_replicas: Option<u16>,
    /// `client.tag.KEY`, by key: where the instance runs, for groups that spread standbys over
    /// racks.
    pub tags: BTreeMap<String, String>,
    /// `replication.factor` of internal topics. `None`: the default of the cluster.
    pub replication_factor: Option<i16>,
    /// `max.task.idle.ms`: how long a task waits for producers when one of its inputs is read to
    /// the end. It always waits for records that the broker has, unless this is `None` (-1).
    pub max_task_idle: Option<Duration>,
    /// `auto.offset.reset`: earliest by default.
    pub offset_reset: OffsetReset,
    /// `application.server`: where the application answers queries, for other instances to find.
    pub endpoint: Option<HostPort>,
    /// `deserialization.exception.handler`: for input that does not parse.
    pub on_deserialization_error: Handler,
    /// `processing.exception.handler`: for errors of the application's functions.
    pub on_processing_error: Handler,
    /// `production.exception.handler`: for output that cannot be serialised, or that its topic does
    /// not accept.
    pub on_production_error: Handler,
    /// `errors.dead.letter.queue.topic.name`.
    pub dead_letter_topic: Option<TopicName>,
    /// `transaction.timeout.ms`: 10 s by default, and above the commit interval.
    pub transaction_timeout: Duration,
    /// `max.poll.interval.ms`: a thread that takes longer for one step loses its tasks. 5 minutes
    /// by default.
    pub max_poll_interval: Duration,
    /// `repartition.purge.interval.ms`: how often processed records of repartition topics are
    /// deleted.
    pub purge_interval: Duration,
    /// `state.cleanup.delay.ms`: how long the state of a task that runs elsewhere is kept. 10
    /// minutes by default.
    pub cleanup_delay: Duration,
    /// `state.save.interval.ms`: committed changes are written to the local disk after this time at
    /// the latest. After a crash, later ones are read from the changelog. One minute by default.
    pub save_interval: Duration,
    /// `compression.type` of all output.
    pub compression: Compression,
    /// `max.request.size`: the largest record of an output or changelog.
    pub max_request_bytes: usize,
    /// `security.protocol`, `ssl.*` and `sasl.*`. If there are any, they replace the security of
    /// the client.
    pub security: SecuritySettings,
}

impl Default for StreamsConfig {
    fn default() -> StreamsConfig {
        StreamsConfig {
            guarantee: Guarantee::AtLeastOnce,
            threads: 1,
            state_dir: "/tmp/milena-streams".to_owned(),
            commit_interval: None,
            memory_bytes: 128 << 20,
            cache_bytes: 10 << 20,
            standby_replicas: None,
            tags: BTreeMap::new(),
            replication_factor: None,
            max_task_idle: Some(Duration::ZERO),
            offset_reset: OffsetReset::Earliest,
            endpoint: None,
            on_deserialization_error: Handler::Fail,
            on_processing_error: Handler::Fail,
            on_production_error: Handler::Fail,
            dead_letter_topic: None,
            transaction_timeout: Duration::from_secs(10),
            max_poll_interval: Duration::from_secs(300),
            purge_interval: Duration::from_secs(30),
            cleanup_delay: Duration::from_secs(600),
            save_interval: Duration::from_secs(60),
            compression: Compression::None,
            max_request_bytes: 1 << 20,
            security: SecuritySettings::default(),
        }
    }
}

impl StreamsConfig {
    /// Changes the setting with this name of Kafka Streams. Fails for other names, so that none is
    /// ignored.
    pub fn set(&mut self, key: &str, value: &str) -> Result<(), StreamsError> {
        let text = Text {
            key,
            value: value.trim(),
        };
        let handler = || text.one_of(&[("fail", Handler::Fail), ("continue", Handler::Continue)]);

        if let Some(tag) = key.strip_prefix("client.tag.") {
            self.tags.insert(tag.to_owned(), text.value.to_owned());
            return Ok(());
        }

        match key {
            "processing.guarantee" => {
                self.guarantee = text.one_of(&[
                    ("at_least_once", Guarantee::AtLeastOnce),
                    ("exactly_once_v2", Guarantee::ExactlyOnce),
                ])?;
            }
            "num.stream.threads" => self.threads = text.number()?,
            "state.dir" => text.value.clone_into(&mut self.state_dir),
            "commit.interval.ms" => self.commit_interval = Some(text.millis()?),
            "memory.max.bytes" => self.memory_bytes = text.number()?,
            "statestore.cache.max.bytes" => self.cache_bytes = text.number()?,
            "num.standby.replicas" => self.standby_replicas = Some(text.number()?),
            "replication.factor" if text.value == "-1" => self.replication_factor = None,
            "replication.factor" => self.replication_factor = Some(text.number()?),
            "max.task.idle.ms" if text.value == "-1" => self.max_task_idle = None,
            "max.task.idle.ms" => self.max_task_idle = Some(text.millis()?),
            "auto.offset.reset" => {
                self.offset_reset = text.one_of(&[
                    ("earliest", OffsetReset::Earliest),
                    ("latest", OffsetReset::Latest),
                    ("none", OffsetReset::None),
                ])?;
            }
            "application.server" => {
                self.endpoint = Some(text.value.parse().map_err(|_| text.invalid("host:port"))?)
            }
            "deserialization.exception.handler" => self.on_deserialization_error = handler()?,
            "processing.exception.handler" => self.on_processing_error = handler()?,
            "production.exception.handler" => self.on_production_error = handler()?,
            "errors.dead.letter.queue.topic.name" => {
                let topic =
                    TopicName::new(text.value).map_err(|_| text.invalid("the name of a topic"))?;
                self.dead_letter_topic = Some(topic);
            }
            "transaction.timeout.ms" => self.transaction_timeout = text.millis()?,
            "max.poll.interval.ms" => self.max_poll_interval = text.millis()?,
            "repartition.purge.interval.ms" => self.purge_interval = text.millis()?,
            "state.cleanup.delay.ms" => self.cleanup_delay = text.millis()?,
            "state.save.interval.ms" => self.save_interval = text.millis()?,
            "compression.type" => {
                self.compression = text.one_of(&[
                    ("none", Compression::None),
                    ("gzip", Compression::Gzip),
                    ("snappy", Compression::Snappy),
                    ("lz4", Compression::Lz4),
                    ("zstd", Compression::Zstd),
                ])?;
            }
            "max.request.size" => self.max_request_bytes = text.number()?,
            _ if self.security.set(key, value) => {}
            _ => {
                return Err(StreamsError::Config(format!(
                    "{key:?} is not a setting of a Streams instance"
                )));
            }
        }

        Ok(())
    }

    pub(crate) fn check(&self) -> Result<(), StreamsError> {
        let invalid = |rule: &str| Err(StreamsError::Config(rule.to_owned()));

        if !(1..=THREADS_MAX).contains(&self.threads) {
            return invalid("num.stream.threads must be between 1 and 1024");
        }
        if self.memory_bytes / self.threads < MEMORY_PER_THREAD_MIN {
            return invalid("memory.max.bytes must be at least 16384 for each thread");
        }
        if self.state_dir.is_empty() {
            return invalid("state.dir must name a directory");
        }
        if self.replication_factor.is_some_and(|count| count <= 0) {
            return invalid("replication.factor must be positive, or -1");
        }
        if self.guarantee == Guarantee::ExactlyOnce
            && self.commit_after() >= self.transaction_timeout
        {
            return invalid("commit.interval.ms must be below transaction.timeout.ms");
        }
        if self.max_poll_interval.is_zero() {
            return invalid("max.poll.interval.ms must be positive");
        }
        if self.purge_interval.is_zero() {
            return invalid("repartition.purge.interval.ms must be positive");
        }
        if self.save_interval.is_zero() {
            return invalid("state.save.interval.ms must be positive");
        }
        if !(1 << 10..=256 << 20).contains(&self.max_request_bytes) {
            return invalid("max.request.size must be between 1 KiB and 256 MiB");
        }

        Ok(())
    }

    pub(crate) fn commit_after(&self) -> Duration {
        self.commit_interval.unwrap_or(match self.guarantee {
            Guarantee::AtLeastOnce => Duration::from_secs(1),
            Guarantee::ExactlyOnce => Duration::from_millis(100),
        })
    }

    pub(crate) fn error_policy(&self) -> ErrorPolicy {
        let on = |handler| match (handler, &self.dead_letter_topic) {
            (Handler::Fail, _) => OnError::Fail,
            (Handler::Continue, None) => OnError::Continue,
            (Handler::Continue, Some(topic)) => OnError::DeadLetter(topic.clone()),
        };
        ErrorPolicy {
            deserialization: on(self.on_deserialization_error),
            processing: on(self.on_processing_error),
            serialization: on(self.on_production_error),
        }
    }

    pub(crate) fn budget(&self) -> Budget {
        let percent = |share: usize| self.memory_bytes / 100 * share;
        Budget {
            tables: percent(40),
            indexes: percent(10),
            changelogs: percent(8),
            inputs: percent(12) / self.threads,
            caches: percent(8).min(self.cache_bytes) / self.threads,
            uncommitted: percent(12) / self.threads,
            outputs: percent(10) / self.threads,
        }
    }

    pub(crate) fn producer(&self) -> ProducerConfig {
        // The producer counts the encoded size, and a short record takes several times that in
        // memory.
        let buffer_bytes = self.budget().outputs / 4;
        ProducerConfig {
            buffer_bytes,
            batch_bytes: (buffer_bytes / 4)
                .min(256 << 10)
                .min(self.max_request_bytes),
            max_request_bytes: self.max_request_bytes,
            compression: self.compression,
            ..ProducerConfig::default()
        }
    }
}

/// The shares of `memory.max.bytes`. They are fixed, so that no part can make another one wait for
/// memory.
#[derive(Clone, Copy)]
pub(crate) struct Budget {
    /// Committed changes that are not on the disk yet.
    pub(crate) tables: usize,
    pub(crate) indexes: usize,
    /// Fetched records of changelogs.
    pub(crate) changelogs: usize,
    /// This and the following are for each thread.
    pub(crate) inputs: usize,
    pub(crate) caches: usize,
    pub(crate) uncommitted: usize,
    pub(crate) outputs: usize,
}

/// A setting as it was given.
struct Text<'a> {
    key: &'a str,
    value: &'a str,
}

impl Text<'_> {
    fn invalid(&self, expected: &str) -> StreamsError {
        StreamsError::Config(format!(
            "{} must be {expected}, not {:?}",
            self.key, self.value
        ))
    }

    fn number<T: FromStr>(&self) -> Result<T, StreamsError> {
        self.value
            .parse()
            .map_err(|_| self.invalid("a whole number that is neither negative nor too large"))
    }

    fn millis(&self) -> Result<Duration, StreamsError> {
        self.number().map(Duration::from_millis)
    }

    fn one_of<T: Clone>(&self, choices: &[(&str, T)]) -> Result<T, StreamsError> {
        if let Some((_, choice)) = choices.iter().find(|(name, _)| *name == self.value) {
            return Ok(choice.clone());
        }

        let names = Vec::from_iter(choices.iter().map(|(name, _)| *name));
        Err(self.invalid(&names.join(" or ")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bad_settings_are_refused_by_name() {
        let error = |key, value| {
            let mut config = StreamsConfig {
                guarantee: Guarantee::ExactlyOnce,
                ..StreamsConfig::default()
            };
            config
                .set(key, value)
                .and_then(|()| config.check())
                .err()
                .map(|error| error.to_string())
        };
        assert_eq!(error("max.task.idle.ms", "-1"), None);
        assert_eq!(
            error("processing.guarantee", "exactly_once").unwrap(),
            "processing.guarantee must be at_least_once or exactly_once_v2, not \"exactly_once\""
        );

        for (key, value) in [
            ("rocksdb.config.setter", "x"),
            ("num.stream.threads", "0"),
            ("max.task.idle.ms", "-2"),
            ("memory.max.bytes", "100"),
            ("replication.factor", "0"),
            ("commit.interval.ms", "10000"),
        ] {
            assert!(
                error(key, value).is_some_and(|error| error.contains(key)),
                "{key}"
            );
        }
    }

    #[test]
    fn the_shares_add_up_to_the_limit() {
        let config = StreamsConfig {
            threads: 4,
            memory_bytes: 1_000_000,
            ..StreamsConfig::default()
        };

        let Budget {
            tables,
            indexes,
            changelogs,
            inputs,
            caches,
            uncommitted,
            outputs,
        } = config.budget();

        assert_eq!(
            tables + indexes + changelogs + 4 * (inputs + caches + uncommitted + outputs),
            1_000_000
        );
    }
}
