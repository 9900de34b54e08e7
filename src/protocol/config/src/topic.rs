//! The typed configuration of a topic: its own settings, then the node's defaults.

use milena_batch::{Compression, DECOMPRESSED_MAX, ProduceRules, StoredAs, TimestampType};
use milena_probe::always;
use milena_types::{NodeId, PartitionIndex, Timestamp};

use crate::key::Key;
use crate::node_limits::check_log;
use crate::tiering::topic::{RESTORE_FROM, RestoreSource, TopicTiering, local_limit};
use crate::value::Value;
use crate::{ConfigError, InvalidConfig, Settings, SubjectStrategy, topic_key};

/// The key that forbids deleting a topic or its records.
pub const DELETION_PROTECTION: &str = "milena.deletion.protection";

/// `cleanup.policy`: what happens to old records.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CleanupPolicy {
    /// Old segments are deleted.
    pub delete: bool,
    /// The last value of each key is kept.
    pub compact: bool,
}

/// `compression.type`: the codec in which batches are stored.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StoredCompression {
    /// The codec that the producer used.
    Producer,
    /// This codec and level.
    Codec(StoredAs),
}

/// The replicas of a topic whose replication is throttled (KIP-73).
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ThrottledReplicas {
    /// All replicas.
    All,
    /// These replicas, as partition and broker.
    These(Vec<(i32, i32)>),
}

impl ThrottledReplicas {
    fn of(value: &Value) -> ThrottledReplicas {
        if value.list().iter().any(|item| item == "*") {
            return ThrottledReplicas::All;
        }

        let mut replicas = Vec::new();
        for item in value.list() {
            if let Some((partition, broker)) = item.split_once(':')
                && let Ok(partition) = partition.parse()
                && let Ok(broker) = broker.parse()
            {
                replicas.push((partition, broker));
            }
        }
        ThrottledReplicas::These(replicas)
    }

    /// Whether the replica of `partition` on `broker` is throttled.
    pub fn has(&self, partition: PartitionIndex, broker: NodeId) -> bool {
        match self {
            ThrottledReplicas::All => true,
            ThrottledReplicas::These(these) => these.contains(&(partition.get(), broker.get())),
        }
    }
}

