//! Chooses the settings and logins that come back with the topics, and names the others.

use milena_client::{Client, ScramMechanism};
use milena_config::broker_key;

use super::patience::patiently;
use super::plan::{Plan, Purpose, Request};
use crate::error::{Error, Result};
use crate::settings::{self, Effect};

/// The beginnings of settings that belong to the old machines, and could lock clients out of the new.
const OF_MACHINES: [&str; 4] = ["listener", "max.connection", "sasl.", "ssl."];
const MIN_IN_SYNC: &str = "min.insync.replicas";
const TASK_ASSIGNOR: &str = "streams.assignor.name";

/// Leaves only what comes back in the state of `plan`.
pub(super) async fn choose(target: &Client, request: &Request, plan: &mut Plan) -> Result<()> {
    if request.skips_settings {
        plan.state.group_settings.clear();
    }
    choose_group_settings(target, request, plan).await?;

    if request.topics.is_some() {
        plan.state.users.clear();
        plan.state.logins.clear();
        return Ok(());
    }
    if request.purpose != Purpose::Rehearsal {
        choose_cluster_settings(target, request, plan).await?;
    }
    choose_logins(target, request, plan).await
}

pub(super) async fn set_group_settings(target: &Client, plan: &Plan, effect: Effect) -> Result<()> {
    for (group, saved) in &plan.state.group_settings {
        patiently(target, &|| {
            Box::pin(settings::set(target, Some(group), saved, effect))
        })
        .await?;
    }
    Ok(())
}

async fn choose_group_settings(target: &Client, request: &Request, plan: &mut Plan) -> Result<()> {
    if plan.state.group_settings.is_empty() {
        return Ok(());
    }
    let selection = request.selection().map_err(Error::Refused)?;
    let (existing, _) = settings::of_groups(target).await?;

    for (group, saved) in std::mem::take(&mut plan.state.group_settings) {
        let is_concerned = request.topics.is_none()
            || request.groups.is_some()
            || plan.groups.contains_key(&group);
        if !is_concerned || !selection.has_group(&group).map_err(Error::Refused)? {
            continue;
        }

        // Brokers refuse an assignor that they do not have. Earlier releases stored any name.
        let unknown_assignor = saved.get(TASK_ASSIGNOR).filter(|name| *name != "sticky");
        let mut usable = saved.clone();
        if unknown_assignor.is_some() {
            usable.remove(TASK_ASSIGNOR);
        }

        match existing.get(&group) {
            Some(own) if *own == saved || *own == usable => {}
            Some(_) => plan.warnings.push(format!(
                "group {group:?} keeps its settings; it had {saved:?}"
            )),
            None => {
                if let Some(name) = unknown_assignor {
                    plan.warnings.push(format!(
                        "group {group:?} gets the default task assignor; it had {name:?}"
                    ));
                }
                plan.state.group_settings.insert(group, usable);
            }
        }
    }
    Ok(())
}

async fn choose_cluster_settings(
    target: &Client,
    request: &Request,
    plan: &mut Plan,
) -> Result<()> {
    // A shorter retention would delete their records.
    let topics = target.list_topics().await?.topics;
    let has_other_topics = topics
        .keys()
        .any(|name| !name.as_str().starts_with("__") && !plan.topics.contains_key(name));
    let existing = settings::of_cluster(target).await?;

    for (key, value) in &plan.state.cluster_settings {
        let Some(value) = value else {
            plan.warnings.push(format!(
                "the cluster comes back without {key}, whose value it did not tell"
            ));
            continue;
        };
        let is_kept = match existing.get(key) {
            Some(Some(own)) if own == value => continue,
            // Every cluster begins with a value of this key, and the safer one counts.
            Some(Some(own)) if key == MIN_IN_SYNC => own.parse::<i32>().ok() > value.parse().ok(),
            own => own.is_some(),
        };

        let is_foreign =
            broker_key(key).is_none() || OF_MACHINES.iter().any(|start| key.starts_with(start));
        if is_kept || is_foreign || has_other_topics || request.skips_settings {
            plan.warnings
                .push(format!("the cluster comes back without {key}={value}"));
        } else {
            plan.cluster_settings.insert(key.clone(), value.clone());
        }
    }
    Ok(())
}

/// A user that the cluster has keeps its password: the operator is logged in with one.
async fn choose_logins(target: &Client, request: &Request, plan: &mut Plan) -> Result<()> {
    let state = &mut plan.state;
    if state.users.is_empty() {
        return Ok(());
    }

    let existing = target.scram_users().await?;
    for login in &state.logins {
        if let (Some(own), Some(mechanism)) = (
            existing.get(&login.user),
            ScramMechanism::from_code(login.mechanism),
        ) && !own.contains_key(&mechanism)
        {
            plan.warnings.push(format!(
                "user {} needs a new password for {}",
                login.user,
                mechanism.name()
            ));
        }
    }

    let kept = Vec::from_iter(
        state
            .users
            .iter()
            .filter(|user| existing.contains_key(*user))
            .cloned(),
    );
    if !kept.is_empty() {
        plan.warnings.push(format!(
            "these users exist, and keep their passwords: {}",
            kept.join(", ")
        ));
    }
    state.users.retain(|user| !existing.contains_key(user));
    state
        .logins
        .retain(|login| !request.skips_logins && !existing.contains_key(&login.user));
    Ok(())
}
