//! A client that opens many connections, sends nothing, and keeps them for a while.

use std::time::Duration;

use super::raw;
use milena_runtime::Runtime;

use crate::observation::Observation;
use crate::oracle::progress::disruptions::Scope;
use crate::plan::Args;
use crate::plan::typed::arguments;
use crate::workload::RunContext;
use crate::workload::operation::{Operation, performed_by};

/// How long it tries to connect.
const TIMEOUT: Duration = Duration::from_secs(3);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: "crowd",
    what: "opens many connections and keeps them without sending anything",
    guarantees: &["D3"],
    draw: |work| {
        let count = work.pick(&[5, 20, 60, 120]);
        let us = work.random.between(10_000, 5_000_000);
        work.add("crowd", CrowdArgs { count, us }.into());
    },
    ..performed_by!(run)
};

arguments! {
    struct CrowdArgs {
        count: u64,
        us: u64,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: CrowdArgs) {
    let mut held = Vec::new();
    for _ in 0..args.count {
        if let Ok(Ok(connection)) = runtime.timeout(TIMEOUT, raw::connect(&runtime)).await {
            held.push(connection);
        }
    }

    if held.len() > 1 {
        context.observe(&Observation::Did { what: "crowd" });
    }

    let span = Duration::from_micros(args.us);

    // the plan's other clients may take the other half, and a full node refuses new
    // connections
    let may_fill = |knobs: &Args| {
        knobs
            .get("max.connections")
            .is_ok_and(|max| held.len() as u64 * 2 >= max)
    };
    if context.cluster.plan().knobs.iter().any(may_fill) {
        context.disrupt(Scope::All, span);
    }

    runtime.sleep(span).await;
}
