//! An operator who moves replicas to other log directories of their node while they are in use
//! (KIP-113). The other oracles check that records are neither lost nor reordered, and that no log
//! is in two directories.

use std::time::Duration;

use milena_types::{ErrorCode, NodeId};
use milena_wire::Str;
use milena_wire::messages::alter_replica_log_dirs_request::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest,
};

use crate::observation::Observation;
use crate::plan::act::MOVE_DIRECTORY;
use crate::plan::{Args, Plan};
use crate::workload::client;
use crate::workload::operation::Operation;

/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(3);

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: MOVE_DIRECTORY,
    what: "moves replicas in use to other log directories of their node",
    guarantees: &["L2", "L8", "L15"],
    numbers: &["which", "node", "disk"],
    words: &[],
    draw: |work| {
        for _ in 0..2 * work.times() {
            let args = Args::new()
                .with("which", work.random.below(1_000))
                .with("node", work.random.below(1_000))
                .with("disk", work.random.below(1_000));
            work.add("move-directory", args);
        }
    },
    act: |context, runtime, args| {
        Box::pin(async move {
            let plan = context.cluster.plan();
            let number = |key: &str| args.get::<u16>(key).unwrap_or(0);
            let Some(tp) = plan.moved_partition(&args) else {
                return;
            };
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
            let path = Str::from(Plan::disk_path(number("disk") % plan.disks));
            let dir = AlterReplicaLogDir {
                path,
                topics: vec![topic],
                ..Default::default()
            };
            let request = AlterReplicaLogDirsRequest {
                dirs: vec![dir],
                ..Default::default()
            };

            let client = client(&context, &runtime, "move-directory", REQUEST);
            let Ok(_) = client.describe_cluster().await else {
                return;
            };

            let node = NodeId(i32::from(number("node") % plan.nodes) + 1);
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
        })
    },
};
