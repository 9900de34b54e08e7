//! The rules for configurations of topics and brokers, for the controller: connects the tables of
//! the crate `config` with the trait of the crate `metadata`.

use std::collections::BTreeMap;

use milena_config::{
    DELETION_PROTECTION, Dynamic, GroupConfig, ServerConfig, Settings, TopicConfig, describe_topic,
    list_default,
};
use milena_metadata::{ConfigRules, TopicConfigEntry};

/// The settings of the object store, which a broker reads only from its own file.
const OF_OBJECT_STORE: [&str; 2] = ["milena.remote.storage.option.", "rsm.config."];
const TIERING: &str = "remote.storage.enable";

/// The rules of a node with these settings.
#[derive(Debug)]
pub struct TopicRules {
    settings: Settings,
}

impl TopicRules {
    /// The rules of the node with the configuration `config`.
    pub fn new(config: &ServerConfig) -> TopicRules {
        TopicRules {
            settings: config.settings.clone(),
        }
    }
}

impl ConfigRules for TopicRules {
    fn check_topic(&self, overrides: &BTreeMap<String, String>) -> Result<(), String> {
        TopicConfig::check_new(&self.settings, overrides).map_err(|error| error.to_string())
    }

    fn check_topic_change(
        &self,
        before: &BTreeMap<String, String>,
        after: &BTreeMap<String, String>,
    ) -> Result<(), String> {
        let is_on = |overrides: &BTreeMap<String, String>, key: &str| {
            overrides
                .get(key)
                .is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
        };
        if is_on(before, TIERING) && !is_on(after, TIERING) && is_on(after, DELETION_PROTECTION) {
            return Err(format!(
                "{TIERING}=false deletes records, which {DELETION_PROTECTION} forbids."
            ));
        }

        TopicConfig::check_change(&self.settings, before, after).map_err(|error| error.to_string())
    }

    fn check_group_change(
        &self,
        before: &BTreeMap<String, String>,
        after: &BTreeMap<String, String>,
    ) -> Result<(), String> {
        GroupConfig::check_change(&self.settings, before, after)
    }

    fn check_broker(&self, changed: &BTreeMap<String, String>) -> Result<(), String> {
        // Unknown keys are accepted. But whoever rotates the store's keys this way would then
        // revoke those that the brokers still use.
        let is_of_store = |name: &&String| OF_OBJECT_STORE.iter().any(|of| name.starts_with(of));
        if let Some(name) = changed.keys().find(is_of_store) {
            return Err(format!("Cannot update these configs dynamically: [{name}]"));
        }

        let changed = changed
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()));
        self.settings
            .check_dynamic(changed)
            .map_err(|error| error.to_string())
    }

    fn list_default(&self, name: &str) -> Option<String> {
        list_default(name).map(str::to_owned)
    }

    fn effective_topic(
        &self,
        overrides: &BTreeMap<String, String>,
        cluster: &BTreeMap<String, String>,
    ) -> Vec<TopicConfigEntry> {
        let dynamic = Dynamic {
            own: &BTreeMap::new(),
            cluster,
        };

        let mut entries = Vec::new();
        for described in describe_topic(&self.settings, overrides, dynamic) {
            if described.key.is_none() {
                continue;
            }

            entries.push(TopicConfigEntry {
                sensitive: described.is_sensitive(),
                source: described.source,
                // the value as it was given, as in Kafka's answer to CreateTopics
                value: overrides
                    .get(described.name.as_ref())
                    .cloned()
                    .or(described.value),
                name: described.name.into_owned(),
            });
        }
        entries
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_topic_shows_an_internal_key_only_if_it_sets_it() {
        const KEY: &str = "internal.segment.bytes";
        let rules = TopicRules::new(&ServerConfig::default());
        let is_shown = |overrides| {
            let entries = rules.effective_topic(&overrides, &BTreeMap::new());
            entries.iter().any(|entry| entry.name == KEY)
        };

        assert!(!is_shown(BTreeMap::new()));
        assert!(is_shown(BTreeMap::from([(
            KEY.to_owned(),
            "1000".to_owned()
        )])));
    }

    #[test]
    fn the_keys_of_the_object_store_cannot_be_changed_while_brokers_run() {
        let rules = TopicRules::new(&ServerConfig::default());
        for name in [
            "milena.remote.storage.option.aws_secret_access_key",
            "rsm.config.storage.aws.secret.access.key",
        ] {
            let changed = BTreeMap::from([(name.to_owned(), "hunter2".to_owned())]);
            let refusal = format!("Cannot update these configs dynamically: [{name}]");
            assert_eq!(rules.check_broker(&changed), Err(refusal));
        }
    }

    #[test]
    fn a_protected_topic_stays_tiered() {
        let rules = TopicRules::new(&ServerConfig::new(Vec::new()).unwrap().0);
        let on = |key: &str| (key.to_owned(), "true".to_owned());
        let before = BTreeMap::from([on(TIERING), on(DELETION_PROTECTION)]);
        let after = BTreeMap::from([on("remote.log.delete.on.disable"), on(DELETION_PROTECTION)]);

        let error = rules.check_topic_change(&before, &after).unwrap_err();
        assert!(error.contains(DELETION_PROTECTION), "{error}");
    }
}
