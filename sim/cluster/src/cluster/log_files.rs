//! Reads the files of a partition's log on a node's disks: its batches, leader epochs, start and
//! end.

use std::collections::BTreeSet;

use bytes::Bytes;
use milena_batch::{Batch, Codecs, Limits};
use milena_log::epochs::{EpochStart, LeaderEpochs};
use milena_log::names::{LEADER_EPOCH_CHECKPOINT, LOG_STARTS, SegmentFile, base_of};
use milena_types::{ErrorCode, LeaderEpoch, Offset};
use milena_world::{DiskControl, digest};

use super::Cluster;
use super::journal::{add_left_behind, with_tail};
use super::recovery_points::durable_offsets;
use crate::observation::{EpochsKnown, LogBatch, Observation, Payload};
use crate::plan::PlanPartition;

/// Reports the leader epochs that a node has left in its files after a clean stop.
pub(crate) fn report_stopped_epochs(cluster: &Cluster, served: &[PlanPartition]) {
    for tp in served.iter().copied() {
        let disk = cluster.disk_of(tp);
        let (batches, end) = epochs_of(&whole_log(cluster, tp));

        if let Some(entries) = checkpoint(&disk, tp) {
            let known = EpochsKnown::CheckpointStopped(entries);
            cluster.observe(&Observation::Epochs {
                tp,
                known,
                batches,
                end,
            });
        }
    }
}

/// Whether all replicas of `tp` end at the same offset. A log that retention emptied still has the
/// name of its last segment.
pub fn have_equal_ends(cluster: &Cluster, tp: PlanPartition) -> bool {
    let mut ends = BTreeSet::new();
    for member in cluster.members().filter(|member| member.hosts(tp)) {
        let disk = member.disk_of(tp);
        let files = disk.files();
        let last_base = log_files(&files, tp)
            .last()
            .and_then(|path| segment_base(path));
        ends.insert(log_end(&disk, tp).max(last_base.unwrap_or(Offset::ZERO)));
    }
    ends.len() <= 1
}

/// The end of the log of `tp` on `disk`.
pub(crate) fn log_end(disk: &DiskControl, tp: PlanPartition) -> Offset {
    epochs_of(&batches(disk, &[], &disk.files(), tp, false)).1
}

/// Where the log of `tp` on `disk` begins: at its first segment, or at its log start.
pub fn begins(disk: &DiskControl, tp: PlanPartition) -> Option<Offset> {
    let files = disk.files();
    let first = log_files(&files, tp).next()?;
    let start = durable_offsets(disk, LOG_STARTS)
        .get(&tp.to_string())
        .copied();
    segment_base(first).max(start)
}

/// The base offset of the log file at `path`.
fn segment_base(path: &str) -> Option<Offset> {
    let name = path.rsplit('/').next()?;
    base_of(name, SegmentFile::Log)
}

/// The base offset and a digest of each batch of `tp` on `disk`.
pub fn digests(disk: &DiskControl, tp: PlanPartition) -> Vec<(Offset, u64)> {
    let mut found = Vec::new();
    for path in log_files(&disk.files(), tp) {
        let mut bytes = Bytes::from(with_tail(disk, path).unwrap_or_default());
        while let Ok(Some(batch)) = Batch::split_first(&mut bytes) {
            found.push((batch.header.base_offset, digest(&batch.bytes)));
        }
    }
    found
}

/// The log files of `tp` among `files`, in order.
fn log_files(files: &[String], tp: PlanPartition) -> impl Iterator<Item = &String> {
    let prefix = format!("{tp}/");
    files.iter().filter(move |path| {
        path.strip_prefix(&prefix)
            .is_some_and(|name| base_of(name, SegmentFile::Log).is_some())
    })
}

/// The leader epoch of each of `batches`, and their end.
pub fn epochs_of(batches: &[LogBatch]) -> (Vec<(Offset, LeaderEpoch)>, Offset) {
    let end = batches.last().map_or(Offset::ZERO, |last| last.next);
    let epochs = batches.iter().map(|batch| (batch.base, batch.leader_epoch));
    (epochs.collect(), end)
}

/// The entries of the leader epoch checkpoint of `tp`; `None` if it is missing or unreadable.
pub fn checkpoint(disk: &DiskControl, tp: PlanPartition) -> Option<Vec<EpochStart>> {
    let text = disk.contents(&format!("{tp}/{LEADER_EPOCH_CHECKPOINT}"))?;
    let epochs = LeaderEpochs::decode(&String::from_utf8_lossy(&text)).ok()?;
    Some(epochs.entries().to_vec())
}

