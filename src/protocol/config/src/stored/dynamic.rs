//! Configuration that is changed while brokers run (KIP-226). It overrides the properties files.
//! Only keys that a running broker can apply are accepted.

use std::collections::BTreeMap;

use crate::key::Key;
use crate::keys::is_dynamic;
use crate::stored::readable::readable;
use crate::value::Value;
use crate::{InvalidConfig, Settings, TopicConfig, broker_key, dynamic_key};

/// The dynamic configuration of a broker.
#[derive(Clone, Copy, Debug)]
pub struct Dynamic<'a> {
    /// Set for this broker; overrides `cluster`.
    pub own: &'a BTreeMap<String, String>,
    /// Set for all brokers.
    pub cluster: &'a BTreeMap<String, String>,
}

impl Dynamic<'_> {
    /// The value for `name`.
    fn get(&self, name: &str) -> Option<&str> {
        self.own
            .get(name)
            .or_else(|| self.cluster.get(name))
            .map(String::as_str)
    }

    /// Whether the value that topics inherit for their key `topic` was set dynamically and is
    /// invalid.
    pub(crate) fn is_unreadable(&self, topic: &Key) -> bool {
        if let Some((name, _)) = topic.broker_synonyms().first()
            && let Some(key) = dynamic_key(name)
            && let Some(text) = self.get(name)
        {
            return readable(key, text).is_err();
        }
        false
    }

    /// The invalid values, which brokers ignore.
    pub fn unreadable(&self) -> Vec<InvalidConfig> {
        self.iter()
            .filter_map(|(name, text)| readable(dynamic_key(name)?, text).err())
            .collect()
    }

    /// The keys that this version cannot apply dynamically. Another version or another
    /// implementation stored them.
    pub fn ignored(&self) -> Vec<&str> {
        self.iter()
            .map(|(name, _)| name)
            .filter(|name| dynamic_key(name).is_none())
            .collect()
    }

    /// All values, in ascending order of precedence.
    fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.cluster
            .iter()
            .chain(self.own)
            .map(|(name, text)| (name.as_str(), text.as_str()))
    }
}

impl Settings {
    /// These settings, overridden by the valid values in `dynamic`. For invalid ones see
    /// [`TopicConfig::stored`].
    #[must_use]
    pub fn under(&self, dynamic: Dynamic<'_>) -> Settings {
        let mut all = self.clone();
        for (name, text) in dynamic.iter() {
            if let Some(key) = dynamic_key(name)
                && let Ok(text) = readable(key, text)
            {
                all.alter(name, key, &text);
            }
        }

        all
    }

    /// The bytes per second that the dynamic key `name` allows; infinite if there is no limit.
    pub fn rate(&self, name: &str) -> f64 {
        let rate = self
            .get(name)
            .and_then(|text| text.trim().parse::<i64>().ok());
        match rate {
            None | Some(i64::MAX) => f64::INFINITY,
            Some(rate) => rate as f64,
        }
    }

    /// Checks the changed values of an AlterConfigs request for a broker or for all brokers. Errors
    /// are Kafka's messages.
    pub fn check_dynamic<'a>(
        &self,
        changed: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<(), InvalidConfig> {
        let mut all = self.clone();
        let mut others = Vec::new();
        for (name, value) in changed {
            match dynamic_key(name) {
                Some(key) => {
                    Value::parse(key, value)?;
                    all.alter(name, key, value);
                }
                // Kafka accepts them, and without Kerberos there is nothing to apply
                None if name.starts_with("sasl.kerberos.") => {
                    if let Some(key) = broker_key(name) {
                        Value::parse(key, value)?;
                    }
                }
                None if broker_key(name).is_some_and(is_dynamic) => {
                    return Err(InvalidConfig::Conflict(format!(
                        "These security configs can be dynamically updated only per-listener using \
                         the listener prefix: [{name}]"
                    )));
                }
                None => others.push(name),
            }
        }

        if !others.is_empty() {
            let others = others.join(", ");
            return Err(InvalidConfig::Conflict(format!(
                "Cannot update these configs dynamically: [{others}]"
            )));
        }

        TopicConfig::new(&all, []).map(drop)
    }
}

