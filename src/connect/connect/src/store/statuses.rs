//! The records of `status.storage.topic`: the states of connectors and tasks, and the topics that
//! they use.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::{Entry, State};
use crate::assignment::TaskId;

const LOG_LINES_MAX: usize = 50;
const MESSAGE_BYTES_MAX: usize = 2000;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum Phase {
    #[default]
    Unassigned,
    Running,
    Paused,
    Failed,
    Restarting,
    Stopped,
}

impl Phase {
    /// As the label `status` of Kafka Connect's metrics has it.
    pub fn label(self) -> &'static str {
        match self {
            Phase::Unassigned => "unassigned",
            Phase::Running => "running",
            Phase::Paused => "paused",
            Phase::Failed => "failed",
            Phase::Restarting => "restarting",
            Phase::Stopped => "stopped",
        }
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct LogLine {
    /// Milliseconds since 1970.
    pub time: i64,
    pub worker_id: String,
    pub message: String,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Status {
    pub state: Phase,
    pub trace: Option<String>,
    pub worker_id: String,
    /// Kafka Connect ignores this field. Here the log moves with its task, and every worker can
    /// show it.
    #[serde(default, skip_serializing_if = "VecDeque::is_empty")]
    pub log: VecDeque<LogLine>,
    /// When a task that keeps trying first failed, in milliseconds since 1970. Its state does not
    /// tell, since that is RUNNING during each attempt. Kafka Connect ignores this field too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failing_since: Option<i64>,
    /// What a running task is busy with, as one line. Kafka Connect ignores this field too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub progress: Option<String>,
    /// What the task does not copy faithfully. Kafka Connect ignores this field too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// Cuts a message, so that a status always fits into a record.
pub(crate) fn shorten(mut message: String) -> String {
    if message.len() > MESSAGE_BYTES_MAX {
        message.truncate(message.floor_char_boundary(MESSAGE_BYTES_MAX));
        message.push('…');
    }
    message
}

impl Status {
    pub fn append(&mut self, time: i64, message: String) {
        self.log.push_back(LogLine {
            time,
            worker_id: self.worker_id.clone(),
            message,
        });
        let excess = self.log.len().saturating_sub(LOG_LINES_MAX);
        self.log.drain(..excess);
    }

    fn value(&self, generation: i32) -> Json {
        let mut value = json!(self);
        value["generation"] = generation.into();
        value["version"] = crate::VERSION.into();
        value
    }
}

#[derive(Default)]
pub(crate) struct Statuses {
    pub connectors: BTreeMap<String, Status>,
    pub tasks: BTreeMap<TaskId, Status>,
    /// Pairs of connector and topic.
    pub topics: BTreeSet<(String, String)>,
}

impl State for Statuses {
    const BARRIER: &str = "status-connector-";

    fn apply(&mut self, _: i64, key: &str, value: Option<Json>) {
        fn set<K: Ord>(all: &mut BTreeMap<K, Status>, key: K, value: Option<Json>) {
            match value.and_then(|value| serde_json::from_value(value).ok()) {
                Some(status) => all.insert(key, status),
                None => all.remove(&key),
            };
        }

        if let Some(name) = key.strip_prefix("status-connector-") {
            set(&mut self.connectors, name.to_owned(), value);
        } else if let Some(rest) = key.strip_prefix("status-task-")
            && let Some((name, task)) = rest.rsplit_once('-')
        {
            let Ok(task) = task.parse() else { return };
            let id = TaskId {
                connector: name.to_owned(),
                task,
            };
            set(&mut self.tasks, id, value);
        } else if let Some(rest) = key.strip_prefix("status-topic-")
            && let Some((topic, name)) = rest.split_once(":connector-")
        {
            let pair = (name.to_owned(), topic.to_owned());
            if value.is_some() {
                self.topics.insert(pair)
            } else {
                self.topics.remove(&pair)
            };
        }
    }
}

impl Statuses {
    pub fn topics_of(&self, connector: &str) -> Vec<String> {
        let pairs = self.topics.range((connector.to_owned(), String::new())..);
        pairs
            .take_while(|(name, _)| name == connector)
            .map(|(_, topic)| topic.clone())
            .collect()
    }
}

pub(crate) fn connector(name: &str, status: Option<&Status>, generation: i32) -> Entry {
    (
        format!("status-connector-{name}").into(),
        status.map(|status| status.value(generation)),
    )
}

pub(crate) fn task(id: &TaskId, status: Option<&Status>, generation: i32) -> Entry {
    (
        format!("status-task-{id}").into(),
        status.map(|status| status.value(generation)),
    )
}

/// The record that says that `connector` uses `topic`. `used` has the task that found the topic and
/// the time. With `None`, the record removes the topic.
pub(crate) fn topic(connector: &str, topic: &str, used: Option<(usize, i64)>) -> Entry {
    let value = used.map(|(task, time)| {
        json!({
            "topic": {
                "name": topic,
                "connector": connector,
                "task": task,
                "discoverTimestamp": time,
            }
        })
    });
    (
        format!("status-topic-{topic}:connector-{connector}").into(),
        value,
    )
}
