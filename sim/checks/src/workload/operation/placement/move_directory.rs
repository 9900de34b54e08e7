//! An operator who moves replicas to other log directories of their node while they are in use
//! (KIP-113). The other oracles check that records are neither lost nor reordered, and that no log
//! is in two directories.

use std::time::Duration;

use milena_runtime::Runtime;
use milena_types::{ErrorCode, NodeId};
use milena_wire::Str;
use milena_wire::messages::alter_replica_log_dirs_request::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest,
};

use crate::observation::Observation;
use crate::plan::act::MOVE_DIRECTORY;
use crate::plan::typed::arguments;
use crate::plan::{Plan, PlanPartition};
use crate::workload::operation::{Operation, performed_by};
use crate::workload::{RunContext, client};

/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(3);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: MOVE_DIRECTORY,
    what: "moves replicas in use to other log directories of their node",
    guarantees: &["L2", "L8", "L15"],
    draw: |work| {
        for _ in 0..2 * work.times() {
            let args = MoveDirectoryArgs {
                which: work.random.below(1_000),
                node: work.random.below(1_000) as u16,
                disk: work.random.below(1_000) as u16,
            };
            work.add("move-directory", args.into());
        }
    },
    ..performed_by!(run)
};

arguments! {
    struct MoveDirectoryArgs {
        which: u64,
        node: u16,
        disk: u16,
    }
}

async fn run(context: RunContext, runtime: Runtime, args: MoveDirectoryArgs) {
    let plan = context.cluster.plan();
    let Some(tp) = plan.chosen_partition(args.which) else {
        return;
    };
    move_log(&context, &runtime, tp, args.node, args.disk).await;
}

/// Asks a node to move its replica of `tp`. The numbers of the node and the disk wrap around.
pub(crate) async fn move_log(
    context: &RunContext,
    runtime: &Runtime,
    tp: PlanPartition,
    node: u16,
    disk: u16,
) {
    let plan = context.cluster.plan();
    if plan.disks <= 1 {
        return;
    }

    let partitions = vec![i32::from(tp.partition)];
    let name = Str::from(tp.topic_name());
    let topic = AlterReplicaLogDirTopic {
        name,
        partitions,
        ..Default::default()
    };
    let path = Str::from(Plan::disk_path(disk % plan.disks));
    let dir = AlterReplicaLogDir {
        path,
        topics: vec![topic],
        ..Default::default()
    };
    let request = AlterReplicaLogDirsRequest {
        dirs: vec![dir],
        ..Default::default()
    };

    let client = client(context, runtime, "move-directory", REQUEST);
    let Ok(_) = client.describe_cluster().await else {
        return;
    };

    let node = NodeId(i32::from(node % plan.nodes) + 1);
    let Ok(connection) = client.connection(node).await else {
        return;
    };
    let Ok(answer) = connection.call(&request).await else {
        return;
    };

    let mut partitions = answer.results.iter().flat_map(|topic| &topic.partitions);
    if partitions.any(|partition| partition.error_code == ErrorCode::None.code()) {
        context.observe(&Observation::Did {
            what: "move-directory",
        });
    }
}
