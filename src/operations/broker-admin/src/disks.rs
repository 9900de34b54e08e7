//! Moves replicas between the log directories of one broker (KIP-113).

use std::collections::BTreeSet;

use milena_client::{Client, LogDir};
use milena_types::{NodeId, TopicPartition};
use milena_wire::messages::alter_replica_log_dirs_request::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest,
};
use milena_wire::messages::alter_replica_log_dirs_response::AlterReplicaLogDirsResponse;
use milena_wire::messages::describe_log_dirs_request::DescribeLogDirsRequest;
use milena_wire::messages::describe_log_dirs_response::DescribeLogDirsResult;
use milena_wire::{Request, Str};

use crate::error::Error;
use crate::moves::POLL_INTERVAL;
use crate::operator::Operator;
use crate::request::check;

/// How often in a row the broker may show no copy before the moves count as cancelled.
const IDLE_LOOKS_MAX: u32 = 20;

/// The log directories of `broker`, with all replicas.
pub async fn list(client: &Client, broker: NodeId) -> Result<Vec<LogDir>, Error> {
    let listed = client.log_dirs(broker, None).await;
    listed.map_err(|error| Error::at_broker(broker, error))
}

/// The directory at `path` among those of a broker.
pub fn find<'a>(directories: &'a [LogDir], path: &str) -> Result<&'a LogDir, Error> {
    let wanted = path.trim_end_matches('/');
    let found = directories
        .iter()
        .find(|directory| directory.path.trim_end_matches('/') == wanted);
    found.ok_or_else(|| {
        let paths = Vec::from_iter(directories.iter().map(|directory| directory.path.as_str()));
        Error::Refused(format!(
            "the broker has no log directory {path}, only {}",
            paths.join(", ")
        ))
    })
}

/// Checks that `target` can take replicas of so many `bytes`.
pub fn check_target(target: &LogDir, bytes: u64) -> Result<(), Error> {
    let path = &target.path;
    if !target.is_online {
        return Err(Error::Refused(format!("{path} is offline")));
    }
    if target.is_cordoned {
        return Err(Error::Refused(format!("{path} is in cordoned.log.dirs")));
    }
    match target.usable_bytes {
        Some(free) if free < bytes => Err(Error::Refused(format!(
            "the replicas have {bytes} bytes, and {path} has {free} free"
        ))),
        _ => Ok(()),
    }
}

/// Like [`begin`], with the broker's answer for each partition.
pub async fn submit(
    client: &Client,
    broker: NodeId,
    partitions: &[&TopicPartition],
    path: &str,
) -> Result<AlterReplicaLogDirsResponse, Error> {
    let mut topics = Vec::new();
    for of_topic in partitions.chunk_by(|left, right| left.topic == right.topic) {
        topics.push(AlterReplicaLogDirTopic {
            name: Str::from(&of_topic[0].topic),
            partitions: of_topic.iter().map(|moved| moved.partition.get()).collect(),
            ..Default::default()
        });
    }
    let directory = AlterReplicaLogDir {
        path: Str::copy_from(path),
        topics,
        ..Default::default()
    };
    let request = AlterReplicaLogDirsRequest {
        dirs: vec![directory],
        ..Default::default()
    };
    ask(client, broker, &request).await
}

/// Starts the moves of `partitions` to `path`. For a replica that is there, this cancels its move.
pub async fn begin(
    client: &Client,
    broker: NodeId,
    partitions: &BTreeSet<TopicPartition>,
    path: &str,
) -> Result<(), Error> {
    let response = submit(client, broker, &Vec::from_iter(partitions), path).await?;

    let mut refused = Vec::new();
    for topic in &response.results {
        for result in &topic.partitions {
            if let Err(problem) = check(result.error_code, None) {
                refused.push(format!(
                    "{}-{}: {problem}",
                    topic.topic_name, result.partition_index
                ));
            }
        }
    }
    match refused.first() {
        Some(first) => Err(Error::Refused(format!(
            "{} of {} moves were refused, such as {first}",
            refused.len(),
            partitions.len()
        ))),
        None => Ok(()),
    }
}

/// Waits until `broker` serves all `partitions` from `path`.
pub async fn until_arrived(
    client: &Client,
    operator: &dyn Operator,
    broker: NodeId,
    partitions: &BTreeSet<TopicPartition>,
    path: &str,
) -> Result<(), Error> {
    let mut last_arrived = None;
    let mut idle_looks = 0;
    loop {
        let directories = list(client, broker).await?;
        let there = &find(&directories, path)?.replicas;
        let missing = Vec::from_iter(
            partitions
                .iter()
                .filter(|partition| !there.contains_key(partition)),
        );

        let arrived = partitions.len() - missing.len();
        let has_progress = last_arrived.replace(arrived) != Some(arrived);
        if has_progress {
            operator.say(&format!("{arrived} of {} have arrived", partitions.len()));
        }
        let Some(first) = missing.first() else {
            return Ok(());
        };

        if has_progress || is_copying(client, broker).await? {
            idle_looks = 0;
        } else {
            idle_looks += 1;
        }
        if idle_looks > IDLE_LOOKS_MAX {
            return Err(Error::Overtaken(format!(
                "the move of {first} was cancelled: see the log of broker {broker}"
            )));
        }
        client.runtime().sleep(POLL_INTERVAL).await;
    }
}

/// Like [`list`], with the copies that are on their way, and with their lag.
pub async fn describe(
    client: &Client,
    broker: NodeId,
) -> Result<Vec<DescribeLogDirsResult>, Error> {
    let request = DescribeLogDirsRequest {
        topics: None,
        ..Default::default()
    };
    let response = ask(client, broker, &request).await?;
    check(response.error_code, None)?;
    Ok(response.results)
}

/// Whether `broker` copies any replica between its directories. Others may wait for that one.
async fn is_copying(client: &Client, broker: NodeId) -> Result<bool, Error> {
    let directories = describe(client, broker).await?;
    let topics = directories.iter().flat_map(|directory| &directory.topics);
    let mut replicas = topics.flat_map(|topic| &topic.partitions);
    Ok(replicas.any(|replica| replica.is_future_key))
}

async fn ask<R: Request>(
    client: &Client,
    broker: NodeId,
    request: &R,
) -> Result<R::Response, Error> {
    let connection = client.connection(broker).await?;
    connection.call(request).await.map_err(Error::from)
}
