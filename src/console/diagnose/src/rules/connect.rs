//! Connectors and tasks that have failed, or stand still.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_types::{Timestamp, TopicName};
use serde::Deserialize;

use super::events::age;
use crate::finding::Finding;
use crate::text::{count, last_argument, list, quoted};

const STALLED: &str = "connector-stalled";

/// The parts of connectors, by the connector's name and the number of the task.
#[derive(Default)]
pub(crate) struct Connectors(BTreeMap<(String, Option<u32>), Status>);

/// The error of a task is left out, because it can quote passwords.
#[derive(Deserialize)]
struct Status {
    state: String,
    /// Only Milena's workers write it.
    failing_since: Option<i64>,
    /// Only Milena's workers write them. Each names a table.
    #[serde(default)]
    warnings: Vec<String>,
}

/// Whether `name` is like `connect-status` or `connect-cluster-status`.
pub(crate) fn is_status_topic(name: &str) -> bool {
    let has_word = name.split(['-', '_', '.']).any(|word| word == "connect");
    has_word && (name.ends_with("status") || name.ends_with("statuses"))
}

impl Connectors {
    /// Applies the next record of a status topic. The value of a deleted status is empty.
    pub(crate) fn apply(&mut self, key: &[u8], value: &[u8], time: Timestamp) {
        let Some(part) = part_of(key) else {
            return;
        };
        let before = self.0.remove(&part);
        let Ok(mut status) = serde_json::from_slice::<Status>(value) else {
            return;
        };

        if matches!(status.state.as_str(), "RESTARTING" | "UNASSIGNED") {
            let since = before.and_then(|before| before.failing_since);
            status
                .failing_since
                .get_or_insert(since.unwrap_or(time.get()));
        }
        self.0.insert(part, status);
    }

    /// Whether `connector` exists, and nobody has paused or stopped it.
    pub(crate) fn should_run(&self, connector: &str) -> bool {
        let status = self.0.get(&(connector.to_owned(), None));
        status.is_some_and(|status| !matches!(status.state.as_str(), "PAUSED" | "STOPPED"))
    }

    pub(crate) fn any_should_run(&self) -> bool {
        self.0
            .keys()
            .any(|(connector, _)| self.should_run(connector))
    }
}

fn part_of(key: &[u8]) -> Option<(String, Option<u32>)> {
    let key = str::from_utf8(key).ok()?;
    if let Some(connector) = key.strip_prefix("status-connector-") {
        return Some((connector.to_owned(), None));
    }

    let (connector, task) = key.strip_prefix("status-task-")?.rsplit_once('-')?;
    Some((connector.to_owned(), Some(task.parse().ok()?)))
}

pub(crate) fn findings(
    connectors: &Connectors,
    now: Timestamp,
    older_than: Duration,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    for ((connector, task), status) in &connectors.0 {
        if status.state == "FAILED" {
            findings.push(failed_connector(connector, *task));
        } else if let (Some(task), Some(since)) = (task, status.failing_since)
            && connectors.should_run(connector)
        {
            findings.extend(stalled_connector(connector, *task, since, now, older_than));
        }

        if connectors.should_run(connector) {
            for warning in &status.warnings {
                findings.push(unfaithful_connector(connector, warning));
            }
        }
    }
    findings
}

fn unfaithful_connector(connector: &str, warning: &str) -> Finding {
    // A warning says what is wrong, and then what to do.
    let (what, advice) = match warning.split_once(". ") {
        Some((what, advice)) => (what, advice.to_owned()),
        None => (
            warning,
            format!("see `milena connector status {}`", last_argument(connector)),
        ),
    };
    let what = format!("connector {}: {what}", quoted(connector));
    Finding::warning("connector-warning", what, advice).about("connector", connector)
}

/// The finding for a task that has not worked `since`, if that is `older_than`.
pub fn stalled_connector(
    connector: &str,
    task: u32,
    since: i64,
    now: Timestamp,
    older_than: Duration,
) -> Option<Finding> {
    if age(now, since) < older_than {
        return None;
    }

    let what = format!(
        "task {task} of connector {} copies nothing: it keeps failing, or does not start",
        quoted(connector)
    );
    let advice = format!(
        "see why with `milena connector logs {}`",
        last_argument(connector)
    );
    let finding = Finding::error(STALLED, what, advice).since(Some(since));
    Some(finding.about("connector", connector))
}

/// A worker that is killed leaves its tasks RUNNING in the status topic.
pub(crate) fn no_workers(topics: &[TopicName], living_groups: usize) -> Finding {
    let what = format!(
        "the connectors in {} should run, but Connect has {} of workers",
        list(topics),
        count(living_groups, "group")
    );
    Finding::error(
        STALLED,
        what,
        "start the workers, or check that they reach the brokers",
    )
}

/// The finding that a connector or one of its tasks has failed.
pub fn failed_connector(connector: &str, task: Option<u32>) -> Finding {
    let what = match task {
        Some(task) => format!("task {task} of connector {} has failed", quoted(connector)),
        None => format!("connector {} has failed", quoted(connector)),
    };
    let advice = format!(
        "see why with `milena connector status {}`",
        last_argument(connector)
    );
    Finding::error("connector-failed", what, advice).about("connector", connector)
}
