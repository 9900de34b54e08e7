//! Commands that show files and partitions, and check expectations.

use std::collections::BTreeMap;

use bytes::Bytes;
use milena_batch::{Batch, BatchHeader, Limits};
use milena_log::names::{SegmentFile, base_of};
use milena_types::{LeaderEpoch, Offset, TopicPartition};
use milena_world::DiskControl;

use super::cluster::{Failed, Output, ScenarioCluster, partition, short};
use super::trail;
use super::words::Command;
use crate::cluster::journal::{entries_of_segment, with_entries};

pub(super) async fn show(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let tp = || partition(command.word(1)).expect("checked when it was read");
    match command.word(0) {
        "log" => log(cluster, &tp()),
        "files" => files(cluster, &tp()),
        "high-watermark" => high_watermark(cluster, &tp()).await,
        "producers" => producers(cluster, &tp()),
        "metadata" => {
            let describe = Command {
                words: Vec::new(),
                ..command.clone()
            };
            super::clients::describe(cluster, &describe).await
        }
        _ => trail::trail(cluster, command.word(1)),
    }
}

/// The first node's disk with the log of `tp`, or its first disk if there is none.
fn disk_of(cluster: &ScenarioCluster, tp: &TopicPartition) -> Result<DiskControl, Failed> {
    let server = cluster.first()?;
    let prefix = format!("{tp}/");
    for disk in server.disks() {
        if disk.files().iter().any(|path| path.starts_with(&prefix)) {
            return Ok(disk);
        }
    }
    cluster.disk(&server.node.name())
}

/// A batch of a log, and whether it is durable.
struct StoredBatch {
    header: BatchHeader,
    values: Vec<String>,
    durable: bool,
}

fn batches(cluster: &ScenarioCluster, tp: &TopicPartition) -> Result<Vec<StoredBatch>, Failed> {
    let disk = disk_of(cluster, tp)?;
    let mut batches = Vec::new();
    let prefix = format!("{tp}/");

    for path in disk.files() {
        let Some(name) = path.strip_prefix(&prefix) else {
            continue;
        };
        if base_of(name, SegmentFile::Log).is_none() {
            continue;
        }

        let synced = disk.durable(&path).unwrap_or_default();
        let durable = with_entries(&synced, &entries_of_segment(&disk, &path));
        let bytes = Bytes::from(disk.contents(&path).unwrap_or_default());
        let mut position = 0;
        while let Ok(header) = BatchHeader::parse(&bytes[position..]) {
            let end = position + header.total_len();
            let Some(complete) = bytes.get(position..end) else {
                break;
            };

            batches.push(StoredBatch {
                header,
                values: values(bytes.slice(position..end)),
                durable: durable.get(position..end) == Some(complete),
            });
            position = end;
        }
    }

    Ok(batches)
}

fn values(bytes: Bytes) -> Vec<String> {
    let Ok(batch) = Batch::parse(bytes) else {
        return Vec::new();
    };
    let Ok(records) = batch.records(&Limits::default()) else {
        return Vec::new();
    };

    let mut values = Vec::new();
    for record in records.flatten() {
        values.push(match record.value {
            Some(value) => String::from_utf8_lossy(&value).into_owned(),
            None => "(null)".to_owned(),
        });
    }
    values
}

fn span(header: &BatchHeader) -> String {
    let first = header.base_offset;
    let last = header.next_offset().get() - 1;
    if first.get() == last {
        format!("offset {first}")
    } else {
        format!("offsets {first} to {last}")
    }
}

fn batch_line(batch: &StoredBatch) -> String {
    let header = &batch.header;
    let producer = match header.producer_id.get() {
        id if id < 0 => String::new(),
        id => {
            format!(
                ", producer {id} epoch {} sequence {}",
                header.producer_epoch, header.base_sequence
            )
        }
    };
    let durable = if batch.durable {
        "durable"
    } else {
        "not synced yet"
    };

    let offsets = span(header);
    let epoch = header.partition_leader_epoch;
    let bytes = header.total_len();
    let values: Vec<String> = batch.values.iter().map(|value| short(value)).collect();
    let values = values.join(" | ");
    format!("{offsets}, epoch {epoch}{producer}, {bytes} bytes, {durable}: {values}")
}

fn log(cluster: &ScenarioCluster, tp: &TopicPartition) -> Output {
    let lines: Vec<String> = batches(cluster, tp)?.iter().map(batch_line).collect();
    Ok(if lines.is_empty() {
        "empty".to_owned()
    } else {
        lines.join("\n")
    })
}

