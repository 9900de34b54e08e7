//! After the repair: sends a new record to every partition, reads everything, and reports the files to the judge.

use std::collections::BTreeSet;

use bytes::Bytes;
use milena_batch::{Batch, Codecs, Limits};
use milena_client::{Client, ClientError, FetchOptions, OffsetSpec, Producer};
use milena_log::epochs::{EpochStart, LeaderEpochs};
use milena_log::names::{LEADER_EPOCH_CHECKPOINT, LOG_STARTS, SegmentFile, base_of};
use milena_runtime::Runtime;
use milena_types::{ErrorCode, LeaderEpoch, Offset};

use super::read::{fetch, latest, seen_record};
use super::{Payload, PlanPartition, RecordId, client, produce};
use crate::campaign::{Cluster, RunContext, durable_offsets};
use crate::disk::DiskControl;
use crate::oracle::{EpochsKnown, LogBatch, Observation, ReadRecord};
use crate::plan::{Codec, Mode, Plan};
use crate::trace::digest;

/// How many bytes the last read asks for at once.
const FETCH_BYTES: i32 = 100_000;

/// Sends a new record to each of `partitions`. They have the numbers of producers after the plan's last, a new one for
/// each `round`.
pub(crate) async fn probe(context: RunContext, runtime: Runtime, round: u16, partitions: Vec<PlanPartition>) {
    let plan = context.cluster.plan();
    let mut own = plan.producers.first().cloned().unwrap_or_default();
    (own.mode, own.codec, own.in_flight, own.delivery_ms, own.request_ms) =
        (Mode::Idempotent, Codec::None, 5, 30_000, produce::PROBE_REQUEST.as_millis() as u64);
    let client = client(&context, &runtime, "probe", produce::PROBE_REQUEST);
    let producer = Producer::new(&client, produce::config(&own));
    for (number, tp) in (0..).zip(partitions) {
        let record = RecordId { producer: plan.probe(round), number };
        produce::send(&context, &runtime, &producer, Payload { record, tp }, 10).await;
    }
    producer.close().await;
    context.progress.producer_ends(plan.probe(round));
}

/// Reads all of `tp` and reports it to the judge. Returns the end of the log.
pub(crate) async fn read_all(
    context: &RunContext,
    runtime: &Runtime,
    client: &Client,
    tp: PlanPartition,
) -> Result<Offset, ClientError> {
    let node = context.client_of(runtime);
    let asked = context.judge.tick();
    let end = latest(context, &node, client, tp, OffsetSpec::Latest).await?;
    let mut start = latest(context, &node, client, tp, OffsetSpec::Earliest).await?;
    let mut position = start;
    let options = FetchOptions { max_bytes: FETCH_BYTES, ..FetchOptions::default() };
    let mut records: Vec<ReadRecord> = Vec::new();
    while position < end {
        let fetched = match fetch(context, &node, client, tp, (position, None), &options).await {
            // retention may delete during the read
            Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                let begins = latest(context, &node, client, tp, OffsetSpec::Earliest).await?;
                if begins <= position {
                    return Err(error);
                }
                (start, position) = (begins, begins);
                continue;
            }
            other => other?,
        };
        records.extend(fetched.records.iter().map(seen_record));
        position = fetched.next_offset;
    }
    context.judge.observe(&node, &Observation::ReadAll { tp, asked, start, records });
    Ok(end)
}

/// Reports the files of every partition to the judge.
pub(crate) fn report_files(context: &RunContext, plan: &Plan) {
    for tp in plan.partitions() {
        if plan.nodes > 1 {
            context.observe(&Observation::Replicas { tp, logs: replicas(context, tp) });
        }
        for member in context.cluster.members().filter(|member| member.hosts(tp)) {
            let disk = member.disk_of(tp);
            let batches = batches(&disk, &disk.files(), tp);
            context.judge.observe(&member.node, &Observation::Log { tp, batches });
        }
    }
    for member in context.cluster.members() {
        let count = member.disks().map(|disk| disk.stats().abandoned).sum();
        context.judge.observe(&member.node, &Observation::EffectsDropped { count });
    }
}

/// The nodes that have a log of `tp`, with the first offset and digest of each batch in its files.
pub(crate) fn replicas(context: &RunContext, tp: PlanPartition) -> Vec<(String, Vec<(Offset, u64)>)> {
    let cluster = &context.cluster;
    let here = || cluster.members().filter(|member| member.hosts(tp));
    let mut logs: Vec<(String, Vec<(Offset, u64)>)> =
        here().map(|member| (member.node.name(), digests(&member.disk_of(tp), tp))).collect();
    let most = match cluster.plan().topics[usize::from(tp.topic)].has_retention() {
        true => Some(Offset(i64::MAX)),
        false => context.progress.deleted(tp),
    };
    // each replica deletes its old segments at its own time, and corrupted records in them are not repaired
    let begins = here().filter_map(|member| begins(&member.disk_of(tp), tp)).max().min(most);
    logs.iter_mut().for_each(|(_, log)| log.retain(|(base, _)| Some(*base) >= begins));
    logs
}

