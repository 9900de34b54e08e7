//! Applies, pauses, resumes and cancels healing.

use milena_access::{Need, Operation};
use milena_broker_admin::healing::{self, MoveStatus, Order, Problem, Status};
use serde::Deserialize;
use serde_json::json;

use super::report::Report;
use crate::api;
use crate::call::Call;
use crate::error::{Error, Result};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Apply {
    /// What the preview has shown. A problem that has come up since is not approved.
    approvals: Option<Vec<String>>,
}

pub async fn apply(call: &Call<'_>, body: Apply, applies: bool) -> Result<Report> {
    let mut status = status_for_change(call).await?;
    let mut approvals = status.approvals();
    if let Some(shown) = &body.approvals {
        approvals.retain(|word| shown.contains(word));
    }

    status
        .problems
        .retain(|problem| approvals.contains(&problem.id));
    let ids = Vec::from_iter(status.problems.iter().map(|problem| problem.id.clone()));
    if ids.is_empty() {
        return Err(Error::invalid("No move is planned."));
    }

    let planned = moves(&status, |problem| problem.planned);
    let mut report = Report::new(format!("Repair {} with {planned}.", ids.join(", ")));
    report.pin("approvals", json!(approvals));
    report.warn("The controller plans again as sizes change, so it may choose other moves for these problems.");
    if status.is_paused() {
        report.warn("This also ends the pause.");
    }
    for shown in &status.moves {
        if shown.copied.is_none() && ids.contains(&shown.problem) {
            add_row(&mut report, shown, &shown.from, &shown.to);
        }
    }
    finish(call, Order::Apply(approvals), report, applies).await
}

pub async fn pause(call: &Call<'_>, applies: bool) -> Result<Report> {
    let moving = moves(&status_for_change(call).await?, |problem| problem.moving);
    let report = Report::new(format!(
        "Pause healing, and let {moving} in progress finish."
    ));
    finish(call, Order::Pause, report, applies).await
}

pub async fn resume(call: &Call<'_>, applies: bool) -> Result<Report> {
    let planned = moves(&status_for_change(call).await?, |problem| problem.planned);
    let report = Report::new(format!("Resume healing, whose plan has {planned}."));
    finish(call, Order::Resume, report, applies).await
}

pub async fn cancel(call: &Call<'_>, applies: bool) -> Result<Report> {
    let status = status_for_change(call).await?;
    let moving = moves(&status, |problem| problem.moving);

    let mut report = Report::new(format!(
        "Pause healing, and tell the controller to cancel {moving}."
    ));
    report.warn(
        "The new copies are deleted. A move goes on while too few of its old replicas are in sync.",
    );
    for shown in status.moves.iter().filter(|shown| shown.copied.is_some()) {
        add_row(&mut report, shown, &shown.to, &shown.from);
    }
    finish(call, Order::Cancel, report, applies).await
}

async fn status_for_change(call: &Call<'_>) -> Result<Status> {
    call.require_own_rights()?;
    call.caller
        .require(&[
            Need::cluster(Operation::Alter),
            Need::cluster(Operation::AlterConfigs),
        ])
        .await?;
    api::healing::status(call).await
}

async fn finish(call: &Call<'_>, order: Order, report: Report, applies: bool) -> Result<Report> {
    if applies {
        let connection = call.connection().await?;
        healing::give(&connection, &order).await?;

        // The page loads the status next, and reports by itself if that fails.
        _ = healing::status_after(call.client().runtime(), &connection, &order).await;
    }
    Ok(report)
}

/// `1 move`, `7 moves`.
fn moves(status: &Status, count: fn(&Problem) -> usize) -> String {
    match status.problems.iter().map(count).sum::<usize>() {
        1 => "1 move".to_owned(),
        count => format!("{count} moves"),
    }
}

fn add_row(report: &mut Report, shown: &MoveStatus, before: &[i32], after: &[i32]) {
    let ids = |brokers: &[i32]| Some(Vec::from_iter(brokers.iter().map(i32::to_string)).join(", "));
    report.row(
        &format!("{}-{}", shown.topic, shown.partition),
        ids(before),
        ids(after),
    );
}
