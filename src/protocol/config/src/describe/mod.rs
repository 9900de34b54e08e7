//! The values in effect, with their sources and what would be in effect without them, as
//! DescribeConfigs returns them. Passwords are never returned.

pub(crate) mod printed;
pub(crate) mod target;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use crate::key::{Key, Kind};
use crate::keys::{client_metrics_key, client_metrics_keys, group_key, group_keys, listener_key};
use crate::stored::dynamic::{Dynamic, set_while_running};
use crate::value::Value;
use crate::{Settings, broker_key, broker_keys, dynamic_key, own_keys, topic_key, topic_keys};

/// The source of a value. The numbers are those of the protocol.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[repr(i8)]
pub enum ConfigSource {
    /// Set for the topic.
    DynamicTopic = 1,
    /// Set dynamically for this broker.
    DynamicBroker = 2,
    /// Set dynamically for all brokers.
    DynamicDefaultBroker = 3,
    /// Set in the node's properties.
    StaticBroker = 4,
    /// The default.
    Default = 5,
    /// The level of a logger.
    DynamicBrokerLogger = 6,
    /// Set for the subscription to client metrics.
    DynamicClientMetrics = 7,
    /// Set for the group.
    DynamicGroup = 8,
}

/// A value of a key, in effect or overridden by another.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Synonym {
    /// The key that sets the value. A topic key can get its value from a broker key.
    pub name: Cow<'static, str>,
    /// The value as it was set; a topic's own value in its normal form. `None` for a password.
    pub value: Option<String>,
    /// Where it was set.
    pub source: ConfigSource,
}

/// A configuration entry, which this version may not know.
#[derive(Clone, PartialEq, Debug)]
pub struct Described {
    /// Its name.
    pub name: Cow<'static, str>,
    /// The key of this name. `None` if this version has no such key; then the value is not used.
    pub key: Option<&'static Key>,
    /// The value in its normal form, or as stored if it is invalid. `None` for a password, for an
    /// unknown key, and if there is no value.
    pub value: Option<String>,
    /// Where the value comes from.
    pub source: ConfigSource,
    /// All values that are set, and the default, in order of precedence. The first one is in
    /// effect.
    pub synonyms: Vec<Synonym>,
}

impl Described {
    /// Whether the value must be hidden: the key is a password, or it is unknown and may be one.
    pub fn is_sensitive(&self) -> bool {
        self.key.is_none_or(|key| key.kind() == Kind::Password)
    }

    /// The entry of a key that this version does not know, set in `sources`.
    fn unknown(name: &str, sources: impl IntoIterator<Item = ConfigSource>) -> Described {
        let name: Cow<'static, str> = name.to_owned().into();
        let mut synonyms = Vec::new();
        for source in sources {
            synonyms.push(Synonym {
                name: name.clone(),
                value: None,
                source,
            });
        }

        let source = synonyms
            .first()
            .map_or(ConfigSource::Default, |first| first.source);
        Described {
            name,
            key: None,
            value: None,
            source,
            synonyms,
        }
    }
}

impl Dynamic<'_> {
    /// The values that are set for `name`, in order of precedence.
    fn all(&self, name: &str) -> impl Iterator<Item = (&str, ConfigSource)> {
        let own = self
            .own
            .get(name)
            .map(|text| (text.as_str(), ConfigSource::DynamicBroker));
        let cluster = self
            .cluster
            .get(name)
            .map(|text| (text.as_str(), ConfigSource::DynamicDefaultBroker));
        own.into_iter().chain(cluster)
    }

    /// The entries that are set for keys that this version does not know.
    fn unknown(self) -> Vec<Described> {
        let names: BTreeSet<&String> = self.own.keys().chain(self.cluster.keys()).collect();

        let mut entries = Vec::new();
        for name in names {
            let key = broker_key(name)
                .or(dynamic_key(name))
                .or(listener_key(name));
            if key.is_none() {
                let sources = self.all(name).map(|(_, source)| source);
                entries.push(Described::unknown(name, sources));
            }
        }
        entries
    }
}

