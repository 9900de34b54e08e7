//! Backups whose last checkpoint is too old.

use milena_mirror_client::backups::{BackupStatus, TOPIC};
use milena_types::Timestamp;

use crate::finding::Finding;
use crate::text::{quoted, span};

pub(crate) fn finding(status: &BackupStatus, now: Timestamp) -> Option<Finding> {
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
