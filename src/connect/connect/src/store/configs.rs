//! The records of `config.storage.topic`: connectors, their target states, requests to restart, and
//! fencing.
//!
//! Every worker derives the tasks from the connector's configuration, so there are no records for
//! them. Each change commits an empty set of tasks, which makes Kafka Connect generate new ones if
//! it takes the topic back.

use std::collections::BTreeMap;

use milena_connect_api::Config;
use serde_json::{Value as Json, json};

use super::{Entry, State};

/// The most requests to restart that wait for the supervisor. There are more only while a topic is
/// loaded.
const RESTARTS_MAX: usize = 10_000;

/// The state that a user has asked for.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Target {
    #[default]
    Started,
    Paused,
    Stopped,
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Connector {
    /// It has the variables of config providers, not their values.
    pub config: Config,
    /// The offset of its record.
    pub version: i64,
    pub target: Target,
}

/// A request to restart tasks.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Restart {
    pub connector: String,
    /// With `None`, all tasks restart.
    pub task: Option<usize>,
    pub only_failed: bool,
}

/// The number of tasks that may have producers, and the offset at which all earlier ones were
/// fenced.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) struct Fencing {
    pub tasks: usize,
    pub version: i64,
}

#[derive(Default)]
pub(crate) struct Configs {
    /// The offset after the last change of a connector or its target.
    pub version: i64,
    pub connectors: BTreeMap<String, Connector>,
    /// Targets that precede their connector, as after compaction.
    early_targets: BTreeMap<String, Target>,
    /// The last fencing of each connector. It outlives its connector, whose tasks may still run
    /// when another one gets the name.
    pub fencing: BTreeMap<String, Fencing>,
    pub restarts: Vec<Restart>,
}

impl State for Configs {
    const BARRIER: &str = "target-state-";

    fn apply(&mut self, offset: i64, key: &str, value: Option<Json>) {
        let field = |name: &str| value.as_ref().map_or(&Json::Null, |value| &value[name]);
        let number = |name| {
            field(name)
                .as_u64()
                .and_then(|number| u16::try_from(number).ok())
                .map(usize::from)
        };

        if let Some(name) = key.strip_prefix("connector-") {
            // A new configuration keeps the target of its connector. A tombstone removes both.
            let old_target = self.connectors.remove(name).map(|old| old.target);
            let early_target = self.early_targets.remove(name);
            let target = old_target.or(early_target).unwrap_or_default();

            if let Some(properties) = field("properties").as_object() {
                let config = properties
                    .iter()
                    .filter_map(|(key, value)| Some((key, value.as_str()?)))
                    .collect();
                let connector = Connector {
                    config,
                    version: offset,
                    target,
                };
                self.connectors.insert(name.to_owned(), connector);
            }

            self.version = offset + 1;
        } else if let Some(name) = key.strip_prefix("target-state-") {
            let target = match field("state.v2").as_str().or(field("state").as_str()) {
                Some("PAUSED") => Target::Paused,
                Some("STOPPED") => Target::Stopped,
                _ => Target::Started,
            };

            match self.connectors.get_mut(name) {
                Some(connector) => connector.target = target,
                None if target == Target::Started => _ = self.early_targets.remove(name),
                None => _ = self.early_targets.insert(name.to_owned(), target),
            }
            self.version = offset + 1;
        } else if let Some(name) = key.strip_prefix("tasks-fencing-")
            && let Some(tasks) = number("task-count")
        {
            let fencing = Fencing {
                tasks,
                version: offset,
            };
            self.fencing.insert(name.to_owned(), fencing);
        } else if let Some(name) = key.strip_prefix("restart-connector-")
            && field("include-tasks") == true
            && self.restarts.len() < RESTARTS_MAX
        {
            self.restarts.push(Restart {
                connector: name.to_owned(),
                task: number("task"),
                only_failed: field("only-failed") == true,
            });
        }
    }
}

fn entry(prefix: &str, name: &str, value: Option<Json>) -> Entry {
    (format!("{prefix}-{name}").into(), value)
}

pub(crate) fn put(name: &str, config: &Config) -> Vec<Entry> {
    vec![
        entry("connector", name, Some(json!({ "properties": config.0 }))),
        no_tasks(name),
    ]
}

pub(crate) fn delete(name: &str) -> Vec<Entry> {
    vec![
        entry("connector", name, None),
        entry("target-state", name, None),
    ]
}

pub(crate) fn no_tasks(name: &str) -> Entry {
    entry("commit", name, Some(json!({ "tasks": 0 })))
}

pub(crate) fn target(name: &str, target: Target) -> Entry {
    // The older field has no `STOPPED`.
    let (state, v2) = match target {
        Target::Started => ("STARTED", "STARTED"),
        Target::Paused => ("PAUSED", "PAUSED"),
        Target::Stopped => ("PAUSED", "STOPPED"),
    };
    let value = json!({ "state": state, "state.v2": v2 });
    entry("target-state", name, Some(value))
}

pub(crate) fn fenced(name: &str, tasks: usize) -> Entry {
    entry("tasks-fencing", name, Some(json!({ "task-count": tasks })))
}

/// Kafka Connect has no field `task`; it sends such a request to the owner of the task.
pub(crate) fn restart(restart: &Restart) -> Entry {
    let mut value = json!({ "include-tasks": true, "only-failed": restart.only_failed });
    if let Some(task) = restart.task {
        value["task"] = task.into();
    }
    entry("restart-connector", &restart.connector, Some(value))
}
