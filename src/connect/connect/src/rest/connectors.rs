//! The requests that create, change, restart and delete connectors.

use milena_connect_api::{Config, Problem};
use milena_http::{StatusCode, Target as Query};
use serde_json::{Value as Json, json};

use super::{Answer, Refusal, bad_request, find, no_connector, not_found, parse, refresh, status};
use crate::assignment::TaskId;
use crate::change::Change;
use crate::inner::Inner;
use crate::plugins::TASKS_MAX;
use crate::store::configs::{self, Configs, Connector, Restart, Target};
use crate::store::statuses::Phase;
use crate::supervisor::concerns;
use crate::validate;

/// A configuration must fit into one record.
const CONFIG_BYTES_MAX: usize = 512 * 1024;

/// The values in a request, and the keys that are null. Numbers and booleans count as text.
pub(super) fn config_of(json: &Json) -> Result<(Config, Vec<String>), Refusal> {
    let object = json
        .as_object()
        .ok_or_else(|| bad_request("The configuration must be a JSON object"))?;
    let mut config = Config::default();
    let mut nulls = Vec::new();
    for (key, value) in object {
        match value {
            Json::Null => nulls.push(key.clone()),
            Json::String(text) => _ = config.0.insert(key.clone(), text.clone()),
            Json::Bool(_) | Json::Number(_) => _ = config.0.insert(key.clone(), value.to_string()),
            _ => return Err(bad_request(format!("The value of {key} must be a string"))),
        }
    }

    Ok((config, nulls))
}

/// What is wrong with `config`, and with the keys that were null in the request.
pub(super) async fn problems(
    worker: &Inner,
    config: &Config,
    nulls: &[String],
) -> Result<Vec<Problem>, Refusal> {
    if json!(config.0).to_string().len() > CONFIG_BYTES_MAX {
        return Err(bad_request(format!(
            "The configuration has more than {CONFIG_BYTES_MAX} bytes"
        )));
    }

    let plugin = worker.plugins.of(config).map_err(bad_request)?;
    let resolved = worker.resolve(config).await;

    let mut problems = Vec::new();
    for key in nulls {
        let message = "Null value can not be supplied as the configuration value.";
        problems.push(Problem::new(key, message));
    }
    problems.extend(validate::problems(&worker.config, plugin, &resolved));
    if let Some(validator) = worker.plugins.validator(plugin) {
        problems.extend(validator.check_submitted(&resolved.config));
    }
    Ok(problems)
}

/// The valid configuration of the connector `name`.
async fn accept(
    worker: &Inner,
    name: &str,
    mut config: Config,
    nulls: &[String],
) -> Result<Config, Refusal> {
    let configured_name = config
        .0
        .entry("name".to_owned())
        .or_insert_with(|| name.to_owned());
    if configured_name != name {
        let message = format!(
            "Connector name configuration ({configured_name}) doesn't match connector name in the \
             URL ({name})"
        );
        return Err(bad_request(message));
    }

    let messages: Vec<String> = problems(worker, &config, nulls)
        .await?
        .into_iter()
        .map(|problem| problem.message)
        .collect();
    if messages.is_empty() {
        return Ok(config);
    }

    Err(bad_request(format!(
        "Connector configuration is invalid and contains the following {} error(s):\n{}\n\
         You can also find the above list of errors at the endpoint \
         `/connector-plugins/{{connectorType}}/config/validate`",
        messages.len(),
        messages.join("\n")
    )))
}

/// Adds the field `warnings` to an answer about `config`. Kafka Connect has no such field, so it is
/// left out unless a key has no effect.
pub(super) async fn with_warnings(worker: &Inner, config: &Config, answer: Answer) -> Answer {
    let (status, mut body) = answer?;
    let warnings = validate::warnings(worker, config).await;
    if !warnings.is_empty() {
        body["warnings"] = json!(warnings);
    }
    Ok((status, body))
}

/// The change that stores `config`, unless the connector has it already, and the answer. A new
/// connector starts in the state `initial`.
fn store(
    worker: &Inner,
    all: &Configs,
    name: &str,
    config: &Config,
    initial: Target,
) -> Result<(Change, (StatusCode, Json)), Refusal> {
    let mut total_tasks = worker.plugins.capacity(config);
    for (other_name, other) in &all.connectors {
        if other_name != name {
            total_tasks += worker.plugins.capacity(&other.config);
        }
    }
    if total_tasks > TASKS_MAX {
        return Err(bad_request(format!(
            "A cluster of workers runs at most {TASKS_MAX} tasks"
        )));
    }

    let (status, target, entries) = match all.connectors.get(name) {
        Some(old) if old.config == *config => (StatusCode::OK, old.target, Vec::new()),
        Some(old) => (StatusCode::OK, old.target, configs::put(name, config)),
        None => {
            let mut entries = vec![configs::target(name, initial)];
            entries.extend(configs::put(name, config));
            (StatusCode::CREATED, initial, entries)
        }
    };

    let connector = Connector {
        config: config.clone(),
        version: all.version,
        target,
    };
    let body = status::info(worker, name, &connector);
    Ok((entries.into(), (status, body)))
}

