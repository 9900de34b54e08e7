//! Gives the plan's topics a long past. The brokers create them and are killed, and each empty log
//! is changed into one whose billions of records have been deleted.

use milena_log::checkpoint::encode_offsets;
use milena_log::names::{LOG_STARTS, PARTITION_METADATA, SegmentFile, segment_file};

use super::wait::{TIMEOUT, last_client, until};
use crate::cluster::Cluster;
use crate::observation::Observation;
use crate::plan::Plan;
use crate::workload::{RunContext, create_topics};

/// Creates the topics so that they begin at [`Plan::first_offset`]. No fault or client may have
/// begun.
pub(super) async fn create_old_topics(context: &RunContext, plan: &Plan) -> Result<(), String> {
    let cluster = &context.cluster;
    let (runtime, _) = last_client(context);
    create_topics(context.clone(), runtime).await;

    let has_all_logs = || {
        let copies = |tp| cluster.members().filter(|member| member.hosts(tp)).count();
        plan.partitions()
            .all(|tp| copies(tp) == usize::from(plan.replicas()))
            && cluster
                .members()
                .all(|member| member.unserved_replica().is_none())
    };
    until(context, "the first logs are not created", has_all_logs).await?;

    for member in cluster.members() {
        member.kill(TIMEOUT);
        move_logs(&member, plan);
        member.end_downtime();
    }

    let to = plan.first_offset();
    for tp in plan.partitions() {
        context.observe(&Observation::DeleteAsked { tp, to });
        context.progress.delete(tp, to);
    }
    Ok(())
}

fn move_logs(member: &Cluster, plan: &Plan) {
    let first = plan.first_offset();
    for disk in member.disks() {
        let mut dirs: Vec<String> = plan.partitions().map(|tp| tp.to_string()).collect();
        dirs.retain(|dir| disk.is_populated(dir));

        for dir in &dirs {
            let prefix = format!("{dir}/");
            for path in disk.files() {
                if path.starts_with(&prefix) && !path.ends_with(PARTITION_METADATA) {
                    disk.remove_durable(&path);
                }
            }
            disk.write_durable(&(prefix + &segment_file(first, SegmentFile::Log)), &[]);
        }

        let starts = dirs.into_iter().map(|dir| (dir, first)).collect();
        disk.write_durable(LOG_STARTS, encode_offsets(&starts).as_bytes());
    }
}
