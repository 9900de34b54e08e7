//! `kafka-configs` for topics, brokers, loggers, groups and client metrics.

use std::collections::BTreeSet;

use milena_client::{GroupFilter, RpcClient};
use milena_metadata::ConfigResource;
use milena_terminal::output;
use milena_types::ErrorCode;
use milena_wire::messages::describe_configs_response::DescribeConfigsResourceResult as Setting;
use milena_wire::messages::list_config_resources_request::ListConfigResourcesRequest;

use super::options::{Kind, Selector};
use crate::command::kafka::failure::{Outcome, check};
use crate::command::kafka::java::{join, or_null};
use crate::command::kafka::session::Session;
use crate::command::resource_settings::{self, Changes};

pub async fn alter(session: &Session, kind: Kind, name: &str, changes: &Changes) -> Outcome {
    // Of the controllers, only the active one stores settings.
    let connection = if session.is_with_controllers && kind == Kind::Brokers {
        session.client.any_connection().await?
    } else {
        connection_for(session, kind, name).await?
    };
    Ok(resource_settings::alter(&connection, resource_type(kind), name, changes).await?)
}

pub async fn describe(session: &Session, selector: Selector<'_>, shows_all: bool) -> Outcome {
    let kind = selector.kind;
    let label = kind.singular();
    let names = match selector.name.map(str::to_owned) {
        None => existing(session, kind).await?,
        Some(name) if shows_all || existing(session, kind).await?.contains(&name) => vec![name],
        Some(name) => {
            output::line(format_args!(
                "The {label} '{name}' doesn't exist and doesn't have dynamic config."
            ));
            return Ok(());
        }
    };

    for name in names {
        output::line(match output::printable(&name).as_ref() {
            "" => format!("Default configs for {label}s in the cluster are:"),
            name if shows_all => format!("All configs for {label} {name} are:"),
            name => format!("Dynamic configs for {label} {name} are:"),
        });

        let connection = connection_for(session, kind, &name).await?;
        for setting in resource_settings::describe(&connection, resource_type(kind), &name).await? {
            let (_, owner) = source(setting.config_source);
            if shows_all || name.is_empty() || owner == Some(kind) {
                output::line(output::printable(&show(&setting)));
            }
        }
    }
    Ok(())
}

fn resource_type(kind: Kind) -> i8 {
    match kind {
        Kind::Topics => ConfigResource::TOPIC,
        Kind::Brokers => ConfigResource::BROKER,
        Kind::BrokerLoggers => ConfigResource::BROKER_LOGGER,
        Kind::ClientMetrics => ConfigResource::CLIENT_METRICS,
        Kind::Groups => ConfigResource::GROUP,
        Kind::Users | Kind::Clients | Kind::Ips => unreachable!("they have quotas"),
    }
}

/// Kafka's name for the source of a value, and the kind of entity that such a value was set on.
fn source(code: i8) -> (&'static str, Option<Kind>) {
    match code {
        1 => ("DYNAMIC_TOPIC_CONFIG", Some(Kind::Topics)),
        2 => ("DYNAMIC_BROKER_CONFIG", Some(Kind::Brokers)),
        3 => ("DYNAMIC_DEFAULT_BROKER_CONFIG", None),
        4 => ("STATIC_BROKER_CONFIG", None),
        5 => ("DEFAULT_CONFIG", None),
        6 => ("DYNAMIC_BROKER_LOGGER_CONFIG", Some(Kind::BrokerLoggers)),
        7 => ("DYNAMIC_CLIENT_METRICS_CONFIG", Some(Kind::ClientMetrics)),
        8 => ("DYNAMIC_GROUP_CONFIG", Some(Kind::Groups)),
        _ => ("UNKNOWN", None),
    }
}

/// Only a node itself knows its settings and its loggers.
async fn connection_for(session: &Session, kind: Kind, name: &str) -> Outcome<RpcClient> {
    if name.is_empty() || !matches!(kind, Kind::Brokers | Kind::BrokerLoggers) {
        return Ok(session.client.any_connection().await?);
    }

    let nodes = session.describe(false).await?.brokers;
    let node = nodes.iter().find(|node| name.parse() == Ok(node.broker_id));
    session
        .connect_to(node.ok_or_else(|| format!("node {name} is not running"))?)
        .await
}

async fn existing(session: &Session, kind: Kind) -> Outcome<Vec<String>> {
    if kind == Kind::Topics {
        let topics = session.client.list_topics().await?.topics;
        return Ok(topics.keys().map(ToString::to_string).collect());
    }
    if matches!(kind, Kind::Brokers | Kind::BrokerLoggers) {
        let nodes = session.describe(false).await?.brokers;
        let ids = nodes.iter().map(|node| node.broker_id.to_string());
        return Ok(ids.chain([String::new()]).collect());
    }

    let request = ListConfigResourcesRequest {
        resource_types: vec![resource_type(kind)],
        ..Default::default()
    };
    let response = session.ask(&request).await?;
    // A user may see its groups without the right to describe the cluster.
    let is_denied = response.error_code == ErrorCode::ClusterAuthorizationFailed.code();
    if !(is_denied && kind == Kind::Groups) {
        check(response.error_code, None)?;
    }

    let resources = response.config_resources.iter();
    let mut names = BTreeSet::from_iter(resources.map(|found| found.resource_name.to_string()));
    if kind == Kind::Groups {
        let groups = session.client.list_groups(&GroupFilter::default()).await?;
        names.extend(groups.into_iter().map(|group| group.id));
    }
    Ok(names.into_iter().collect())
}

fn show(setting: &Setting) -> String {
    let synonyms = setting.synonyms.iter().map(|synonym| {
        let (source, _) = source(synonym.source);
        format!(
            "{source}:{}={}",
            synonym.name,
            or_null(synonym.value.as_deref())
        )
    });
    format!(
        "  {}={} sensitive={} synonyms={{{}}}",
        setting.name,
        or_null(setting.value.as_deref()),
        setting.is_sensitive,
        join(synonyms, ", "),
    )
}
