//! A member of a consumer group: joins, reads, commits, and leaves, crashes or stays.
//! `draw/groups.rs` draws it.

use crate::plan::act::GROUP_MEMBER;
use crate::workload::member::{MemberPlan, live};
use crate::workload::operation::Operation;

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: GROUP_MEMBER,
    what: "joins a consumer group, reads and commits; then it leaves, crashes, or stays",
    guarantees: &["G1", "G7", "G8", "G10"],
    numbers: &[
        "group",
        "member",
        "topic",
        "topics",
        "session_ms",
        "instance",
        "commit_ms",
        "work_us",
        "us",
    ],
    words: &[
        (
            "assignor",
            &[
                "range",
                "roundrobin",
                "cooperative-sticky",
                "any",
                "server-uniform",
                "server-range",
            ],
        ),
        ("end", &["close", "drop", "kill", "power"]),
    ],
    draw: |_| {},
    act: |context, _, args| {
        Box::pin(async move {
            let cluster = context.cluster.clone();
            // it has a machine of its own, which no fault of this client affects
            cluster.spawn("group-member", async move {
                live(context, MemberPlan::new(&args)).await
            });
        })
    },
};
