//! Creates and alters connectors, and changes their states. No password leaves this file.

use std::collections::{BTreeMap, BTreeSet};

use milena_admin::connectors::{Order, Worker, WorkerError, mistakes, path};
use milena_http::StatusCode;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::report::Report;
use crate::api::connectors::{CLASS, find_secrets, values_of};
use crate::call::{Call, valid_name};
use crate::companions::{Companion, items};
use crate::error::{Error, Result};
use crate::records::refuse_connect_sink;
use crate::secrets::{HIDDEN, names_address};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Named {
    name: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Configure {
    name: String,
    /// `None` removes a key. Other keys stay, so the page never needs the passwords.
    settings: BTreeMap<String, Option<String>>,
}

pub async fn order(call: &Call<'_>, order: Order, applies: bool) -> Result<Report> {
    if order == Order::Delete {
        call.require_own_rights()?;
    }

    let body: Named = call.body()?;
    let name = valid_name(&body.name)?;
    let worker = Worker::new(Companion::Connect.client(call).await?);
    let status = worker.get(&path(name, "/status")).await?;

    let (verb, after) = match order {
        Order::Pause => ("Pause", Some("PAUSED")),
        Order::Resume => ("Resume", Some("RUNNING")),
        Order::Stop => ("Stop", Some("STOPPED")),
        Order::Restart | Order::RestartFailed => ("Restart", Some("RESTARTING")),
        Order::Delete => ("Delete", None),
    };
    let mut report = Report::new(format!("{verb} the connector {name} and its tasks."));
    let mut add = |name: &str, part: &Json| {
        let before = part["state"].as_str();
        let stays_failed =
            before == Some("FAILED") && matches!(order, Order::Pause | Order::Resume);
        let after = if stays_failed { before } else { after };
        report.row(name, before.map(str::to_owned), after.map(str::to_owned));
    };
    add("connector", &status["connector"]);
    for task in items(&status["tasks"]) {
        add(&format!("task {}", task["id"]), task);
    }

    if order == Order::Delete {
        report.warn("Its configuration is lost. Its offsets stay.");
        if let Some(warning) = worker.left_behind(name).await {
            report.warn(warning);
        }
    }
    if applies {
        worker.order(name, order).await?;
    }
    Ok(report)
}

pub async fn create(call: &Call<'_>, body: Configure, applies: bool) -> Result<Report> {
    call.require_own_rights()?;
    let name = valid_name(body.name.trim())?;
    let worker = Worker::new(Companion::Connect.client(call).await?);
    if worker.has(name).await? {
        let message = format!("The connector {name} exists already.");
        return Err(Error::new(StatusCode::CONFLICT, message));
    }

    configure(call, &worker, name, None, &body, applies).await
}

pub async fn alter(call: &Call<'_>, body: Configure, applies: bool) -> Result<Report> {
    call.require_own_rights()?;
    let name = valid_name(&body.name)?;

    // Another plugin declares other passwords, so the page would show the stored ones.
    if body.settings.contains_key(CLASS) {
        return Err(Error::invalid(
            "For another connector.class, create a new connector.",
        ));
    }

    let worker = Worker::new(Companion::Connect.client(call).await?);
    let stored = worker.get(&path(name, "/config")).await?;
    configure(call, &worker, name, Some(&stored), &body, applies).await
}

async fn configure(
    call: &Call<'_>,
    worker: &Worker,
    name: &str,
    stored: Option<&Json>,
    body: &Configure,
    applies: bool,
) -> Result<Report> {
    let config = merged(name, stored, body)?;
    let old = stored.map(values_of).unwrap_or_default();
    let new = values_of(&config);
    if new == old {
        return Err(Error::invalid("Nothing would change."));
    }

    refuse_connect_sink(call, &new).await?;

    // Even the validation may connect, and so hand a stored password to the new address.
    let old_secrets = find_secrets(worker.http(), &old).await;
    let is_kept_secret = |key: &str| old_secrets.has_key(key) && !body.settings.contains_key(key);
    if let Some(address) = body.settings.keys().find(|key| names_address(key))
        && let Some(secret) = old.keys().find(|key| is_kept_secret(key))
    {
        return Err(Error::invalid(format!(
            "To change {address}, give {secret} again."
        )));
    }

    // The worker's messages can quote the configuration.
    let secrets = find_secrets(worker.http(), &new).await;
    let without_secrets = |error: WorkerError| {
        let error = Error::from(error);
        Error::new(error.status, secrets.remove_from(&error.message))
    };

    let validation = worker.validate(&config).await.map_err(without_secrets)?;
    if validation["error_count"] != 0 {
        let mut message = "The configuration is invalid.".to_owned();
        for (key, mistake) in mistakes(&validation) {
            message += &format!("\n{key}: {}", secrets.remove_from(mistake));
        }
        return Err(Error::invalid(message));
    }

    let mut report = Report::new(match stored {
        Some(_) => format!("Alter the connector {name}, which restarts its tasks."),
        None => format!("Create the connector {name}."),
    });
    for warning in items(&validation["cautions"])
        .iter()
        .chain(items(&validation["warnings"]))
    {
        report.warn(secrets.remove_from(warning.as_str().unwrap_or_default()));
    }
    for key in BTreeSet::from_iter(old.keys().chain(new.keys())) {
        let is_secret = old_secrets.has_key(key) || secrets.has_key(key);
        let shown = |value: &&str| if is_secret { HIDDEN } else { *value }.to_owned();
        if old.get(key) != new.get(key) {
            report.row(key, old.get(key).map(shown), new.get(key).map(shown));
        }
    }

    if applies {
        let answer = match stored {
            Some(_) => worker.replace(name, &config).await,
            None => worker.create(name, &config, Json::Null).await,
        };
        answer.map_err(without_secrets)?;
    }
    Ok(report)
}

/// The whole configuration after the change.
fn merged(name: &str, stored: Option<&Json>, body: &Configure) -> Result<Json> {
    let mut config = stored
        .and_then(Json::as_object)
        .cloned()
        .unwrap_or_default();
    config.insert("name".to_owned(), json!(name));
    for (key, value) in &body.settings {
        match value {
            Some(value) if value.contains(HIDDEN) => {
                return Err(Error::invalid(format!(
                    "Give the whole value of {key}, without {HIDDEN}."
                )));
            }
            Some(value) => config.insert(key.clone(), json!(value)),
            None => config.remove(key),
        };
    }

    let config = Json::Object(config);
    if config["name"] != name {
        return Err(Error::invalid("The name of a connector cannot change."));
    }
    if config[CLASS].is_null() {
        return Err(Error::invalid("The configuration has no connector.class."));
    }
    Ok(config)
}
