//! AlterReplicaLogDirs (KIP-113): starts to move replicas to other log directories of this node. It
//! does not wait for the moves; DescribeLogDirs shows their progress. A replica that this node does
//! not have yet is refused, but will be created in the requested directory.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_rpc::{Reply, ReplyFuture, Request};
use milena_security::acl::{Access, Operation};
use milena_types::{
    DirectoryId, ErrorCode, PartitionIndex, TopicIdPartition, TopicName, TopicPartition,
};
use milena_wire::Str;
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

    // A topic is answered once, even if its partitions go to several directories.
    let mut codes: BTreeMap<&Str, BTreeMap<i32, ErrorCode>> = BTreeMap::new();
    for dir in &body.dirs {
        let to = allowed.and_then(|()| directory(broker, &dir.path));
        for topic in &dir.topics {
            let of_topic = codes.entry(&topic.name).or_default();
            for index in &topic.partitions {
                if of_topic.contains_key(index) {
                    continue;
                }

                let moved = match to {
                    Ok(to) => start_move(broker, &snapshot, &topic.name, *index, to).await,
                    Err(code) => Err(code),
                };
                of_topic.insert(*index, moved.err().unwrap_or(ErrorCode::None));
            }
        }
    }

    if allowed.is_ok() {
        broker.moves.store().await;
    }

    let mut results = Vec::new();
    for (topic, of_topic) in codes {
        let partitions =
            of_topic.into_iter().map(
                |(partition_index, code)| AlterReplicaLogDirPartitionResult {
                    partition_index,
                    error_code: code.code(),
                    ..Default::default()
                },
            );
        results.push(AlterReplicaLogDirTopicResult {
            topic_name: topic.detached(),
            partitions: partitions.collect(),
            ..Default::default()
        });
    }

    let response = AlterReplicaLogDirsResponse {
        results,
        ..Default::default()
    };
    Reply::of(&request, &response).ready()
}

/// The directory that DescribeLogDirs or `log.dirs` calls `path`, if it works.
fn directory(broker: &Broker, path: &str) -> Result<DirectoryId, ErrorCode> {
    let storage = &broker.runtime.storage;
    let path = storage.absolute_path(path);
    let is_path = |other: &str| {
        storage.absolute_path(other).trim_end_matches('/') == path.trim_end_matches('/')
    };

    let directories = &broker.directories;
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
    let partition = PartitionIndex(index);
    let found = own_replica(snapshot, topic, partition);

    // Tools cancel a move by naming the replica's present directory, which may be cordoned.
    let hosted = found.ok().and_then(|id| snapshot.hosted.get(&id));
    let is_there = matches!(hosted, Some(Hosted::Online(replica)) if replica.directory_id() == to);
    if !is_there && broker.directories.cordoned_ids().contains(&to) {
        return Err(ErrorCode::InvalidReplicaAssignment);
    }

    if let Ok(topic) = TopicName::new(topic) {
        let name = TopicPartition { topic, partition };
        if found.is_err() {
            broker.directories.prefer(name, to);
        } else {
            // An earlier request may have come just too late for the creation of the log.
            broker.directories.take_preferred(&name);
        }
    }

    let id = found?;
    match hosted {
        Some(Hosted::Online(partition)) if partition.directory().has_failed() => {
            Err(ErrorCode::KafkaStorageError)
        }
        Some(Hosted::Online(partition)) if partition.directory_id() == to => {
            broker.moves.cancel(id).await;
            Ok(())
        }
        // The move of a log that is not open yet waits for it.
        Some(Hosted::Online(_)) | None => {
            broker.moves.add(id, to).await;
            Ok(())
        }
        Some(Hosted::Offline { .. }) => Err(ErrorCode::KafkaStorageError),
    }
}

/// The id of a partition whose log this node has, or is about to open.
fn own_replica(
    snapshot: &Snapshot,
    topic: &str,
    partition: PartitionIndex,
) -> Result<TopicIdPartition, ErrorCode> {
    let topic = snapshot.topic_named(topic)?;
    if topic.partition(partition).is_none() {
        return Err(ErrorCode::UnknownTopicOrPartition);
    }

    let id = TopicIdPartition {
        topic_id: topic.id,
        partition,
    };
    if snapshot.hosted.contains_key(&id) || snapshot.opening.contains_key(&id) {
        Ok(id)
    } else {
        Err(ErrorCode::ReplicaNotAvailable)
    }
}
