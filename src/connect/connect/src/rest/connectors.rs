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
    let null = |key| {
        Problem::new(
            key,
            "Null value can not be supplied as the configuration value.",
        )
    };
    Ok(nulls
        .iter()
        .map(null)
        .chain(validate::problems(&worker.config, plugin, &resolved))
        .collect())
}

/// The valid configuration of the connector `name`.
async fn accept(
    worker: &Inner,
    name: &str,
    mut config: Config,
    nulls: &[String],
) -> Result<Config, Refusal> {
    let own = config
        .0
        .entry("name".to_owned())
        .or_insert_with(|| name.to_owned());
    if own != name {
        let message = format!(
            "Connector name configuration ({own}) doesn't match connector name in the URL ({name})"
        );
        return Err(bad_request(message));
    }

    let messages: Vec<String> = problems(worker, &config, nulls)
        .await?
        .into_iter()
        .map(|one| one.message)
        .collect();
    if messages.is_empty() {
        return Ok(config);
    }

    Err(bad_request(format!(
        "Connector configuration is invalid and contains the following {} error(s):\n{}\nYou can also find the \
         above list of errors at the endpoint `/connector-plugins/{{connectorType}}/config/validate`",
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

/// Stores `config`, unless the connector has it already.
fn store(
    worker: &Inner,
    all: &Configs,
    name: &str,
    config: &Config,
    initial: Target,
) -> Result<(Change, (StatusCode, Json)), Refusal> {
    let others = all
        .connectors
        .iter()
        .filter(|(other, _)| *other != name)
        .map(|(_, other)| &other.config);

    if others
        .chain([config])
        .map(|config| worker.plugins.capacity(config))
        .sum::<usize>()
        > TASKS_MAX
    {
        return Err(bad_request(format!(
            "A cluster of workers runs at most {TASKS_MAX} tasks"
        )));
    }

    let (status, target, entries) = match all.connectors.get(name) {
        Some(old) if old.config == *config => (StatusCode::OK, old.target, Vec::new()),
        Some(old) => (StatusCode::OK, old.target, configs::put(name, config)),
        None => {
            let entries = [
                vec![configs::target(name, initial)],
                configs::put(name, config),
            ]
            .concat();
            (StatusCode::CREATED, initial, entries)
        }
    };

    let connector = Connector {
        config: config.clone(),
        version: all.version,
        target,
    };
    Ok((
        entries.into(),
        (status, status::info(worker, name, &connector)),
    ))
}

pub(super) async fn create(worker: &Inner, body: &[u8]) -> Answer {
    let request = parse(body)?;
    let is_known = |field: &&String| ["name", "config", "initial_state"].contains(&field.as_str());
    if let Some(field) = request
        .as_object()
        .and_then(|fields| fields.keys().find(|field| !is_known(field)))
    {
        return Err(bad_request(format!(
            "Unrecognized field \"{field}\"; expected name, config and initial_state"
        )));
    }

    let initial = match request["initial_state"]
        .as_str()
        .map(str::to_ascii_uppercase)
        .as_deref()
    {
        None if request["initial_state"].is_null() => Target::Started,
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
    let decide = |all: &Configs| {
        if all.connectors.contains_key(name) {
            Err(Refusal(
                StatusCode::CONFLICT,
                format!("Connector {name} already exists"),
            ))
        } else {
            store(worker, all, name, &config, initial)
        }
    };
    with_warnings(worker, &config, worker.change(decide).await).await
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
    let Connector {
        mut config,
        version,
        ..
    } = find(worker, name)?;
    config.0.extend(changed.0);
    removed.iter().for_each(|key| _ = config.0.remove(key));

    let config = accept(worker, name, config, &[]).await?;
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
        if all.connectors.contains_key(name) {
            Ok((
                configs::delete(name).into(),
                (StatusCode::NO_CONTENT, Json::Null),
            ))
        } else {
            Err(no_connector(name))
        }
    };
    worker.change(decide).await
}

pub(super) async fn set_target(worker: &Inner, name: &str, target: Target) -> Answer {
    let decide = |all: &Configs| {
        all.connectors
            .get(name)
            .ok_or_else(|| not_found(format!("Unknown connector {name}")))?;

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

    let mut plan = status::states(worker, name, &connector);
    for (task, state) in plan["tasks"]
        .as_array_mut()
        .into_iter()
        .flatten()
        .enumerate()
    {
        let id = TaskId {
            connector: name.to_owned(),
            task,
        };
        if with_tasks && concerns(&restart, &id, state["state"] == json!(Phase::Failed)) {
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
        if task
            >= worker
                .plugins
                .task_count(all.connectors.get(name).ok_or_else(|| unknown(name))?)
        {
            return Err(not_found(format!("Unknown task: {name}-{task}")));
        }

        let restart = Restart {
            connector: name.to_owned(),
            task: Some(task),
            only_failed: false,
        };
        Ok((
            vec![configs::restart(&restart)].into(),
            (StatusCode::NO_CONTENT, Json::Null),
        ))
    };
    worker.change(decide).await
}
