//! The configuration of one consumer group (KIP-848), share group (KIP-932) or streams group
//! (KIP-1071): its own settings over the `group.consumer.*`, `group.share.*` and `group.streams.*`
//! keys of the broker.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_types::{Isolation, TopicName, parse_iso_duration};

use crate::keys::group_key;
use crate::settings::long;
use crate::{Settings, Value, broker_key};

const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";
const RACK_AWARE_TAGS: &str = "streams.rack.aware.assignment.tags";
const TASK_ASSIGNOR: &str = "streams.assignor.name";

/// The settings in effect for a group, for each type that it can have.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupConfig {
    /// As a consumer group.
    pub consumer: ConsumerGroupConfig,
    /// As a share group.
    pub share: ShareGroupConfig,
    /// As a streams group.
    pub streams: StreamsGroupConfig,
}

/// The settings of a consumer group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConsumerGroupConfig {
    /// `consumer.session.timeout.ms`.
    pub session_timeout: Duration,
    /// `consumer.heartbeat.interval.ms`.
    pub heartbeat_interval: Duration,
    /// `consumer.assignment.interval.ms`: the shortest time between two target assignments.
    pub assignment_interval: Duration,
    /// `group.consumer.max.size`: the most members.
    pub max_size: usize,
    /// `group.consumer.assignors`. Never empty; the first is the default.
    pub assignors: Vec<Assignor>,
    /// Whether `group.consumer.migration.policy` lets a classic group with members become a
    /// consumer group.
    pub allows_upgrade: bool,
    /// Whether it lets a consumer group with members become a classic group.
    pub allows_downgrade: bool,
}

/// The settings of a share group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShareGroupConfig {
    /// `share.session.timeout.ms`.
    pub session_timeout: Duration,
    /// `share.heartbeat.interval.ms`.
    pub heartbeat_interval: Duration,
    /// `share.assignment.interval.ms`: the shortest time between two target assignments.
    pub assignment_interval: Duration,
    /// `group.share.initialize.retry.interval.ms`.
    pub initialize_retry_interval: Duration,
    /// `group.share.max.size`: the most members.
    pub max_size: usize,
    /// `share.record.lock.duration.ms`.
    pub record_lock_duration: Duration,
    /// `share.delivery.count.limit`.
    pub delivery_count_limit: i16,
    /// `share.partition.max.record.locks`.
    pub max_record_locks: usize,
    /// `share.isolation.level`.
    pub isolation_level: Isolation,
    /// `share.auto.offset.reset`.
    pub auto_offset_reset: ShareOffsetReset,
    /// `share.renew.acknowledge.enable`.
    pub allows_renewal: bool,
    /// `errors.deadletterqueue.topic.name`, unless it is empty. A name that Kafka stored may be
    /// invalid.
    pub dead_letter_topic: Option<String>,
    /// `errors.deadletterqueue.copy.record.enable`.
    pub copies_dead_letters: bool,
    /// `share.key.ordering.enable`.
    pub orders_by_key: bool,
    /// `share.retry.backoff.ms`.
    pub retry_backoff: Duration,
    /// `share.retry.backoff.max.ms`, or `retry_backoff` if that is longer.
    pub retry_backoff_max: Duration,
}

/// Where a share group starts to read a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ShareOffsetReset {
    /// At the start of the log.
    Earliest,
    /// At the end of the log.
    Latest,
    /// At the first record that is at most this old.
    ByDuration(Duration),
}

impl ShareOffsetReset {
    pub(crate) fn parse(text: &str) -> Option<ShareOffsetReset> {
        match text {
            "earliest" => Some(ShareOffsetReset::Earliest),
            "latest" => Some(ShareOffsetReset::Latest),
            _ => {
                let duration = text.strip_prefix("by_duration:")?;
                parse_iso_duration(duration).map(ShareOffsetReset::ByDuration)
            }
        }
    }
}

/// The settings of a streams group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StreamsGroupConfig {
    /// `streams.session.timeout.ms`.
    pub session_timeout: Duration,
    /// `streams.heartbeat.interval.ms`.
    pub heartbeat_interval: Duration,
    /// `streams.assignment.interval.ms`: the shortest time between two target assignments.
    pub assignment_interval: Duration,
    /// `streams.initial.rebalance.delay.ms`.
    pub initial_rebalance_delay: Duration,
    /// `streams.task.offset.interval.ms`.
    pub task_offset_interval: Duration,
    /// `group.streams.max.size`: the most members.
    pub max_size: usize,
    /// `streams.num.standby.replicas`.
    pub num_standby_replicas: usize,
    /// `streams.rack.aware.assignment.tags`.
    pub rack_aware_tags: Vec<String>,
    /// `streams.acceptable.recovery.lag`, in records.
    pub acceptable_recovery_lag: i64,
}