/// The batches of `tp` on `member`, after those in the store that lead up to its first segment.
pub fn whole_log(member: &Cluster, tp: PlanPartition) -> Vec<LogBatch> {
    let disk = member.disk_of(tp);
    let files = disk.files();
    let stored = member.stored_batches(tp);
    let mut codecs = Codecs::default();

    let mut log = Vec::new();
    let mut start = log_files(&files, tp)
        .next()
        .and_then(|path| segment_base(path));
    while let Some(batch) = start.and_then(|start| stored.get(&start)) {
        log.push(summarize(batch, &mut codecs));
        start = Some(batch.header.base_offset);
    }

    log.reverse();
    let topic = member.plan().topics.get(usize::from(tp.topic));
    let preallocates = topic.is_some_and(|topic| topic.config.get("preallocate") == Ok(true));
    let other_disks = disks_with_left_records(member, tp);
    log.extend(batches(&disk, &other_disks, &files, tp, preallocates));
    log
}

/// The other disks of `member`, if it is down or keeps `tp` out of service. Their journals may
/// have the end of the log. A log that serves must have all its records on its own disk.
fn disks_with_left_records(member: &Cluster, tp: PlanPartition) -> Vec<DiskControl> {
    let is_out_of_service = member.broker().is_none_or(|broker| {
        let snapshot = broker.snapshot_now();
        let found = snapshot.by_name(&tp.topic_name(), tp.index().get());
        matches!(found, Err(ErrorCode::KafkaStorageError))
    });
    if !is_out_of_service {
        return Vec::new();
    }

    let has_no_copy = |disk: &DiskControl| !disk.is_populated(&tp.to_string());
    member.disks().filter(has_no_copy).collect()
}

/// The batches of `tp` in `files`. A file that ends in invalid bytes ends in a damaged batch.
fn batches(
    disk: &DiskControl,
    other_disks: &[DiskControl],
    files: &[String],
    tp: PlanPartition,
    preallocates: bool,
) -> Vec<LogBatch> {
    let mut batches = Vec::new();
    let mut codecs = Codecs::default();
    for path in log_files(files, tp) {
        let mut segment = with_tail(disk, path).unwrap_or_default();
        add_left_behind(&mut segment, other_disks, disk, path);

        let mut bytes = Bytes::from(segment);
        while !bytes.is_empty() {
            if preallocates && bytes.iter().all(|byte| *byte == 0) {
                break;
            }

            let reason = match Batch::split_first(&mut bytes) {
                Ok(Some(batch)) => {
                    batches.push(summarize(&batch, &mut codecs));
                    continue;
                }
                Ok(None) => "a torn batch".to_owned(),
                Err(error) => error.to_string(),
            };
            batches.push(torn(batches.last(), format!("{path}: {reason}")));
            break;
        }
    }

    batches
}

fn summarize(batch: &Batch, codecs: &mut Codecs) -> LogBatch {
    let header = &batch.header;
    let mut damage = batch.check_crc().err().map(|error| error.to_string());
    let mut senders = Vec::new();
    match codecs.records(batch, &Limits::default()) {
        Err(error) => damage = damage.or(Some(error.to_string())),
        Ok(records) => {
            for record in records.flatten() {
                let value = record.value.as_deref().unwrap_or_default();
                if let Ok(payload) = Payload::decode(value) {
                    senders.push(payload.record.producer);
                }
            }
        }
    }

    senders.sort_unstable();
    senders.dedup();

    LogBatch {
        base: header.base_offset,
        next: header.next_offset(),
        leader_epoch: header.partition_leader_epoch,
        damage,
        producer_id: header.producer_id,
        producer_epoch: header.producer_epoch,
        base_sequence: header.base_sequence,
        senders,
        bytes: batch.bytes.len() as u32,
    }
}

/// Stands for bytes after `last` that are not a valid batch.
fn torn(last: Option<&LogBatch>, reason: String) -> LogBatch {
    let end = last.map_or(Offset::ZERO, |last| last.next);
    LogBatch {
        base: end,
        next: end,
        leader_epoch: last.map_or_else(Default::default, |last| last.leader_epoch),
        damage: Some(reason),
        producer_id: milena_types::ProducerId(-1),
        producer_epoch: milena_types::ProducerEpoch(-1),
        base_sequence: milena_types::Sequence(-1),
        senders: Vec::new(),
        bytes: 0,
    }
}
