//! The requests that show, alter and reset the offsets of a connector (KIP-875).

use std::collections::BTreeSet;
use std::time::Duration;

use milena_client::{
    Client, ClientError, CommittedOffset, CommittedOffsets, Offset, PartitionIndex, TopicName,
    TopicPartition,
};
use milena_connect_api::{Config, Offsets, Open, SourceOffset};
use milena_http::StatusCode;
use milena_types::ErrorCode;
use serde_json::{Value as Json, json};

use super::{Answer, Refusal, bad_request, find, no_connector, ok, parse};
use crate::change::Change;
use crate::failure::Failure;
use crate::inner::Inner;
use crate::store::configs::{Configs, Target};
use crate::store::offsets::latest;
use crate::task::sink_group;

/// How long a change waits for the tasks of a stopped connector to end.
const STOP_TIMEOUT: Duration = Duration::from_secs(15);

fn failed(error: ClientError) -> Refusal {
    match error.code() {
        Some(
            ErrorCode::UnknownMemberId
            | ErrorCode::NonEmptyGroup
            | ErrorCode::GroupSubscribedToTopic,
        ) => Refusal(
            StatusCode::CONFLICT,
            "The consumer group still has members; try again later".to_owned(),
        ),
        _ => error.into_error().into(),
    }
}

/// The configuration with provided values, and whether it is that of a sink.
async fn resolve(worker: &Inner, name: &str) -> Result<(Config, bool), Refusal> {
    let written = find(worker, name)?.config;
    let is_sink = matches!(
        worker.plugins.of(&written).map_err(bad_request)?.open,
        Open::Sink(_)
    );

    Ok((
        worker
            .config
            .providers
            .fetch(&worker.runtime, &written)
            .await
            .config,
        is_sink,
    ))
}

pub(super) async fn get(worker: &Inner, name: &str) -> Answer {
    let (config, is_sink) = resolve(worker, name).await?;
    let mut offsets = Offsets::new();
    if is_sink {
        let admin = worker.admin_of(&config).await?;
        let found = admin
            .committed_offsets(&[sink_group(name, &config)])
            .await
            .map_err(failed)?;

        for (at, committed) in found
            .into_values()
            .next()
            .transpose()
            .map_err(failed)?
            .unwrap_or_default()
        {
            offsets.push(SourceOffset {
                partition: json!({ "kafka_topic": at.topic.as_str(), "kafka_partition": at.partition.get() }),
                offset: json!({ "kafka_offset": committed.offset.get() }),
            });
        }
    } else {
        for store in worker.offset_stores(&config).await? {
            store.catch_up().await?;
            offsets = latest(
                offsets
                    .into_iter()
                    .chain(store.with(|stored| stored.of(name))),
            );
        }
    }

    let entry = |one: SourceOffset| json!({ "partition": one.partition, "offset": one.offset });
    ok(json!({ "offsets": offsets.into_iter().map(entry).collect::<Json>() }))
}

pub(super) async fn alter(worker: &Inner, name: &str, body: &[u8]) -> Answer {
    let request = parse(body)?;
    let entries = request["offsets"]
        .as_array()
        .filter(|entries| !entries.is_empty());
    let entries = entries.ok_or_else(|| {
        bad_request("Partitions / offsets need to be provided for an alter offsets request")
    })?;

    let is_flat = |json: &Json| {
        json.as_object().is_some_and(|fields| {
            fields
                .values()
                .all(|value| !value.is_object() && !value.is_array())
        })
    };

    let position = |entry: &Json| match (entry["partition"].clone(), entry.get("offset").cloned()) {
        (partition, Some(offset))
            if is_flat(&partition) && (offset.is_null() || is_flat(&offset)) =>
        {
            Ok(SourceOffset { partition, offset })
        }
        _ => Err(bad_request(
            "Each entry needs a partition and an offset: flat objects, or null as the offset",
        )),
    };

    modify(
        worker,
        name,
        Some(entries.iter().map(position).collect::<Result<_, _>>()?),
    )
    .await?;
    ok(json!({ "message": "The offsets for this connector have been altered successfully" }))
}

pub(super) async fn reset(worker: &Inner, name: &str) -> Answer {
    modify(worker, name, None).await?;
    ok(json!({ "message": "The offsets for this connector have been reset successfully" }))
}

fn check_stopped(configs: &Configs, name: &str) -> Result<(), Refusal> {
    if configs
        .connectors
        .get(name)
        .ok_or_else(|| no_connector(name))?
        .target
        == Target::Stopped
    {
        return Ok(());
    }

    Err(bad_request(format!(
        "Connectors must be in the STOPPED state before their offsets can be modified. This can be done for the \
         specified connector by issuing a 'PUT' request to the '/connectors/{name}/stop' endpoint"
    )))
}

