//! Backups that are behind, have lost objects, or have not shown that they restore.

use std::time::Duration;

use milena_mirror_requests::backups::{BackupStatus, TOPIC};
use milena_types::Timestamp;

use crate::finding::Finding;
use crate::text::{quoted, span};

pub(crate) fn findings(status: &BackupStatus, now: Timestamp) -> Vec<Finding> {
    let all = [
        overdue(status, now),
        damaged(status),
        unrehearsed(status, now),
    ];
    all.into_iter().flatten().collect()
}

fn damaged(status: &BackupStatus) -> Option<Finding> {
    let cause = status.damage.clone()?;
    let what = format!(
        "the backup to {} has lost earlier checkpoints",
        quoted(&status.url)
    );
    let advice = "run `milena backup verify`; a rule of the bucket must keep objects for three \
                  times the backup's retention";
    Some(Finding::warning("backup-damaged", what, advice).because(Some(cause)))
}

fn unrehearsed(status: &BackupStatus, now: Timestamp) -> Option<Finding> {
    let problem = status
        .rehearsal
        .as_ref()
        .and_then(|last| last.problem.clone());
    if problem.is_none() && !status.is_unrehearsed(now) {
        return None;
    }

    let url = quoted(&status.url);
    let what = match status.rehearsed_ms() {
        _ if problem.is_some() => format!("the last rehearsal of the backup to {url} has failed"),
        Some(passed_ms) => {
            let age = Duration::from_millis(now.get().abs_diff(passed_ms));
            format!(
                "the last good rehearsal of the backup to {url} is {} old",
                span(age)
            )
        }
        None => format!("the backup to {url} has passed no rehearsal"),
    };
    let advice = if problem.is_some() {
        "run `milena backup verify`, fix the cause, and rehearse again"
    } else {
        "run `milena backup rehearse`; `rehearse.interval` in the backup's file repeats it"
    };
    let finding = Finding::warning("backup-unrehearsed", what, advice);
    Some(finding.since(status.rehearsed_ms()).because(problem))
}

fn overdue(status: &BackupStatus, now: Timestamp) -> Option<Finding> {
    if !status.is_overdue(now) {
        return None;
    }

    let url = quoted(&status.url);
    let what = match status.age(now) {
        Some(age) => format!(
            "the last checkpoint of the backup to {url} is {} old",
            span(age)
        ),
        None => format!("the backup to {url} has reported no checkpoint"),
    };
    let advice = format!(
        "check that the backup runs, and read its log; if it was ended on purpose, run \
         `milena topic delete {TOPIC}`"
    );
    let finding = Finding::warning("backup-overdue", what, advice);
    Some(
        finding
            .since(status.checkpoint_ms)
            .because(status.problem.clone()),
    )
}