pub(super) async fn create(worker: &Inner, body: &[u8]) -> Answer {
    let request = parse(body)?;
    let is_known = |field: &str| ["name", "config", "initial_state"].contains(&field);
    if let Some(fields) = request.as_object()
        && let Some(field) = fields.keys().find(|field| !is_known(field))
    {
        return Err(bad_request(format!(
            "Unrecognized field \"{field}\"; expected name, config and initial_state"
        )));
    }

    let state = &request["initial_state"];
    let initial = match state.as_str().map(str::to_ascii_uppercase).as_deref() {
        None if state.is_null() => Target::Started,
        Some("RUNNING") => Target::Started,
        Some("PAUSED") => Target::Paused,
        Some("STOPPED") => Target::Stopped,
        _ => {
            return Err(bad_request(
                "initial_state must be RUNNING, PAUSED or STOPPED",
            ));
        }
    };

    let name = request["name"].as_str().unwrap_or_default().trim();
    let (config, nulls) = config_of(&request["config"])?;
    let config = accept(worker, name, config, &nulls).await?;

    let answer = worker
        .change(|all| {
            if all.connectors.contains_key(name) {
                let message = format!("Connector {name} already exists");
                return Err(Refusal(StatusCode::CONFLICT, message));
            }
            store(worker, all, name, &config, initial)
        })
        .await;
    with_warnings(worker, &config, answer).await
}

pub(super) async fn put(worker: &Inner, name: &str, body: &[u8]) -> Answer {
    let (config, nulls) = config_of(&parse(body)?)?;
    let config = accept(worker, name, config, &nulls).await?;
    let answer = worker
        .change(|all| store(worker, all, name, &config, Target::Started))
        .await;
    with_warnings(worker, &config, answer).await
}

pub(super) async fn patch(worker: &Inner, name: &str, body: &[u8]) -> Answer {
    let (changed, removed) = config_of(&parse(body)?)?;
    worker.configs.synchronize().await?;
    let current = find(worker, name)?;
    let version = current.version;

    let mut config = current.config;
    config.0.extend(changed.0);
    for key in &removed {
        config.0.remove(key);
    }
    let config = accept(worker, name, config, &[]).await?;

    // The patch must not undo a change that another request has made since the read above.
    let decide = |all: &Configs| match all.connectors.get(name) {
        Some(old) if old.version == version => store(worker, all, name, &config, old.target),
        _ => Err(Refusal(
            StatusCode::CONFLICT,
            format!("Connector {name} was changed by another request"),
        )),
    };
    with_warnings(worker, &config, worker.change(decide).await).await
}

pub(super) async fn delete(worker: &Inner, name: &str) -> Answer {
    let decide = |all: &Configs| {
        if !all.connectors.contains_key(name) {
            return Err(no_connector(name));
        }
        let change = configs::delete(name).into();
        Ok((change, (StatusCode::NO_CONTENT, Json::Null)))
    };
    worker.change(decide).await
}

pub(super) async fn set_target(worker: &Inner, name: &str, target: Target) -> Answer {
    let decide = |all: &Configs| {
        if !all.connectors.contains_key(name) {
            return Err(not_found(format!("Unknown connector {name}")));
        }

        let (status, entries) = match target {
            Target::Stopped => (
                StatusCode::NO_CONTENT,
                vec![configs::no_tasks(name), configs::target(name, target)],
            ),
            _ => (StatusCode::ACCEPTED, vec![configs::target(name, target)]),
        };
        Ok((entries.into(), (status, Json::Null)))
    };
    worker.change(decide).await
}

fn unknown(name: &str) -> Refusal {
    not_found(format!("Unknown connector: {name}"))
}

/// Only tasks run, so without `includeTasks` there is nothing to restart.
pub(super) async fn restart(worker: &Inner, name: &str, query: &Query) -> Answer {
    refresh(worker).await;
    let connector = find(worker, name).map_err(|_| unknown(name))?;
    let with_tasks = query.flag("includeTasks");
    let only_failed = query.flag("onlyFailed");
    if !with_tasks && !only_failed {
        return Ok((StatusCode::NO_CONTENT, Json::Null));
    }

    let restart = Restart {
        connector: name.to_owned(),
        task: None,
        only_failed,
    };

    // The answer is the current status, with the tasks that will restart marked so.
    let mut plan = status::states(worker, name, &connector);
    let task_states = plan["tasks"].as_array_mut().into_iter().flatten();
    for (task, state) in task_states.enumerate() {
        let id = TaskId {
            connector: name.to_owned(),
            task,
        };
        let has_failed = state["state"] == json!(Phase::Failed);
        if with_tasks && concerns(&restart, &id, has_failed) {
            state["state"] = json!(Phase::Restarting);
        }
    }

    if with_tasks {
        worker
            .change(|_| Ok::<_, Refusal>((vec![configs::restart(&restart)].into(), ())))
            .await?;
    }

    Ok((StatusCode::ACCEPTED, plan))
}

pub(super) async fn restart_task(worker: &Inner, name: &str, task: usize) -> Answer {
    let decide = |all: &Configs| {
        let connector = all.connectors.get(name).ok_or_else(|| unknown(name))?;
        if task >= worker.plugins.task_count(connector) {
            return Err(not_found(format!("Unknown task: {name}-{task}")));
        }

        let restart = Restart {
            connector: name.to_owned(),
            task: Some(task),
            only_failed: false,
        };
        let change = vec![configs::restart(&restart)].into();
        Ok((change, (StatusCode::NO_CONTENT, Json::Null)))
    };
    worker.change(decide).await
}
