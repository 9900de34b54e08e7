//! Finds the settings that do nothing at the cluster's feature levels. A cluster that Apache Kafka
//! formatted keeps its levels until an operator raises them, however new its nodes are.

use std::collections::{BTreeMap, BTreeSet};

use milena_config::{Origin, Settings};

use crate::features::{
    CORDONED_SINCE, DIRECTORIES_SINCE, METADATA_VERSION, SCRAM_SINCE, TOKENS_SINCE,
};
use crate::image::{ConfigResource, Image};

const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";

/// A capability, and the feature level that it needs.
struct Need {
    capability: &'static str,
    feature: &'static str,
    level: i16,
}

impl Need {
    /// What the setting `key` of a broker, topic or group needs for `value`.
    fn of(key: &str, value: &str) -> Option<Need> {
        let value = value.trim();
        if value.is_empty() || value.eq_ignore_ascii_case("false") {
            return None;
        }

        // A broker's default for groups has the group's key behind this prefix.
        let key = key.strip_prefix("group.").unwrap_or(key);
        let (capability, feature, level) = match key {
            "cordoned.log.dirs" => (
                "reports of cordoned directories",
                METADATA_VERSION,
                CORDONED_SINCE,
            ),
            "log.dirs" if value.contains(',') => (
                "elections after the failure of one directory",
                METADATA_VERSION,
                DIRECTORIES_SINCE,
            ),
            "delegation.token.secret.key" => ("delegation tokens", METADATA_VERSION, TOKENS_SINCE),
            _ if key.ends_with("sasl.enabled.mechanisms") && value.contains("SCRAM") => {
                ("SCRAM users", METADATA_VERSION, SCRAM_SINCE)
            }
            _ if key.starts_with("errors.deadletterqueue.") => ("dead letters", "share.version", 2),
            _ => return Need::of_protocol(key.split('.').next()?),
        };
        Some(Need {
            capability,
            feature,
            level,
        })
    }

    /// What a protocol of groups needs. Its name is also the first word of its settings.
    fn of_protocol(name: &str) -> Option<Need> {
        let (capability, feature) = match name {
            "consumer" => ("groups of the consumer protocol", "group.version"),
            "share" => ("share groups", "share.version"),
            "streams" => ("Streams groups", "streams.version"),
            _ => return None,
        };
        Some(Need {
            capability,
            feature,
            level: 1,
        })
    }

    /// What is missing in `image`, and what to do about it.
    fn unmet(&self, image: &Image) -> Option<String> {
        let Need {
            capability,
            feature,
            level,
        } = self;
        let actual = image.feature(feature);
        (actual < *level).then(|| {
            format!(
                "{capability} need {feature}={level}, but the cluster has level {actual}; raise it \
                 with `milena cluster features --set {feature}={level} --execute`"
            )
        })
    }
}

/// One sentence for each setting of a broker, or of a topic or group among `resources`, that needs
/// a higher feature level than `image` has.
pub fn unmet_feature_needs(
    image: &Image,
    broker: &Settings,
    resources: &[&ConfigResource],
) -> BTreeSet<String> {
    let mut sentences = BTreeSet::new();
    if image.is_empty() {
        return sentences;
    }

    let mut check = |key: &str, kind: &str, name: &str, need: Option<Need>| {
        if let Some(reason) = need.and_then(|need| need.unmet(image)) {
            sentences.insert(format!("{key} is set for {kind} {name}: {reason}"));
        }
    };

    for (key, value, origin) in broker.iter() {
        // A single node sets some defaults itself.
        if *origin == Origin::Default {
            continue;
        }

        check(key, "this", "broker", Need::of(key, value));
        if key == "group.coordinator.rebalance.protocols" {
            for protocol in value.to_ascii_lowercase().split(',') {
                check(key, "this", "broker", Need::of_protocol(protocol.trim()));
            }
        }
    }
    for (key, value, _) in broker.of_listeners() {
        check(key, "this", "broker", Need::of(key, value));
    }

    for resource in resources {
        let kind = match resource.kind {
            ConfigResource::TOPIC => "topic",
            ConfigResource::GROUP => "group",
            _ => continue,
        };
        for (key, value) in image.overrides(resource) {
            check(key, kind, &resource.name, Need::of(key, value));
        }
    }

    sentences
}

/// Refuses a new dead-letter topic of a group that would get no letters. A warning is not enough
/// here: the group's workers would run, and reject records in the belief that they are kept.
pub(crate) fn check_dead_letter_topic(
    image: &Image,
    before: &BTreeMap<String, String>,
    after: &BTreeMap<String, String>,
) -> Result<(), String> {
    if let Some(topic) = after.get(DEAD_LETTER_TOPIC)
        && before.get(DEAD_LETTER_TOPIC) != Some(topic)
        && let Some(need) = Need::of(DEAD_LETTER_TOPIC, topic)
        && let Some(reason) = need.unmet(image)
    {
        return Err(format!("{DEAD_LETTER_TOPIC} cannot be set: {reason}"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use milena_config::parse_properties;

    use super::*;
    use crate::initial_levels;

    #[test]
    fn a_setting_is_reported_exactly_below_the_level_that_it_needs() {
        for (setting, feature, level) in [
            ("cordoned.log.dirs=*", METADATA_VERSION, 30),
            ("log.dirs=a,b", METADATA_VERSION, 17),
            ("delegation.token.secret.key=k", METADATA_VERSION, 14),
            (
                "listener.name.a.sasl.enabled.mechanisms=SCRAM-SHA-256",
                METADATA_VERSION,
                11,
            ),
            (
                "errors.deadletterqueue.auto.create.topics.enable=true",
                "share.version",
                2,
            ),
            ("group.share.max.size=10", "share.version", 1),
            ("group.consumer.max.size=10", "group.version", 1),
            (
                "group.coordinator.rebalance.protocols=classic,streams",
                "streams.version",
                1,
            ),
        ] {
            let (broker, _) = Settings::from(parse_properties(setting, "file").unwrap()).unwrap();
            let mut image = Image::new();
            image.features.extend(initial_levels());

            image.features.insert(feature.to_owned(), level);
            assert_eq!(unmet_feature_needs(&image, &broker, &[]), BTreeSet::new());

            image.features.insert(feature.to_owned(), level - 1);
            let sentence = unmet_feature_needs(&image, &broker, &[])
                .pop_first()
                .expect(setting);
            assert!(
                sentence.contains(&format!("need {feature}={level}")),
                "{sentence}"
            );
        }
    }
}