/// `text` in the normal form of `key`; unchanged if it is invalid.
fn printed(key: &'static Key, text: &str) -> Option<String> {
    Value::parse(key, text).map_or_else(|_| Some(text.to_owned()), |value| value.to_text())
}

/// All public topic keys, in order of names, for a topic with the configuration `own`, on a node
/// with `settings` and `dynamic`. Keys in `own` that this version does not know are included.
pub fn describe_topic(
    settings: &Settings,
    own: &BTreeMap<String, String>,
    dynamic: Dynamic<'_>,
) -> Vec<Described> {
    let keys = topic_keys().collect();
    describe_resource(settings, own, ConfigSource::DynamicTopic, dynamic, keys)
}

/// As [`describe_topic`], for a group.
pub fn describe_group(
    settings: &Settings,
    own: &BTreeMap<String, String>,
    dynamic: Dynamic<'_>,
) -> Vec<Described> {
    let keys = group_keys().collect();
    describe_resource(settings, own, ConfigSource::DynamicGroup, dynamic, keys)
}

/// As [`describe_topic`], for a subscription to client metrics, which inherits nothing.
pub fn describe_client_metrics(own: &BTreeMap<String, String>) -> Vec<Described> {
    let none = BTreeMap::new();
    let dynamic = Dynamic {
        own: &none,
        cluster: &none,
    };
    let keys = client_metrics_keys().collect();
    let source = ConfigSource::DynamicClientMetrics;
    describe_resource(&Settings::default(), own, source, dynamic, keys)
}

fn describe_resource(
    settings: &Settings,
    own: &BTreeMap<String, String>,
    own_source: ConfigSource,
    dynamic: Dynamic<'_>,
    keys: Vec<&'static Key>,
) -> Vec<Described> {
    let mut all = Vec::new();
    for key in &keys {
        if !key.is_internal() || own.contains_key(key.name()) {
            all.push(resource_value(settings, own, own_source, dynamic, key));
        }
    }
    for name in own.keys() {
        if keys.iter().all(|key| key.name() != name.as_str()) {
            all.push(Described::unknown(name, [own_source]));
        }
    }

    all.sort_by(|left, right| left.name.cmp(&right.name));
    all
}

/// The entry of `key` for a topic or group: its own value, or else what it inherits from a broker
/// key.
fn resource_value(
    settings: &Settings,
    own: &BTreeMap<String, String>,
    own_source: ConfigSource,
    dynamic: Dynamic<'_>,
    key: &'static Key,
) -> Described {
    let mut synonyms = Vec::new();
    let mut in_effect = None;
    if let Some(text) = own.get(key.name()) {
        let value = printed(key, text);
        synonyms.push(Synonym {
            name: key.name().into(),
            value: Some(value.clone().unwrap_or_default()),
            source: own_source,
        });
        in_effect = Some((value, own_source));
    }

    // The broker keys follow in order of precedence: dynamic values, the file, the defaults.
    let mut inherit = |name: &'static str, factor: i64, text: &str, source| {
        in_effect.get_or_insert_with(|| (inherited_value(name, factor, text), source));
        synonyms.push(Synonym {
            name: name.into(),
            value: Some(text.to_owned()),
            source,
        });
    };
    for (name, factor) in key.broker_synonyms() {
        for (text, source) in dynamic.all(name) {
            inherit(name, *factor, text, source);
        }
    }
    for (name, factor) in key.broker_synonyms() {
        if let Some(text) = settings.get(name) {
            inherit(name, *factor, text, ConfigSource::StaticBroker);
        }
    }
    for (name, factor) in key.broker_synonyms() {
        if let Some(text) = broker_key(name).and_then(|key| key.default().text()) {
            inherit(name, *factor, text, ConfigSource::Default);
        }
    }

    // Kafka lists keys in other units, such as `log.retention.hours`, only after the main broker key.
    // Without that key, it calls their value a default. Tools copy or reset what is not a default.
    let own_values = usize::from(own.contains_key(key.name()));
    while let Some(first) = synonyms.get(own_values)
        && first.name != key.broker_synonyms()[0].0
    {
        synonyms.remove(own_values);
    }

    // Kafka lists the default of a key that inherits nothing only for groups.
    if own_source == ConfigSource::DynamicGroup
        && key.broker_synonyms().is_empty()
        && let Some(text) = key.default().text()
    {
        synonyms.push(Synonym {
            name: key.name().into(),
            value: Some(text.to_owned()),
            source: ConfigSource::Default,
        });
    }

    let value = match in_effect {
        Some((_, ConfigSource::Default)) | None => key.default().text().map(str::to_owned),
        Some((value, _)) => value,
    };
    let source = synonyms
        .first()
        .map_or(ConfigSource::Default, |first| first.source);

    Described {
        name: key.name().into(),
        key: Some(key),
        value,
        source,
        synonyms,
    }
}

