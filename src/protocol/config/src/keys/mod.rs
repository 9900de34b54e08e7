//! The tables of keys, and look-up by name. The tables were taken from the definitions in Kafka
//! 4.4.0.

use crate::key::{Key, Kind};

mod client_metrics;
mod cluster;
mod dynamic;
mod groups;
mod log;
mod network;
mod of_group;
mod own;
#[cfg(test)]
mod reference;
mod removed;
mod security;
mod tiered;
mod topic;
mod transactions;
mod update_mode;

pub(crate) use cluster::{LEADER_SELECTOR, RACK_SELECTOR};
pub(crate) use update_mode::{LISTENER_LIMITS, UpdateMode, is_store_key};

const BROKER: [&[Key]; 7] = [
    cluster::KEYS,
    groups::KEYS,
    log::KEYS,
    network::KEYS,
    security::KEYS,
    tiered::KEYS,
    transactions::KEYS,
];

/// Prefixes of keys that Kafka passes on to a listener or a configuration provider, whatever
/// follows.
const OPEN_PREFIXES: [&str; 2] = ["listener.name.", "config.providers."];

/// The prefix of the options of the object store.
pub(crate) const STORE_OPTION_PREFIX: &str = "milena.remote.storage.option.";
/// Prefixes of the keys for tiered storage that no table lists.
const STORE_PREFIXES: [&str; 3] = [STORE_OPTION_PREFIX, "rlmm.config.", "rsm.config."];

/// The prefix of settings for one listener. The listener's name follows in lower case.
const LISTENER_PREFIX: &str = "listener.name.";
/// The keys that can be set for one listener, beside `ssl.*` and `sasl.*`.
const LISTENER_KEYS: [&str; 5] = [
    "connections.max.reauth.ms",
    "max.connection.creation.rate",
    "max.connections",
    "num.network.threads",
    "principal.builder.class",
];

/// All broker keys of Kafka 4.4.0, with internal ones, in no particular order.
pub fn broker_keys() -> impl Iterator<Item = &'static Key> {
    BROKER.into_iter().flatten()
}

/// All topic keys of Kafka 4.4.0, with internal ones, in order of names.
pub fn topic_keys() -> impl Iterator<Item = &'static Key> {
    topic::KEYS.iter()
}

/// All broker keys that only Milena has, in order of names.
pub fn own_keys() -> impl Iterator<Item = &'static Key> {
    own::KEYS.iter()
}

/// The broker keys that protect a node: those of TLS, SASL, tokens, the authorizer and HTTP. A new
/// key of Milena's own is one of them unless it is excepted here.
pub fn security_keys() -> impl Iterator<Item = &'static Key> {
    const OTHERS: &[&str] = &[
        "http.listeners",
        "milena.healing.",
        "milena.log.",
        "milena.metrics.confluent.names",
        "milena.metrics.max.series",
        "milena.mirror.",
        "milena.registry.",
        "milena.remote.",
        "milena.telemetry.",
    ];

    let own = own_keys().filter(|key| !OTHERS.iter().any(|other| key.name().starts_with(other)));
    let all = security::KEYS
        .iter()
        .chain(own)
        .chain(broker_key("listener.security.protocol.map"));

    // A class has no effect, but is refused where it would.
    all.filter(|key| key.own_effect().is_some() || key.kind() == Kind::Class)
}

/// The security key that `name` sets, with or without the prefix of a listener.
pub(crate) fn security_key(name: &str) -> Option<&'static Key> {
    let name = listener_key(name).map_or(name, |key| key.name());
    security_keys().find(|key| key.name() == name)
}

/// All keys of a subscription to client metrics, in order of names.
pub(crate) fn client_metrics_keys() -> impl Iterator<Item = &'static Key> {
    client_metrics::KEYS.iter()
}

/// The key `name` of a subscription to client metrics.
pub(crate) fn client_metrics_key(name: &str) -> Option<&'static Key> {
    find(client_metrics::KEYS, name)
}

/// The broker key `name`.
pub fn broker_key(name: &str) -> Option<&'static Key> {
    BROKER
        .into_iter()
        .chain([own::KEYS])
        .find_map(|keys| find(keys, name))
}

/// The key of a setting `listener.name.NAME.KEY`, if it can be set for one listener.
pub(crate) fn listener_key(name: &str) -> Option<&'static Key> {
    split_listener_key(name).map(|(_, key)| key)
}

