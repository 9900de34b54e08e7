//! Gives one node the metadata log of a plan.
//!
//! # Rules
//!
//! 1. **Only a node that is as it was surveyed is changed.** Otherwise it may have records that the
//!    leaders of the plan lack, and would truncate them.
//! 2. **Logs are renamed, and never deleted.** That holds for the old metadata log, and for the logs
//!    that have diverged from their new leader.
//! 3. **Diverged logs are set aside before the metadata log is replaced.** After a crash in between,
//!    the node has its old metadata, and the next attempt does the rest. In the other order, that
//!    attempt would skip them, and the node would truncate them as a follower.
//! 4. **The new log is durable before the old one is renamed.** After a crash between the two renames,
//!    `finish_install` does the second.
//! 5. **A plan is installed once.** The name of the kept log records that, so a repeated command
//!    cannot undo what the new quorum has written.

use milena_metalog::offline::finish_install;
use milena_node::StoppedNode;
use milena_probe::always;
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
            always!(
                plan.surveys.iter().any(|survey| survey.setup == now.setup),
                "rule 1: the plan was made for this node"
            );
            node.settle_logs(&diverged).await?;

            plan.log.install(&node.disk, &node.points).await?;
            let is_recorded = plan.log.is_installed(&node.disk).await?;
            always!(is_recorded, "rules 2 and 5: the old log is kept");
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
