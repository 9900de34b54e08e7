//! `milena group delete`: deletes groups, or their offsets in some topics.

use std::collections::BTreeSet;

use milena_client::{Client, GroupType, Isolation};
use milena_terminal::{Problem, output};

use super::scope::{self, Scope};
use super::{explain, found, report};

/// Shows what [`groups`] would delete, or with `scopes` what [`offsets`] would.
pub async fn preview(client: &Client, groups: &[String], scopes: &[Scope]) -> Result<(), Problem> {
    let selected = scope::partitions(client, scopes).await?;
    let lags = client
        .group_lag(groups, Isolation::ReadUncommitted)
        .await
        .map_err(|error| error.to_string())?;
    let (lags, mut problems) = found(client, groups, lags).await;

    for (id, lag) in lags {
        let group = output::printable(&id);
        if scopes.is_empty() {
            if !lag.group.members.is_empty() {
                problems.push(format!("group {id:?} has members: stop them first"));
                continue;
            }
            output::line(format_args!("would delete {group}"));
        }

        let mut unread: u64 = 0;
        for (partition, state) in lag.partitions {
            if let Some(committed) = &state.committed
                && (scopes.is_empty() || selected.contains(&partition))
            {
                unread = unread.saturating_add(state.records().unwrap_or(0));
                let offset = committed.offset;
                output::line(format_args!(
                    "would delete the offset {offset} of {group} in {partition}"
                ));
            }
        }
        if unread > 0 {
            output::progress(format_args!(
                "up to {unread} records still wait for {group}"
            ));
        }
    }
    report(problems)
}

pub async fn groups(client: &Client, groups: &[String]) -> Result<(), Problem> {
    let deleted = client
        .delete_groups(groups)
        .await
        .map_err(|error| error.to_string())?;
    let (deleted, problems) = found(client, groups, deleted).await;
    for group in deleted.keys() {
        output::line(format_args!("deleted {}", output::printable(group)));
    }
    report(problems)
}

pub async fn offsets(client: &Client, groups: &[String], scopes: &[Scope]) -> Result<(), Problem> {
    let partitions = scope::partitions(client, scopes).await?;
    let described = client
        .describe_groups(groups)
        .await
        .map_err(|error| error.to_string())?;

    let mut problems = Vec::new();
    for group in groups {
        if let Some(Ok(description)) = described.get(group)
            && description.group_type == GroupType::Share
        {
            problems.extend(delete_share_offsets(client, group, scopes).await);
            continue;
        }

        let refused = match client.delete_offsets(group, &partitions).await {
            Ok(refused) => refused,
            Err(error) => {
                problems.push(explain(client, group, &error).await);
                continue;
            }
        };

        for (partition, error) in &refused {
            let reason = explain(client, group, error).await;
            problems.push(format!("{partition}: {reason}"));
        }

        if refused.len() < partitions.len() {
            let deleted = partitions
                .iter()
                .filter(|partition| refused.iter().all(|(other, _)| other != *partition));
            let deleted = scope::show(deleted);
            let group = output::printable(group);
            output::line(format_args!("deleted the offsets of {group} in {deleted}"));
        }
    }

    report(problems)
}

/// Returns what could not be deleted.
async fn delete_share_offsets(client: &Client, group: &str, scopes: &[Scope]) -> Vec<Problem> {
    let topics = scopes.iter().map(|scope| scope.whole_topic().cloned());
    let Some(mut topics) = topics.collect::<Option<BTreeSet<_>>>() else {
        return vec![format!(
            "share group {group:?} can forget only whole topics: name no partitions"
        )];
    };

    let refused = match client.delete_share_offsets(group, &topics).await {
        Ok(refused) => refused,
        Err(error) => return vec![explain(client, group, &error).await],
    };

    let mut problems = Vec::new();
    for (topic, error) in refused {
        problems.push(format!("{topic}: {error}"));
        topics.remove(&topic);
    }
    for topic in topics {
        let group = output::printable(group);
        output::line(format_args!("deleted the offsets of {group} in {topic}"));
    }
    problems
}
