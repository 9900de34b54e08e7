//! A member of a consumer group: joins, reads, commits, and leaves, crashes or stays.
//! `draw/groups.rs` draws it.

use milena_runtime::Runtime;

use crate::plan::act::GROUP_MEMBER;
use crate::workload::RunContext;
use crate::workload::member::{MemberArgs, MemberPlan, live};
use crate::workload::operation::{Operation, performed_by};

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: GROUP_MEMBER,
    what: "joins a consumer group, reads and commits; then it leaves, crashes, or stays",
    guarantees: &["G1", "G7", "G8", "G10"],
    ..performed_by!(run)
};

async fn run(context: RunContext, _: Runtime, args: MemberArgs) {
    let cluster = context.cluster.clone();
    // it has a machine of its own, which no fault of this client affects
    cluster.spawn("group-member", live(context, MemberPlan::new(args)));
}
