//! Connectors and tasks that have failed.

use std::collections::BTreeSet;

use serde::Deserialize;

use crate::finding::Finding;
use crate::text::{last_argument, quoted};

/// The failed parts of connectors, by the connector's name and the number of the task.
#[derive(Default)]
pub(crate) struct Failures(BTreeSet<(String, Option<u32>)>);

/// The error of a task is left out, because it can quote passwords.
#[derive(Deserialize)]
struct Status {
    state: String,
}

/// Whether `name` is like `connect-status` or `connect-cluster-status`.
pub(crate) fn is_status_topic(name: &str) -> bool {
    let has_word = name.split(['-', '_', '.']).any(|word| word == "connect");
    has_word && (name.ends_with("status") || name.ends_with("statuses"))
}

impl Failures {
    /// Applies the next record of a status topic. The value of a deleted status is empty.
    pub(crate) fn apply(&mut self, key: &[u8], value: &[u8]) {
        let Some(part) = part_of(key) else {
            return;
        };

        if serde_json::from_slice(value).is_ok_and(|status: Status| status.state == "FAILED") {
            self.0.insert(part);
        } else {
            self.0.remove(&part);
        }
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

pub(crate) fn findings(failures: &Failures) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (connector, task) in &failures.0 {
        findings.push(failed_connector(connector, *task));
    }
    findings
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