/// The listener in such a setting, in lower case and perhaps followed by a mechanism, and the key.
pub(crate) fn split_listener_key(name: &str) -> Option<(&str, &'static Key)> {
    let rest = name.strip_prefix(LISTENER_PREFIX)?;

    // The name of a listener may have dots too, so each dot is tried as its end.
    for (dot, _) in rest.match_indices('.') {
        let scope = &rest[..dot];
        let key = &rest[dot + 1..];
        let is_of_listeners =
            key.starts_with("ssl.") || key.starts_with("sasl.") || LISTENER_KEYS.contains(&key);
        if is_of_listeners && let Some(key) = broker_key(key) {
            return Some((scope, key));
        }
    }
    None
}

/// The key of the setting `name`, if that can be changed while a broker runs (KIP-226). All keys
/// with the prefix of a listener can.
pub fn dynamic_key(name: &str) -> Option<&'static Key> {
    match update_mode(name) {
        UpdateMode::PerBroker | UpdateMode::ClusterWide => {
            find(dynamic::KEYS, name).or_else(|| broker_key(name))
        }
        UpdateMode::ReadOnly | UpdateMode::PerListener => listener_key(name),
    }
}

/// How the broker key `name` can change while the broker runs.
pub(crate) fn update_mode(name: &str) -> UpdateMode {
    let is_quota = find(dynamic::KEYS, name).is_some();
    if is_quota || update_mode::CLUSTER_WIDE.contains(&name) || is_topic_default(name) {
        UpdateMode::ClusterWide
    } else if update_mode::PER_BROKER.contains(&name) {
        UpdateMode::PerBroker
    } else if is_store_key(name) {
        UpdateMode::PerListener
    } else {
        UpdateMode::ReadOnly
    }
}

/// Whether the dynamic setting `name` decides where a broker listens, or how a listener is secured.
/// Only that broker can tell whether it works.
pub fn is_listener_setting(name: &str) -> bool {
    let Some(key) = dynamic_key(name) else {
        return false;
    };

    // No listener has Kerberos, so its keys decide nothing.
    if name.starts_with("sasl.kerberos.") {
        return false;
    }

    let is_of_security = security_keys().any(|security| security.name() == key.name());
    name == "listeners" || (is_of_security && !LISTENER_LIMITS.contains(&key.name()))
}

/// Whether `name` is a setting of listeners other than a key store or a trust store. A broker that
/// cannot use a store goes on with the earlier one, but one that cannot apply a rule does not start.
pub fn is_listener_rule(name: &str) -> bool {
    let is_store = listener_key(name).is_some_and(|key| is_store_key(key.name()));
    is_listener_setting(name) && !is_store
}

/// Whether `name` is the broker key that a topic key inherits from first.
fn is_topic_default(name: &str) -> bool {
    topic_keys().any(|key| matches!(key.broker_synonyms(), [(first, _), ..] if *first == name))
}

/// The keys that can only be set dynamically, in order of names.
pub(crate) fn running_keys() -> impl Iterator<Item = &'static Key> {
    dynamic::KEYS.iter()
}

/// The topic key `name`.
pub fn topic_key(name: &str) -> Option<&'static Key> {
    find(topic::KEYS, name)
}

/// All keys of single groups, with internal ones, in order of names.
pub(crate) fn group_keys() -> impl Iterator<Item = &'static Key> {
    of_group::KEYS.iter()
}

/// The key `name` of single groups.
pub(crate) fn group_key(name: &str) -> Option<&'static Key> {
    find(of_group::KEYS, name)
}

/// Whether `name` has a prefix under which Kafka accepts every key.
pub(crate) fn is_open(name: &str) -> bool {
    OPEN_PREFIXES.iter().any(|prefix| name.starts_with(prefix)) || is_of_object_store(name)
}

/// Whether `name` has one of the prefixes of tiered storage.
pub(crate) fn is_of_object_store(name: &str) -> bool {
    STORE_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

/// Whether `name` was a key of an earlier Kafka release.
pub(crate) fn is_removed(name: &str) -> bool {
    removed::KEYS.binary_search(&name).is_ok()
        || removed::PREFIXES
            .iter()
            .any(|prefix| name.starts_with(prefix))
}

impl Key {
    /// Whether the key has an effect in Milena, itself or as the default of a topic key.
    pub fn has_effect(&self) -> bool {
        self.effect().is_some()
    }

    /// The documentation of the key.
    pub fn documentation(&self) -> &'static str {
        self.effect()
            .unwrap_or("A key of Kafka 4.4 that has no effect in Milena yet.")
    }

    fn effect(&self) -> Option<&'static str> {
        self.own_effect().or_else(|| effect_on_topics(self.name()))
    }
}

