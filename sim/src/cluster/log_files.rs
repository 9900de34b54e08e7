//! Reads the files of a partition's log on a node's disks: its batches, leader epochs, start and
//! end.

use std::collections::BTreeSet;

use bytes::Bytes;
use milena_batch::{Batch, Codecs, Limits};
use milena_log::epochs::{EpochStart, LeaderEpochs};
use milena_log::names::{LEADER_EPOCH_CHECKPOINT, LOG_STARTS, SegmentFile, base_of};
use milena_types::{LeaderEpoch, Offset};
use milena_world::{DiskControl, digest};

use super::Cluster;
use super::recovery_points::durable_offsets;
use crate::observation::{EpochsKnown, LogBatch, Observation, Payload};
use crate::plan::PlanPartition;

/// Reports the leader epochs that a node has left in its files after a clean stop.
pub(crate) fn report_stopped_epochs(cluster: &Cluster, served: &[PlanPartition]) {
    for tp in served.iter().copied() {
        let disk = cluster.disk_of(tp);
        let (batches, end) = epochs_of(&disk, &disk.files(), tp);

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
pub(crate) fn have_equal_ends(cluster: &Cluster, tp: PlanPartition) -> bool {
    let end = |member: Cluster| {
        let disk = member.disk_of(tp);
        let files = member.disk_of(tp).files();
        let name = log_files(&files, tp)
            .last()
            .and_then(|path| path.rsplit('/').next());
        log_end(&disk, tp).max(
            name.and_then(|name| base_of(name, SegmentFile::Log))
                .unwrap_or(Offset::ZERO),
        )
    };

    let ends: BTreeSet<Offset> = cluster
        .members()
        .filter(|member| member.hosts(tp))
        .map(end)
        .collect();
    ends.len() <= 1
}

/// The end of the log of `tp` on `disk`.
pub(crate) fn log_end(disk: &DiskControl, tp: PlanPartition) -> Offset {
    epochs_of(disk, &disk.files(), tp).1
}

/// Where the log of `tp` on `disk` begins: at its first segment, or at its log start.
pub(crate) fn begins(disk: &DiskControl, tp: PlanPartition) -> Option<Offset> {
    let files = disk.files();
    let name = log_files(&files, tp).next()?.rsplit('/').next()?;
    let start = durable_offsets(disk, LOG_STARTS)
        .get(&tp.to_string())
        .copied();
    base_of(name, SegmentFile::Log).max(start)
}

pub(crate) fn digests(disk: &DiskControl, tp: PlanPartition) -> Vec<(Offset, u64)> {
    let mut found = Vec::new();
    for path in log_files(&disk.files(), tp) {
        let mut bytes = Bytes::from(disk.contents(path).unwrap_or_default());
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

/// The leader epoch of each batch in the files, and the end of the log.
pub(crate) fn epochs_of(
    disk: &DiskControl,
    files: &[String],
    tp: PlanPartition,
) -> (Vec<(Offset, LeaderEpoch)>, Offset) {
    let batches = batches(disk, files, tp);
    let end = batches.last().map_or(Offset::ZERO, |last| last.next);
    (
        batches
            .iter()
            .map(|batch| (batch.base, batch.leader_epoch))
            .collect(),
        end,
    )
}

pub(crate) fn checkpoint(disk: &DiskControl, tp: PlanPartition) -> Option<Vec<EpochStart>> {
    let text = disk.contents(&format!("{tp}/{LEADER_EPOCH_CHECKPOINT}"))?;
    let epochs = LeaderEpochs::decode(&String::from_utf8_lossy(&text)).ok()?;
    Some(epochs.entries().to_vec())
}

pub(crate) fn batches(disk: &DiskControl, files: &[String], tp: PlanPartition) -> Vec<LogBatch> {
    let mut batches = Vec::new();
    let mut codecs = Codecs::default();
    for path in log_files(files, tp) {
        let mut bytes = Bytes::from(disk.contents(path).unwrap_or_default());
        while !bytes.is_empty() {
            match Batch::split_first(&mut bytes) {
                Ok(Some(batch)) => batches.push(look(&batch, &mut codecs)),
                other => {
                    let reason = other
                        .err()
                        .map_or("a torn batch".to_owned(), |error| error.to_string());
                    batches.push(torn(batches.last(), format!("{path}: {reason}")));
                    break;
                }
            }
        }
    }

    batches
}

fn look(batch: &Batch, codecs: &mut Codecs) -> LogBatch {
    let header = &batch.header;
    let mut damage = batch.check_crc().err().map(|error| error.to_string());
    let mut senders = Vec::new();
    match codecs.records(batch, &Limits::default()) {
        Err(error) => damage = damage.or(Some(error.to_string())),
        Ok(records) => {
            for record in records.flatten() {
                let payload = Payload::decode(record.value.as_deref().unwrap_or_default());
                senders.extend(payload.ok().map(|payload| payload.record.producer));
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
    let at = last.map_or(Offset::ZERO, |last| last.next);
    LogBatch {
        base: at,
        next: at,
        leader_epoch: last.map_or_else(Default::default, |last| last.leader_epoch),
        damage: Some(reason),
        producer_id: milena_types::ProducerId(-1),
        producer_epoch: milena_types::ProducerEpoch(-1),
        base_sequence: milena_types::Sequence(-1),
        senders: Vec::new(),
        bytes: 0,
    }
}