/// The value `text` of the broker key `name`, in its normal form and in the unit of the topic key.
fn inherited_value(name: &str, factor: i64, text: &str) -> Option<String> {
    let value = match broker_key(name) {
        Some(key) => printed(key, text)?,
        None => text.to_owned(),
    };
    Some(scaled(value, factor))
}

/// Converts a broker key's value to the unit of the topic key.
fn scaled(text: String, factor: i64) -> String {
    match text.parse::<i64>() {
        Ok(number) if factor != 1 => number.saturating_mul(factor).to_string(),
        _ => text,
    }
}

/// All public broker keys and Milena's own, in order of names, on a node with `settings` and
/// `dynamic`. Keys that can only be set dynamically and unknown keys are included if they are set.
pub fn describe_broker(settings: &Settings, dynamic: Dynamic<'_>) -> Vec<Described> {
    let mut all: Vec<Described> = broker_keys()
        .chain(own_keys())
        .filter(|key| !key.is_internal() || settings.get(key.name()).is_some())
        .chain(set_while_running(dynamic))
        .map(|key| broker_value(settings, dynamic, key))
        .chain(of_listeners(settings, dynamic))
        .chain(dynamic.unknown())
        .collect();
    all.sort_by(|left, right| left.name.cmp(&right.name));
    all
}

/// The keys that are set with the prefix of a listener.
fn of_listeners(settings: &Settings, dynamic: Dynamic<'_>) -> Vec<Described> {
    let mut names: BTreeSet<&str> = settings.of_listeners().map(|(name, _, _)| name).collect();
    names.extend(dynamic.own.keys().map(String::as_str));
    names.extend(dynamic.cluster.keys().map(String::as_str));

    let mut entries = Vec::new();
    for name in names {
        let Some(key) = listener_key(name) else {
            continue;
        };

        let in_file = settings
            .of_listener(name)
            .map(|(text, _)| (text, ConfigSource::StaticBroker));
        let mut synonyms = Vec::new();
        for (text, source) in dynamic.all(name).chain(in_file) {
            synonyms.push(Synonym {
                name: name.to_owned().into(),
                value: (key.kind() != Kind::Password).then(|| text.to_owned()),
                source,
            });
        }

        if let Some(in_effect) = synonyms.first().cloned() {
            // Without its own value, the listener would have that of the node.
            synonyms.extend(broker_value(settings, dynamic, key).synonyms);
            entries.push(Described {
                name: in_effect.name,
                key: Some(key),
                value: in_effect.value,
                source: in_effect.source,
                synonyms,
            });
        }
    }
    entries
}

/// The dynamic defaults of all brokers, in order of names. The values are as they were set, since
/// each broker parses them itself.
pub fn describe_cluster(cluster: &BTreeMap<String, String>) -> Vec<Described> {
    let dynamic = Dynamic {
        own: &BTreeMap::new(),
        cluster,
    };

    let mut entries = describe_broker(&Settings::default(), dynamic);
    entries.retain(|described| described.source == ConfigSource::DynamicDefaultBroker);
    for described in &mut entries {
        described.synonyms.truncate(1);
        described.value = described.synonyms[0].value.clone();
    }
    entries
}