/// The configuration of a topic. Times are in milliseconds, sizes in bytes. -1 means no limit where
/// it does in Kafka.
#[derive(Clone, PartialEq, Debug)]
pub struct TopicConfig {
    /// `segment.bytes`, or `internal.segment.bytes` if a test sets it.
    pub segment_bytes: u32,
    /// `segment.ms`.
    pub segment_ms: i64,
    /// `segment.jitter.ms`.
    pub segment_jitter_ms: i64,
    /// `segment.index.bytes`.
    pub segment_index_bytes: u32,
    /// `index.interval.bytes`.
    pub index_interval_bytes: u32,
    /// `flush.messages`. With 1, records are on disk before they are acknowledged.
    pub flush_messages: i64,
    /// `flush.ms`.
    pub flush_ms: i64,
    /// `max.message.bytes`.
    pub max_message_bytes: usize,
    /// `max.decompressed.message.bytes`.
    pub max_decompressed_message_bytes: usize,
    /// `min.insync.replicas`.
    pub min_insync_replicas: i32,
    /// `message.timestamp.type`.
    pub timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`.
    pub timestamp_before_max_ms: i64,
    /// `message.timestamp.after.max.ms`.
    pub timestamp_after_max_ms: i64,
    /// `cleanup.policy`. If it is empty, everything is kept.
    pub cleanup_policy: CleanupPolicy,
    /// Whether a stored retention or compaction setting is invalid. Then neither retention nor
    /// compaction deletes any records.
    pub deletes_nothing: bool,
    /// `milena.deletion.protection`.
    pub is_protected: bool,
    /// `retention.ms`.
    pub retention_ms: i64,
    /// `retention.bytes`.
    pub retention_bytes: i64,
    /// `delete.retention.ms`.
    pub delete_retention_ms: i64,
    /// `file.delete.delay.ms`.
    pub file_delete_delay_ms: i64,
    /// `min.compaction.lag.ms`.
    pub min_compaction_lag_ms: i64,
    /// `max.compaction.lag.ms`.
    pub max_compaction_lag_ms: i64,
    /// `min.cleanable.dirty.ratio`.
    pub min_cleanable_dirty_ratio: f64,
    /// `compression.type` with its `compression.*.level`.
    pub compression: StoredCompression,
    /// `unclean.leader.election.enable`.
    pub unclean_leader_election: bool,
    /// `preallocate`.
    pub preallocate: bool,
    /// `errors.deadletterqueue.group.enable`.
    pub accepts_dead_letters: bool,
    /// `leader.replication.throttled.replicas`.
    pub leader_throttled: ThrottledReplicas,
    /// `follower.replication.throttled.replicas`.
    pub follower_throttled: ThrottledReplicas,
    /// `confluent.key.subject.name.strategy`, if `confluent.key.schema.validation` is true.
    pub key_schemas: Option<SubjectStrategy>,
    /// `confluent.value.subject.name.strategy`, if `confluent.value.schema.validation` is true.
    pub value_schemas: Option<SubjectStrategy>,
    /// `remote.*` and `local.retention.*`.
    pub tiering: TopicTiering,
}

impl TopicConfig {
    /// The configuration of a topic with the settings `overrides` on a node with `settings`.
    pub fn new<'a>(
        settings: &Settings,
        overrides: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<TopicConfig, InvalidConfig> {
        let mut own = Vec::new();
        for (name, value) in overrides {
            validate_topic_config(name, value)?;
            let key = topic_key(name).expect("it was just validated");
            own.push((key.name(), Value::parse(key, value)?));
        }

        let config = Lookup { settings, own }.build();
        check_topic(settings, &config)?;
        Ok(config)
    }

    /// The rules for batches that are produced to the topic at `now`. `allow_zstd` is true from
    /// version 7 of Produce.
    pub fn produce_rules(&self, now: Timestamp, allow_zstd: bool) -> ProduceRules {
        ProduceRules {
            max_message_bytes: self.max_message_bytes,
            max_decompressed_bytes: self.max_decompressed_message_bytes.min(DECOMPRESSED_MAX),
            timestamp_type: self.timestamp_type,
            timestamp_before_max_ms: self.timestamp_before_max_ms,
            timestamp_after_max_ms: self.timestamp_after_max_ms,
            compacted: self.cleanup_policy.compact,
            allow_zstd,
            stored_as: match self.compression {
                StoredCompression::Producer => None,
                StoredCompression::Codec(stored_as) => Some(stored_as),
            },
            now,
        }
    }

    /// The longest time before a new segment is started, in milliseconds: `segment.ms`, or
    /// `max.compaction.lag.ms` if that is less, since the active segment is not compacted
    /// (KIP-354).
    pub fn segment_ms_max(&self) -> i64 {
        if self.cleanup_policy.compact {
            self.segment_ms.min(self.max_compaction_lag_ms.max(1))
        } else {
            self.segment_ms
        }
    }

    /// The configuration of a topic without its own settings on a node with `settings`.
    pub(crate) fn of_node(settings: &Settings) -> Result<TopicConfig, ConfigError> {
        TopicConfig::new(settings, [])
            .map_err(|invalid| ConfigError::Contradiction(invalid.to_string()))
    }
}

/// Checks one topic key, for CreateTopics and AlterConfigs. The messages are Kafka's, since clients
/// show them.
pub fn validate_topic_config(name: &str, value: &str) -> Result<(), InvalidConfig> {
    let key = topic_key(name).ok_or_else(|| InvalidConfig::UnknownKey(name.to_owned()))?;
    Value::parse(key, value)?;
    if name == RESTORE_FROM {
        value.parse::<RestoreSource>()?;
    }

    Ok(())
}

/// Checks the rules that concern several values in effect, on a node with `settings`.
pub(crate) fn check_topic(settings: &Settings, config: &TopicConfig) -> Result<(), InvalidConfig> {
    check_log(settings)?;
    if config.min_compaction_lag_ms > config.max_compaction_lag_ms {
        return Err(InvalidConfig::Conflict(format!(
            "conflict topic config setting min.compaction.lag.ms ({}) > max.compaction.lag.ms ({})",
            config.min_compaction_lag_ms, config.max_compaction_lag_ms
        )));
    }

    if config.tiering.is_enabled {
        check_tiered(settings, config)?;
    }
    Ok(())
}

fn check_tiered(settings: &Settings, config: &TopicConfig) -> Result<(), InvalidConfig> {
    if !settings.has_tiering() {
        return Err(InvalidConfig::Conflict(
            "Tiered Storage functionality is disabled in the broker. Topic cannot be configured \
             with remote log storage."
                .to_owned(),
        ));
    }

    if config.cleanup_policy.compact {
        return Err(InvalidConfig::Conflict(
            "Remote log storage only supports topics with cleanup.policy=delete or cleanup.policy \
             being an empty list."
                .to_owned(),
        ));
    }

    config
        .tiering
        .check_retention(config.retention_ms, config.retention_bytes)
}

/// The sources of a topic's values.
pub(crate) struct Lookup<'a> {
    /// The settings of the node.
    pub settings: &'a Settings,
    /// The settings of the topic.
    pub own: Vec<(&'static str, Value)>,
}

impl Lookup<'_> {
    /// Builds the configuration, without the checks on several values together.
    pub fn build(&self) -> TopicConfig {
        let segment_bytes = self
            .own("internal.segment.bytes")
            .unwrap_or_else(|| self.value("segment.bytes"));
        let policy = self.value("cleanup.policy");
        let has_policy = |name: &str| policy.list().iter().any(|item| item == name);

        TopicConfig {
            segment_bytes: u32::try_from(segment_bytes.number().unwrap_or(0))
                .unwrap_or(0)
                .max(1),
            segment_ms: self.number("segment.ms"),
            segment_jitter_ms: self.number("segment.jitter.ms"),
            segment_index_bytes: self.size("segment.index.bytes"),
            index_interval_bytes: self.size("index.interval.bytes"),
            flush_messages: self.number("flush.messages"),
            flush_ms: self.number("flush.ms"),
            max_message_bytes: self.size("max.message.bytes") as usize,
            max_decompressed_message_bytes: self.size("max.decompressed.message.bytes") as usize,
            min_insync_replicas: self.size("min.insync.replicas") as i32,
            timestamp_type: match self.value("message.timestamp.type").text() {
                Some("LogAppendTime") => TimestampType::LogAppendTime,
                _ => TimestampType::CreateTime,
            },
            timestamp_before_max_ms: self.number("message.timestamp.before.max.ms"),
            timestamp_after_max_ms: self.number("message.timestamp.after.max.ms"),
            cleanup_policy: CleanupPolicy {
                delete: has_policy("delete"),
                compact: has_policy("compact"),
            },
            deletes_nothing: false,
            is_protected: self.flag(DELETION_PROTECTION),
            retention_ms: self.number("retention.ms").max(-1),
            retention_bytes: self.number("retention.bytes"),
            delete_retention_ms: self.number("delete.retention.ms"),
            file_delete_delay_ms: self.number("file.delete.delay.ms"),
            min_compaction_lag_ms: self.number("min.compaction.lag.ms"),
            max_compaction_lag_ms: self.number("max.compaction.lag.ms"),
            min_cleanable_dirty_ratio: self
                .value("min.cleanable.dirty.ratio")
                .real()
                .expect("a key with a real type and default"),
            compression: self.compression(),
            unclean_leader_election: self.flag("unclean.leader.election.enable"),
            preallocate: self.flag("preallocate"),
            accepts_dead_letters: self.flag("errors.deadletterqueue.group.enable"),
            leader_throttled: ThrottledReplicas::of(
                &self.value("leader.replication.throttled.replicas"),
            ),
            follower_throttled: ThrottledReplicas::of(
                &self.value("follower.replication.throttled.replicas"),
            ),
            key_schemas: self
                .flag("confluent.key.schema.validation")
                .then(|| SubjectStrategy::of(&self.value("confluent.key.subject.name.strategy"))),
            value_schemas: self
                .flag("confluent.value.schema.validation")
                .then(|| SubjectStrategy::of(&self.value("confluent.value.subject.name.strategy"))),
            tiering: self.tiering(),
        }
    }

    fn tiering(&self) -> TopicTiering {
        let local = |local, total| local_limit(self.number(local), self.number(total));
        let source = self.own(RESTORE_FROM);

        TopicTiering {
            is_enabled: self.flag("remote.storage.enable"),
            is_copy_disabled: self.flag("remote.log.copy.disable"),
            deletes_on_disable: self.flag("remote.log.delete.on.disable"),
            local_retention_ms: local("local.retention.ms", "retention.ms"),
            local_retention_bytes: local("local.retention.bytes", "retention.bytes"),
            copy_lag_ms: self.number("remote.copy.lag.ms"),
            copy_lag_bytes: self.number("remote.copy.lag.bytes"),
            restored_from: source.and_then(|source| source.text()?.parse().ok()),
        }
    }

    fn compression(&self) -> StoredCompression {
        let value = self.value("compression.type");
        let codec = match value.text() {
            Some("producer") | None => return StoredCompression::Producer,
            Some(name) => Compression::from_name(name).expect("the value was checked"),
        };
        let level = match codec {
            Compression::None | Compression::Snappy => None,
            Compression::Gzip => Some("compression.gzip.level"),
            Compression::Lz4 => Some("compression.lz4.level"),
            Compression::Zstd => Some("compression.zstd.level"),
        };
        let level = level.map(|key| i32::try_from(self.number(key)).expect("a 32-bit type"));
        StoredCompression::Codec(StoredAs { codec, level })
    }

    /// The topic's own value. If there are several, the last one.
    fn own(&self, name: &str) -> Option<Value> {
        self.own
            .iter()
            .rev()
            .find(|(own, _)| *own == name)
            .map(|(_, value)| value.clone())
    }

    /// The value for the topic: its own, the node's, or the default.
    fn value(&self, name: &str) -> Value {
        let key = topic_key(name).expect("the key is in the table");
        if let Some(own) = self.own(name) {
            return own;
        }

        if let Some(inherited) = self.of_node(key) {
            return inherited;
        }

        let default = key
            .default()
            .text()
            .expect("a topic key read here has a default");
        Value::parse(key, default).expect("defaults are valid")
    }

    /// The value of the first broker key that is set among those for the default of `key`, in the
    /// unit of `key`.
    fn of_node(&self, key: &Key) -> Option<Value> {
        let mut synonyms = key.broker_synonyms().iter();
        let (name, factor) = synonyms.find(|(name, _)| self.settings.get(name).is_some())?;
        Some(match self.settings.value(name) {
            Value::Number(number) => Value::Number(number.saturating_mul(*factor)),
            other => other,
        })
    }

    fn number(&self, name: &str) -> i64 {
        self.value(name)
            .number()
            .expect("a key with a numeric type and default")
    }

    fn size(&self, name: &str) -> u32 {
        let number = self.number(name);
        always!(number >= 0, "{name} must not be negative: {number}");
        u32::try_from(number).expect("a 32-bit type")
    }

    fn flag(&self, name: &str) -> bool {
        self.value(name)
            .boolean()
            .expect("a key with a boolean type and default")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_are_those_of_kafka_except_for_durability() {
        let config = TopicConfig::new(&Settings::of(&[]), []).unwrap();
        assert_eq!(config.flush_messages, 1);
        assert_eq!(config.segment_bytes, 1 << 30);
        assert_eq!(config.segment_ms, 604_800_000);
        assert_eq!(config.segment_index_bytes, 10_485_760);
        assert_eq!(config.index_interval_bytes, 4096);
        assert_eq!(config.max_message_bytes, 1_048_588);
        assert_eq!(config.max_decompressed_message_bytes, DECOMPRESSED_MAX);
        assert_eq!(config.min_insync_replicas, 1);
        assert_eq!(config.timestamp_before_max_ms, i64::MAX);
        assert_eq!(config.timestamp_after_max_ms, 3_600_000);
        assert_eq!(config.retention_ms, 604_800_000);

        assert_eq!(
            config.cleanup_policy,
            CleanupPolicy {
                delete: true,
                compact: false
            }
        );

        assert_eq!(config.compression, StoredCompression::Producer);
        let now = Timestamp(1_700_000_000_000);
        assert_eq!(config.produce_rules(now, true), ProduceRules::defaults(now));
    }

    #[test]
    fn throttled_replicas_are_given_by_partition_and_broker() {
        let of = |value| {
            let own = [("leader.replication.throttled.replicas", value)];
            TopicConfig::new(&Settings::default(), own)
                .unwrap()
                .leader_throttled
        };
        let has =
            |value, partition, broker| of(value).has(PartitionIndex(partition), NodeId(broker));
        assert!(has("0:1,1:2", 1, 2) && !has("0:1,1:2", 1, 1) && !has("", 0, 1));
        assert!(has("*", 7, 7));
    }

    #[test]
    fn topic_settings_override_the_nodes_and_finer_units_override_coarser_ones() {
        let node = Settings::of(&[
            ("log.roll.hours", "2"),
            ("log.retention.hours", "-1"),
            ("message.max.bytes", "1000"),
            ("log.message.timestamp.type", "LogAppendTime"),
        ]);
        let config = TopicConfig::new(&node, [("max.message.bytes", "2000")]).unwrap();
        assert_eq!(config.segment_ms, 7_200_000);
        assert_eq!(config.retention_ms, -1);
        assert_eq!(config.max_message_bytes, 2000);
        assert_eq!(config.timestamp_type, TimestampType::LogAppendTime);
        let finer = Settings::of(&[("log.roll.hours", "2"), ("log.roll.ms", "5")]);
        assert_eq!(TopicConfig::new(&finer, []).unwrap().segment_ms, 5);
    }

    #[test]
    fn policies_and_codecs() {
        let with = |key, value| TopicConfig::new(&Settings::of(&[]), [(key, value)]).unwrap();
        let both = CleanupPolicy {
            delete: true,
            compact: true,
        };
        assert_eq!(
            with("cleanup.policy", "compact, delete").cleanup_policy,
            both
        );

        let neither = CleanupPolicy {
            delete: false,
            compact: false,
        };
        assert_eq!(with("cleanup.policy", "").cleanup_policy, neither);

        let none = StoredCompression::Codec(StoredAs::codec(Compression::None));
        assert_eq!(with("compression.type", "uncompressed").compression, none);
        assert_eq!(with("internal.segment.bytes", "4096").segment_bytes, 4096);
    }

    #[test]
    fn segments_of_compacted_topics_are_rolled_within_the_maximum_compaction_lag() {
        let rolled_after = |policy, lag| {
            let own = [
                ("cleanup.policy", policy),
                ("segment.ms", "1000"),
                ("max.compaction.lag.ms", lag),
            ];
            TopicConfig::new(&Settings::of(&[]), own)
                .unwrap()
                .segment_ms_max()
        };
        assert_eq!(rolled_after("compact", "60"), 60);
        assert_eq!(rolled_after("compact,delete", "60"), 60);
        assert_eq!(rolled_after("compact", "2000"), 1000);
        assert_eq!(rolled_after("delete", "60"), 1000);
    }

    #[test]
    fn the_compression_level_is_that_of_the_topic_or_the_node() {
        let stored = |node: &Settings, own: &[(&'static str, &'static str)]| {
            let rules = TopicConfig::new(node, own.iter().copied())
                .unwrap()
                .produce_rules(Timestamp(0), true);
            rules
                .stored_as
                .map(|stored_as| (stored_as.codec.name(), stored_as.level))
        };

        let defaults = Settings::of(&[]);
        assert_eq!(
            stored(&defaults, &[("compression.zstd.level", "5")]),
            None,
            "as the producer sent it"
        );

        for (codec, level) in [("gzip", -1), ("lz4", 9), ("zstd", 3)] {
            assert_eq!(
                stored(&defaults, &[("compression.type", codec)]),
                Some((codec, Some(level)))
            );
        }

        assert_eq!(
            stored(&defaults, &[("compression.type", "snappy")]),
            Some(("snappy", None))
        );

        let node = Settings::of(&[
            ("compression.type", "zstd"),
            ("compression.zstd.level", "7"),
        ]);
        assert_eq!(stored(&node, &[]), Some(("zstd", Some(7))));
        assert_eq!(
            stored(&node, &[("compression.zstd.level", "-5")]),
            Some(("zstd", Some(-5)))
        );

        let own = [
            ("compression.type", "gzip"),
            ("compression.gzip.level", "1"),
        ];
        assert_eq!(stored(&node, &own), Some(("gzip", Some(1))));
    }

    #[test]
    fn errors_are_kafkas_messages() {
        let refused =
            |key: &str, value: &str| validate_topic_config(key, value).unwrap_err().to_string();
        assert_eq!(
            refused("colour", "red"),
            "Unknown topic config name: colour"
        );
        assert_eq!(
            refused("segment.bytes", "1"),
            "Invalid value 1 for configuration segment.bytes: Value must be at least 1048576"
        );
        assert_eq!(
            refused("retention.ms", "week"),
            "Invalid value week for configuration retention.ms: Not a number of type LONG"
        );
        assert_eq!(
            refused("preallocate", "yes"),
            "Invalid value yes for configuration preallocate: Expected value to be either true or \
             false"
        );
        assert_eq!(
            refused("compression.type", "brotli"),
            "Invalid value brotli for configuration compression.type: String must be one of: \
             uncompressed, zstd, lz4, snappy, gzip, producer"
        );
        assert_eq!(
            refused("cleanup.policy", "delete,shred"),
            "Invalid value shred for configuration cleanup.policy: String must be one of: compact, \
             delete"
        );
        assert!(refused("leader.replication.throttled.replicas", "1:x").contains("[partitionId]"));
        assert!(validate_topic_config("leader.replication.throttled.replicas", "*").is_ok());
        assert!(validate_topic_config("leader.replication.throttled.replicas", "0:1,1:2").is_ok());

        let conflict = TopicConfig::new(
            &Settings::of(&[]),
            [
                ("min.compaction.lag.ms", "10"),
                ("max.compaction.lag.ms", "5"),
            ],
        );

        assert!(
            conflict
                .unwrap_err()
                .to_string()
                .contains("(10) > max.compaction.lag.ms (5)")
        );
    }
}