/// Whether all replicas of `tp` end at the same offset. A log that retention emptied still has the name of its
/// last segment.
pub(crate) fn have_equal_ends(cluster: &Cluster, tp: PlanPartition) -> bool {
    let end = |member: Cluster| {
        let (disk, files) = (member.disk_of(tp), member.disk_of(tp).files());
        let name = log_files(&files, tp).last().and_then(|path| path.rsplit('/').next());
        log_end(&disk, tp).max(name.and_then(|name| base_of(name, SegmentFile::Log)).unwrap_or(Offset::ZERO))
    };
    let ends: BTreeSet<Offset> = cluster.members().filter(|member| member.hosts(tp)).map(end).collect();
    ends.len() <= 1
}

/// Where the log of `tp` on `disk` begins: at its first segment, or at its log start.
fn begins(disk: &DiskControl, tp: PlanPartition) -> Option<Offset> {
    let files = disk.files();
    let name = log_files(&files, tp).next()?.rsplit('/').next()?;
    let start = durable_offsets(disk, LOG_STARTS).get(&tp.to_string()).copied();
    base_of(name, SegmentFile::Log).max(start)
}

fn digests(disk: &DiskControl, tp: PlanPartition) -> Vec<(Offset, u64)> {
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
        path.strip_prefix(&prefix).is_some_and(|name| base_of(name, SegmentFile::Log).is_some())
    })
}

/// Reports the leader epochs of running nodes to the judge, in memory and in their files.
pub(crate) async fn report_epochs(context: &RunContext, plan: &Plan) {
    for member in context.cluster.members() {
        for tp in plan.partitions().filter(|tp| member.hosts(*tp)) {
            epochs_of_one(context, &member, tp).await;
        }
    }
}

async fn epochs_of_one(context: &RunContext, member: &Cluster, tp: PlanPartition) {
    let disk = member.disk_of(tp);
    let (batches, end) = epochs_of(&disk, &disk.files(), tp);
    let offsets: Vec<Offset> = batches.iter().map(|(base, _)| *base).collect();
    if let Some(cache) = member.epochs_at(tp, &offsets).await {
        let known = EpochsKnown::Cache(offsets.into_iter().zip(cache).collect());
        let batches = batches.clone();
        context.judge.observe(&member.node, &Observation::Epochs { tp, known, batches, end });
    }
    if let Some(entries) = checkpoint(&disk, tp) {
        let known = EpochsKnown::Checkpoint(entries);
        context.judge.observe(&member.node, &Observation::Epochs { tp, known, batches, end });
    }
}

/// Reports the leader epochs that a node has left in its files after a clean stop.
pub(crate) fn report_stopped_epochs(cluster: &Cluster, served: &[PlanPartition]) {
    for tp in served.iter().copied() {
        let disk = cluster.disk_of(tp);
        let (batches, end) = epochs_of(&disk, &disk.files(), tp);
        if let Some(entries) = checkpoint(&disk, tp) {
            let known = EpochsKnown::CheckpointStopped(entries);
            cluster.observe(&Observation::Epochs { tp, known, batches, end });
        }
    }
}

/// The end of the log of `tp` on `disk`.
pub(crate) fn log_end(disk: &DiskControl, tp: PlanPartition) -> Offset {
    epochs_of(disk, &disk.files(), tp).1
}

/// The leader epoch of each batch in the files, and the end of the log.
fn epochs_of(
    disk: &DiskControl,
    files: &[String],
    tp: PlanPartition,
) -> (Vec<(Offset, LeaderEpoch)>, Offset) {
    let batches = batches(disk, files, tp);
    let end = batches.last().map_or(Offset::ZERO, |last| last.next);
    (batches.iter().map(|batch| (batch.base, batch.leader_epoch)).collect(), end)
}

fn checkpoint(disk: &DiskControl, tp: PlanPartition) -> Option<Vec<EpochStart>> {
    let text = disk.contents(&format!("{tp}/{LEADER_EPOCH_CHECKPOINT}"))?;
    let epochs = LeaderEpochs::decode(&String::from_utf8_lossy(&text)).ok()?;
    Some(epochs.entries().to_vec())
}

fn batches(disk: &DiskControl, files: &[String], tp: PlanPartition) -> Vec<LogBatch> {
    let (mut batches, mut codecs) = (Vec::new(), Codecs::default());
    for path in log_files(files, tp) {
        let mut bytes = Bytes::from(disk.contents(path).unwrap_or_default());
        while !bytes.is_empty() {
            match Batch::split_first(&mut bytes) {
                Ok(Some(batch)) => batches.push(look(&batch, &mut codecs)),
                other => {
                    let reason = other.err().map_or("a torn batch".to_owned(), |error| error.to_string());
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
