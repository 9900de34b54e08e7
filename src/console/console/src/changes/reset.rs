//! Moves the offsets of a group without members.

use std::collections::{BTreeMap, BTreeSet};

use milena_access::{Need, Operation};
use milena_client::{GroupLag, GroupType};
use milena_http::StatusCode;
use milena_types::{Offset, TopicName, TopicPartition};
use serde::Deserialize;

use super::report::Report;
use crate::api::groups;
use crate::call::{Call, valid_name};
use crate::error::{Error, Result};
use crate::permissions;
use crate::position::Position;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Reset {
    name: String,
    /// `None`: all partitions for which the group has an offset.
    topic: Option<String>,
    to: String,
}

pub async fn reset(call: &Call<'_>, body: Reset, applies: bool) -> Result<Report> {
    let name = valid_name(&body.name)?;
    let position = Position::parse(&body.to)?;
    permissions::require_group_read(&call.caller, name).await?;

    let found = groups::find(call, name).await?;
    if !found.group.members.is_empty() {
        let message = format!("The group {name} has members: stop its consumers first.");
        return Err(Error::new(StatusCode::CONFLICT, message));
    }
    let partitions = select(call, &found, body.topic.as_deref()).await?;

    let mut report = Report::new(format!("Reset the group {name} to {}.", body.to));
    let mut offsets = BTreeMap::new();
    let mut skipped: i64 = 0;
    let mut repeated: i64 = 0;
    for (partition, log) in position.locate(call.client(), &partitions).await? {
        let log = log?;
        let state = found.partitions.get(&partition);
        let before = state.and_then(|state| Some(state.committed.as_ref()?.offset));

        if let Some(before) = before {
            let distance = log.offset.since(before.clamp(log.start, log.end));
            skipped = skipped.saturating_add(distance.max(0));
            repeated = repeated.saturating_sub(distance.min(0));
        }

        let before = before.map(|offset| offset.to_string());
        report.row(&partition.to_string(), before, Some(log.offset.to_string()));
        offsets.insert(partition, log.offset);
    }

    if skipped > 0 {
        let warning = format!("The group skips up to {skipped} records.");
        report.warnings.push(warning);
    }
    if repeated > 0 {
        let warning = format!("The group reads up to {repeated} records again.");
        report.warnings.push(warning);
    }

    if applies {
        commit(call, name, found.group.group_type, &offsets).await?;
    }
    Ok(report)
}

/// The partitions to reset, if the user may read them.
async fn select(
    call: &Call<'_>,
    group: &GroupLag,
    topic: Option<&str>,
) -> Result<BTreeSet<TopicPartition>> {
    let mut partitions = BTreeSet::new();
    if let Some(topic) = topic {
        let topic = TopicName::new(topic).map_err(Error::invalid)?;
        let needs = [Need::topic(Operation::Read, &topic)];
        call.caller.require(&needs).await?;

        for partition in call.describe_topic(&topic).await?.partitions.into_keys() {
            let topic = topic.clone();
            partitions.insert(TopicPartition { topic, partition });
        }
        return Ok(partitions);
    }

    // The refusal names no topic, since the user may not be allowed to know of it.
    partitions.extend(group.partitions.keys().cloned());
    let topics = BTreeSet::from_iter(partitions.iter().map(|partition| partition.topic.clone()));
    if permissions::allowed_topics(&call.caller, Operation::Read, topics.clone()).await? != topics {
        return Err(call.caller.forbid("Read on all topics of the group").into());
    }

    if partitions.is_empty() {
        return Err(Error::invalid("The group has no offsets: name a topic."));
    }
    Ok(partitions)
}

async fn commit(
    call: &Call<'_>,
    group: &str,
    group_type: GroupType,
    offsets: &BTreeMap<TopicPartition, Offset>,
) -> Result<()> {
    let is_share_group = group_type == GroupType::Share;
    let failures = milena_offsets::commit(call.client(), group, is_share_group, offsets).await?;

    let Some((partition, error)) = failures.first() else {
        return Ok(());
    };
    let message = format!(
        "{} of {} partitions were not reset, first {partition}: {error}",
        failures.len(),
        offsets.len()
    );
    Err(Error::new(StatusCode::CONFLICT, message))
}
