//! Configuration that is changed while brokers run (KIP-226). It overrides the properties files.
//! What is stored cannot be refused any more: a value that cannot be read is left out.

use std::collections::{BTreeMap, BTreeSet};

use crate::key::Key;
use crate::stored::readable::readable;
use crate::{InvalidConfig, Settings, dynamic_key};

/// The dynamic configuration of a broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Dynamic<'a> {
    /// Set for this broker; overrides `cluster`.
    pub own: &'a BTreeMap<String, String>,
    /// Set for all brokers.
    pub cluster: &'a BTreeMap<String, String>,
}

impl<'a> Dynamic<'a> {
    /// The value for `name`.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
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

    /// The keys whose value differs from that in `before`, in order of names.
    pub fn changed_since(self, before: Dynamic<'a>) -> impl Iterator<Item = &'a str> {
        let all = self.iter().chain(before.iter());
        let names: BTreeSet<&str> = all.map(|(name, _)| name).collect();
        names
            .into_iter()
            .filter(move |name| self.get(name) != before.get(name))
    }

    /// All values, in ascending order of precedence.
    pub(crate) fn iter(self) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.cluster
            .iter()
            .chain(self.own)
            .map(|(name, text)| (name.as_str(), text.as_str()))
    }
}

impl Settings {
    /// These settings, overridden by the valid values in `dynamic`. For invalid ones see
    /// [`crate::TopicConfig::stored`].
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
    use crate::TopicConfig;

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
    fn values_that_cannot_be_read_are_listed() {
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
}
