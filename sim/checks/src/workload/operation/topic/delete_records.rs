//! An administrator who deletes records of a partition in use: some below the high watermark, all
//! below it, or beyond it, which must be rejected.

use std::time::Duration;

use milena_client::OffsetSpec;
use milena_types::{ErrorCode, Offset};
use milena_wire::Str;
use milena_wire::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};

use crate::observation::Observation;
use crate::plan::{Args, PlanPartition};
use crate::workload::operation::Operation;
use crate::workload::read::latest;
use crate::workload::{RunContext, client, leader};

/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(3);
/// The percentage for all records below the high watermark.
const ALL: i64 = 100;

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: "delete-records",
    what: "deletes some or all records of a partition in use, or asks for more than there are",
    guarantees: &["L17", "L8"],
    numbers: &["which", "percent"],
    words: &[],
    draw: |work| {
        for _ in 0..work.times() {
            let percent = work.pick(&[1, 30, 50, 90, 100, 100, 150]);
            let args = Args::new()
                .with("which", work.random.below(1_000))
                .with("percent", percent);
            work.add("delete-records", args);
        }
    },
    act: |context, runtime, args| {
        Box::pin(async move {
            let partitions: Vec<PlanPartition> = context.cluster.plan().partitions().collect();
            let which: usize = args.get("which").unwrap_or(0);
            let Some(tp) = partitions.get(which % partitions.len().max(1)).copied() else {
                return;
            };

            let client = client(&context, &runtime, "delete-records", REQUEST);
            let node = context.client_of(&runtime);
            let Ok(end) = latest(&context, &node, &client, tp, OffsetSpec::Latest).await else {
                return;
            };

            let percent: i64 = args.get("percent").unwrap_or(ALL);
            let to = Offset(end.get().saturating_mul(percent) / ALL);
            context.observe(&Observation::DeleteAsked { tp, to });
            context.progress.delete(tp, to);

            if let Some((asked, offset)) = delete(&context, &client, tp, to).await {
                context.observe(&Observation::LogStart {
                    tp,
                    asked,
                    offset,
                    at: context.cluster.world.now(),
                });
                context.observe(&Observation::Did {
                    what: "delete-records",
                });
            }
        })
    },
};

/// Sends the request once. Returns when it was sent, and the log start in the reply.
async fn delete(
    context: &RunContext,
    client: &milena_client::Client,
    tp: PlanPartition,
    to: Offset,
) -> Option<(u64, Offset)> {
    let partition = DeleteRecordsPartition {
        partition_index: tp.index().get(),
        offset: to.get(),
        ..Default::default()
    };
    let topic = DeleteRecordsTopic {
        name: Str::from(&tp.topic()),
        partitions: vec![partition],
        ..Default::default()
    };
    let request = DeleteRecordsRequest {
        topics: vec![topic],
        timeout_ms: REQUEST.as_millis() as i32,
        ..Default::default()
    };

    let asked = context.judge.tick();
    let reply = leader(context, client, tp)
        .await?
        .call(&request)
        .await
        .ok()?;
    let found = reply.topics.first()?.partitions.first()?;
    if found.error_code != ErrorCode::None.code() {
        return None;
    }

    // the log start is at least this offset now, and may have been higher before the request
    context.observe(&Observation::LogStart {
        tp,
        asked: 0,
        offset: to,
        at: context.cluster.world.now(),
    });
    let low = Offset(found.low_watermark);

    // the reply must not be lower than that, even if the log start was raised since
    let asked = if low < to {
        context.judge.tick()
    } else {
        asked
    };
    Some((asked, low))
}
