//! The rules for configurations of topics and brokers, for the controller: connects the tables of
//! the crate `config` with the trait of the crate `metadata`. It contains no keys itself.

use std::collections::BTreeMap;

use milena_config::{
    Dynamic, GroupConfig, ServerConfig, Settings, TopicConfig, describe_topic, list_default,
};
use milena_metadata::{ConfigRules, TopicConfigEntry};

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
            if described.key.is_none_or(|key| key.is_internal()) {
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
