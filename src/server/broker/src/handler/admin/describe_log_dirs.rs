//! DescribeLogDirs: the contents and the free space of the log directories of this node (KIP-113,
//! KIP-827).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_rpc::{Reply, ReplyFuture, Request};
use milena_runtime::Space;
use milena_security::acl::{Access, Operation};
use milena_types::{ErrorCode, PartitionIndex, TopicIdPartition, TopicName};
use milena_wire::Str;
use milena_wire::messages::describe_log_dirs_request::DescribeLogDirsRequest;
use milena_wire::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResponse, DescribeLogDirsResult, DescribeLogDirsTopic,
};

use crate::broker::Broker;
use crate::handler::undecodable;
use crate::log_directories::log_directory::LogDirectory;
use crate::partition::Partition;
use crate::placement::replica_moves::Move;
use crate::snapshot::{Hosted, Snapshot};

/// Answers.
pub async fn handle(broker: &Arc<Broker>, access: &Access, request: Request) -> ReplyFuture {
    let body: DescribeLogDirsRequest = match request.decode() {
        Ok(body) => body,
        Err(error) => return undecodable(&error),
    };

    if let Err(code) = access.check_cluster(Operation::Describe) {
        let response = DescribeLogDirsResponse {
            error_code: code.code(),
            ..Default::default()
        };
        return Reply::of(&request, &response).ready();
    }

    let selection = Selection::of(&body);
    let snapshot = broker.snapshot().await;
    let absolute = |path: &str| Str::from(broker.runtime.storage.absolute_path(path));

    let mut results = Vec::new();
    for path in broker.directories.offline_at_start() {
        results.push(DescribeLogDirsResult {
            error_code: ErrorCode::KafkaStorageError.code(),
            log_dir: absolute(path),
            ..Default::default()
        });
    }

    let copies = broker.moves.under_way().await;
    let cordoned = broker.directories.cordoned_ids();
    for directory in broker.directories.all() {
        if !directory.role().partitions {
            continue;
        }

        let is_cordoned =
            snapshot.image.supports_cordoned_dirs() && cordoned.contains(&directory.id());
        let described = describe(&snapshot, directory, &copies, &selection).await;
        results.push(DescribeLogDirsResult {
            log_dir: absolute(directory.disk().path()),
            is_cordoned,
            ..described
        });
    }

    let response = DescribeLogDirsResponse {
        results,
        ..Default::default()
    };
    Reply::of(&request, &response).ready()
}

async fn describe(
    snapshot: &Snapshot,
    directory: &LogDirectory,
    copies: &BTreeMap<TopicIdPartition, Move>,
    selection: &Selection<'_>,
) -> DescribeLogDirsResult {
    if directory.has_failed() {
        return DescribeLogDirsResult {
            error_code: ErrorCode::KafkaStorageError.code(),
            ..Default::default()
        };
    }

    let mut topics: BTreeMap<&TopicName, Vec<DescribeLogDirsPartition>> = BTreeMap::new();
    for hosted in snapshot.hosted.values() {
        let Hosted::Online(partition) = hosted else {
            continue;
        };

        let name = &partition.name;
        if !selection.includes(&name.topic, name.partition) {
            continue;
        }

        let is_here = partition.directory().id() == directory.id();
        let size = match copies.get(&partition.id) {
            _ if is_here => size(partition).await,
            Some(copy) if copy.to == directory.id() => Some(size_of_copy(partition, copy).await),
            _ => None,
        };
        if let Some(size) = size {
            topics.entry(&name.topic).or_default().push(size);
        }
    }

    let topics = topics
        .into_iter()
        .map(|(name, partitions)| DescribeLogDirsTopic {
            name: Str::from(name),
            partitions,
            ..Default::default()
        });

    let space = directory.disk().space().await.ok();
    let bytes = |field: fn(Space) -> u64| match space {
        None | Some(Space::UNKNOWN) => -1,
        Some(space) => i64::try_from(field(space)).unwrap_or(i64::MAX),
    };

    DescribeLogDirsResult {
        topics: topics.collect(),
        total_bytes: bytes(|space| space.total),
        usable_bytes: bytes(|space| space.free),
        ..Default::default()
    }
}

/// The partitions in a request, each once.
struct Selection<'a>(Option<BTreeSet<(&'a str, i32)>>);

impl<'a> Selection<'a> {
    fn of(request: &'a DescribeLogDirsRequest) -> Self {
        let Some(topics) = &request.topics else {
            return Selection(None);
        };

        let mut named = BTreeSet::new();
        for topic in topics {
            for partition in &topic.partitions {
                named.insert((&*topic.topic, *partition));
            }
        }
        Selection(Some(named))
    }

    /// Whether the request includes a partition. Without topics it includes all.
    fn includes(&self, topic: &TopicName, partition: PartitionIndex) -> bool {
        self.0
            .as_ref()
            .is_none_or(|named| named.contains(&(topic.as_str(), partition.get())))
    }
}

/// The size of the copy of a partition that is moving here, and how far it is behind.
async fn size_of_copy(partition: &Partition, copy: &Move) -> DescribeLogDirsPartition {
    let log_end = partition.view().await.log_end_offset.offset();

    DescribeLogDirsPartition {
        partition_index: partition.name.partition.get(),
        partition_size: i64::try_from(copy.bytes).unwrap_or(i64::MAX),
        offset_lag: log_end.since(copy.log_end).max(0),
        is_future_key: true,
        ..Default::default()
    }
}

/// The size of a partition, and how far its log is behind its high watermark.
async fn size(partition: &Partition) -> Option<DescribeLogDirsPartition> {
    let committed = partition.committed_here().await.ok()?;
    let behind = committed
        .high_watermark
        .offset()
        .since(committed.view.log_end_offset.offset());

    Some(DescribeLogDirsPartition {
        partition_index: partition.name.partition.get(),
        partition_size: i64::try_from(committed.view.bytes()).unwrap_or(i64::MAX),
        offset_lag: behind.max(0),
        ..Default::default()
    })
}