fn broker_value(settings: &Settings, dynamic: Dynamic<'_>, key: &'static Key) -> Described {
    let names = same_in_other_units(key);
    let synonym = |name: &'static str, text: &str, source| Synonym {
        name: name.into(),
        value: (key.kind() != Kind::Password).then(|| text.to_owned()),
        source,
    };

    let mut synonyms = Vec::new();
    for name in &names {
        for (text, source) in dynamic.all(name) {
            synonyms.push(synonym(name, text, source));
        }
    }
    // a value for this broker, in any unit, overrides one for all brokers
    synonyms.sort_by_key(|synonym| synonym.source);

    for name in &names {
        if let Some(text) = in_file(settings, name) {
            synonyms.push(synonym(name, text, ConfigSource::StaticBroker));
        }
    }
    for name in &names {
        if let Some(text) = broker_default(name) {
            synonyms.push(synonym(name, text, ConfigSource::Default));
        }
    }

    // The list begins with the first value under the key's own name.
    let synonyms: Vec<Synonym> = synonyms
        .into_iter()
        .skip_while(|synonym| synonym.name != key.name())
        .collect();

    let first = synonyms.first();
    Described {
        name: key.name().into(),
        key: Some(key),
        value: first
            .and_then(|first| first.value.as_ref())
            .and_then(|text| printed(key, text)),
        source: first.map_or(ConfigSource::Default, |first| first.source),
        synonyms,
    }
}

/// The value of `name` in the node's properties. `broker.id` is another name of `node.id`.
fn in_file<'a>(settings: &'a Settings, name: &str) -> Option<&'a str> {
    settings.get(if name == "broker.id" { "node.id" } else { name })
}

/// `None` also for the keys that can only be set dynamically, as in Kafka.
fn broker_default(name: &str) -> Option<&'static str> {
    broker_key(name)?.default().text()
}

