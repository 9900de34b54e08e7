//! A member of a consumer group: joins, reads, commits, and leaves, crashes or stays.
//! `draw/groups.rs` draws it.

use milena_runtime::Runtime;

use crate::plan::act::GROUP_MEMBER;
use crate::plan::groups::MemberAssignor;
use crate::plan::typed::{arguments, words};
use crate::workload::RunContext;
use crate::workload::member::{MemberPlan, live};
use crate::workload::operation::{Operation, performed_by};

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: GROUP_MEMBER,
    what: "joins a consumer group, reads and commits; then it leaves, crashes, or stays",
    guarantees: &["G1", "G7", "G8", "G10"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct MemberArgs {
        group: u16,
        member: u16,
        topic: u16,
        topics: u16,
        session_ms: u64,
        instance: u16,
        commit_ms: u64,
        work_us: u64,
        us: u64,
        assignor: MemberAssignor,
        end: End,
    }
}

words! {
    /// How the process ends after `us`.
    End {
        Close = "close",
        Drop = "drop",
        Kill = "kill",
        Power = "power",
    }
}

async fn run(context: RunContext, _: Runtime, args: MemberArgs) {
    let cluster = context.cluster.clone();
    // it has a machine of its own, which no fault of this client affects
    cluster.spawn("group-member", live(context, MemberPlan::new(args)));
}
