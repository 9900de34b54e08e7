//! `topic.creation.*`: the settings of the topics that a source creates (KIP-158).

use milena_client::NewTopic;
use milena_connect_api::{Config, Key, KeyType, Problem};
use regex::Regex;

const PREFIX: &str = "topic.creation.";
const DEFAULT: &str = "default";
const SIZES: [Key; 2] = [
    Key::optional("replication.factor", KeyType::Short, "").at_least(-1),
    Key::optional("partitions", KeyType::Int, "").at_least(-1),
];

/// A regular expression that must match a whole name, as in Java.
pub(crate) fn whole_match(key: &str, pattern: &str) -> Result<Regex, Problem> {
    let whole = Regex::new(pattern).and_then(|_| Regex::new(&format!("^(?:{pattern})$")));
    let reason = "Not a supported regular expression (there are no look-arounds and back references)";
    whole.map_err(|_| Problem::invalid(key, pattern, reason))
}

struct Group {
    include: Vec<Regex>,
    exclude: Vec<Regex>,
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
            let mut patterns = |what: &str| -> Vec<Regex> {
                let key = format!("{prefix}{what}");
                let all = config.list(&key).into_iter().map(|pattern| whole_match(&key, pattern));
                all.filter_map(|regex| regex.map_err(|problem| problems.push(problem)).ok()).collect()
            };
            let (include, exclude) = (patterns("include"), patterns("exclude"));
            groups.push(Group { include, exclude, settings: config.under(&prefix) });
        }
        if problems.is_empty() { Ok(Some(TopicCreation { groups, default })) } else { Err(problems) }
    }

    /// A group inherits only the number of partitions and replicas from the default.
    pub fn topic(&self, name: &str) -> NewTopic {
        let any = |patterns: &[Regex]| patterns.iter().any(|pattern| pattern.is_match(name));
        let group = self.groups.iter().find(|group| any(&group.include) && !any(&group.exclude));
        let settings = group.map_or(&self.default, |group| &group.settings);
        let size = |key: &str| settings.get(key).or(self.default.get(key)).unwrap_or_default();
        let is_own = |key: &str| ["include", "exclude", "partitions", "replication.factor"].contains(&key);
        NewTopic {
            name: name.to_owned(),
            partitions: size("partitions").parse().unwrap_or(-1),
            replication_factor: size("replication.factor").parse().unwrap_or(-1),
            configs: settings.0.clone().into_iter().filter(|(key, _)| !is_own(key)).collect(),
        }
    }
}
