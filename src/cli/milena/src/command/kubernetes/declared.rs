//! The topics, users and ACLs of the values. What leaves the values leaves the cluster, except for
//! topics: no wrong value may delete one. What was never in the values is left alone.

use clap::Args;
use milena_admin::users;
use milena_client::{
    AclBinding, AclFilter, Client, ConfigChange, Configured, NewTopic, Permission, ScramMechanism,
    ScramUser,
};
use milena_terminal::{Problem, output};
use milena_types::{ErrorCode, TopicName};

use super::release::{Declared, Topic, options, variable};
use crate::command::acl::selection::Selection;
use crate::command::topic;

#[derive(Args)]
struct Rule {
    #[command(flatten)]
    selection: Selection,
    #[arg(long)]
    deny: bool,
}

/// Finds the mistakes that need no cluster.
pub fn check(declared: &Declared) -> Result<(), Problem> {
    for topic in &declared.topics {
        name_of(topic)?;
    }
    for (index, user) in declared.users.iter().enumerate() {
        users::check_name(user)?;
        password(index, user)?;
    }
    acls(declared).map(drop)
}

/// Removes what only `earlier` has.
pub async fn withdraw(
    client: &Client,
    earlier: &Declared,
    wanted: &Declared,
) -> Result<(), Problem> {
    let kept = acls(wanted)?;
    let dropped = acls(earlier)?.into_iter().filter(|acl| !kept.contains(acl));
    let filters = Vec::from_iter(dropped.map(only));
    if !filters.is_empty() {
        match client.delete_acls(&filters).await {
            Ok(removed) => {
                output::line(format_args!("removed {} ACLs", removed.len()));
            }
            Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => {
                output::problem(
                    "the earlier ACLs stay stored, since only an authorizer can remove them",
                );
            }
            Err(error) => return Err(error.to_string()),
        }
    }

    for name in earlier
        .users
        .iter()
        .filter(|name| !wanted.users.contains(name))
    {
        let existing = client
            .scram_users()
            .await
            .map_err(|error| error.to_string())?;
        if let Some(user) = existing.get(name) {
            users::delete(client, name, user)
                .await
                .map_err(|error| error.to_string())?;
            output::line(format_args!("deleted user {name}"));
        }
    }

    // A topic that has left the values keeps its settings, or it might lose a long retention.
    let existing = client
        .list_topics()
        .await
        .map_err(|error| error.to_string())?;
    for topic in &wanted.topics {
        if let Some(before) = earlier
            .topics
            .iter()
            .find(|before| before.name == topic.name)
            && before != topic
            && existing.topics.contains_key(&name_of(topic)?)
        {
            let settings = client.settings(Configured::Topic(&topic.name)).await;
            let mut changes = Vec::new();
            for setting in settings.map_err(|error| error.to_string())? {
                if before.settings.contains_key(&setting.name)
                    && !topic.settings.contains_key(&setting.name)
                {
                    changes.push(ConfigChange::Unset(setting.name));
                }
            }
            alter(client, topic, changes).await?;
        }
    }
    Ok(())
}

/// Creates or updates all that is declared.
pub async fn create(client: &Client, declared: &Declared) -> Result<(), Problem> {
    let acls = acls(declared)?;
    if !acls.is_empty() {
        client
            .create_acls(&acls)
            .await
            .map_err(|error| format!("acls: {error}"))?;
    }

    let mechanisms = ScramUser::from_iter(
        ScramMechanism::ALL.map(|mechanism| (mechanism, ScramMechanism::MIN_ITERATIONS)),
    );
    for (index, user) in declared.users.iter().enumerate() {
        users::set_password(client, user, &password(index, user)?, None, &mechanisms)
            .await
            .map_err(|error| format!("user {user}: {error}"))?;
    }

    let existing = client
        .list_topics()
        .await
        .map_err(|error| error.to_string())?;
    for topic in &declared.topics {
        let name = name_of(topic)?;
        let Some(info) = existing.topics.get(&name) else {
            let mut new = NewTopic::new(
                &topic.name,
                topic.partitions.unwrap_or(-1),
                topic.replication_factor.unwrap_or(-1),
            );
            new.configs.extend(topic.settings.clone());
            topic::create(client, new).await?;
            continue;
        };

        alter(client, topic, Vec::new()).await?;

        // Failing for what cannot be undone would make every rollback fail.
        let count = i32::try_from(info.partitions.len()).unwrap_or(i32::MAX);
        match topic.partitions {
            Some(total) if total > count => topic::grow::grow(client, &name, count, total).await?,
            Some(total) if total < count => {
                output::problem(format_args!("{name} keeps its {count} partitions"))
            }
            _ => {}
        }
        if let Some(factor) = topic.replication_factor
            && info
                .partitions
                .values()
                .any(|partition| i16::try_from(partition.replicas.len()) != Ok(factor))
        {
            output::problem(format_args!(
                "{name} keeps its replicas until `milena topic reassign`"
            ));
        }
    }
    Ok(())
}

/// Sets the declared settings of `topic`, in one step with `changes`.
async fn alter(
    client: &Client,
    topic: &Topic,
    mut changes: Vec<ConfigChange>,
) -> Result<(), Problem> {
    for (key, value) in topic.settings.clone() {
        changes.push(ConfigChange::Set(key, value));
    }
    if changes.is_empty() {
        return Ok(());
    }

    let altered = client.alter(Configured::Topic(&topic.name), &changes).await;
    altered.map_err(|error| format!("topic {}: {error}", topic.name))
}

fn name_of(topic: &Topic) -> Result<TopicName, Problem> {
    TopicName::new(&topic.name).map_err(|error| format!("topics: {error}"))
}

fn password(index: usize, user: &str) -> Result<String, Problem> {
    let text = variable(&format!("USER_PASSWORD_{index}")).unwrap_or_default();
    match text.trim_end_matches(['\r', '\n']) {
        "" => Err(format!(
            "user {user}: its Secret is missing, or has no password under that key"
        )),
        password => Ok(password.to_owned()),
    }
}

fn acls(declared: &Declared) -> Result<Vec<AclBinding>, Problem> {
    let mut acls = Vec::new();
    for (index, words) in declared.acls.iter().enumerate() {
        let about = |problem: Problem| format!("acls[{index}]: {problem}");
        let rule: Rule = options(words).map_err(about)?;
        let permission = if rule.deny {
            Permission::Deny
        } else {
            Permission::Allow
        };
        acls.extend(rule.selection.acls(permission).map_err(about)?);
    }
    acls.sort();
    acls.dedup();
    Ok(acls)
}

fn only(acl: AclBinding) -> AclFilter {
    AclFilter {
        resource_type: acl.resource_type,
        name: Some(acl.name),
        pattern_type: acl.pattern_type,
        principal: Some(acl.principal),
        host: Some(acl.host),
        operation: acl.operation,
        permission: acl.permission,
    }
}