/// `None` removes all offsets.
async fn modify(worker: &Inner, name: &str, offsets: Option<Offsets>) -> Result<(), Refusal> {
    worker.configs.synchronize().await?;
    worker
        .configs
        .with(|configs| check_stopped(configs, name))?;

    let (config, is_sink) = resolve(worker, name).await?;
    let has_ended = || {
        worker
            .membership()
            .is_some_and(|group| group.assignment.tasks().all(|id| id.connector != name))
    };
    let ended = worker
        .runtime
        .timeout(STOP_TIMEOUT, worker.changed.until(has_ended))
        .await;
    ended.map_err(|_| {
        Refusal(
            StatusCode::CONFLICT,
            "The tasks have not stopped yet; try again later".to_owned(),
        )
    })?;

    if is_sink {
        modify_sink(
            &worker.admin_of(&config).await?,
            &sink_group(name, &config),
            offsets,
        )
        .await
    } else {
        modify_source(worker, name, &config, offsets).await
    }
}

async fn modify_source(
    worker: &Inner,
    name: &str,
    config: &Config,
    offsets: Option<Offsets>,
) -> Result<(), Refusal> {
    if worker.config.exactly_once {
        worker
            .change(|all| check_stopped(all, name).map(|()| (Change::fencing(all, name, 0), ())))
            .await?;
    }

    let stores = worker.offset_stores(config).await?;
    let mut records = Vec::new();
    for store in &stores {
        store.synchronize().await?;
        let entries: Vec<_> = store.with(|stored| {
            let removed = |one: SourceOffset| SourceOffset {
                offset: Json::Null,
                ..one
            };
            let offsets = offsets
                .clone()
                .unwrap_or_else(|| stored.of(name).into_iter().map(removed).collect());
            latest(offsets)
                .iter()
                .map(|position| stored.entry(name, position))
                .collect()
        });
        records.extend(entries.into_iter().map(|entry| store.record(entry)));
    }

    let change = || Change {
        others: records.clone(),
        ..Change::default()
    };
    worker
        .change(|all| check_stopped(all, name).map(|()| (change(), ())))
        .await?;

    // a commit returns before its markers are written, and the next request should see it
    for store in &stores {
        store.synchronize().await?;
    }

    Ok(())
}

async fn modify_sink(admin: &Client, group: &str, offsets: Option<Offsets>) -> Result<(), Refusal> {
    let Some(offsets) = offsets else {
        return match admin
            .delete_groups(&[group])
            .await
            .map_err(failed)?
            .remove(group)
        {
            Some(Err(error)) if error.code() != Some(ErrorCode::GroupIdNotFound) => {
                Err(failed(error))
            }
            _ => Ok(()),
        };
    };

    let mut altered = CommittedOffsets::new();
    let mut deleted = BTreeSet::new();
    for position in &offsets {
        match sink_offset(position)? {
            (at, Some(offset)) => _ = altered.insert(at, CommittedOffset::new(offset)),
            (at, None) => _ = deleted.insert(at),
        }
    }

    let mut refused = admin.alter_offsets(group, &altered).await.map_err(failed)?;
    match admin.delete_offsets(group, &deleted).await {
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => {}
        result => refused.extend(result.map_err(failed)?),
    }

    refused.pop().map_or(Ok(()), |(at, error)| {
        Err(bad_request(format!("{at} was not changed: {error}")))
    })
}

fn sink_offset(
    SourceOffset { partition, offset }: &SourceOffset,
) -> Result<(TopicPartition, Option<Offset>), Refusal> {
    let number = |json: &Json| {
        json.as_i64()
            .or_else(|| json.as_str()?.parse().ok())
            .filter(|number| *number >= 0)
    };
    let topic = partition["kafka_topic"]
        .as_str()
        .and_then(|name| TopicName::new(name).ok());
    let index = number(&partition["kafka_partition"]).and_then(|index| i32::try_from(index).ok());
    let Some((topic, index)) = topic.zip(index) else {
        return Err(bad_request(
            "The partition for a sink connector offset must contain the keys 'kafka_topic' and 'kafka_partition'",
        ));
    };

    match number(&offset["kafka_offset"]) {
        None if !offset.is_null() => Err(bad_request(
            "The offset for a sink connector must be null, or have a number as 'kafka_offset'",
        )),
        number => Ok((
            TopicPartition {
                topic,
                partition: PartitionIndex(index),
            },
            number.map(Offset),
        )),
    }
}
