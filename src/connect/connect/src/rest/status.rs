//! The requests that describe connectors: their tasks, states, logs and topics.

use milena_http::{StatusCode, Target};
use serde_json::{Map, Value as Json, json};

use super::{Answer, Refusal, find, not_found, ok};
use crate::assignment::TaskId;
use crate::inner::Inner;
use crate::reporter::connector_status;
use crate::store::configs::Connector;
use crate::store::statuses::{self, Phase, Status};

pub(super) fn list(worker: &Inner, query: &Target) -> (StatusCode, Json) {
    let connectors = worker.configs.with(|configs| configs.connectors.clone());
    if query.value("expand").is_none() {
        return (StatusCode::OK, connectors.into_keys().collect());
    }

    let expands = |part: &str| query.values("expand").any(|value| value == part);
    let mut expanded = Map::new();
    for (name, connector) in &connectors {
        let mut parts = Map::new();
        if expands("status") {
            parts.insert("status".to_owned(), states(worker, name, connector));
        }
        if expands("info") {
            parts.insert("info".to_owned(), info(worker, name, connector));
        }
        expanded.insert(name.clone(), Json::Object(parts));
    }

    (StatusCode::OK, Json::Object(expanded))
}

fn task_ids(worker: &Inner, name: &str, connector: &Connector) -> Vec<TaskId> {
    (0..worker.plugins.task_count(connector))
        .map(|task| TaskId {
            connector: name.to_owned(),
            task,
        })
        .collect()
}

pub(super) fn info(worker: &Inner, name: &str, connector: &Connector) -> Json {
    let tasks = task_ids(worker, name, connector);
    let kind = worker.plugins.kind(&connector.config);
    json!({ "name": name, "config": connector.config.0, "tasks": tasks, "type": kind })
}

pub(super) fn tasks(worker: &Inner, name: &str, connector: &Connector) -> Json {
    task_ids(worker, name, connector)
        .iter()
        .map(|id| json!({ "id": id, "config": connector.config.0 }))
        .collect()
}

/// A stored status counts only if the owner of the task wrote it.
fn task_status(worker: &Inner, id: &TaskId) -> Status {
    let stored = worker
        .statuses
        .with(|stored| stored.tasks.get(id).cloned())
        .unwrap_or_default();
    let membership = worker.membership();
    let owner = membership
        .as_ref()
        .and_then(|membership| membership.assignment.owner(id));

    let own = worker
        .local
        .with_now(|local| local.reports.status(id).cloned());
    match own {
        Some(own) if owner == Some(&worker.id) => own,
        _ if owner == Some(&stored.worker_id) => stored,
        _ => Status {
            state: Phase::Unassigned,
            trace: None,
            progress: None,
            ..stored
        },
    }
}

fn state(status: Status) -> Json {
    let mut state =
        json!({ "state": status.state, "worker_id": status.worker_id, "version": crate::VERSION });
    if let Some(since) = status.failing_since {
        state["failing_since"] = since.into();
    }
    if let Some(progress) = status.progress {
        state["progress"] = progress.into();
    }
    if !status.warnings.is_empty() {
        state["warnings"] = status.warnings.into();
    }
    if let Some(trace) = status.trace {
        state["trace"] = trace.into();
    }
    state
}

fn task_state(worker: &Inner, id: &TaskId) -> Json {
    let mut state = state(task_status(worker, id));
    state["id"] = id.task.into();

    // Measurements are not stored, so only the task's own worker has them.
    worker.local.with_now(|local| {
        if let Some(running) = local.running.get(id) {
            for measurement in &running.measurements {
                state["measurements"][measurement.name] = measurement.value.into();
            }
        }
    });
    state
}

pub(super) fn states(worker: &Inner, name: &str, connector: &Connector) -> Json {
    let tasks: Json = task_ids(worker, name, connector)
        .iter()
        .map(|id| task_state(worker, id))
        .collect();
    let own = state(connector_status(worker, connector));
    let kind = worker.plugins.kind(&connector.config);
    json!({ "name": name, "connector": own, "tasks": tasks, "type": kind })
}

pub(super) fn of_connector(worker: &Inner, name: &str) -> Answer {
    let connector = find(worker, name)
        .map_err(|_| not_found(format!("No status found for connector {name}")))?;
    ok(states(worker, name, &connector))
}

fn find_task(worker: &Inner, name: &str, task: usize) -> Result<TaskId, Refusal> {
    let id = TaskId {
        connector: name.to_owned(),
        task,
    };

    match find(worker, name) {
        Ok(connector) if task < worker.plugins.task_count(&connector) => Ok(id),
        _ => Err(not_found(format!("No status found for task {id}"))),
    }
}

pub(super) fn of_task(worker: &Inner, name: &str, task: usize) -> Answer {
    ok(task_state(worker, &find_task(worker, name, task)?))
}

pub(super) fn logs(worker: &Inner, name: &str, task: usize) -> Answer {
    let id = find_task(worker, name, task)?;
    ok(json!(task_status(worker, &id).log))
}

fn require(worker: &Inner, key: &str) -> Result<(), Refusal> {
    if !worker.config.values.flag(key) {
        let message = format!("The worker has {key}=false");
        return Err(Refusal(StatusCode::FORBIDDEN, message));
    }
    Ok(())
}

pub(super) fn topics(worker: &Inner, name: &str) -> Answer {
    require(worker, "topic.tracking.enable")?;
    let topics = worker.statuses.with(|stored| stored.topics_of(name));
    ok(json!({ name: { "topics": topics } }))
}

pub(super) async fn reset_topics(worker: &Inner, name: &str) -> Answer {
    require(worker, "topic.tracking.enable")?;
    require(worker, "topic.tracking.allow.reset")?;
    let store = &worker.statuses;
    store.catch_up().await?;

    let topics = store.with(|stored| stored.topics_of(name));
    let tombstones = topics
        .iter()
        .map(|topic| store.record(statuses::topic(name, topic, None)))
        .collect();
    store.write(tombstones).await?;

    Ok((StatusCode::ACCEPTED, Json::Null))
}
