//! The phase between the repair and the last checks in which some faults stay. The core of nodes
//! must accept records, offsets and transactions wherever it has enough replicas.

use std::collections::BTreeSet;

use milena_client::CommittedOffset;
use milena_types::Offset;

use super::transactions::finish_transaction;
use super::wait::{in_time, last_client};
use crate::oracle::progress::core::must_take_records;
use crate::plan::{Plan, PlanPartition};
use crate::workload::RunContext;
use crate::workload::transaction::named;

/// The group whose offset is committed.
const GROUP: &str = "outage";

/// Whether `tp` must accept records while only the nodes of `core` work.
pub(super) async fn must_serve(
    context: &RunContext,
    plan: &Plan,
    core: &BTreeSet<usize>,
    tp: PlanPartition,
) -> bool {
    // partitions that are not created yet or are moving may need the missing node. Usually any two
    // of three nodes have all committed records; if a lone leader may acknowledge, it may be the
    // missing one
    let known = if plan.lone_acks {
        context.cluster.eligible(tp).await
    } else {
        context.cluster.replica_nodes(tp).await
    };

    known.is_some_and(|replica_nodes| {
        let min_isr = usize::from(plan.min_insync_replicas()).min(replica_nodes.len());
        must_take_records(core, &replica_nodes, min_isr)
    })
}

/// Requires that coordinators work if all their partitions must. `served` has the partitions of
/// the plan's topics that have accepted a record.
pub(super) async fn demand_coordinators(
    context: &RunContext,
    plan: &Plan,
    core: &BTreeSet<usize>,
    served: &[PlanPartition],
) -> Result<(), String> {
    for tp in plan.group_partitions().chain(plan.transaction_partitions()) {
        if !must_serve(context, plan, core, tp).await {
            return Ok(());
        }
    }

    if plan.has_groups()
        && let Some(tp) = served.first()
    {
        commit_offset(context, *tp).await?;
        context.cluster.did("committed an offset without a node");
    }

    if plan.has_transactions() {
        finish_transaction(context).await?;
        context.cluster.did("ended a transaction without a node");
    }
    Ok(())
}

async fn commit_offset(context: &RunContext, tp: PlanPartition) -> Result<(), String> {
    let (runtime, client) = last_client(context);
    let offsets = [(named(tp), CommittedOffset::new(Offset::ZERO))].into();

    let commit = async || match client.alter_offsets(GROUP, &offsets).await?.pop() {
        Some((_, refused)) => Err(refused),
        None => Ok(()),
    };
    in_time(true, &runtime, "the result of a commit", commit).await
}
