//! After the repair: sends a new record to every partition, reads everything, and reports the files
//! to the judge.

use milena_broker::Hosted;
use milena_client::{Client, ClientError, FetchOptions, OffsetSpec, Producer};
use milena_runtime::Runtime;
use milena_types::{ErrorCode, Offset};

use super::read::{fetch, latest, seen_record};
use super::{RunContext, client, produce};
use crate::cluster::Cluster;
use crate::cluster::log_files::{begins, checkpoint, digests, epochs_of, whole_log};
use crate::fault::process::broken_invariant;
use crate::observation::{EpochsKnown, Observation, Payload, ReadRecord, RecordId};
use crate::plan::{Codec, Mode, Plan, PlanPartition};

/// How many bytes the last read asks for at once.
const FETCH_BYTES: i32 = 100_000;

/// Sends a new record to each of `partitions`. They have the numbers of producers after the plan's
/// last, a new one for each `round`.
pub(crate) async fn probe(
    context: RunContext,
    runtime: Runtime,
    round: u16,
    partitions: Vec<PlanPartition>,
) {
    let plan = context.cluster.plan();
    let mut own = plan.producers.first().cloned().unwrap_or_default();
    own.mode = Mode::Idempotent;
    own.codec = Codec::None;
    own.in_flight = 5;
    own.delivery_ms = 30_000;
    own.request_ms = produce::PROBE_REQUEST.as_millis() as u64;
    let client = client(&context, &runtime, "probe", produce::PROBE_REQUEST);
    let producer = Producer::new(&client, produce::config(&own));

    for (number, tp) in (0..).zip(partitions) {
        let record = RecordId {
            producer: plan.probe(round),
            number,
        };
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
    let options = FetchOptions {
        max_bytes: FETCH_BYTES,
        ..FetchOptions::default()
    };

    let mut records: Vec<ReadRecord> = Vec::new();
    while position < end {
        let fetched = match fetch(context, &node, client, tp, position, None, &options).await {
            // retention may delete during the read
            Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                let begins = latest(context, &node, client, tp, OffsetSpec::Earliest).await?;
                if begins <= position {
                    return Err(error);
                }

                start = begins;
                position = begins;
                continue;
            }
            other => other?,
        };
        records.extend(fetched.records.iter().map(seen_record));
        position = fetched.next_offset;
    }

    let seen = Observation::ReadAll {
        tp,
        asked,
        start,
        records,
    };
    context.judge.observe(&node, &seen);
    Ok(end)
}

/// Whether the replica of `tp` on `member` is out of service, after a fault that breaks invariants.
fn is_stopped_by_fault(member: &Cluster, tp: PlanPartition) -> bool {
    let Some(broker) = member.broker() else {
        return false;
    };

    let is_stopped = |hosted: &Hosted| {
        matches!(hosted, Hosted::Online(partition)
            if partition.is_stopped() && PlanPartition::named(&partition.name) == Some(tp))
    };
    member.times_done(broken_invariant::NAME) > 0
        && broker.snapshot_now().hosted.values().any(is_stopped)
}

/// Reports the files of every partition to the judge.
pub(crate) fn report_files(context: &RunContext, plan: &Plan) {
    for tp in plan.partitions() {
        if plan.nodes > 1 {
            context.observe(&Observation::Replicas {
                tp,
                logs: replicas(context, tp),
            });
        }

        for member in context.cluster.members().filter(|member| member.hosts(tp)) {
            // Beyond the promises nobody restarts it, so it lacks what the others have taken since.
            let is_left_alone = !context.cluster.excuses.now().is_within_promises();
            if plan.nodes > 1 && is_left_alone && is_stopped_by_fault(&member, tp) {
                continue;
            }
            let mut batches = whole_log(&member, tp);

            // A power loss can bring back a deleted segment without its unsynced end. The next
            // start removes it again, but this node may be unable to start.
            if !context.cluster.serves()
                && let Some(start) = begins(&member.disk_of(tp), tp)
                && batches.last().is_some_and(|last| last.next < start)
            {
                batches.clear();
            }

            context
                .judge
                .observe(&member.node, &Observation::Log { tp, batches });
        }
    }

    for member in context.cluster.members() {
        let count = member.disks().map(|disk| disk.stats().abandoned).sum();
        context
            .judge
            .observe(&member.node, &Observation::EffectsDropped { count });
    }
}

/// The nodes that have a log of `tp`, with the first offset and digest of each batch in its files.
pub(crate) fn replicas(
    context: &RunContext,
    tp: PlanPartition,
) -> Vec<(String, Vec<(Offset, u64)>)> {
    let cluster = &context.cluster;
    let hosts = || cluster.members().filter(|member| member.hosts(tp));
    let mut logs: Vec<(String, Vec<(Offset, u64)>)> = hosts()
        .map(|member| (member.node.name(), digests(&member.disk_of(tp), tp)))
        .collect();
    let topic = &cluster.plan().topics[usize::from(tp.topic)];
    let deletable_below = if topic.has_retention() || topic.is_tiered() {
        Some(Offset(i64::MAX))
    } else {
        context.progress.deleted(tp)
    };

    // each replica deletes its old segments at its own time, and corrupted records in them are not
    // repaired
    let latest_start = hosts()
        .filter_map(|member| begins(&member.disk_of(tp), tp))
        .max();
    let start = latest_start.min(deletable_below);
    for (_, log) in &mut logs {
        log.retain(|(base, _)| Some(*base) >= start);
    }
    logs
}

/// Reports the leader epochs of running nodes to the judge, in memory and in their files.
pub(crate) async fn report_epochs(context: &RunContext, plan: &Plan) {
    for member in context.cluster.members() {
        for tp in plan.partitions().filter(|tp| member.hosts(*tp)) {
            report_epochs_of(context, &member, tp).await;
        }
    }
}

async fn report_epochs_of(context: &RunContext, member: &Cluster, tp: PlanPartition) {
    let disk = member.disk_of(tp);
    let (batches, end) = epochs_of(&whole_log(member, tp));
    let report = |known| {
        let seen = Observation::Epochs {
            tp,
            known,
            batches: batches.clone(),
            end,
        };
        context.judge.observe(&member.node, &seen);
    };

    let offsets: Vec<Offset> = batches.iter().map(|(base, _)| *base).collect();
    if let Some(cache) = member.epochs_at(tp, &offsets).await {
        report(EpochsKnown::Cache(offsets.into_iter().zip(cache).collect()));
    }
    if let Some(entries) = checkpoint(&disk, tp) {
        report(EpochsKnown::Checkpoint(entries));
    }
}