/// A way in which the coordinator assigns partitions to the members of a consumer group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Assignor {
    /// Balances all partitions, and moves as few as it can.
    Uniform,
    /// Gives each member a range of each topic, so that partitions with the same number stay
    /// together.
    Range,
}

impl Assignor {
    /// The name in `group.remote.assignor`.
    pub const fn name(self) -> &'static str {
        match self {
            Assignor::Uniform => "uniform",
            Assignor::Range => "range",
        }
    }

    fn of(name_or_class: &str) -> Option<Assignor> {
        match name_or_class {
            "uniform" | "org.apache.kafka.coordinator.group.assignor.UniformAssignor" => {
                Some(Assignor::Uniform)
            }
            "range" | "org.apache.kafka.coordinator.group.assignor.RangeAssignor" => {
                Some(Assignor::Range)
            }
            _ => None,
        }
    }
}

impl GroupConfig {
    /// The configuration of a group with the stored settings `own`, on a node with `settings`.
    /// Invalid values are ignored, and numbers outside the node's limits are replaced by the limit.
    pub fn new(settings: &Settings, own: &BTreeMap<String, String>) -> GroupConfig {
        let number = |name: &str| number(settings, own, name);
        let ms = |name: &str| Duration::from_millis(number(name).unsigned_abs());
        let count = |name: &str| usize::try_from(number(name)).unwrap_or(0);

        let policy = settings
            .value("group.consumer.migration.policy")
            .text()
            .unwrap_or_default()
            .to_lowercase();

        let names = settings.value("group.consumer.assignors");
        let mut assignors: Vec<Assignor> = names
            .list()
            .iter()
            .filter_map(|name| Assignor::of(name))
            .collect();
        if assignors.is_empty() {
            assignors.push(Assignor::Uniform);
        }

        let rack_aware_tags = match own_value(own, RACK_AWARE_TAGS) {
            Some(tags) => tags.list().to_vec(),
            None => settings
                .value("group.streams.rack.aware.assignment.tags")
                .list()
                .to_vec(),
        };

        GroupConfig {
            consumer: ConsumerGroupConfig {
                session_timeout: ms("consumer.session.timeout.ms"),
                heartbeat_interval: ms("consumer.heartbeat.interval.ms"),
                assignment_interval: ms("consumer.assignment.interval.ms"),
                max_size: count("consumer.max.size"),
                assignors,
                allows_upgrade: matches!(policy.as_str(), "upgrade" | "bidirectional"),
                allows_downgrade: matches!(policy.as_str(), "downgrade" | "bidirectional"),
            },
            share: ShareGroupConfig::new(settings, own),
            streams: StreamsGroupConfig {
                session_timeout: ms("streams.session.timeout.ms"),
                heartbeat_interval: ms("streams.heartbeat.interval.ms"),
                assignment_interval: ms("streams.assignment.interval.ms"),
                initial_rebalance_delay: ms("streams.initial.rebalance.delay.ms"),
                task_offset_interval: ms("streams.task.offset.interval.ms"),
                max_size: count("streams.max.size"),
                num_standby_replicas: count("streams.num.standby.replicas"),
                rack_aware_tags,
                acceptable_recovery_lag: number("streams.acceptable.recovery.lag"),
            },
        }
    }

    /// Checks a change of a group's settings from `before` to `after`. Stored values that stay as
    /// they are need not be valid. The error is Kafka's message for `INVALID_CONFIG`.
    pub fn check_change(
        settings: &Settings,
        before: &BTreeMap<String, String>,
        after: &BTreeMap<String, String>,
    ) -> Result<(), String> {
        for (name, text) in after {
            if before.get(name) == Some(text) {
                continue;
            }

            let key =
                group_key(name).ok_or_else(|| format!("Unknown group config name: {name}"))?;
            let value = Value::parse(key, text).map_err(|error| error.to_string())?;
            if name == DEAD_LETTER_TOPIC {
                check_dead_letter_topic(value.text().unwrap_or_default())?;
            }
            if name == RACK_AWARE_TAGS {
                let mut seen = BTreeSet::new();
                if !text.split(',').all(|tag| seen.insert(tag.trim())) {
                    return Err(format!("{name} must not contain duplicate tag keys."));
                }
            }
            if name == TASK_ASSIGNOR && value.text() != Some("sticky") {
                return Err(format!(
                    "{name} '{text}' is not a registered task assignor. Registered assignors are: \
                     [sticky]."
                ));
            }
            if let Some(number) = value.number() {
                check_limits(settings, name, number)?;
            }
        }

        for kind in ["consumer", "share", "streams"] {
            let session = format!("{kind}.session.timeout.ms");
            let heartbeat = format!("{kind}.heartbeat.interval.ms");
            if number(settings, after, &session) <= number(settings, after, &heartbeat) {
                return Err(format!("{session} must be greater than {heartbeat}"));
            }
        }

        Ok(())
    }
}

