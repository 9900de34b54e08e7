//! `topic.creation.*`: the settings of the topics that a source creates (KIP-158).

use milena_client::NewTopic;
use milena_connect_api::{Config, Key, KeyType, Problem};
use milena_text::pattern::{Pattern, TooMuchWork, matches_any};

const PREFIX: &str = "topic.creation.";
const DEFAULT: &str = "default";
const SIZES: [Key; 2] = [
    Key::optional("replication.factor", KeyType::Short, "").at_least(-1),
    Key::optional("partitions", KeyType::Int, "").at_least(-1),
];

/// A regular expression that must match a whole name, as in Java.
pub(crate) fn whole_match(key: &str, pattern: &str) -> Result<Pattern, Problem> {
    Pattern::new(pattern)
        .map_err(|error| Problem::invalid(key, pattern, format!("Invalid regex: {error}")))
}

struct Group {
    include: Vec<Pattern>,
    exclude: Vec<Pattern>,
    settings: Config,
}

/// The groups of a connector in their order, and then the default.
pub(crate) struct TopicCreation {
    groups: Vec<Group>,
    default: Config,
}

impl TopicCreation {
    /// `None` if the connector leaves the creation of topics to the brokers.
    pub fn new(config: &Config) -> Result<Option<TopicCreation>, Vec<Problem>> {
        let names = config.list("topic.creation.groups");
        let default = config.under(&format!("{PREFIX}{DEFAULT}."));
        if names.is_empty() && default.0.is_empty() {
            return Ok(None);
        }

        let mut problems = config.problems(&format!("{PREFIX}{DEFAULT}."), &SIZES);
        let mut groups = Vec::new();
        for name in names.into_iter().filter(|name| *name != DEFAULT) {
            let prefix = format!("{PREFIX}{name}.");
            problems.extend(config.problems(&prefix, &SIZES));

            let mut patterns = |what: &str| -> Vec<Pattern> {
                let key = format!("{prefix}{what}");
                let mut patterns = Vec::new();
                for pattern in config.list(&key) {
                    match whole_match(&key, pattern) {
                        Ok(regex) => patterns.push(regex),
                        Err(problem) => problems.push(problem),
                    }
                }
                patterns
            };
            let include = patterns("include");
            let exclude = patterns("exclude");
            groups.push(Group {
                include,
                exclude,
                settings: config.under(&prefix),
            });
        }

        if problems.is_empty() {
            Ok(Some(TopicCreation { groups, default }))
        } else {
            Err(problems)
        }
    }

    /// A group inherits only the number of partitions and replicas from the default.
    pub fn topic(&self, name: &str) -> Result<NewTopic, TooMuchWork> {
        let settings = self.settings_of(name)?;
        let size = |key: &str| {
            settings
                .get(key)
                .or(self.default.get(key))
                .unwrap_or_default()
        };

        // All other keys of the group are the configuration of the topic.
        let group_keys = ["include", "exclude", "partitions", "replication.factor"];
        let mut configs = settings.0.clone();
        configs.retain(|key, _| !group_keys.contains(&key.as_str()));

        Ok(NewTopic {
            name: name.to_owned(),
            partitions: size("partitions").parse().unwrap_or(-1),
            replication_factor: size("replication.factor").parse().unwrap_or(-1),
            configs: configs.into_iter().collect(),
        })
    }

    fn settings_of(&self, topic: &str) -> Result<&Config, TooMuchWork> {
        for group in &self.groups {
            if matches_any(&group.include, topic)? && !matches_any(&group.exclude, topic)? {
                return Ok(&group.settings);
            }
        }
        Ok(&self.default)
    }
}
