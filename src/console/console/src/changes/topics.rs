//! Creates and alters topics. The requests go over the user's own connection, so the broker applies
//! its ACLs. For a preview the broker only validates them.

use std::collections::BTreeMap;

use milena_access::{Need, Operation};
use milena_admin::offsets::retention_effects;
use milena_admin::reply::{check, only};
use milena_admin::topics::alter_settings;
use milena_client::{Configured, RpcClient};
use milena_types::TopicName;
use milena_wire::Str;
use milena_wire::messages::create_partitions_request::{
    CreatePartitionsRequest, CreatePartitionsTopic,
};
use milena_wire::messages::create_topics_request::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use serde::Deserialize;

use super::report::Report;
use crate::call::Call;
use crate::error::{Error, Result};
use crate::records::sentence;

pub const TIMEOUT_MS: i32 = 4000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Create {
    name: String,
    partitions: Option<i32>,
    replication_factor: Option<i16>,
    #[serde(default)]
    settings: BTreeMap<String, String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Alter {
    name: String,
    partitions: Option<i32>,
    /// `None` returns to the default.
    #[serde(default)]
    settings: BTreeMap<String, Option<String>>,
}

pub async fn create(call: &Call<'_>, body: Create, applies: bool) -> Result<Report> {
    let topic = TopicName::new(&body.name).map_err(Error::invalid)?;

    let mut configs = Vec::new();
    for (key, value) in &body.settings {
        configs.push(CreatableTopicConfig {
            name: Str::copy_from(key),
            value: Some(Str::copy_from(value)),
            ..Default::default()
        });
    }
    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: Str::from(&topic),
            num_partitions: body.partitions.unwrap_or(-1),
            replication_factor: body.replication_factor.unwrap_or(-1),
            configs,
            ..Default::default()
        }],
        timeout_ms: TIMEOUT_MS,
        validate_only: !applies,
        ..Default::default()
    };

    let what = format!("creating topic {topic}");
    let reply = call.connection().await?.call(&request).await?;
    let result = only(&what, &reply.topics)?;
    check(&what, result.error_code, result.error_message.as_deref())?;

    // The reply has the broker's defaults, if the user may describe the topic's settings.
    let mut report = Report::new(format!("Create the topic {topic}."));
    let count = |replied: i32, given: Option<i32>| match (replied, given) {
        (count @ 1.., _) | (_, Some(count)) => Some(count.to_string()),
        _ => Some("the default".to_owned()),
    };
    let partitions = count(result.num_partitions, body.partitions);
    let given_factor = body.replication_factor.map(i32::from);
    let factor = count(result.replication_factor.into(), given_factor);

    report.row("partitions", None, partitions);
    report.row("replication factor", None, factor);
    for (key, value) in body.settings {
        report.row(&key, None, Some(value));
    }
    Ok(report)
}

pub async fn alter(call: &Call<'_>, body: Alter, applies: bool) -> Result<Report> {
    let topic = TopicName::new(&body.name).map_err(Error::invalid)?;
    let mut needs = vec![Need::topic(Operation::Describe, &topic)];
    if !body.settings.is_empty() {
        needs.push(Need::topic(Operation::DescribeConfigs, &topic));
    }
    call.caller.require(&needs).await?;

    let existing = call.describe_topic(&topic).await?.partitions.len();
    let partitions = body.partitions;
    let partitions = partitions.filter(|count| usize::try_from(*count) != Ok(existing));
    if partitions.is_none() && body.settings.is_empty() {
        return Err(Error::invalid("Nothing would change."));
    }

    let mut report = Report::new(format!("Alter the topic {topic}."));
    if let Some(count) = partitions {
        let before = Some(existing.to_string());
        report.row("partitions", before, Some(count.to_string()));
        report.warnings.push(
            "Partitions cannot be removed again, and new records of a key may go to another \
             partition than its old ones."
                .to_owned(),
        );
    }
    report_settings(call, &topic, &body.settings, &mut report).await?;

    // Both parts are validated first, so that a mistake in the second leaves the first undone.
    let connection = call.connection().await?;
    alter_settings(&connection, &topic, &body.settings, true).await?;
    grow(&connection, &topic, partitions, true).await?;
    if applies {
        alter_settings(&connection, &topic, &body.settings, false).await?;
        grow(&connection, &topic, partitions, false).await?;
    }
    Ok(report)
}

async fn report_settings(
    call: &Call<'_>,
    topic: &TopicName,
    settings: &BTreeMap<String, Option<String>>,
    report: &mut Report,
) -> Result<()> {
    if settings.is_empty() {
        return Ok(());
    }

    let resource = Configured::Topic(topic.as_str());
    let current = call.client().settings(resource).await?;
    for (key, after) in settings {
        let before = current.iter().find(|setting| setting.name == *key);
        let before = before.and_then(|setting| setting.value.clone());
        report.row(key, before, after.clone());
    }

    for clause in retention_effects(call.client(), topic, &current, settings).await {
        report.warn(sentence(clause));
    }
    Ok(())
}

async fn grow(
    connection: &RpcClient,
    topic: &TopicName,
    count: Option<i32>,
    validate_only: bool,
) -> Result<()> {
    let Some(count) = count else {
        return Ok(());
    };

    let request = CreatePartitionsRequest {
        topics: vec![CreatePartitionsTopic {
            name: Str::from(topic),
            count,
            assignments: None,
            ..Default::default()
        }],
        timeout_ms: TIMEOUT_MS,
        validate_only,
        ..Default::default()
    };

    let what = format!("adding partitions to {topic}");
    let reply = connection.call(&request).await?;
    let result = only(&what, &reply.results)?;
    check(&what, result.error_code, result.error_message.as_deref())?;
    Ok(())
}