impl Default for GroupConfig {
    fn default() -> GroupConfig {
        GroupConfig::new(&Settings::default(), &BTreeMap::new())
    }
}

impl ShareGroupConfig {
    fn new(settings: &Settings, own: &BTreeMap<String, String>) -> ShareGroupConfig {
        let number = |name: &str| number(settings, own, name);
        let ms = |name: &str| Duration::from_millis(number(name).unsigned_abs());
        let count = |name: &str| usize::try_from(number(name)).unwrap_or(0);

        // These keys inherit nothing from the broker.
        let flag = |name: &str| own_or_default(own, name).boolean() == Some(true);
        let text = |name: &str| {
            own_or_default(own, name)
                .text()
                .unwrap_or_default()
                .to_owned()
        };
        let own_ms = |name: &str| {
            let ms = own_or_default(own, name).number().unwrap_or(0);
            Duration::from_millis(ms.unsigned_abs())
        };

        let retry_backoff = own_ms("share.retry.backoff.ms");
        ShareGroupConfig {
            session_timeout: ms("share.session.timeout.ms"),
            heartbeat_interval: ms("share.heartbeat.interval.ms"),
            assignment_interval: ms("share.assignment.interval.ms"),
            initialize_retry_interval: ms("share.initialize.retry.interval.ms"),
            max_size: count("share.max.size"),
            record_lock_duration: ms("share.record.lock.duration.ms"),
            delivery_count_limit: i16::try_from(number("share.delivery.count.limit"))
                .expect("the broker allows at most 25"),
            max_record_locks: count("share.partition.max.record.locks"),
            isolation_level: match text("share.isolation.level").as_str() {
                "read_committed" => Isolation::ReadCommitted,
                _ => Isolation::ReadUncommitted,
            },
            auto_offset_reset: ShareOffsetReset::parse(&text("share.auto.offset.reset"))
                .expect("the value was checked"),
            allows_renewal: flag("share.renew.acknowledge.enable"),
            dead_letter_topic: Some(text(DEAD_LETTER_TOPIC)).filter(|name| !name.is_empty()),
            copies_dead_letters: flag("errors.deadletterqueue.copy.record.enable"),
            orders_by_key: flag("share.key.ordering.enable"),
            retry_backoff,
            retry_backoff_max: own_ms("share.retry.backoff.max.ms").max(retry_backoff),
        }
    }
}

fn check_limits(settings: &Settings, name: &str, number: i64) -> Result<(), String> {
    let limit = |side| limit_key(name, side).map(|key| long(settings, key));
    let allowed = match (limit("min"), limit("max")) {
        (Some(min), Some(max)) if !(min..=max).contains(&number) => {
            format!("in the range {min} to {max} inclusive.")
        }
        (Some(min), None) if number < min => format!("greater than or equal to {min}"),
        (None, Some(max)) if number > max => format!("less than or equal to {max}"),
        _ => return Ok(()),
    };
    Err(format!("{name} must be {allowed}"))
}

/// The empty name turns dead letters off.
fn check_dead_letter_topic(name: &str) -> Result<(), String> {
    if name.starts_with("__") {
        return Err(format!(
            "{DEAD_LETTER_TOPIC}: DLQ topic name must not start with '__'"
        ));
    }
    if !name.is_empty()
        && let Err(error) = TopicName::new(name)
    {
        return Err(format!("{DEAD_LETTER_TOPIC}: {error}"));
    }
    Ok(())
}

fn own_or_default(own: &BTreeMap<String, String>, name: &str) -> Value {
    own_value(own, name).unwrap_or_else(|| {
        let key = group_key(name).expect("the key is in the table");
        let default = key.default().text().expect("the key has a default");
        Value::parse(key, default).expect("the default is valid")
    })
}

fn own_value(own: &BTreeMap<String, String>, name: &str) -> Option<Value> {
    let text = own.get(name)?;
    Value::parse(group_key(name)?, text).ok()
}

/// The group's value of `name` within the broker's limits, otherwise the broker's value of
/// `group.NAME`.
fn number(settings: &Settings, own: &BTreeMap<String, String>, name: &str) -> i64 {
    let Some(mut number) = own_value(own, name).and_then(|value| value.number()) else {
        return long(settings, &format!("group.{name}"));
    };

    if let Some(min) = limit_key(name, "min") {
        number = number.max(long(settings, min));
    }
    if let Some(max) = limit_key(name, "max") {
        number = number.min(long(settings, max));
    }
    number
}

