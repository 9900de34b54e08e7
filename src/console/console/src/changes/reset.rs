//! Moves the offsets of a group without members.

use std::collections::{BTreeMap, BTreeSet};

use milena_access::{Need, Operation};
use milena_admin::dead_letters::first_record;
use milena_admin::offsets::Effect;
use milena_admin::records::in_words;
use milena_client::{GroupLag, GroupType, Lag, OffsetSpec};
use milena_http::StatusCode;
use milena_types::{Isolation, Offset, PartitionIndex, TopicName, TopicPartition};
use serde::Deserialize;
use serde_json::json;

use super::report::Report;
use crate::api::groups;
use crate::call::{Call, valid_name};
use crate::error::{Error, Result};
use crate::permissions;
use crate::position::Position;
use crate::records::sentence;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Reset {
    name: String,
    /// `None`: all partitions for which the group has an offset.
    topic: Option<String>,
    /// Only this partition of `topic`.
    partition: Option<i32>,
    /// Only the partitions whose committed offset is no longer in the log.
    #[serde(default)]
    only_lost: bool,
    to: String,
    /// The new offsets that the preview has shown. The end of a log has moved on since then.
    previewed: Option<BTreeMap<String, i64>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Skip {
    name: String,
    topic: String,
    partition: i32,
    /// The first committed record from this offset on is skipped.
    offset: i64,
}

pub async fn reset(call: &Call<'_>, body: Reset, applies: bool) -> Result<Report> {
    let name = valid_name(&body.name)?;
    let position = Position::parse(&body.to)?;
    permissions::require_group_read(&call.caller, name).await?;

    let found = groups::find_stopped(call, name).await?;
    let mut partitions = select(call, &found, body.topic.as_deref()).await?;
    let scope = match (&body.topic, body.partition) {
        (None, None) => String::new(),
        (None, Some(_)) => return Err(Error::invalid("Name the topic of the partition.")),
        (Some(topic), None) => format!(" in {topic}"),
        (Some(topic), Some(index)) => {
            partitions.retain(|partition| partition.partition.get() == index);
            format!(" in {topic}-{index}")
        }
    };
    if body.only_lost {
        partitions.retain(|partition| {
            let state = found.partitions.get(partition);
            state.is_some_and(|state| matches!(state.lag, Lag::OutOfRange))
        });
    }
    if partitions.is_empty() {
        return Err(Error::not_found("There is no such partition."));
    }

    let mut report = Report::new(format!("Reset the group {name}{scope} to {}.", body.to));
    let mut offsets = BTreeMap::new();
    let mut effect = Effect::default();
    for (partition, log) in position.locate(call.client(), &partitions).await? {
        let mut log = log?;
        if let Some(previewed) = &body.previewed {
            let Some(offset) = previewed.get(&partition.to_string()) else {
                let message = format!("The preview did not include {partition}: preview again.");
                return Err(Error::new(StatusCode::CONFLICT, message));
            };
            log.offset = Offset(*offset).clamp(log.start, log.end);
        }

        let state = found.partitions.get(&partition);
        let before = state.and_then(|state| Some(state.committed.as_ref()?.offset));

        if let Some(before) = before {
            effect.add(&(log.start..log.end), before, log.offset);
        }

        let before = before.map(|offset| offset.to_string());
        report.row(&partition.to_string(), before, Some(log.offset.to_string()));
        offsets.insert(partition, log.offset);
    }

    let pinned = offsets
        .iter()
        .map(|(partition, offset)| (partition.to_string(), offset.get()));
    report.pin("previewed", pinned.collect());

    if let Position::Offset(wanted) = position
        && offsets.values().any(|offset| *offset != wanted)
    {
        report.warn(format!(
            "Where a log has no offset {wanted}, its nearest end is taken."
        ));
    }
    report
        .warnings
        .extend(effect.clauses().into_iter().map(sentence));

    if applies {
        commit(call, name, found.group.group_type, &offsets).await?;
    }
    Ok(report)
}

/// Moves a group past one record. The request names the offset, so a repeated one skips no more.
pub async fn skip(call: &Call<'_>, body: Skip, applies: bool) -> Result<Report> {
    let name = valid_name(&body.name)?;
    let partition = TopicPartition {
        topic: TopicName::new(&body.topic).map_err(Error::invalid)?,
        partition: PartitionIndex(body.partition),
    };
    permissions::require_group_read(&call.caller, name).await?;
    call.caller
        .require(&[Need::topic(Operation::Read, &partition.topic)])
        .await?;

    let found = groups::find_stopped(call, name).await?;
    if found.group.group_type == GroupType::Share {
        // A new start offset would also forget which of the later records are finished.
        return Err(Error::invalid(
            "A share group gives up a record by itself, at its limit of deliveries.",
        ));
    }

    let state = found.partitions.get(&partition);
    let committed = state.and_then(|state| Some(state.committed.as_ref()?.offset));
    let from = Offset(body.offset);
    if let Some(committed) = committed.filter(|committed| from < *committed) {
        let message = format!("The group is at offset {committed}, past this record.");
        return Err(Error::new(StatusCode::CONFLICT, message));
    }

    // A committed offset often is that of a transaction's marker, or lies in a gap of compaction.
    let _turn = call.context.scans.acquire().await;
    let Some(record) = first_record(call.client(), &partition, from).await? else {
        let message = format!("{partition} has no committed record from offset {from} on.");
        return Err(Error::not_found(message));
    };

    let skipped = record.offset;
    let next = skipped.plus(1);
    let mut report = Report::new(format!(
        "Move the group {name} past the record at offset {skipped} of {partition}."
    ));
    report.pin("offset", json!(skipped.get()));
    report.row(
        &partition.to_string(),
        committed.map(|offset| offset.to_string()),
        Some(next.to_string()),
    );

    let log_start = call.client().list_offsets(
        &partition.topic,
        partition.partition,
        OffsetSpec::Earliest,
        Isolation::ReadUncommitted,
    );
    let first_unread = log_start
        .await?
        .offset
        .max(committed.unwrap_or(Offset::ZERO));
    if first_unread < from {
        let others = in_words(&(first_unread..from));
        report.summary += &format!(" This also skips up to {others} before it.");
        report.warn(format!(
            "The group has not committed {others}. Unless its consumer has processed them, they are \
             lost to it. To keep them, let it commit up to this record first, for example with \
             max.poll.records=1."
        ));
    }
    if skipped > from {
        report.warn(format!(
            "Offset {from} has no committed record, so this is the next one."
        ));
    }

    if applies {
        // Compaction may have removed the record of the preview, and the next one is innocent.
        if skipped != from {
            return Err(Error::new(
                StatusCode::CONFLICT,
                format!("There is no record at offset {from}."),
            ));
        }
        let offsets = BTreeMap::from([(partition, next)]);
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
    let failures =
        milena_admin::offsets::commit(call.client(), group, is_share_group, offsets).await?;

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