/// The keys that can only be set dynamically, if they are set.
pub(crate) fn set_while_running(dynamic: Dynamic<'_>) -> impl Iterator<Item = &'static Key> {
    crate::keys::running_keys().filter(move |key| {
        dynamic.own.contains_key(key.name()) || dynamic.cluster.contains_key(key.name())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs
            .iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
            .collect()
    }

    #[test]
    fn a_brokers_value_overrides_the_clusters_then_its_properties() {
        let file = Settings::of(&[
            ("log.retention.hours", "2"),
            ("log.segment.bytes", "2000000"),
        ]);
        let cluster = map(&[
            ("log.retention.ms", "6"),
            ("log.roll.ms", "7"),
            ("no.such.key", "1"),
        ]);
        let own = map(&[
            ("log.retention.ms", "5"),
            ("leader.replication.throttled.rate", "1000"),
        ]);
        let all = file.under(Dynamic {
            own: &own,
            cluster: &cluster,
        });
        let topic = TopicConfig::new(&all, []).unwrap();
        assert_eq!(
            (topic.retention_ms, topic.segment_ms, topic.segment_bytes),
            (5, 7, 2_000_000)
        );
        assert_eq!(all.rate("leader.replication.throttled.rate"), 1000.0);
        assert_eq!(
            all.rate("follower.replication.throttled.rate"),
            f64::INFINITY
        );
    }

    #[test]
    fn values_that_no_broker_applies_are_listed() {
        let cluster = map(&[
            ("log.retention.ms", "soon"),
            ("my.plugin.key", "1"),
            ("log.roll.ms", "7"),
        ]);
        let own = map(&[
            ("leader.replication.throttled.rate", "fast"),
            ("num.partitions", "2"),
        ]);
        let dynamic = Dynamic {
            own: &own,
            cluster: &cluster,
        };
        assert_eq!(dynamic.ignored(), ["my.plugin.key", "num.partitions"]);

        let unreadable: Vec<String> = dynamic
            .unreadable()
            .iter()
            .map(ToString::to_string)
            .collect();
        assert_eq!(unreadable.len(), 2);
        assert!(
            unreadable[0].contains("log.retention.ms") && unreadable[1].contains("throttled.rate")
        );
    }

    #[test]
    fn changes_that_a_running_broker_cannot_apply_are_refused() {
        let said = |changed: &[_]| {
            Settings::default()
                .check_dynamic(changed.iter().copied())
                .map_err(|error| error.to_string())
        };

        assert_eq!(
            said(&[
                ("log.retention.ms", "5"),
                ("leader.replication.throttled.rate", "0")
            ]),
            Ok(())
        );

        let refused = |changed: &[_]| said(changed).expect_err("it is refused");
        assert_eq!(
            refused(&[
                ("log.retention.hours", "5"),
                ("log.retention.ms", "5"),
                ("num.partitions", "4")
            ]),
            "Cannot update these configs dynamically: [log.retention.hours, num.partitions]"
        );

        assert_eq!(
            refused(&[("leader.replication.throttled.rate", "abc")]),
            "Invalid value abc for configuration leader.replication.throttled.rate: Not a number \
             of type LONG"
        );
        assert_eq!(
            refused(&[("leader.replication.throttled.rate", "-1")]),
            "Invalid value -1 for configuration leader.replication.throttled.rate: Value must be \
             at least 0"
        );

        let lags = [
            ("log.cleaner.min.compaction.lag.ms", "9"),
            ("log.cleaner.max.compaction.lag.ms", "8"),
        ];
        assert!(refused(&lags).starts_with("conflict topic config setting"));
        assert!(
            refused(&[("log.retention.ms", "0")]).starts_with("log.retention.ms must be unlimited")
        );
    }
}