/// The broker key with the `min` or `max` of a group key: `group.streams.max.standby.replicas` for
/// `streams.num.standby.replicas`.
fn limit_key(name: &str, side: &str) -> Option<&'static str> {
    let (kind, rest) = name.split_once('.')?;
    let setting = rest.trim_start_matches("num.");
    let key = broker_key(&format!("group.{kind}.{side}.{setting}"))?;
    Some(key.name())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ConfigSource, describe_group};

    const SESSION: &str = "consumer.session.timeout.ms";

    fn own(name: &str, value: &str) -> BTreeMap<String, String> {
        BTreeMap::from([(name.to_owned(), value.to_owned())])
    }

    #[test]
    fn a_groups_value_overrides_the_brokers_within_its_limits() {
        let node = Settings::of(&[("group.consumer.session.timeout.ms", "46000")]);
        let session = |text| {
            GroupConfig::new(&node, &own(SESSION, text))
                .consumer
                .session_timeout
                .as_secs()
        };
        assert_eq!(
            ["50000", "1", "99000", "soon"].map(session),
            [50, 45, 60, 46]
        );

        let none = BTreeMap::new();
        let dynamic = crate::Dynamic {
            own: &none,
            cluster: &none,
        };
        let all = describe_group(&node, &own(SESSION, "50000"), dynamic);
        let synonyms = &all
            .iter()
            .find(|described| described.name == SESSION)
            .unwrap()
            .synonyms;

        let sources: Vec<_> = synonyms.iter().map(|synonym| synonym.source).collect();
        assert_eq!(
            sources,
            [
                ConfigSource::DynamicGroup,
                ConfigSource::StaticBroker,
                ConfigSource::Default
            ]
        );
    }

    #[test]
    fn a_key_that_inherits_nothing_has_its_default_as_a_synonym() {
        const RESET: &str = "share.auto.offset.reset";
        let none = BTreeMap::new();
        let dynamic = crate::Dynamic {
            own: &none,
            cluster: &none,
        };

        let all = describe_group(&Settings::default(), &own(RESET, "earliest"), dynamic);
        let reset = all.iter().find(|entry| entry.name == RESET).unwrap();
        let values = reset.synonyms.iter().map(|entry| entry.value.as_deref());
        assert!(values.eq([Some("earliest"), Some("latest")]));
    }

    #[test]
    fn a_share_group_has_defaults_for_missing_and_invalid_values() {
        let share = |name, text| GroupConfig::new(&Settings::default(), &own(name, text)).share;
        let reset = |text| share("share.auto.offset.reset", text).auto_offset_reset;
        assert_eq!(
            ["earliest", "by_duration:PT1M", "none"].map(reset),
            [
                ShareOffsetReset::Earliest,
                ShareOffsetReset::ByDuration(Duration::from_secs(60)),
                ShareOffsetReset::Latest
            ]
        );

        let limit = |text| share("share.delivery.count.limit", text).delivery_count_limit;
        assert_eq!(["3", "99999", "1"].map(limit), [3, 10, 5]);

        let slow = share("share.retry.backoff.ms", "90000");
        assert_eq!(slow.retry_backoff_max, Duration::from_secs(90));
        assert_eq!(slow.dead_letter_topic, None);
        assert!(slow.allows_renewal && !slow.orders_by_key);
    }

    #[test]
    fn invalid_changes_are_refused_with_kafkas_messages() {
        let node = Settings::of(&[("group.consumer.min.session.timeout.ms", "2000")]);
        let change =
            |name, text| GroupConfig::check_change(&node, &BTreeMap::new(), &own(name, text));
        assert_eq!(change(SESSION, "6000"), Ok(()));
        assert_eq!(change(TASK_ASSIGNOR, "sticky"), Ok(()));

        for (name, text, end) in [
            ("colour", "red", "Unknown group config name: colour"),
            (TASK_ASSIGNOR, "stiky", "are: [sticky]."),
            ("streams.task.offset.interval.ms", "1", "or equal to 15000"),
            (RACK_AWARE_TAGS, "zone, zone", "duplicate tag keys."),
            (DEAD_LETTER_TOPIC, "__dead", "must not start with '__'"),
            (
                "share.auto.offset.reset",
                "none",
                "'by_duration:<PnDTnHnMnS>'.",
            ),
            (SESSION, "1999", "in the range 2000 to 60000 inclusive."),
            (
                SESSION,
                "5000",
                "greater than consumer.heartbeat.interval.ms",
            ),
            (
                "streams.num.standby.replicas",
                "3",
                "less than or equal to 2",
            ),
        ] {
            assert!(
                change(name, text).unwrap_err().ends_with(end),
                "{name}={text}"
            );
        }
    }
}
