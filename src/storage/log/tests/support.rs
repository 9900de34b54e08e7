//! What the log tests share: small logs, commits, and sample batches.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_batch::{Batch, BatchBuilder, Compression, EndMarker};
use milena_log::{Committer, Log, LogConfig, LogError, RecoveryPoints, RecoveryReport};
use milena_runtime::{Disk, Lane, OffLane, Runtime};
use milena_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp, Uuid};
use milena_world::{CrashDisk, block_on};

/// Small limits, so that a few batches reach all of them.
pub const SMALL: LogConfig = LogConfig {
    segment_bytes: 2000,
    index_interval_bytes: 200,
    segment_index_bytes: 1200,
    segment_ms: 1_000_000,
    producer_id_expiration_ms: 1_000_000,
    ..LogConfig::DEFAULT
};

/// The log directory of most tests.
pub const DIR: &str = "orders-0";

/// The runtime of a process that never crashes.
pub fn runtime() -> Runtime {
    CrashDisk::new(0).runtime()
}

/// Decompresses in the tests.
pub fn off_lane() -> OffLane {
    OffLane::new(&runtime())
}

/// Syncs everything that `log` has written.
pub fn commit(log: &mut Log, disk: &Arc<dyn Disk>) {
    let Some(unsynced) = log.take_unsynced() else {
        return;
    };
    let committer = Committer::start(&runtime(), Lane::Data, disk.clone());
    block_on(committer.commit(unsynced)).unwrap();
}

/// A committer that works only within [`settle`] and [`begin_sync`].
pub fn paused_committer(disk: &CrashDisk) -> Committer {
    let committer = Committer::start(&disk.runtime(), Lane::Data, disk.mount());
    disk.node.pause();
    committer
}

/// Lets the paused committer do all its work.
pub fn settle(disk: &CrashDisk) {
    disk.node.resume();
    block_on(disk.world.sleep(Duration::from_secs(1)));
    disk.node.pause();
}

/// Lets the paused committer begin a sync, but not end it.
pub fn begin_sync(disk: &CrashDisk) {
    disk.control.stall();
    settle(disk);
    disk.control.unstall();
}

/// The recovery points of `disk`, as read by a new process.
pub fn points(disk: &Arc<dyn Disk>) -> Result<RecoveryPoints, LogError> {
    block_on(RecoveryPoints::load(&runtime(), disk))
}

/// Creates a log with its own recovery points.
pub fn create(disk: &Arc<dyn Disk>, dir: &str) -> Result<Log, LogError> {
    block_on(Log::create_with(
        disk,
        &points(disk)?,
        dir,
        Uuid::ONE,
        SMALL,
    ))
}

/// Opens a log with its own recovery points.
pub fn open(disk: &Arc<dyn Disk>, dir: &str) -> Result<(Log, RecoveryReport), LogError> {
    block_on(Log::open_with(
        disk,
        &points(disk)?,
        dir,
        SMALL,
        Timestamp(0),
    ))
}

/// A batch of `count` records of about `size` bytes. `tag` makes it unique, and the timestamps
/// start at `at`.
pub fn batch(tag: u32, count: usize, size: usize, at: i64) -> Batch {
    Batch::parse(builder(tag, count, size, at, None).build(Offset::ZERO)).unwrap()
}

/// Like `batch`, from an idempotent producer.
pub fn produced(tag: u32, count: usize, at: i64, id: i64, epoch: i16, sequence: i32) -> Batch {
    let producer = (ProducerId(id), ProducerEpoch(epoch), Sequence(sequence));
    Batch::parse(builder(tag, count, 20, at, Some(producer)).build(Offset::ZERO)).unwrap()
}

/// A transaction of one record: its batch and its marker.
pub fn transaction(id: i64, sequence: i32, committed: bool) -> [Batch; 2] {
    let producer = |sequence| Some((ProducerId(id), ProducerEpoch(0), sequence));
    let data = builder(0, 1, 20, 1000, producer(Sequence(sequence)));

    let marker = EndMarker {
        committed,
        coordinator_epoch: 0,
    };
    let mut end = builder(0, 0, 0, 1000, producer(Sequence::NONE));
    end.append_control(Timestamp(1000), marker.kind(), &marker.value());

    [data, end].map(|batch| Batch::parse(batch.transactional(true).build(Offset::ZERO)).unwrap())
}

/// A complete batch as another leader has appended it.
pub fn raw(tag: u32, count: usize, base: i64, epoch: i32) -> Bytes {
    builder(tag, count, 20, 1000, None)
        .leader_epoch(LeaderEpoch(epoch))
        .build(Offset(base))
}

fn builder(
    tag: u32,
    count: usize,
    size: usize,
    at: i64,
    producer: Option<(ProducerId, ProducerEpoch, Sequence)>,
) -> BatchBuilder {
    let mut builder = BatchBuilder::new(Compression::None);
    if let Some((id, epoch, sequence)) = producer {
        builder = builder.producer(id, epoch, sequence);
    }

    for n in 0..count {
        let mut value = tag.to_be_bytes().to_vec();
        value.resize(size.max(4), n as u8);
        builder.append(Timestamp(at + n as i64), None, Some(&value), &[]);
    }
    builder
}
