//! DescribeLogDirs: the contents and the free space of the log directories of this node (KIP-113,
//! KIP-827).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use milena_rpc::{Reply, ReplyFuture, Request};
use milena_runtime::Space;
use milena_security::acl::{Access, Operation};
use milena_types::{ErrorCode, PartitionIndex, TopicIdPartition, TopicName};
use milena_wire::Str;
use milena_wire::messages::describe_log_dirs_request::{
    DescribableLogDirTopic, DescribeLogDirsRequest,
};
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
    let asked: DescribeLogDirsRequest = match request.decode() {
        Ok(asked) => asked,
        Err(error) => return undecodable(&error),
    };

    if let Err(code) = access.check_cluster(Operation::Describe) {
        return Reply::of(
            &request,
            &DescribeLogDirsResponse {
                error_code: code.code(),
                ..Default::default()
            },
        )
        .ready();
    }

    let asked = Asked::of(&asked);
    let snapshot = broker.snapshot().await;

    let mut results: Vec<DescribeLogDirsResult> = broker
        .directories
        .offline_at_start()
        .iter()
        .map(|path| DescribeLogDirsResult {
            error_code: ErrorCode::KafkaStorageError.code(),
            log_dir: Str::copy_from(path),
            ..Default::default()
        })
        .collect();

    let copies = broker.moves.under_way().await;
    let cordoned = broker.directories.cordoned_ids();

    for directory in broker
        .directories
        .all()
        .iter()
        .filter(|directory| directory.role().partitions)
    {
        let is_cordoned = cordoned.contains(&directory.id());
        let described = describe(&snapshot, directory, &copies, &asked).await;
        results.push(DescribeLogDirsResult {
            is_cordoned,
            ..described
        });
    }

    Reply::of(
        &request,
        &DescribeLogDirsResponse {
            results,
            ..Default::default()
        },
    )
    .ready()
}

async fn describe(
    snapshot: &Snapshot,
    directory: &LogDirectory,
    copies: &BTreeMap<TopicIdPartition, Move>,
    asked: &Asked<'_>,
) -> DescribeLogDirsResult {
    let log_dir = Str::copy_from(directory.disk().path());
    if directory.has_failed() {
        let error_code = ErrorCode::KafkaStorageError.code();
        return DescribeLogDirsResult {
            error_code,
            log_dir,
            ..Default::default()
        };
    }

    let mut topics: BTreeMap<&TopicName, Vec<DescribeLogDirsPartition>> = BTreeMap::new();
    for hosted in snapshot.hosted.values() {
        let Hosted::Online(partition) = hosted else {
            continue;
        };

        let name = &partition.name;
        if !asked.names(&name.topic, name.partition) {
            continue;
        }

        let is_here = partition.directory().id() == directory.id();
        let copy = copies
            .get(&partition.id)
            .filter(|copy| copy.to == directory.id() && !is_here);
        let size = match copy {
            Some(copy) => Some(size_of_copy(partition, copy).await),
            None if is_here => size(partition).await,
            None => None,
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
    let bytes = |of: fn(Space) -> u64| {
        space.map_or(-1, |space| i64::try_from(of(space)).unwrap_or(i64::MAX))
    };
    DescribeLogDirsResult {
        log_dir,
        topics: topics.collect(),
        total_bytes: bytes(|space| space.total),
        usable_bytes: bytes(|space| space.free),
        ..Default::default()
    }
}

/// The partitions in a request, each once.
struct Asked<'a>(Option<BTreeSet<(&'a str, i32)>>);

impl<'a> Asked<'a> {
    fn of(request: &'a DescribeLogDirsRequest) -> Self {
        let named = |topics: &'a Vec<DescribableLogDirTopic>| {
            let of_one = |topic: &'a DescribableLogDirTopic| {
                topic
                    .partitions
                    .iter()
                    .map(|partition| (&*topic.topic, *partition))
            };
            topics.iter().flat_map(of_one).collect()
        };
        Asked(request.topics.as_ref().map(named))
    }

    /// Whether the request includes a partition. Without topics it includes all.
    fn names(&self, topic: &TopicName, partition: PartitionIndex) -> bool {
        self.0
            .as_ref()
            .is_none_or(|named| named.contains(&(topic.as_str(), partition.get())))
    }
}

/// The size of the copy of a partition that is moving here, and how far it is behind.
async fn size_of_copy(partition: &Partition, copy: &Move) -> DescribeLogDirsPartition {
    let log_end = partition
        .state
        .with(|state| state.view().log_end_offset.offset())
        .await;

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
