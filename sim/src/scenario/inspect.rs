//! Commands that show files, partitions and the quorum, and check expectations.

use std::collections::BTreeMap;

use milena_batch::BatchHeader;
use milena_types::TopicPartition;

use super::checks::{self, Check};
use super::cluster::{Failed, Output, ScenarioCluster, Server, partition};
use super::records::short;
use super::stored::{StoredBatch, batches, disk_of};
use super::words::Command;
use super::{groups, trail, transactions};

pub(super) async fn show(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    match command.word(0) {
        "group" => groups::show(cluster, command).await,
        "transaction" => transactions::show(cluster, command).await,
        "quorum" => Ok(quorum(cluster)),
        "metadata" => {
            let describe = Command {
                words: Vec::new(),
                ..command.clone()
            };
            super::clients::describe(cluster, &describe).await
        }
        "trail" => trail::trail(cluster, command.word(1)),
        what => {
            let tp = partition(command.word(1)).expect("checked when it was read");
            let server = node_of(cluster, command, &tp).await?;
            match what {
                "log" => Ok(log(server, &tp)),
                "files" => Ok(files(server, &tp)),
                "high-watermark" => Ok(high_watermark(server, &tp).await),
                "producers" => Ok(producers(server, &tp)),
                _ => Ok(replicas(cluster, &tp).await),
            }
        }
    }
}

/// The node that `on=` names; else the leader of `tp`, or the first node if there is none.
async fn node_of<'c>(
    cluster: &'c ScenarioCluster,
    command: &Command,
    tp: &TopicPartition,
) -> Result<&'c Server, Failed> {
    if let Some(name) = command.keys.get("on") {
        return cluster.server(name);
    }
    if cluster.servers.len() > 1
        && let Some(leader) = cluster.leader(tp).await
    {
        return Ok(leader);
    }
    cluster.first()
}

/// What each node knows of the leader of the metadata log.
fn quorum(cluster: &ScenarioCluster) -> String {
    let mut lines = Vec::new();
    for (name, server) in &cluster.servers {
        let metalog = server.member.metalog();
        let Some(metalog) = metalog.filter(|_| server.serves()) else {
            lines.push(format!("{name} does not serve"));
            continue;
        };

        let leadership = metalog.leadership();
        let epoch = leadership.epoch;
        lines.push(match leadership.leader {
            _ if leadership.is_self => format!("{name} leads in epoch {epoch}"),
            Some(leader) => format!("{name} follows node {leader} in epoch {epoch}"),
            None => format!("{name} knows no leader in epoch {epoch}"),
        });
    }
    lines.join("\n")
}

/// The role and the records of each node that has a log of `tp`.
async fn replicas(cluster: &ScenarioCluster, tp: &TopicPartition) -> String {
    let mut lines = Vec::new();
    for (name, server) in &cluster.servers {
        if disk_of(&server.member, tp).is_none() {
            continue;
        }

        let role = match server.partition_state(tp).await {
            Ok(state) => format!(
                "leads in epoch {}, high watermark {}",
                state.leader_epoch, state.high_watermark
            ),
            Err(_) if server.serves() => "follows".to_owned(),
            Err(_) => "is down".to_owned(),
        };
        let values: Vec<String> = records(server, tp)
            .iter()
            .map(|value| short(value))
            .collect();
        lines.push(format!(
            "{name} {role}: {}",
            joined(&values, " | ", "empty")
        ));
    }
    joined(&lines, "\n", "none")
}

/// `parts` with `separator` between them, or `nothing` if there are none.
fn joined(parts: &[String], separator: &str, nothing: &str) -> String {
    if parts.is_empty() {
        return nothing.to_owned();
    }
    parts.join(separator)
}

/// The values in the log of `server`, with its markers.
fn records(server: &Server, tp: &TopicPartition) -> Vec<String> {
    let batches = batches(&server.member, tp).into_iter();
    batches.flat_map(|batch| batch.values).collect()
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
        id if header.attributes.is_control() => {
            format!(", producer {id} epoch {}", header.producer_epoch)
        }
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

fn log(server: &Server, tp: &TopicPartition) -> String {
    let lines: Vec<String> = batches(&server.member, tp).iter().map(batch_line).collect();
    joined(&lines, "\n", "empty")
}

fn files(server: &Server, tp: &TopicPartition) -> String {
    let Some(disk) = disk_of(&server.member, tp) else {
        return kept_aside(server, tp);
    };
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
    lines.join("\n")
}

/// What a node that has no log of `tp` keeps in stray folders with its name.
fn kept_aside(server: &Server, tp: &TopicPartition) -> String {
    let prefix = format!("{tp}.");
    let paths = server.member.disks().flat_map(|disk| disk.files());
    let kept = paths.filter(|path| path.starts_with(&prefix) && path.contains("-stray/"));
    match kept.count() {
        0 => String::new(),
        count => format!("files in a stray folder: {count}"),
    }
}

async fn high_watermark(server: &Server, tp: &TopicPartition) -> String {
    let state = match server.partition_state(tp).await {
        Ok(state) => state,
        Err(why) => return why,
    };

    let batches = batches(&server.member, tp);
    let last_durable = batches.iter().take_while(|batch| batch.durable).last();
    let durable = last_durable.map_or(state.log_start, |last| last.header.next_offset());
    format!(
        "log start {}, high watermark {}, durable below {durable}, log end {}, epoch {}",
        state.log_start, state.high_watermark, state.log_end, state.leader_epoch
    )
}

fn producers(server: &Server, tp: &TopicPartition) -> String {
    // The first and the last batch of each producer id and epoch.
    let batches = batches(&server.member, tp);
    let mut known = BTreeMap::new();
    for StoredBatch { header, .. } in &batches {
        if header.producer_id.get() >= 0 && !header.attributes.is_control() {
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

    joined(&lines, "\n", "none")
}

pub(super) async fn expect(cluster: &mut ScenarioCluster, command: &Command) -> Output {
    if let Some(check) = Check::of(command) {
        checks::expect(cluster, check, command).await?;
        return Ok(String::new());
    }

    let name = command.word(1);
    match command.word(0) {
        "serves" | "down" => {
            let serves = cluster.server(name)?.serves();
            if serves != (command.word(0) == "serves") {
                let state = if serves { "serves" } else { "does not serve" };
                return Err(Failed(format!("{name} {state}")));
            }
        }
        "leader" => {
            let tp = partition(name).expect("checked when it was read");
            let leader = cluster.leader(&tp).await;
            let found = leader.map_or("nobody".to_owned(), |server| server.member.node.name());
            if found != command.word(2) {
                return Err(Failed(format!("{found} leads")));
            }
        }
        "records" => {
            let tp = partition(name).expect("checked when it was read");
            let found = records(node_of(cluster, command, &tp).await?, &tp);
            if found != command.words[2..] {
                return Err(Failed(format!("its log has {}", found.join(" | "))));
            }
        }
        what => {
            let tp = partition(name).expect("checked when it was read");
            let server = node_of(cluster, command, &tp).await?;
            let state = server.partition_state(&tp).await.map_err(Failed)?;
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
