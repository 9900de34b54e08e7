//! Connectors and their tasks. No password leaves this file.

use std::collections::{BTreeMap, BTreeSet};

use milena_admin::connectors::{Worker, tasks_not_working};
use milena_http::{HttpClient, StatusCode, encode};
use milena_types::TopicName;
use serde_json::{Value as Json, json};

use super::groups::lag_history;
use crate::call::Call;
use crate::companions::{self, Companion, items};
use crate::error::Result;
use crate::history::{Scope, Series};
use crate::page::Page;
use crate::permissions::{self, Coordinated};
use crate::secrets::Secrets;

pub const CLASS: &str = "connector.class";

/// The most topics that the page of a connector names.
const TOPICS_MAX: usize = 100;
/// The most tasks whose logs it reads, and the most lines that it shows.
const LOGGED_TASKS_MAX: usize = 8;
const LOG_LINES_MAX: usize = 10;

/// Those that have failed come first, and then those that stand still.
pub async fn list(call: &Call<'_>) -> Result<Json> {
    let page = Page::of(call)?;
    let connect = Companion::Connect.client(call).await?;

    // A user may be allowed to see the states, but not the configurations.
    let all = match companions::get(&connect, "/connectors?expand=status&expand=info").await {
        Err(error) if error.status == StatusCode::FORBIDDEN => {
            companions::get(&connect, "/connectors?expand=status").await?
        }
        all => all?,
    };

    let mut connectors = Vec::from_iter(all.as_object().into_iter().flatten());
    connectors.retain(|(name, _)| page.matches(name));
    connectors.sort_by_key(|(name, connector)| {
        let status = &connector["status"];
        (
            !has_failed(status),
            tasks_not_working(status).count() == 0,
            *name,
        )
    });

    Ok(page.json(&connectors, |(name, connector)| {
        let status = &connector["status"];
        let tasks = items(&status["tasks"]);
        let failed = tasks.iter().filter(|task| task["state"] == "FAILED");
        json!({
            "name": name,
            "type": status["type"],
            "class": connector["info"]["config"][CLASS],
            "state": status["connector"]["state"],
            "tasks": tasks.len(),
            "failed_tasks": failed.count(),
            "stalled_tasks": tasks_not_working(status).count(),
        })
    }))
}

fn has_failed(status: &Json) -> bool {
    let is_failed = |part: &Json| part["state"] == "FAILED";
    is_failed(&status["connector"]) || items(&status["tasks"]).iter().any(is_failed)
}

pub async fn describe(call: &Call<'_>) -> Result<Json> {
    let name = call.name()?;
    let connect = Companion::Connect.client(call).await?;
    let path = format!("/connectors/{}", encode(name));
    let status = companions::get(&connect, &format!("{path}/status")).await?;
    let config = match companions::get(&connect, &format!("{path}/config")).await {
        Err(error) if error.status == StatusCode::FORBIDDEN => Json::Null,
        config => config?,
    };

    let values = values_of(&config);
    let secrets = find_secrets(&connect, &values).await;

    let mut settings = Vec::new();
    for (key, value) in values {
        let is_hidden = secrets.has_key(key);
        let value = (!is_hidden).then_some(value);
        settings.push(json!({ "name": key, "value": value, "is_hidden": is_hidden }));
    }

    // Without the configuration, the passwords in a trace cannot be recognised.
    let trace = |part: &Json| {
        let trace = part["trace"].as_str()?;
        Some(match config {
            Json::Null => "Only users who may read the configuration see the error.".to_owned(),
            _ => secrets.remove_from(trace),
        })
    };

    let mut tasks = Vec::new();
    for task in items(&status["tasks"]) {
        tasks.push(json!({
            "id": task["id"],
            "state": task["state"],
            "worker": task["worker_id"],
            "trace": trace(task),
            "failing_since": task["failing_since"],
            "progress": task["progress"].as_str().map(|line| secrets.remove_from(line)),
            "lag_bytes": task["measurements"]["postgres_slot_lag_bytes"],
        }));
    }

    let log = match config {
        Json::Null => Vec::new(),
        _ => latest_log(&connect, &path, tasks.len(), &secrets).await,
    };

    let group = (status["type"] == "sink").then(|| {
        let own = config["consumer.override.group.id"].as_str();
        own.map_or_else(|| format!("connect-{name}"), str::to_owned)
    });
    let topics = Worker::new(connect).topics(name).await;
    let traffic = traffic(call, &topics, group).await?;

    Ok(json!({
        "name": name,
        "type": status["type"],
        "class": config[CLASS],
        "state": status["connector"]["state"],
        "worker": status["connector"]["worker_id"],
        "trace": trace(&status["connector"]),
        "tasks": tasks,
        "stalled_tasks": tasks_not_working(&status).count(),
        "settings": settings,
        "log": log,
        "traffic": traffic,
    }))
}

