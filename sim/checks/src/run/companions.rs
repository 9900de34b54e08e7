//! The final checks of companions. Each must do new work and have the right results: as the faults
//! have left it, and again after restarts that make it load its state. Then it stops.

use std::time::Duration;

use super::wait::until;
use crate::cluster::Cluster;
use crate::plan::Plan;
use crate::workload::RunContext;
use crate::workload::companion::check_results;

/// How long an instance is down at its last restart.
const DOWN: Duration = Duration::from_millis(50);
/// Longer than any run.
const FOREVER: Duration = Duration::from_secs(86_400);

/// Checks and stops all services of the plan.
pub(super) async fn check_companions(context: &RunContext, plan: &Plan) -> Result<(), String> {
    for service in &plan.services {
        // This comes first, since a restart would hide an instance that has stopped working.
        check_results(service, context).await?;

        let instances = context.cluster.instances(service.kind);
        restart(&instances);
        check_results(service, context).await?;

        for instance in &instances {
            if !instance.stop(FOREVER) {
                instance.kill(FOREVER);
            }
        }

        let what = format!("an instance of {} does not stop", service.kind);
        let have_stopped = || instances.iter().all(|instance| !instance.node.is_up());
        until(context, &what, have_stopped).await?;
    }
    Ok(())
}

/// The first instance goes on from what it has synced to its disk. The second has only what
/// compaction has left in the topics. Further ones keep running.
fn restart(instances: &[Cluster]) {
    for instance in instances.iter().take(2) {
        instance.power_loss(DOWN);
    }
    if let Some(second) = instances.get(1) {
        second.replace_disk();
    }
}
