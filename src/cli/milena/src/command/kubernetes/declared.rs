//! The topics, users and ACLs of the values. What the chart has created leaves the cluster when it
//! leaves the values, unless that could delete records. What was there before stays.

use std::collections::BTreeSet;

use clap::Args;
use milena_admin::users;
use milena_client::{
    AclBinding, AclFilter, Client, ClientError, ConfigChange, Configured, NewTopic, Permission,
    ScramMechanism, ScramUser,
};
use milena_terminal::output;
use milena_types::{ErrorCode, TopicName};

use super::api::Api;
use super::error::{Error, Refusal};
use super::release::{Declared, Release, Topic, options, variable};
use super::state::{self, Item};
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
pub fn check(declared: &Declared) -> Result<(), Error> {
    for topic in &declared.topics {
        name_of(topic)?;
    }
    for (index, user) in declared.users.iter().enumerate() {
        users::check_name(user).map_err(Refusal::InvalidUser)?;
        password(index, user)?;
    }
    acls(declared).map(drop)
}

/// Creates before it removes: between a rule and its replacement, clients would be denied, or let in.
pub async fn apply(api: &Api, release: &Release, client: &Client) -> Result<(), Error> {
    let declared = &release.declared;
    let wanted = items(declared)?;
    let mut created = state::created(api, release).await?;

    // The note comes first, so that a later Job can take back what a failed one has created.
    if !wanted.is_subset(&created) {
        let existing = existing(client, declared).await?;
        created.extend(wanted.difference(&existing).cloned());
        state::set_created(api, release, &created).await?;
    }
    create(client, declared).await?;

    for item in &created - &wanted {
        match withdraw(client, declared, &item).await {
            Ok(()) => {
                created.remove(&item);
            }
            Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => {
                output::problem("an earlier ACL stays stored until there is an authorizer again");
            }
            Err(error) => return Err(error.into()),
        }
    }
    state::set_created(api, release, &created).await
}

fn items(declared: &Declared) -> Result<BTreeSet<Item>, Error> {
    let mut items = BTreeSet::from_iter(acls(declared)?.iter().map(acl_item));
    items.extend(declared.users.iter().cloned().map(Item::User));
    for topic in &declared.topics {
        items.extend(
            topic
                .settings
                .keys()
                .map(|key| setting_item(&topic.name, key)),
        );
    }
    Ok(items)
}

/// What the cluster has of the kinds and topics that are declared.
async fn existing(client: &Client, declared: &Declared) -> Result<BTreeSet<Item>, ClientError> {
    let mut items = BTreeSet::new();
    if !declared.acls.is_empty() {
        items.extend(
            client
                .describe_acls(&AclFilter::ANY)
                .await?
                .iter()
                .map(acl_item),
        );
    }
    if !declared.users.is_empty() {
        items.extend(client.scram_users().await?.into_keys().map(Item::User));
    }

    for name in client.list_topics().await?.topics.keys() {
        if is_declared(declared, name.as_str()) {
            items.extend(own_settings(client, name.as_str()).await?);
        }
    }
    Ok(items)
}

async fn own_settings(client: &Client, topic: &str) -> Result<Vec<Item>, ClientError> {
    let settings = client.settings(Configured::Topic(topic)).await?;
    let own = settings.iter().filter(|setting| setting.is_own);
    Ok(own
        .map(|setting| setting_item(topic, &setting.name))
        .collect())
}

async fn withdraw(client: &Client, declared: &Declared, item: &Item) -> Result<(), ClientError> {
    match item {
        Item::Acl(fields) => {
            let stored = client.describe_acls(&AclFilter::ANY).await?;
            if let Some(acl) = stored.into_iter().find(|acl| acl_item(acl) == *item) {
                client.delete_acls(&[only(acl)]).await?;
                output::line(format_args!("removed the ACL {}", fields.join(" ")));
            }
        }
        Item::User(name) => {
            if let Some(user) = client.scram_users().await?.get(name) {
                users::delete(client, name, user).await?;
                output::line(format_args!("deleted user {name}"));
            }
        }
        Item::Setting { topic, key } => {
            let guards_records = ["retention", "cleanup", "compaction", "remote"]
                .iter()
                .any(|word| key.contains(word));
            if guards_records || !is_declared(declared, topic) {
                output::problem(format_args!("{topic} keeps its {key}"));
            } else if own_settings(client, topic).await?.contains(item) {
                client
                    .alter(
                        Configured::Topic(topic),
                        &[ConfigChange::Unset(key.clone())],
                    )
                    .await?;
                output::line(format_args!("removed {key} of {topic}"));
            }
        }
    }
    Ok(())
}

