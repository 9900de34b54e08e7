//! Gives one node the metadata log of a plan.

use milena_metalog::offline::finish_install;
use milena_node::StoppedNode;
use milena_runtime::BoxFuture;

use crate::error::RecoveryError;
use crate::plan::Plan;
use crate::survey::{Log, Survey};

/// Replaces the metadata log of `node`, and returns the path of the old one. A repeated call does
/// what is left, and nothing on a node that has run since.
pub fn apply<'a>(
    node: &'a StoppedNode,
    plan: &'a Plan,
) -> BoxFuture<'a, Result<String, RecoveryError>> {
    Box::pin(async move {
        finish_install(&node.disk, &node.points).await?;
        if !plan.log.is_installed(&node.disk).await? {
            let now = Survey::take(node).await?;
            check_unchanged(&now, plan)?;

            // As followers they would be truncated, and their ends may be the only copy.
            let mut diverged = Vec::new();
            for log in &now.logs {
                if plan.diverged.contains(log) {
                    diverged.push((log.directory, log.name.as_str()));
                }
            }
            node.settle_logs(&diverged).await?;

            plan.log.install(&node.disk, &node.points).await?;
        }

        Ok(format!("{}/{}", node.disk.path(), plan.log.kept_name()))
    })
}

/// A node that has run since its survey may have records that the chosen leaders lack.
fn check_unchanged(now: &Survey, plan: &Plan) -> Result<(), RecoveryError> {
    let id = now.node;
    let surveyed = plan.surveys.iter().find(|survey| survey.node == id);
    let surveyed = surveyed.ok_or(RecoveryError::NotSurveyed(id))?;

    // An interrupted call may have set the diverged logs aside.
    let stays = |log: &&Log| !plan.diverged.contains(log);
    let has_same_logs = now
        .logs
        .iter()
        .filter(stays)
        .eq(surveyed.logs.iter().filter(stays));

    // A power loss may have taken an unsynced end of the metadata log, which the survey has.
    let is_unchanged = now.setup == surveyed.setup
        && has_same_logs
        && now.metadata.position() <= surveyed.metadata.position();
    if !is_unchanged {
        return Err(RecoveryError::Changed(id));
    }
    Ok(())
}
