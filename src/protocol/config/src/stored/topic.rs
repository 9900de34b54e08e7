//! Stored configurations. The version that stored a setting may have had other keys and limits,
//! since a cluster keeps what earlier releases of Kafka wrote. A stored setting cannot be refused,
//! so each one is applied, replaced by a safe value, or ignored. An invalid value must never cause
//! the deletion of records.

use std::collections::BTreeMap;

use crate::key::Key;
use crate::stored::dynamic::Dynamic;
use crate::stored::readable::{DELETING, readable};
use crate::topic::{Lookup, check_topic, validate_topic_config};
use crate::value::Value;
use crate::{InvalidConfig, RESTORE_FROM, Settings, TopicConfig, topic_key, topic_keys};

/// The configuration of a topic with stored settings.
#[derive(Clone, PartialEq, Debug)]
pub struct StoredConfig {
    /// The configuration in effect.
    pub config: TopicConfig,
    /// The topic's own settings that are not applied as stored, with the reasons.
    pub problems: Vec<InvalidConfig>,
}

impl TopicConfig {
    /// The configuration of a topic with the stored settings `own`, on a node with `settings`,
    /// which already contain the valid part of `dynamic`.
    pub fn stored(
        settings: &Settings,
        dynamic: Dynamic<'_>,
        own: &BTreeMap<String, String>,
    ) -> StoredConfig {
        let (mut config, mut problems) = lenient(settings, dynamic, own);
        problems.extend(check_topic(settings, &config).err());
        // the minimum lag wins, since compacting too late does no harm
        config.max_compaction_lag_ms = config
            .max_compaction_lag_ms
            .max(config.min_compaction_lag_ms);
        // A default of the brokers can ask for compaction after a topic was tiered.
        config.cleanup_policy.compact &= !config.tiering.is_enabled;
        StoredConfig { config, problems }
    }

    /// Checks the settings `own` of a topic that is being created.
    pub fn check_new(
        settings: &Settings,
        own: &BTreeMap<String, String>,
    ) -> Result<(), InvalidConfig> {
        let (_, new) = check_values(settings, &BTreeMap::new(), own)?;
        if new.tiering.restored_from.is_some() && !new.tiering.is_enabled {
            let sentence = format!("{RESTORE_FROM} needs remote.storage.enable=true.");
            return Err(InvalidConfig::Conflict(sentence));
        }
        Ok(())
    }

    /// Checks a change of a topic's settings from `before` to `after`. Invalid settings that were
    /// stored before and are not changed are no reason to refuse the change.
    pub fn check_change(
        settings: &Settings,
        before: &BTreeMap<String, String>,
        after: &BTreeMap<String, String>,
    ) -> Result<(), InvalidConfig> {
        let (old, new) = check_values(settings, before, after)?;
        old.tiering.check_change(&new.tiering)
    }
}

/// Refuses what is wrong with `after` and was not wrong with `before`. Returns the configurations
/// that the two give.
fn check_values(
    settings: &Settings,
    before: &BTreeMap<String, String>,
    after: &BTreeMap<String, String>,
) -> Result<(TopicConfig, TopicConfig), InvalidConfig> {
    for (name, value) in after {
        if before.get(name) != Some(value) {
            validate_topic_config(name, value)?;
        }
    }

    let none = BTreeMap::new();
    let dynamic = Dynamic {
        own: &none,
        cluster: &none,
    };
    let (old, _) = lenient(settings, dynamic, before);
    let (new, _) = lenient(settings, dynamic, after);

    match check_topic(settings, &new) {
        Err(conflict) if check_topic(settings, &old).as_ref() != Err(&conflict) => Err(conflict),
        _ => Ok((old, new)),
    }
}

