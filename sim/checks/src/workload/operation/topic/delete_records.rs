//! An administrator who deletes records of a partition in use: some below the high watermark, all
//! below it, or beyond it, which must be rejected.

use std::time::Duration;

use milena_client::OffsetSpec;
use milena_runtime::Runtime;

use crate::observation::Observation;
use crate::plan::typed::arguments;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::read::latest;
use crate::workload::requests::Partition;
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
    draw: |work| {
        for _ in 0..work.times() {
            let percent = work.pick(&[1, 30, 50, 90, 100, 100, 150]);
            let args = DeleteRecordsArgs {
                which: work.random.below(1_000),
                percent,
            };
            work.add("delete-records", args.into());
        }
    },
    ..performed_by!(run)
};

arguments! {
    struct DeleteRecordsArgs {
        which: u64,
        percent: i64,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: DeleteRecordsArgs) {
    let Some(tp) = context.cluster.plan().chosen_partition(args.which) else {
        return;
    };

    let client = client(&context, &runtime, "delete-records", REQUEST);
    let node = context.client_of(&runtime);
    let Ok(end) = latest(&context, &node, &client, tp, OffsetSpec::Latest).await else {
        return;
    };

    let first = context.cluster.plan().first_offset().min(end);
    let to = first.plus(end.since(first).saturating_mul(args.percent) / ALL);
    context.observe(&Observation::DeleteAsked { tp, to });
    context.progress.delete(tp, to);

    let request = Partition::from(tp).delete_records(to.get(), REQUEST.as_millis() as i32);
    if let Some(connection) = leader(&context, &client, tp).await
        && let Ok(reply) = connection.call(&request).await
        && let Some(answer) = reply.topics.first().and_then(|one| one.partitions.first())
        && answer.error_code == 0
    {
        context.observe(&Observation::Did {
            what: "delete-records",
        });
    }
}
