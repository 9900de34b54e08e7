//! Gives the nodes several cores. They then keep several copies of what a real node keeps for each
//! core, and a task may find another copy after each wait. They also run more jobs side by side.

use milena_runtime::Runtime;

use crate::plan::typed::arguments;
use crate::workload::RunContext;
use crate::workload::operation::{Operation, performed_by};

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: "cores",
    what: "gives the processes of nodes that start from now on this many cores instead of one",
    guarantees: &["D1"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct CoresArgs {
        count: u8,
    }
}

async fn run(context: RunContext, _: Runtime, args: CoresArgs) {
    for member in context.cluster.nodes() {
        member.node.set_cores(args.count.into());
    }
    context.cluster.did(OPERATION.name);
}