/// Parses each value separately, without the checks on several values together.
fn lenient(
    settings: &Settings,
    dynamic: Dynamic<'_>,
    own: &BTreeMap<String, String>,
) -> (TopicConfig, Vec<InvalidConfig>) {
    let mut values = Vec::new();
    let mut problems = Vec::new();
    let mut deletes_nothing = false;

    for (name, text) in own {
        let Some(key) = topic_key(name) else {
            problems.push(InvalidConfig::UnknownKey(name.clone()));
            continue;
        };

        match readable(key, text).and_then(|text| value(key, &text)) {
            Ok(value) => values.push((key.name(), value)),
            Err(problem) => problems.push(problem),
        }
    }

    for key in topic_keys() {
        let is_unreadable = if own.contains_key(key.name()) {
            !values.iter().any(|(name, _)| *name == key.name())
        } else {
            dynamic.is_unreadable(key)
        };

        if is_unreadable {
            deletes_nothing |= DELETING.contains(&key.name());
            values.extend(safe_value(key.name()).map(|value| (key.name(), value)));
        }
    }

    let mut config = Lookup {
        settings,
        own: values,
    }
    .build();
    config.deletes_nothing = deletes_nothing;
    (config, problems)
}

fn value(key: &'static Key, text: &str) -> Result<Value, InvalidConfig> {
    validate_topic_config(key.name(), text)?;
    Value::parse(key, text)
}