/// Creates or updates all that is declared.
async fn create(client: &Client, declared: &Declared) -> Result<(), Error> {
    let acls = acls(declared)?;
    if !acls.is_empty() {
        client.create_acls(&acls).await.map_err(Error::Acls)?;
    }

    let mechanisms = ScramUser::from_iter(
        ScramMechanism::ALL.map(|mechanism| (mechanism, ScramMechanism::MIN_ITERATIONS)),
    );
    for (index, user) in declared.users.iter().enumerate() {
        users::set_password(client, user, &password(index, user)?, None, &mechanisms)
            .await
            .map_err(|error| Error::User(user.clone(), Box::new(error)))?;
    }

    let existing = client.list_topics().await?;
    for topic in &declared.topics {
        let name = name_of(topic)?;
        let Some(info) = existing.topics.get(&name) else {
            let mut new = NewTopic::new(
                &topic.name,
                topic.partitions.unwrap_or(-1),
                topic.replication_factor.unwrap_or(-1),
            );
            new.configs.extend(topic.settings.clone());
            topic::create(client, new).await.map_err(Error::Command)?;
            continue;
        };

        alter(client, topic).await?;

        // Failing for what cannot be undone would make every rollback fail.
        let count = i32::try_from(info.partitions.len()).unwrap_or(i32::MAX);
        match topic.partitions {
            Some(total) if total > count => topic::grow::grow(client, &name, count, total)
                .await
                .map_err(Error::Command)?,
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

async fn alter(client: &Client, topic: &Topic) -> Result<(), Error> {
    let mut changes = Vec::new();
    for (key, value) in topic.settings.clone() {
        changes.push(ConfigChange::Set(key, value));
    }
    if changes.is_empty() {
        return Ok(());
    }

    let altered = client.alter(Configured::Topic(&topic.name), &changes).await;
    altered.map_err(|error| Error::Topic(topic.name.clone(), Box::new(error)))
}

fn is_declared(declared: &Declared, name: &str) -> bool {
    declared.topics.iter().any(|topic| topic.name == name)
}

fn setting_item(topic: &str, key: &str) -> Item {
    Item::Setting {
        topic: topic.to_owned(),
        key: key.to_owned(),
    }
}

fn acl_item(acl: &AclBinding) -> Item {
    let fields: [&str; 7] = [
        &acl.principal,
        acl.permission.name(),
        acl.operation.name(),
        acl.resource_type.name(),
        acl.pattern_type.name(),
        &acl.name,
        &acl.host,
    ];
    Item::Acl(fields.map(str::to_owned).into())
}

fn name_of(topic: &Topic) -> Result<TopicName, Refusal> {
    TopicName::new(&topic.name).map_err(Refusal::InvalidTopic)
}

fn password(index: usize, user: &str) -> Result<String, Refusal> {
    let text = variable(&format!("USER_PASSWORD_{index}")).unwrap_or_default();
    match text.trim_end_matches(['\r', '\n']) {
        "" => Err(Refusal::NoUserPassword(user.to_owned())),
        password => Ok(password.to_owned()),
    }
}

fn acls(declared: &Declared) -> Result<Vec<AclBinding>, Error> {
    let mut acls = Vec::new();
    for (index, words) in declared.acls.iter().enumerate() {
        let about = |cause: Error| Refusal::InvalidAcl {
            index,
            cause: Box::new(cause),
        };
        let rule: Rule = options(words).map_err(about)?;
        let permission = if rule.deny {
            Permission::Deny
        } else {
            Permission::Allow
        };
        let selected = rule.selection.acls(permission).map_err(Error::Command);
        acls.extend(selected.map_err(about)?);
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
