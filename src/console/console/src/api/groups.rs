//! Groups of all types, with their members and their lag.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use milena_client::{GroupFilter, GroupLag, GroupMember, GroupState, Lag, LagTimes, PartitionLag};
use milena_http::StatusCode;
use milena_types::{ErrorCode, Isolation, TopicName, TopicPartition};
use serde_json::{Value as Json, json};

use crate::call::Call;
use crate::error::{Error, Result};
use crate::history::Series;
use crate::page::Page;
use crate::permissions::{self, Coordinated};

/// The most topics that the page of a group names.
const TOPICS_MAX: usize = 1000;

pub async fn list(call: &Call<'_>) -> Result<Json> {
    let page = Page::of(call)?;
    let is_by_lag = match call.text("sort") {
        None | Some("name") => false,
        Some("lag") => true,
        Some(_) => return Err(Error::invalid("`sort` must be name or lag.")),
    };

    let mut groups = call.client().list_groups(&GroupFilter::default()).await?;
    groups.retain(|group| page.matches(&group.id));
    let names = groups.iter().map(|group| group.id.clone()).collect();
    let visible = permissions::visible(&call.caller, Coordinated::Group, names).await?;
    groups.retain(|group| visible.contains(&group.id));

    let sample = call.context.sampler.latest().await;
    let mut topics = BTreeSet::new();
    for group in visible.iter().filter_map(|name| sample.groups.get(name)) {
        topics.extend(group.lags.keys().cloned());
    }
    let topics = permissions::visible_topics(&call.caller, topics).await?;

    let lag_of = |name: &str| sample.groups.get(name)?.lag(&topics);
    groups.sort_by(|left, right| left.id.cmp(&right.id));
    if is_by_lag {
        groups.sort_by_cached_key(|group| Reverse(lag_of(&group.id)));
    }

    Ok(page.json(&groups, |group| {
        json!({
            "name": group.id,
            "type": group.group_type.name(),
            "state": group.state.name(),
            "members": sample.groups.get(&group.id).map(|found| found.members),
            "lag": lag_of(&group.id),
        })
    }))
}

pub async fn describe(call: &Call<'_>) -> Result<Json> {
    let page = Page::of(call)?;
    let name = call.name()?;
    let GroupLag {
        mut group,
        partitions,
    } = find(call, name).await?;

    let topics = partitions.keys().map(|it| it.topic.clone()).collect();
    let topics: BTreeSet<_> = permissions::visible_topics(&call.caller, topics).await?;
    let mut partitions = Vec::from_iter(partitions);
    partitions.retain(|(partition, _)| topics.contains(&partition.topic));
    for member in &mut group.members {
        if let Some(assignment) = &mut member.assignment {
            assignment.retain(|partition| topics.contains(&partition.topic));
        }
    }

    let lags = partitions.iter().filter_map(|(_, state)| state.records());
    let lag = lags.reduce(u64::saturating_add);
    let has_lost = partitions
        .iter()
        .any(|(_, state)| matches!(state.lag, Lag::OutOfRange));
    partitions.retain(|(partition, _)| page.matches(partition.topic.as_str()));
    partitions.sort_by_key(|(_, state)| Reverse(state.records()));

    // In a share group a partition has several members.
    let mut owners = BTreeMap::<_, Vec<_>>::new();
    for member in &group.members {
        for partition in member.assignment.iter().flatten() {
            owners.entry(partition).or_default().push(member);
        }
    }

    let shown = page.slice(&partitions).iter();
    let shown = Vec::from_iter(shown.map(|(partition, state)| (partition, state)));
    let times = call.client().lag_times(&shown).await;
    let rows = page.json(&partitions, |(partition, state)| {
        let owners = owners.get(partition).map(Vec::as_slice);
        partition_json(partition, state, &times, owners.unwrap_or_default())
    });

    let history = lag_history(call, name, &topics);
    let topics = topics.iter().take(TOPICS_MAX).map(|topic| topic.as_str());
    Ok(json!({
        "name": name,
        "type": group.group_type.name(),
        "protocol": group.protocol_type,
        "state": group.state.name(),
        "assignor": group.assignor,
        "epoch": group.epoch,
        "coordinator": group.coordinator.get(),
        "lag": lag,
        "has_lost_offsets": has_lost,
        "lag_history": history,
        "topics": Json::from_iter(topics),
        "members": Page::FIRST.json(&group.members, member_json),
        "partitions": rows,
    }))
}

/// The group `name`, if the user may describe it.
pub async fn find(call: &Call<'_>, name: &str) -> Result<GroupLag> {
    permissions::require_visible(&call.caller, Coordinated::Group, name).await?;

    let isolation = Isolation::ReadUncommitted;
    let mut all = call.client().group_lag(&[name], isolation).await?;
    match all.remove(name) {
        Some(Ok(found)) if found.group.state != GroupState::Dead => Ok(found),
        Some(Err(error)) if error.code() != Some(ErrorCode::GroupIdNotFound) => Err(error.into()),
        _ => Err(Error::not_found(format!("There is no group {name}."))),
    }
}

/// Like [`find`], for a change that the coordinator refuses while the group has members.
pub async fn find_stopped(call: &Call<'_>, name: &str) -> Result<GroupLag> {
    let found = find(call, name).await?;
    if !found.group.members.is_empty() {
        let message = format!("The group {name} has members: stop its consumers first.");
        return Err(Error::new(StatusCode::CONFLICT, message));
    }
    Ok(found)
}

pub fn lag_history(call: &Call<'_>, group: &str, topics: &BTreeSet<TopicName>) -> Vec<(i64, f64)> {
    let series = topics
        .iter()
        .map(|topic| Series::Lag(group.to_owned(), topic.clone()));
    call.context.sampler.summed_points(series)
}

fn member_json(member: &GroupMember) -> Json {
    json!({
        "id": member.id,
        "instance_id": member.instance_id,
        "client_id": member.client_id,
        "host": member.host,
        "partitions": member.assignment.as_ref().map(Vec::len),
    })
}

fn partition_json(
    partition: &TopicPartition,
    state: &PartitionLag,
    times: &LagTimes,
    owners: &[&GroupMember],
) -> Json {
    let note = match &state.lag {
        Lag::Records(_) => None,
        Lag::NoCommit => Some("no committed offset".to_owned()),
        Lag::OutOfRange => Some("the committed offset is not in the log".to_owned()),
        Lag::Unknown(error) => Some(error.to_string()),
    };

    json!({
        "topic": partition.topic.as_str(),
        "partition": partition.partition.get(),
        "committed": state.committed.as_ref().map(|committed| committed.offset.get()),
        "end": state.log_end.map(|end| end.get()),
        "lag": state.records(),
        "lag_seconds": times.of(partition, state).map(|age| age.as_secs()),
        "note": note,
        "members": owners.len(),
        "client_id": owners.first().map(|member| &member.client_id),
    })
}
