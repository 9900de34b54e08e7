//! A client that sends several requests with repeated correlation ids before it reads a reply.
//! Replies must have the order of the requests.

use std::time::Duration;

use super::raw;
use milena_runtime::Runtime;

use crate::observation::Observation;
use crate::plan::typed::arguments;
use crate::plan::{NODE, PORT};
use crate::workload::RunContext;
use crate::workload::operation::{Operation, performed_by};

/// How long it waits for a reply.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: "pipeline",
    what: "sends several requests with repeated correlation ids before it reads a reply",
    guarantees: &["D4"],
    draw: |work| {
        for _ in 0..work.times() {
            let count = work.random.between(2, 20);
            let ids = work.random.between(1, count);
            let args = PipelineArgs {
                count: count as i32,
                ids: ids as i32,
            };
            work.add("pipeline", args.into());
        }
    },
    ..performed_by!(run)
};

arguments! {
    struct PipelineArgs {
        count: i32,
        ids: i32,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: PipelineArgs) {
    let PipelineArgs { count, ids } = args;
    let ids: Vec<i32> = (0..count).map(|number| number % ids.max(1) * 3).collect();
    let Ok(mut connection) = context.cluster.connect_raw(&runtime, NODE, PORT).await else {
        return;
    };

    for (number, id) in ids.iter().enumerate() {
        let api = if number % 3 == 1 {
            raw::METADATA
        } else {
            raw::API_VERSIONS
        };
        let request = raw::request(api, *id);
        if raw::send(&mut connection, &request).await.is_err() {
            return;
        }
    }

    for asked in ids {
        let Ok(Ok(got)) = runtime.timeout(TIMEOUT, raw::reply(&mut connection)).await else {
            return;
        };
        context.observe(&Observation::Replied { asked, got });
    }

    context.observe(&Observation::Did { what: "pipeline" });
}
