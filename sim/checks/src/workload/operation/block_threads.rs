//! Lets calls to disks block their threads for the rest of the run, as on a real machine.

use milena_runtime::Runtime;

use crate::plan::{Act, Args};
use crate::workload::RunContext;
use crate::workload::operation::{Operation, performed_by};

const NAME: &str = "block-threads";

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: NAME,
    what: "lets slow and stalled disks block the threads of nodes that call them",
    guarantees: &["D1"],
    draw: |work| work.acts.push(Act::new(0, 0, NAME, Args::new())),
    ..performed_by!(run)
};

async fn run(context: RunContext, _: Runtime, (): ()) {
    for member in context.cluster.nodes() {
        member.node.let_calls_block();
    }
    context.cluster.did(NAME);
}
