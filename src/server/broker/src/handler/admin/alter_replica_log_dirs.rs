//! AlterReplicaLogDirs (KIP-113): starts to move replicas to other log directories of this node. It
//! does not wait for the moves; DescribeLogDirs shows their progress.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation};
use milena_types::{DirectoryId, ErrorCode, PartitionIndex, TopicIdPartition};
use milena_wire::messages::alter_replica_log_dirs_request::AlterReplicaLogDirsRequest;
use milena_wire::messages::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult, AlterReplicaLogDirsResponse,
};

use crate::broker::Broker;
use crate::handler::undecodable;
use crate::snapshot::{Hosted, Snapshot};

/// Answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: AlterReplicaLogDirsRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };
    let snapshot = broker.snapshot().await;
    let allowed = access.check_cluster(Operation::Alter);

    let mut results = Vec::new();
    let mut seen = BTreeSet::new();
    for dir in &body.dirs {
        let to = allowed.and_then(|()| directory(broker, &dir.path));
        for topic in &dir.topics {
            let mut partitions = Vec::new();
            for index in &topic.partitions {
                // once each, so that a small request cannot cause a large response
                if !seen.insert((topic.name.as_bytes(), *index)) {
                    continue;
                }

                let moved = match to {
                    Ok(to) => start_move(broker, &snapshot, &topic.name, *index, to).await,
                    Err(code) => Err(code),
                };
                let error_code = moved.err().unwrap_or(ErrorCode::None).code();
                partitions.push(AlterReplicaLogDirPartitionResult {
                    partition_index: *index,
                    error_code,
                    ..Default::default()
                });
            }

            results.push(AlterReplicaLogDirTopicResult {
                topic_name: topic.name.detached(),
                partitions,
                ..Default::default()
            });
        }
    }

    if allowed.is_ok() {
        broker.moves.store().await;
    }

    let response = AlterReplicaLogDirsResponse {
        results,
        ..Default::default()
    };
    Reply::of(&request, &response).ready()
}

/// The directory that DescribeLogDirs calls `path`.
fn directory(broker: &Broker, path: &str) -> Result<DirectoryId, ErrorCode> {
    let directories = &broker.directories;
    let is_path = |other: &str| other.trim_end_matches('/') == path.trim_end_matches('/');
    let offline = directories.offline_at_start();
    if offline.iter().any(|other| is_path(other)) {
        return Err(ErrorCode::KafkaStorageError);
    }

    let found = directories
        .all()
        .iter()
        .find(|directory| directory.role().partitions && is_path(directory.disk().path()))
        .ok_or(ErrorCode::LogDirNotFound)?;
    if found.has_failed() {
        Err(ErrorCode::KafkaStorageError)
    } else {
        Ok(found.id())
    }
}

async fn start_move(
    broker: &Broker,
    snapshot: &Snapshot,
    topic: &str,
    index: i32,
    to: DirectoryId,
) -> Result<(), ErrorCode> {
    let topic = snapshot.topic_named(topic)?;
    let partition = PartitionIndex(index);
    if topic.partition(partition).is_none() {
        return Err(ErrorCode::UnknownTopicOrPartition);
    }

    let id = TopicIdPartition {
        topic_id: topic.id,
        partition,
    };

    match snapshot.hosted.get(&id) {
        Some(Hosted::Online(partition)) if partition.directory().has_failed() => {
            Err(ErrorCode::KafkaStorageError)
        }
        Some(Hosted::Online(partition)) if partition.directory_id() == to => {
            broker.moves.cancel(id).await;
            Ok(())
        }
        Some(Hosted::Online(_)) => {
            broker.moves.add(id, to).await;
            Ok(())
        }
        Some(Hosted::Offline { .. }) => Err(ErrorCode::KafkaStorageError),
        None => Err(ErrorCode::ReplicaNotAvailable),
    }
}