/// The broker keys for the same setting in other units, with `key`, in order of precedence.
fn same_in_other_units(key: &'static Key) -> Vec<&'static str> {
    for topic_key in topic_keys() {
        let synonyms = topic_key.broker_synonyms();
        if synonyms.iter().any(|(name, _)| *name == key.name()) {
            return synonyms.iter().map(|(name, _)| *name).collect();
        }
    }
    vec![key.name()]
}

/// The default of a topic, group or dynamic broker key whose value is a list, separated by commas.
/// `None` for other keys.
pub fn list_default(name: &str) -> Option<&'static str> {
    let key = topic_key(name)
        .or_else(|| group_key(name))
        .or_else(|| client_metrics_key(name))
        .or_else(|| dynamic_key(name))
        .filter(|key| key.kind() == Kind::List)?;
    Some(key.default().text().unwrap_or_default())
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

    fn retention(node: &Settings, own: &[(&str, &str)], cluster: &[(&str, &str)]) -> Described {
        let none = map(&[]);
        let cluster = map(cluster);
        let all = describe_topic(
            node,
            &map(own),
            Dynamic {
                own: &none,
                cluster: &cluster,
            },
        );
        all.into_iter()
            .find(|described| described.name == "retention.ms")
            .unwrap()
    }

    #[test]
    fn a_topics_value_overrides_the_clusters_then_the_nodes_then_the_default() {
        let node = Settings::of(&[("log.retention.hours", "2")]);
        let shown = |own: &[_], cluster: &[_]| {
            let described = retention(&node, own, cluster);
            (described.value.unwrap(), described.source)
        };
        let own = ("retention.ms", "5");
        let cluster = ("log.retention.ms", "6");
        assert_eq!(
            shown(&[own], &[cluster]),
            ("5".to_owned(), ConfigSource::DynamicTopic)
        );
        assert_eq!(
            shown(&[], &[cluster]),
            ("6".to_owned(), ConfigSource::DynamicDefaultBroker)
        );
        assert_eq!(
            shown(&[], &[]),
            ("7200000".to_owned(), ConfigSource::Default)
        );

        let of_none = retention(&Settings::default(), &[], &[]);
        assert_eq!(
            (of_none.value.as_deref(), of_none.source),
            (Some("604800000"), ConfigSource::Default)
        );

        assert!(of_none.synonyms.is_empty());
        let of_topic = retention(&Settings::default(), &[own], &[]);
        assert_eq!(of_topic.synonyms.len(), 1);

        let all = retention(&node, &[own], &[cluster]).synonyms;
        let all: Vec<(&str, Option<&str>)> = all
            .iter()
            .map(|synonym| (synonym.name.as_ref(), synonym.value.as_deref()))
            .collect();

        let hours = "log.retention.hours";
        assert_eq!(
            all[..3],
            [
                ("retention.ms", Some("5")),
                ("log.retention.ms", Some("6")),
                (hours, Some("2"))
            ]
        );

        assert_eq!(all.last(), Some(&(hours, Some("168"))));
    }

    #[test]
    fn all_public_keys_are_shown_without_passwords() {
        let none = map(&[]);
        let none = Dynamic {
            own: &none,
            cluster: &none,
        };
        assert_eq!(
            describe_topic(&Settings::default(), none.own, none).len(),
            37
        );

        let node = Settings::of(&[("ssl.key.password", "secret"), ("num.partitions", "3")]);
        let all = describe_broker(&node, none);
        assert_eq!(
            all.len(),
            350 + own_keys().filter(|key| !key.is_internal()).count()
        );

        let find = |name: &str| all.iter().find(|described| described.name == name).unwrap();
        let password = find("ssl.key.password");
        assert!(
            password.is_sensitive()
                && password.value.is_none()
                && password.synonyms[0].value.is_none()
        );
        assert_eq!(password.source, ConfigSource::StaticBroker);

        let partitions = find("num.partitions");
        assert_eq!(
            (partitions.value.as_deref(), partitions.source),
            (Some("3"), ConfigSource::StaticBroker)
        );

        let before: Vec<Option<&str>> = partitions
            .synonyms
            .iter()
            .map(|synonym| synonym.value.as_deref())
            .collect();
        assert_eq!(before, [Some("3"), Some("1")]);
    }

    #[test]
    fn dynamic_defaults_override_the_nodes_properties() {
        let cluster = map(&[("min.insync.replicas", "2")]);
        let own = map(&[("leader.replication.throttled.rate", "1000")]);
        let node = Settings::of(&[("min.insync.replicas", "3")]);
        let all = describe_broker(
            &node,
            Dynamic {
                own: &own,
                cluster: &cluster,
            },
        );
        let find = |name: &str| all.iter().find(|described| described.name == name).unwrap();
        let minimum = find("min.insync.replicas");
        let rate = find("leader.replication.throttled.rate");
        let sources: Vec<ConfigSource> = minimum
            .synonyms
            .iter()
            .map(|synonym| synonym.source)
            .collect();
        use ConfigSource::{Default, DynamicBroker, DynamicDefaultBroker, StaticBroker};

        assert_eq!(
            (rate.value.as_deref(), rate.source),
            (Some("1000"), DynamicBroker)
        );
        assert_eq!(minimum.value.as_deref(), Some("2"));
        assert_eq!(sources, [DynamicDefaultBroker, StaticBroker, Default]);

        let alone = describe_cluster(&cluster);
        assert_eq!(
            (
                alone.len(),
                alone[0].value.as_deref(),
                alone[0].synonyms.len()
            ),
            (1, Some("2"), 1)
        );

        assert_eq!(describe_cluster(&map(&[])), []);
    }

    #[test]
    fn values_are_normalised_and_synonyms_are_as_they_were_set() {
        let node = Settings::of(&[
            ("log.roll.hours", "003"),
            ("log.cleaner.min.cleanable.ratio", ".50"),
        ]);
        let own = map(&[
            ("preallocate", " TRUE "),
            ("cleanup.policy", "compact , delete"),
            ("flush.ms", "soon"),
        ]);
        let none = map(&[]);
        let dynamic = Dynamic {
            own: &none,
            cluster: &none,
        };

        let value = |all: &[Described], name: &str| {
            let one = all.iter().find(|described| described.name == name).unwrap();
            let first = one
                .synonyms
                .first()
                .and_then(|synonym| synonym.value.clone());
            (
                one.value.clone().unwrap_or_default(),
                first.unwrap_or_default(),
            )
        };
        let pair = |value: &str, first: &str| (value.to_owned(), first.to_owned());
        let topic = describe_topic(&node, &own, dynamic);
        assert_eq!(value(&topic, "preallocate"), pair("true", "true"));
        assert_eq!(
            value(&topic, "cleanup.policy"),
            pair("compact,delete", "compact,delete")
        );
        assert_eq!(value(&topic, "segment.ms"), pair("10800000", ""));
        assert_eq!(
            value(&topic, "min.cleanable.dirty.ratio"),
            pair("0.5", ".50")
        );
        assert_eq!(
            value(&topic, "flush.ms"),
            pair("soon", "soon"),
            "an invalid value is unchanged"
        );

        let broker = describe_broker(&node, dynamic);
        assert_eq!(value(&broker, "log.roll.hours"), pair("3", "003"));
        let cluster = describe_cluster(&map(&[("log.retention.ms", "007")]));
        assert_eq!(
            value(&cluster, "log.retention.ms"),
            pair("007", "007"),
            "dynamic defaults are not parsed"
        );
    }

    #[test]
    fn keys_in_other_units_are_synonyms() {
        let node = Settings::of(&[("log.retention.hours", "7")]);
        let none = map(&[]);
        let cluster = map(&[("log.retention.ms", "5")]);
        let all = describe_broker(
            &node,
            Dynamic {
                own: &none,
                cluster: &cluster,
            },
        );

        let names = |name: &str| -> Vec<String> {
            let described = all.iter().find(|described| described.name == name).unwrap();
            let shown = |synonym: &Synonym| {
                format!("{}={}", synonym.name, synonym.value.as_deref().unwrap())
            };
            described.synonyms.iter().map(shown).collect()
        };

        let hours = ["log.retention.hours=7", "log.retention.hours=168"];
        assert_eq!(
            names("log.retention.ms"),
            ["log.retention.ms=5", hours[0], hours[1]]
        );
        assert_eq!(names("log.retention.hours"), hours);
        assert_eq!(names("log.retention.minutes"), [""; 0]);
    }

    #[test]
    fn the_node_id_is_shown_under_both_names() {
        let none = map(&[]);
        let all = describe_broker(
            &Settings::of(&[("node.id", "3")]),
            Dynamic {
                own: &none,
                cluster: &none,
            },
        );

        for name in ["broker.id", "node.id"] {
            let described = all.iter().find(|described| described.name == name).unwrap();
            assert_eq!(
                (described.value.as_deref(), described.source),
                (Some("3"), ConfigSource::StaticBroker)
            );
        }
    }

    #[test]
    fn unknown_stored_keys_are_shown_without_values() {
        let none = map(&[]);
        let stored = map(&[("message.format.version", "3.0"), ("segment.ms", "5")]);
        let topic = describe_topic(
            &Settings::default(),
            &stored,
            Dynamic {
                own: &none,
                cluster: &none,
            },
        );

        let broker = describe_broker(
            &Settings::default(),
            Dynamic {
                own: &stored,
                cluster: &stored,
            },
        );

        use ConfigSource::{DynamicBroker, DynamicDefaultBroker, DynamicTopic};

        let shown = [
            (topic, vec![DynamicTopic]),
            (broker, vec![DynamicBroker, DynamicDefaultBroker]),
            (describe_cluster(&stored), vec![DynamicDefaultBroker]),
        ];

        for (all, sources) in shown {
            assert!(all.is_sorted_by_key(|described| described.name.clone()));
            let unknown = all
                .iter()
                .find(|described| described.name == "message.format.version")
                .unwrap();
            assert!(unknown.key.is_none() && unknown.is_sensitive() && unknown.value.is_none());
            assert_eq!(unknown.source, sources[0]);

            assert_eq!(
                unknown
                    .synonyms
                    .iter()
                    .map(|synonym| synonym.source)
                    .collect::<Vec<_>>(),
                sources
            );

            assert!(
                unknown
                    .synonyms
                    .iter()
                    .all(|synonym| synonym.value.is_none())
            );
        }
    }

    #[test]
    fn only_lists_have_a_list_default() {
        assert_eq!(list_default("cleanup.policy"), Some("delete"));
        assert_eq!(list_default("retention.ms"), None);
        assert_eq!(list_default("no.such.key"), None);
    }
}
