//! An operator who moves a replica that transactions, queues or coordinators use: to another log
//! directory, or off its broker and back. The new log must know the producers and the open and
//! aborted transactions of the old one. `draw/shared_topics.rs` draws it.

use std::time::Duration;

use milena_client::{Client, ConfigChange, Configured, Move};
use milena_runtime::Runtime;
use milena_types::NodeId;

use super::move_directory::move_log;
use crate::oracle::progress::disruptions::Scope;
use crate::plan::PlanPartition;
use crate::plan::act::MOVE_REPLICA;
use crate::plan::topics::GROUPS;
use crate::plan::typed::arguments;
use crate::workload::operation::{Operation, performed_by};
use crate::workload::transaction::named;
use crate::workload::{RunContext, client};

/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(2);
/// How long clients take to find a new leader, and how often the operator looks at the partition.
const HANDOVER: Duration = Duration::from_secs(1);
/// The setting that limits copies between log directories.
const RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: MOVE_REPLICA,
    what: "moves a replica of transactions, queues or coordinators to another log directory, or \
           off its broker and back",
    guarantees: &["X1", "X2", "Q2", "G6"],
    ..performed_by!(run)
};

arguments! {
    pub(crate) struct MoveReplicaArgs {
        which: usize,
        node: u16,
        disk: u16,
        rate: u64,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: MoveReplicaArgs) {
    let plan = context.cluster.plan();
    let mut partitions = plan.further_partitions();
    if plan.disks == 1 {
        // The faults of coordinators move their partitions between brokers.
        partitions.retain(|tp| tp.topic < GROUPS);
    }
    let Some(&tp) = partitions.get(args.which % partitions.len().max(1)) else {
        return;
    };

    let client = client(&context, &runtime, MOVE_REPLICA, REQUEST);
    context.cluster.did(MOVE_REPLICA);
    if plan.disks == 1 {
        return replace(&context, &client, tp, args.node).await;
    }

    if args.rate > 0 {
        let limit = [ConfigChange::Set(RATE.to_owned(), args.rate.to_string())];
        drop(client.alter(Configured::Brokers, &limit).await);
    }
    move_log(&context, &runtime, tp, args.node, args.disk).await;
}

/// Removes one of three replicas, and adds it again.
async fn replace(context: &RunContext, client: &Client, tp: PlanPartition, place: u16) {
    let state = || {
        context
            .cluster
            .metadata()
            .partition(&tp.topic_name(), tp.index())
    };
    let assign = async |replicas: &[NodeId]| {
        let moves = [Move {
            partition: named(tp),
            to: Some(replicas.to_vec()),
        }];
        drop(client.reassign(&moves).await);
        context.disrupt(Scope::All, HANDOVER);
    };

    let Some(whole) = state().filter(|state| state.replicas.len() == 3) else {
        return;
    };
    let mut others = whole.replicas.clone();
    others.remove(usize::from(place % 3));
    assign(&others).await;

    // The removal may take effect late, and the last checks may need all replicas.
    while !context.progress.readers_end() {
        context.cluster.world.sleep(HANDOVER).await;
        if state().is_some_and(|state| state.replicas.len() - state.removing.len() < 3) {
            assign(&whole.replicas).await;
        }
    }
}