/// The documentation of the topic key whose default the broker key `name` sets, if it has an
/// effect.
fn effect_on_topics(name: &str) -> Option<&'static str> {
    for key in topic_keys() {
        let inherits = key
            .broker_synonyms()
            .iter()
            .any(|(broker, _)| *broker == name);
        if inherits && let Some(effect) = key.own_effect() {
            return Some(effect);
        }
    }
    None
}

fn find(keys: &'static [Key], name: &str) -> Option<&'static Key> {
    let index = keys.binary_search_by(|key| key.name().cmp(name)).ok()?;
    Some(&keys[index])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::key::Default;
    use crate::value::Value;

    #[test]
    fn the_tables_have_all_keys_of_kafka_4_4() {
        assert_eq!(broker_keys().filter(|key| !key.is_internal()).count(), 350);
        assert_eq!(broker_keys().filter(|key| key.is_internal()).count(), 29);
        assert_eq!(topic_keys().filter(|key| !key.is_internal()).count(), 37);
    }

    #[test]
    fn every_key_is_found() {
        for key in broker_keys().chain(own_keys()) {
            assert_eq!(broker_key(key.name()), Some(key), "{}", key.name());
            assert!(!is_removed(key.name()), "{}", key.name());
        }

        for key in topic_keys() {
            assert_eq!(topic_key(key.name()), Some(key), "{}", key.name());
        }

        assert_eq!(
            group_keys()
                .filter(|key| group_key(key.name()) == Some(key))
                .count(),
            30
        );
        assert_eq!(broker_key("no.such.key"), None);
    }

    #[test]
    fn removed_keys_are_found() {
        assert!(removed::KEYS.is_sorted());
        assert!(
            is_removed("host.name") && is_removed("zookeeper.connect") && !is_removed("log.dirs")
        );
    }

    #[test]
    fn topic_defaults_and_replication_quotas_are_dynamic() {
        for name in [
            "log.retention.ms",
            "message.max.bytes",
            "leader.replication.throttled.rate",
        ] {
            assert_eq!(dynamic_key(name).map(Key::name), Some(name));
        }

        for name in [
            "log.retention.hours",
            "num.partitions",
            "retention.ms",
            "no.such.key",
        ] {
            assert_eq!(dynamic_key(name), None, "{name}");
        }
    }

    #[test]
    fn the_lists_of_dynamic_keys_name_keys_of_brokers() {
        for name in update_mode::CLUSTER_WIDE
            .iter()
            .chain(update_mode::PER_BROKER)
        {
            assert_eq!(dynamic_key(name).map(Key::name), Some(*name));
        }
    }

    #[test]
    fn every_default_is_valid() {
        for key in broker_keys()
            .chain(own_keys())
            .chain(running_keys())
            .chain(topic_keys())
            .chain(group_keys())
        {
            for default in [key.default(), key.kafka_default()] {
                if let Default::Text(text) = default {
                    assert!(Value::parse(key, text).is_ok(), "{} = {text}", key.name());
                }
            }
        }
    }

    #[test]
    fn broker_synonyms_exist_and_have_a_matching_type() {
        for key in topic_keys() {
            for (name, factor) in key.broker_synonyms() {
                let broker = broker_key(name).unwrap_or_else(|| panic!("{name}"));
                assert!(*factor >= 1);
                assert!(
                    *factor == 1 || matches!(key.kind(), crate::Kind::Long),
                    "{name}"
                );

                // if the broker key allows more values, the topic value must be checked when it is
                // used
                let same = broker.check() == key.check() || broker.check() == crate::Check::Any;
                assert!(same || *factor > 1, "{name} and {}", key.name());
            }
        }
    }

    #[test]
    fn well_known_topic_keys_have_their_broker_key() {
        for (topic, broker) in [
            ("retention.ms", "log.retention.ms"),
            ("segment.bytes", "log.segment.bytes"),
            ("max.message.bytes", "message.max.bytes"),
            ("cleanup.policy", "log.cleanup.policy"),
            ("flush.messages", "log.flush.interval.messages"),
        ] {
            assert_eq!(topic_key(topic).unwrap().broker_synonyms()[0].0, broker);
        }
    }
}