/// The newest lines in the logs of the tasks. Kafka's workers have no such logs.
async fn latest_log(
    connect: &HttpClient,
    path: &str,
    tasks: usize,
    secrets: &Secrets,
) -> Vec<Json> {
    let mut lines = Vec::new();
    for task in 0..tasks.min(LOGGED_TASKS_MAX) {
        let Ok(log) = companions::get(connect, &format!("{path}/tasks/{task}/logs")).await else {
            break;
        };
        for line in items(&log) {
            let message = secrets.remove_from(line["message"].as_str().unwrap_or_default());
            lines.push(json!({ "time": line["time"], "task": task, "message": message }));
        }
    }

    lines.sort_by_key(|line| line["time"].as_i64());
    lines.into_iter().rev().take(LOG_LINES_MAX).collect()
}

/// The rates of `topics`, and the lag of a sink's `group`, as far as the user may describe them.
async fn traffic(call: &Call<'_>, topics: &[String], group: Option<String>) -> Result<Json> {
    let groups =
        permissions::visible(&call.caller, Coordinated::Group, Vec::from_iter(group)).await?;
    let group = groups.first();
    let topics = BTreeSet::from_iter(topics.iter().filter_map(|name| TopicName::new(name).ok()));
    let topics = permissions::visible_topics(&call.caller, topics).await?;

    let sampler = &call.context.sampler;
    let sample = sampler.latest().await;
    let reader = group.and_then(|group| sample.groups.get(group));
    let mut rows = Vec::new();
    for topic in topics.iter().take(TOPICS_MAX) {
        rows.push(json!({
            "name": topic.as_str(),
            "records": sample.records.get(topic),
            "rate": sample.rates.get(&Scope::Topic(topic.clone())),
            "lag": reader.and_then(|reader| reader.lags.get(topic)),
        }));
    }

    let rates = topics
        .iter()
        .map(|topic| Series::Rate(Scope::Topic(topic.clone())));
    Ok(json!({
        "topics": { "items": rows, "total": topics.len() },
        "records_per_second": sampler.summed_points(rates),
        "lag_history": group.map(|group| lag_history(call, group, &topics)),
    }))
}

pub fn values_of(config: &Json) -> BTreeMap<&str, &str> {
    let mut values = BTreeMap::new();
    for (key, value) in config.as_object().into_iter().flatten() {
        values.insert(key.as_str(), value.as_str().unwrap_or_default());
    }
    values
}

pub async fn find_secrets(connect: &HttpClient, config: &BTreeMap<&str, &str>) -> Secrets {
    let Some(class) = config.get(CLASS) else {
        return Secrets::of(config, &BTreeSet::new());
    };

    let target = format!("/connector-plugins/{}/config", encode(class));
    let Ok(keys) = companions::get(connect, &target).await else {
        // Any key of an unknown plugin can be a password.
        let mut unknown = BTreeSet::from_iter(config.keys().copied());
        unknown.retain(|key| ![CLASS, "name", "tasks.max", "topics"].contains(key));
        return Secrets::of(config, &unknown);
    };

    let passwords = items(&keys).iter().filter(|key| key["type"] == "PASSWORD");
    let declared = passwords.filter_map(|key| key["name"].as_str()).collect();
    Secrets::of(config, &declared)
}
