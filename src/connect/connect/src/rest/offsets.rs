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
    let plugin = worker.plugins.of(&written).map_err(bad_request)?;
    let is_sink = matches!(plugin.open, Open::Sink(_));

    let providers = &worker.config.providers;
    let resolved = providers.fetch(&worker.runtime, &written).await;
    Ok((resolved.config, is_sink))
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

        let of_group = match found.into_values().next() {
            Some(result) => result.map_err(failed)?,
            None => Default::default(),
        };
        for (TopicPartition { topic, partition }, committed) in of_group {
            offsets.push(SourceOffset {
                partition: json!({
                    "kafka_topic": topic.as_str(),
                    "kafka_partition": partition.get(),
                }),
                offset: json!({ "kafka_offset": committed.offset.get() }),
            });
        }
    } else {
        for store in worker.offset_stores(&config).await? {
            store.catch_up().await?;
            offsets.extend(store.with(|stored| stored.of(name)));
            offsets = latest(offsets);
        }
    }

    let entries: Json = offsets
        .into_iter()
        .map(|position| json!({ "partition": position.partition, "offset": position.offset }))
        .collect();
    ok(json!({ "offsets": entries }))
}

pub(super) async fn alter(worker: &Inner, name: &str, body: &[u8]) -> Answer {
    let request = parse(body)?;
    let Some(entries) = request["offsets"]
        .as_array()
        .filter(|list| !list.is_empty())
    else {
        return Err(bad_request(
            "Partitions / offsets need to be provided for an alter offsets request",
        ));
    };
    let offsets = entries.iter().map(position_of).collect::<Result<_, _>>()?;

    modify(worker, name, Some(offsets)).await?;
    ok(json!({ "message": "The offsets for this connector have been altered successfully" }))
}

/// One entry of a request to alter offsets.
fn position_of(entry: &Json) -> Result<SourceOffset, Refusal> {
    let partition = &entry["partition"];
    match entry.get("offset") {
        Some(offset) if is_flat(partition) && (offset.is_null() || is_flat(offset)) => {
            Ok(SourceOffset {
                partition: partition.clone(),
                offset: offset.clone(),
            })
        }
        _ => Err(bad_request(
            "Each entry needs a partition and an offset: flat objects, or null as the offset",
        )),
    }
}

fn is_flat(json: &Json) -> bool {
    let Some(fields) = json.as_object() else {
        return false;
    };
    fields
        .values()
        .all(|value| !value.is_object() && !value.is_array())
}

pub(super) async fn reset(worker: &Inner, name: &str) -> Answer {
    modify(worker, name, None).await?;
    ok(json!({ "message": "The offsets for this connector have been reset successfully" }))
}

fn check_stopped(configs: &Configs, name: &str) -> Result<(), Refusal> {
    let connector = configs
        .connectors
        .get(name)
        .ok_or_else(|| no_connector(name))?;
    if connector.target == Target::Stopped {
        return Ok(());
    }

    Err(bad_request(format!(
        "Connectors must be in the STOPPED state before their offsets can be modified. This can be \
         done for the specified connector by issuing a 'PUT' request to the \
         '/connectors/{name}/stop' endpoint"
    )))
}

/// Stores `offsets` for a stopped connector. With `None`, all its offsets are removed.
async fn modify(worker: &Inner, name: &str, offsets: Option<Offsets>) -> Result<(), Refusal> {
    worker.configs.synchronize().await?;
    worker
        .configs
        .with(|configs| check_stopped(configs, name))?;

    let (config, is_sink) = resolve(worker, name).await?;

    // A task that still runs could commit over the new offsets.
    let has_ended = || {
        worker
            .membership()
            .is_some_and(|group| group.assignment.tasks().all(|id| id.connector != name))
    };
    let ended = worker
        .runtime
        .timeout(STOP_TIMEOUT, worker.changed.until(has_ended))
        .await;
    if ended.is_err() {
        let message = "The tasks have not stopped yet; try again later".to_owned();
        return Err(Refusal(StatusCode::CONFLICT, message));
    }

    if is_sink {
        let admin = worker.admin_of(&config).await?;
        modify_sink(&admin, &sink_group(name, &config), offsets).await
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
    // Fence the producers of all tasks, since a worker that has lost its group may still run one.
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
            let offsets = match &offsets {
                Some(offsets) => offsets.clone(),
                None => stored.of(name).into_iter().map(removal_of).collect(),
            };
            latest(offsets)
                .iter()
                .map(|position| stored.entry(name, position))
                .collect()
        });
        records.extend(entries.into_iter().map(|entry| store.record(entry)));
    }

    worker
        .change(|all| {
            check_stopped(all, name)?;
            let change = Change {
                others: records.clone(),
                ..Change::default()
            };
            Ok::<_, Refusal>((change, ()))
        })
        .await?;

    // A commit returns before its markers are written, and the next request should see it.
    for store in &stores {
        store.synchronize().await?;
    }

    Ok(())
}

/// The same partition with a null offset, which removes the stored one.
fn removal_of(position: SourceOffset) -> SourceOffset {
    SourceOffset {
        offset: Json::Null,
        ..position
    }
}

async fn modify_sink(admin: &Client, group: &str, offsets: Option<Offsets>) -> Result<(), Refusal> {
    let Some(offsets) = offsets else {
        let mut results = admin.delete_groups(&[group]).await.map_err(failed)?;
        return match results.remove(group) {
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
            (partition, Some(offset)) => {
                _ = altered.insert(partition, CommittedOffset::new(offset))
            }
            (partition, None) => _ = deleted.insert(partition),
        }
    }

    let mut refused = admin.alter_offsets(group, &altered).await.map_err(failed)?;
    match admin.delete_offsets(group, &deleted).await {
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => {}
        result => refused.extend(result.map_err(failed)?),
    }

    match refused.pop() {
        Some((partition, error)) => {
            Err(bad_request(format!("{partition} was not changed: {error}")))
        }
        None => Ok(()),
    }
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
    let (Some(topic), Some(index)) = (topic, index) else {
        return Err(bad_request(
            "The partition for a sink connector offset must contain the keys 'kafka_topic' and \
             'kafka_partition'",
        ));
    };

    let kafka_offset = number(&offset["kafka_offset"]);
    if kafka_offset.is_none() && !offset.is_null() {
        return Err(bad_request(
            "The offset for a sink connector must be null, or have a number as 'kafka_offset'",
        ));
    }

    let partition = TopicPartition {
        topic,
        partition: PartitionIndex(index),
    };
    Ok((partition, kafka_offset.map(Offset)))
}
