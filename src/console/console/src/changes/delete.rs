//! Deletes records, topics and groups.
//!
//! A preview pins the id of the topic and the offsets that it has shown. So the deletion spares a
//! new topic of the same name, and the records that have arrived since the preview.

use std::collections::{BTreeMap, BTreeSet};
use std::slice;

use milena_access::{Need, Operation};
use milena_admin::records::{self, DELETION_PROTECTION, PAST_THE_END, in_words};
use milena_admin::reply::only;
use milena_client::{ConfigSetting, Configured, TopicInfo};
use milena_http::StatusCode;
use milena_types::{NodeId, Offset, TopicName, TopicPartition};
use serde::Deserialize;
use serde_json::json;

use super::report::Report;
use super::topics::TIMEOUT_MS;
use crate::api::{groups, topics};
use crate::call::{Call, valid_name};
use crate::error::{Error, Result};
use crate::permissions;
use crate::position::Position;
use crate::sampler::Sample;

const READERS_NAMED_MAX: usize = 3;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Topic {
    name: String,
    topic_id: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Records {
    name: String,
    partition: Option<i32>,
    /// The position of the first record that stays.
    before: String,
    topic_id: Option<String>,
    /// What `before` meant in each partition at the time of the preview.
    #[serde(default)]
    previewed: BTreeMap<i32, i64>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Group {
    name: String,
    /// Only its offsets in this topic.
    topic: Option<String>,
}

/// A topic from which the user may delete.
struct Deletable {
    name: TopicName,
    info: TopicInfo,
    settings: Vec<ConfigSetting>,
}

impl Deletable {
    async fn find(call: &Call<'_>, name: &str) -> Result<Deletable> {
        let name = TopicName::new(name).map_err(Error::invalid)?;
        let needs =
            [Operation::Describe, Operation::Delete].map(|operation| Need::topic(operation, &name));
        call.caller.require(&needs).await?;

        let info = call.describe_topic(&name).await?;
        if is_of_connect(call, name.as_str()) || milena_admin::is_internal(&name, &info) {
            let message = format!("The console deletes nothing of the internal topic {name}.");
            return Err(Error::invalid(message));
        }

        let settings = call
            .client()
            .settings(Configured::Topic(name.as_str()))
            .await?;
        let topic = Deletable {
            name,
            info,
            settings,
        };
        if records::is_protected(&topic.settings) {
            let message = format!("The topic is protected by {DELETION_PROTECTION}.");
            return Err(Error::new(StatusCode::CONFLICT, message));
        }
        Ok(topic)
    }

    fn partitions(&self) -> BTreeSet<TopicPartition> {
        let named = |&partition| TopicPartition {
            topic: self.name.clone(),
            partition,
        };
        self.info.partitions.keys().map(named).collect()
    }

    fn leader(&self, partition: &TopicPartition) -> NodeId {
        self.info.partitions[&partition.partition].leader
    }

    async fn report(&self, call: &Call<'_>, summary: String) -> Result<Report> {
        let mut report = Report::new(summary);
        report.pin("topic_id", json!(self.info.id.to_string()));
        report.warn("This cannot be undone. The counts include compacted records and markers.");

        // The latest sample can be a minute old. A failed coordinator must not prevent a deletion.
        let mut sample = Sample::default();
        if let Err(error) = sample.read_groups(call.client()).await {
            report.warn(format!(
                "It is not known which groups read the topic: {error}."
            ));
        }

        let mut readers = Vec::new();
        for group in topics::readers(call, &sample, &self.name).await? {
            readers.push((sample.groups[&group].lags[&self.name], group));
        }
        readers.sort();
        for (lag, group) in readers.iter().rev().take(READERS_NAMED_MAX) {
            report.warn(match lag {
                Some(lag) => format!("The group {group} reads the topic, with a lag of {lag}."),
                None => format!("The group {group} reads the topic."),
            });
        }
        if readers.len() > READERS_NAMED_MAX {
            report.warn(format!("In all, {} groups read it.", readers.len()));
        }
        Ok(report)
    }

    fn require_previewed(&self, topic_id: Option<String>) -> Result<()> {
        if topic_id == Some(self.info.id.to_string()) {
            return Ok(());
        }
        Err(not_previewed())
    }
}

/// Whether the node's worker names `topic`, or its name is like `docker-connect-offsets`.
pub fn is_of_connect(call: &Call<'_>, topic: &str) -> bool {
    let known = &call.context.settings.connect_topics;
    milena_access::is_named_like_connect(topic) || known.iter().any(|name| name == topic)
}

fn not_previewed() -> Error {
    let message = "The topic is not as a preview has shown it: preview the change again.";
    Error::new(StatusCode::CONFLICT, message)
}

pub async fn topic(call: &Call<'_>, body: Topic, applies: bool) -> Result<Report> {
    let topic = Deletable::find(call, &body.name).await?;
    let summary = format!("Delete the topic {} with all its records.", topic.name);
    let mut report = topic.report(call, summary).await?;

    // A topic whose leaders are gone can be deleted, too.
    let mut online = topic.partitions();
    online.retain(|partition| topic.leader(partition) != NodeId::NONE);
    let logs = Position::End
        .locate(call.client(), &online)
        .await
        .unwrap_or_default();
    for partition in topic.partitions() {
        let content = match logs.get(&partition) {
            Some(Ok(log)) => in_words(&(log.start..log.end)),
            _ => "unknown: its leader does not answer".to_owned(),
        };
        report.row(&partition.to_string(), Some(content), None);
    }

    if applies {
        topic.require_previewed(body.topic_id)?;
        let deleted = call
            .client()
            .delete_topics(slice::from_ref(&topic.name))
            .await?;
        only("deleting the topic", &deleted)?.result.clone()?;
    }
    Ok(report)
}

pub async fn records(call: &Call<'_>, body: Records, applies: bool) -> Result<Report> {
    let position = Position::parse(&body.before)?;
    let topic = Deletable::find(call, &body.name).await?;
    if records::is_only_compacted(&topic.settings) {
        return Err(Error::invalid(
            "Records can be deleted only if the topic's cleanup.policy includes delete.",
        ));
    }

    let mut partitions = topic.partitions();
    if let Some(index) = body.partition {
        partitions.retain(|partition| partition.partition.get() == index);
    }
    if partitions.is_empty() {
        return Err(Error::not_found("The topic has no such partition."));
    }
    if matches!(position, Position::Offset(_)) && partitions.len() > 1 {
        return Err(Error::invalid(
            "Each partition has its own offsets: choose one.",
        ));
    }

    // Nothing is deleted unless all offsets can be found.
    let mut planned = Vec::new();
    let mut pinned = BTreeMap::new();
    let mut total: i64 = 0;
    for (partition, log) in position.locate(call.client(), &partitions).await? {
        let mut log = log?;
        if matches!(position, Position::Offset(offset) if offset > log.end) {
            return Err(Error::invalid(PAST_THE_END));
        }

        let index = partition.partition.get();
        if applies {
            let previewed = body.previewed.get(&index).ok_or_else(not_previewed)?;
            log.offset = Offset(*previewed).clamp(log.start, log.offset);
        }
        pinned.insert(index, log.offset.get());
        if log.offset > log.start {
            total = total.saturating_add(log.offset.since(log.start));
            planned.push((partition, log));
        }
    }
    if planned.is_empty() {
        return Err(Error::invalid("There are no records before this position."));
    }

    let summary = format!("Delete up to {total} of the records of {}.", topic.name);
    let mut report = topic.report(call, summary).await?;
    report.pin("previewed", json!(pinned));
    if planned.iter().all(|(_, log)| log.offset == log.end) {
        report.warn("No record stays in these partitions.");
    }
    for (partition, log) in &planned {
        let before = in_words(&(log.start..log.end));
        let after = in_words(&(log.offset..log.end));
        report.row(&partition.to_string(), Some(before), Some(after));
    }
    if !applies {
        return Ok(report);
    }

    topic.require_previewed(body.topic_id)?;
    for (done, (partition, log)) in planned.iter().enumerate() {
        // The log names the user even if a later partition fails.
        call.caller.audit(format_args!(
            "deletes {partition} before offset {}",
            log.offset
        ));

        let leader = topic.leader(partition);
        let deletion = records::delete(call.client(), leader, partition, log.offset, TIMEOUT_MS);
        if let Err(error) = deletion.await {
            let all = planned.len();
            let message = format!("{done} of {all} partitions are done. {partition}: {error}");
            return Err(Error::new(Error::from(error).status, message));
        }
    }
    Ok(report)
}

pub async fn group(call: &Call<'_>, body: Group, applies: bool) -> Result<Report> {
    let name = valid_name(&body.name)?;
    permissions::require_group_delete(&call.caller, name).await?;

    // A group may go on running while it forgets a topic that it has left.
    let mut found;
    let mut report;
    if let Some(topic) = &body.topic {
        let topic = TopicName::new(topic).map_err(Error::invalid)?;
        call.caller
            .require(&[Need::topic(Operation::Read, &topic)])
            .await?;
        found = groups::find(call, name).await?;
        found
            .partitions
            .retain(|partition, _| partition.topic == topic);
        if found.partitions.is_empty() {
            return Err(Error::not_found(format!(
                "The group has no offsets in {topic}."
            )));
        }
        report = Report::new(format!(
            "Delete the offsets of the group {name} in {topic}."
        ));
    } else {
        found = groups::find_stopped(call, name).await?;
        report = Report::new(format!("Delete the group {name} with all its offsets."));
    }

    report.warn(match name {
        milena_admin::dead_letters::GROUP => {
            "Dead letters that were sent back count as unsent again."
        }
        _ => "If its consumers return, they start where their auto.offset.reset says.",
    });

    let partitions = BTreeSet::from_iter(found.partitions.keys().cloned());
    let topics = partitions
        .iter()
        .map(|partition| partition.topic.clone())
        .collect();
    let visible = permissions::visible_topics(&call.caller, topics).await?;
    let mut unread: u64 = 0;
    for (partition, state) in &found.partitions {
        if let Some(committed) = &state.committed
            && visible.contains(&partition.topic)
        {
            unread = unread.saturating_add(state.records().unwrap_or(0));
            report.row(
                &partition.to_string(),
                Some(committed.offset.to_string()),
                None,
            );
        }
    }
    if unread > 0 {
        report.warn(format!("Up to {unread} records still wait for the group."));
    }
    if !applies {
        return Ok(report);
    }

    if body.topic.is_none() {
        let results = Vec::from_iter(call.client().delete_groups(&[name]).await?.into_values());
        only("deleting the group", &results)?.clone()?;
    } else if let Some((_, error)) = call.client().delete_offsets(name, &partitions).await?.pop() {
        return Err(error.into());
    }
    Ok(report)
}