/// The value that replaces an invalid one, for keys whose inherited value could weaken a guarantee.
fn safe_value(name: &str) -> Option<Value> {
    Some(match name {
        "flush.messages" => Value::Number(1),
        // flushes at once
        "flush.ms" => Value::Number(0),
        // no write is accepted, however many replicas there are
        "min.insync.replicas" => Value::Number(i32::MAX.into()),
        "milena.deletion.protection" => Value::Boolean(true),
        "unclean.leader.election.enable" => Value::Boolean(false),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::CleanupPolicy;

    fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs
            .iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
            .collect()
    }

    /// The configuration of a topic with the settings `own` in a cluster with the dynamic defaults
    /// `cluster`.
    fn stored(cluster: &[(&str, &str)], own: &[(&str, &str)]) -> StoredConfig {
        let none = map(&[]);
        let cluster = map(cluster);
        let dynamic = Dynamic {
            own: &none,
            cluster: &cluster,
        };
        TopicConfig::stored(&Settings::default().under(dynamic), dynamic, &map(own))
    }

    fn problems(stored: &StoredConfig) -> Vec<String> {
        stored.problems.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn a_default_of_compaction_applies_once_a_topic_is_not_tiered() {
        let cluster = [("log.cleanup.policy", "compact")];
        let is_compacted = |is_tiered| {
            let topic = stored(&cluster, &[("remote.storage.enable", is_tiered)]);
            topic.config.cleanup_policy.compact
        };

        assert!(!is_compacted("true"));
        assert!(is_compacted("false"));
    }

    #[test]
    fn unknown_keys_are_ignored() {
        let known = [
            ("cleanup.policy", "compact"),
            ("retention.ms", "-1"),
            ("min.insync.replicas", "2"),
        ];
        let of_kafka_3 = [
            ("message.format.version", "3.0-IV1"),
            ("message.downconversion.enable", "true"),
        ];
        let alone = stored(&[], &known);
        let together = stored(&[], &[known.as_slice(), &of_kafka_3].concat());
        assert_eq!(together.config, alone.config);
        assert_eq!(alone.problems, []);

        assert_eq!(
            problems(&together),
            [
                "Unknown topic config name: message.downconversion.enable",
                "Unknown topic config name: message.format.version"
            ]
        );

        assert_eq!(
            alone.config.cleanup_policy,
            CleanupPolicy {
                delete: false,
                compact: true
            }
        );

        assert_eq!(
            (alone.config.retention_ms, alone.config.min_insync_replicas),
            (-1, 2)
        );
    }

    #[test]
    fn no_records_are_deleted_while_a_retention_setting_is_invalid() {
        for name in DELETING {
            let of_topic = stored(&[], &[(name, "1 week"), ("segment.ms", "7")]);
            assert!(of_topic.config.deletes_nothing, "{name}");
            assert_eq!(
                (of_topic.problems.len(), of_topic.config.segment_ms),
                (1, 7),
                "{name}"
            );

            let Some(&(inherited, _)) = topic_key(name).unwrap().broker_synonyms().first() else {
                continue;
            };
            assert!(
                stored(&[(inherited, "1 week")], &[]).config.deletes_nothing,
                "{inherited}"
            );

            let own = topic_key(name).unwrap().default().text().unwrap();
            let readable = stored(&[(inherited, "1 week")], &[(name, own)]);
            assert!(
                !readable.config.deletes_nothing,
                "the topic's own {name} is valid"
            );
        }

        assert!(
            stored(&[("log.retention.ms", "0")], &[])
                .config
                .deletes_nothing,
            "0 is invalid for a broker"
        );
        assert!(
            !stored(&[], &[("retention.ms", "0")]).config.deletes_nothing,
            "0 is valid for a topic"
        );

        assert!(
            !stored(
                &[("log.retention.ms", "-1")],
                &[("x", "y"), ("segment.ms", "z")]
            )
            .config
            .deletes_nothing
        );
    }

    #[test]
    fn invalid_values_never_weaken_a_guarantee() {
        let unreadable = [
            "flush.messages",
            "flush.ms",
            "min.insync.replicas",
            "unclean.leader.election.enable",
            "segment.ms",
        ];

        let cluster = [
            ("log.flush.interval.messages", "9"),
            ("log.flush.interval.ms", "1000"),
            ("min.insync.replicas", "2"),
            ("unclean.leader.election.enable", "true"),
            ("log.roll.ms", "8"),
        ];

        let stored = stored(&cluster, &unreadable.map(|name| (name, "?")));
        let config = &stored.config;
        assert_eq!(
            (
                config.flush_messages,
                config.flush_ms,
                config.min_insync_replicas
            ),
            (1, 0, i32::MAX)
        );

        assert_eq!(
            (config.unclean_leader_election, config.segment_ms),
            (false, 8)
        );
        assert_eq!(stored.problems.len(), 5);
    }

    #[test]
    fn numbers_outside_the_limits_are_replaced_by_the_limit() {
        let own = stored(
            &[],
            &[("segment.bytes", "1000"), ("compression.lz4.level", "99")],
        );
        assert_eq!(
            (own.config.segment_bytes, own.problems),
            (1_048_576, vec![])
        );

        let inherited = stored(&[("log.segment.bytes", "1000"), ("log.roll.ms", "0")], &[]);
        assert_eq!(
            (inherited.config.segment_bytes, inherited.config.segment_ms),
            (1_048_576, 1)
        );
    }

    #[test]
    fn conflicting_values_are_still_applied() {
        let lags = [
            ("min.compaction.lag.ms", "10"),
            ("max.compaction.lag.ms", "5"),
            ("cleanup.policy", "compact"),
        ];
        let stored = stored(&[], &lags);
        assert!(problems(&stored)[0].starts_with("conflict topic config setting"));

        let config = stored.config;
        assert_eq!(
            (config.min_compaction_lag_ms, config.max_compaction_lag_ms),
            (10, 10)
        );
        assert!(config.cleanup_policy.compact && !config.cleanup_policy.delete);
    }

    #[test]
    fn only_changed_settings_are_checked() {
        let before = [
            ("x", "1"),
            ("min.compaction.lag.ms", "10"),
            ("max.compaction.lag.ms", "5"),
            ("segment.ms", "?"),
        ];

        let change = |changed: &[(&str, &str)], removed: &[&str]| {
            let mut after = map(&before);
            after.extend(map(changed));
            after.retain(|name, _| !removed.contains(&name.as_str()));
            let checked = TopicConfig::check_change(&Settings::default(), &map(&before), &after);
            checked.map_or_else(|error| error.to_string(), |()| "changed".to_owned())
        };
        assert_eq!(change(&[("retention.ms", "5")], &[]), "changed");
        assert_eq!(change(&[], &["x", "segment.ms"]), "changed");
        assert_eq!(change(&[("x", "2")], &[]), "Unknown topic config name: x");
        assert_eq!(
            change(&[("y", "1")], &["x"]),
            "Unknown topic config name: y"
        );
        assert!(change(&[("segment.ms", "!")], &[]).starts_with("Invalid value !"));
        assert!(
            change(&[("min.compaction.lag.ms", "11")], &[])
                .contains("(11) > max.compaction.lag.ms (5)")
        );
        assert_eq!(change(&[("min.compaction.lag.ms", "4")], &[]), "changed");
    }
}
