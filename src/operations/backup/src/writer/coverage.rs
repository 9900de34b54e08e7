//! Accounts for all that the last checkpoint has and a cut lacks.
//!
//! A listing leaves out what the login may not see, so being absent is no proof of a deletion. Only
//! the cluster's answer for that very name is one. Without it, the cut keeps what the last checkpoint
//! has, and says that it is incomplete.

use std::collections::BTreeSet;

use milena_client::{Client, ErrorCode};
use milena_wire::Str;
use milena_wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};

use super::cut::{CheckpointTarget, note_stuck};
use super::job::{Job, Patterns};
use crate::error::{Error, Result, unavailable};
use crate::format::{Checkpoint, Part, State};

pub(super) async fn account(
    client: &Client,
    job: &Job,
    patterns: &Patterns,
    last: &Checkpoint,
    cut: &mut CheckpointTarget,
) -> Result<()> {
    account_for_topics(client, patterns, last, cut).await?;
    if patterns.stuck_coordinators().is_some() {
        keep_groups(last, cut);
    } else if !job.may_lack.contains(&Part::Groups) {
        account_for_groups(client, &last.state, &mut cut.state).await?;
    }

    for group in &cut.hidden_settings {
        if let Some(saved) = last.state.group_settings.get(group)
            && !job.may_lack.contains(&Part::GroupSettings)
        {
            cut.state
                .group_settings
                .insert(group.clone(), saved.clone());
            note_stale(
                &mut cut.state,
                Part::GroupSettings,
                &format!("the settings of group {group:?}"),
            );
        }
    }
    for (part, what) in &cut.withheld {
        if !job.may_lack.contains(part) && keep(*part, &last.state, &mut cut.state) {
            note_stale(&mut cut.state, *part, what);
        }
    }
    Ok(())
}

async fn account_for_topics(
    client: &Client,
    patterns: &Patterns,
    last: &Checkpoint,
    cut: &mut CheckpointTarget,
) -> Result<()> {
    let mut absent = Vec::new();
    for name in BTreeSet::from_iter(last.contents.topics.keys().chain(last.state.stuck.keys())) {
        if !patterns.selects(name).map_err(Error::Refused)? {
            cut.state.excluded.insert(name.clone());
        } else if !cut.settings.contains_key(name) && !cut.layout.others.contains(name.as_str()) {
            absent.push(MetadataRequestTopic {
                name: Some(Str::copy_from(name)),
                ..Default::default()
            });
        }
    }

    if !absent.is_empty() {
        let request = MetadataRequest {
            topics: Some(absent),
            allow_auto_topic_creation: false,
            ..Default::default()
        };
        for topic in client
            .connection(cut.layout.brokers[0])
            .await?
            .call(&request)
            .await?
            .topics
        {
            let name = topic.name.as_deref().unwrap_or_default();
            match ErrorCode::from_wire(topic.error_code) {
                Some(ErrorCode::UnknownTopicOrPartition) => {}
                Some(ErrorCode::TopicAuthorizationFailed) => {
                    let reason = format!(
                        "the login may no longer see topic {name}; if that is meant, exclude it"
                    );
                    note_stuck(&mut cut.state, name, reason);
                }
                _ => return unavailable(format!("topic {name} has just appeared")),
            }
        }
    }

    // The offsets in a hidden topic are hidden too.
    for (group, topics) in &last.state.groups {
        for (topic, offsets) in topics {
            if cut.state.stuck.contains_key(topic) {
                let of_group = cut.state.groups.entry(group.clone()).or_default();
                of_group
                    .entry(topic.clone())
                    .or_insert_with(|| offsets.clone());
            }
        }
    }
    Ok(())
}

/// Takes the groups over from the last checkpoint. An offset in a topic that was created again since
/// then would skip records, so it is left out.
fn keep_groups(last: &Checkpoint, cut: &mut CheckpointTarget) {
    let is_recreated =
        |name: &str| match (last.contents.topics.get(name), cut.layout.topics.get(name)) {
            (Some(saved), Some(live)) => saved.id != live.id.to_string(),
            (None, Some(_)) => true,
            (_, None) => false,
        };

    cut.state.share_groups.clone_from(&last.state.share_groups);
    cut.state.groups.clone_from(&last.state.groups);
    cut.state.groups.retain(|_, topics| {
        topics.retain(|name, _| !is_recreated(name));
        !topics.is_empty()
    });
}

async fn account_for_groups(client: &Client, last: &State, state: &mut State) -> Result<()> {
    let absent = Vec::from_iter(
        last.groups
            .keys()
            .filter(|id| !state.groups.contains_key(*id))
            .cloned(),
    );
    if absent.is_empty() {
        return Ok(());
    }

    for (id, answer) in client.committed_offsets(&absent).await? {
        match answer {
            Err(error) if error.is_denied() => {
                note_stale(state, Part::Groups, &format!("group {id:?} ({error})"));
                state.has_whole_transactions = false;
                state
                    .share_groups
                    .extend(last.share_groups.get(&id).cloned());
                state
                    .groups
                    .extend(last.groups.get(&id).map(|offsets| (id, offsets.clone())));
            }
            Err(error) if error.code() != Some(ErrorCode::GroupIdNotFound) => {
                return Err(error.into());
            }
            Ok(offsets)
                if offsets
                    .values()
                    .any(|committed| committed.offset.get() >= 0) =>
            {
                return unavailable(format!("group {id:?} has just appeared"));
            }
            _ => {}
        }
    }
    Ok(())
}

/// Takes `part` over from the last checkpoint, and returns whether that has anything of it.
fn keep(part: Part, last: &State, state: &mut State) -> bool {
    match part {
        Part::Groups => false,
        Part::Acls => {
            state.acls.clone_from(&last.acls);
            state.lacks_acls &= last.acls.is_empty();
            !last.acls.is_empty()
        }
        Part::Quotas => {
            state.quotas.clone_from(&last.quotas);
            !last.quotas.is_empty()
        }
        Part::ClusterSettings => {
            state.cluster_settings.clone_from(&last.cluster_settings);
            !last.cluster_settings.is_empty()
        }
        Part::GroupSettings => {
            state.group_settings.clone_from(&last.group_settings);
            !last.group_settings.is_empty()
        }
        Part::Users => {
            state.users.clone_from(&last.users);
            state.logins.clone_from(&last.logins);
            !last.users.is_empty()
        }
        Part::Logins => {
            state.logins.clone_from(&last.logins);
            state
                .logins
                .retain(|login| state.users.contains(&login.user));
            !state.logins.is_empty()
        }
    }
}

fn note_stale(state: &mut State, part: Part, what: &str) {
    let reason = format!(
        "the backup can no longer read {what}; if that is meant, add --may-lack {}",
        part.word()
    );
    state.stale.insert(part, reason);
}