fn files(cluster: &ScenarioCluster, tp: &TopicPartition) -> Output {
    let disk = disk_of(cluster, tp)?;
    let dir = tp.to_string();
    let durable_names = disk.durable_names(&dir);
    let prefix = format!("{dir}/");

    let mut lines = Vec::new();
    for path in &disk.files() {
        let Some(name) = path.strip_prefix(&prefix) else {
            continue;
        };

        let len = disk.contents(path).unwrap_or_default().len();
        let durable = disk.durable(path).unwrap_or_default().len();
        let named = if durable_names.iter().any(|durable| durable == name) {
            ""
        } else {
            ", its name is not durable"
        };
        lines.push(format!(
            "{name:<32} {len:>8} bytes, {durable} on the platter{named}"
        ))
    }
    Ok(lines.join("\n"))
}

/// A partition according to the broker.
struct PartitionState {
    log_start: Offset,
    log_end: Offset,
    high_watermark: Offset,
    leader_epoch: LeaderEpoch,
}

/// The error is a text for the output of the command.
async fn partition_state(
    cluster: &ScenarioCluster,
    tp: &TopicPartition,
) -> Result<PartitionState, String> {
    let server = cluster.first().map_err(|Failed(what)| what)?;
    let broker = server.broker().ok_or("the node does not serve")?;
    let snapshot = broker.snapshot().await;
    let found = snapshot.by_name(tp.topic.as_str(), tp.partition.get());
    let (partition, _) = found.map_err(|code| code.name().to_owned())?;
    let readable = partition
        .readable(LeaderEpoch(-1))
        .await
        .map_err(|code| code.name().to_owned())?;

    Ok(PartitionState {
        log_start: readable.view.log_start_offset.offset(),
        log_end: readable.view.log_end_offset.offset(),
        high_watermark: readable.high_watermark.offset(),
        leader_epoch: readable.leader_epoch,
    })
}

async fn high_watermark(cluster: &ScenarioCluster, tp: &TopicPartition) -> Output {
    let state = match partition_state(cluster, tp).await {
        Ok(state) => state,
        Err(why) => return Ok(why),
    };

    let batches = batches(cluster, tp)?;
    let last_durable = batches.iter().take_while(|batch| batch.durable).last();
    let durable = last_durable.map_or(state.log_start, |last| last.header.next_offset());
    Ok(format!(
        "log start {}, high watermark {}, durable below {durable}, log end {}, epoch {}",
        state.log_start, state.high_watermark, state.log_end, state.leader_epoch
    ))
}

fn producers(cluster: &ScenarioCluster, tp: &TopicPartition) -> Output {
    // The first and the last batch of each producer id and epoch.
    let batches = batches(cluster, tp)?;
    let mut known = BTreeMap::new();
    for StoredBatch { header, .. } in &batches {
        if header.producer_id.get() >= 0 {
            let key = (header.producer_id.get(), header.producer_epoch.get());
            let (_, last) = known.entry(key).or_insert((header, header));
            *last = header;
        }
    }

    let mut lines = Vec::new();
    for ((id, epoch), (first, last)) in known {
        lines.push(format!(
            "producer {id} epoch {epoch}: sequences {} to {}, offsets {} to {}",
            first.base_sequence.get(),
            last.base_sequence.get() + last.last_offset_delta,
            first.base_offset,
            last.next_offset().get() - 1
        ));
    }

    Ok(if lines.is_empty() {
        "none".to_owned()
    } else {
        lines.join("\n")
    })
}

pub(super) async fn expect(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    let name = command.word(1);
    match command.word(0) {
        "serves" | "down" => {
            let serves = cluster.server(name)?.serves();
            if serves != (command.word(0) == "serves") {
                let state = if serves { "serves" } else { "does not serve" };
                return Err(Failed(format!("{name} {state}")));
            }
        }
        "records" => {
            let tp = partition(name).expect("checked when it was read");
            let found: Vec<String> = batches(cluster, &tp)?
                .into_iter()
                .flat_map(|batch| batch.values)
                .collect();
            if found != command.words[2..] {
                return Err(Failed(format!("its log has {}", found.join(" | "))));
            }
        }
        what => {
            let tp = partition(name).expect("checked when it was read");
            let state = partition_state(cluster, &tp).await.map_err(Failed)?;
            let found = if what == "log-start" {
                state.log_start
            } else {
                state.high_watermark
            };
            if found.to_string() != command.word(2) {
                return Err(Failed(format!("the {} is {found}", what.replace('-', " "))));
            }
        }
    }

    Ok(String::new())
}
