//! Rehearses a backup on a node of its own, once or on a schedule.

use std::convert::Infallible;
use std::path::Path;
use std::time::Duration;

use milena_backup::rehearsal::{self, Rehearsal, Report};
use milena_backup::{Archive, Error};
use milena_client::Client;
use milena_mirror_requests::backups;
use milena_runtime::{Runtime, Shared};
use milena_terminal::Problem;

use super::config::BackupConfig;
use super::scratch::Scratch;

/// A scheduled rehearsal shares its machine, often with a broker.
const USUAL_BUDGET: u64 = 1_000_000_000;
const POLL_INTERVAL: Duration = Duration::from_secs(60);
const RETRY_DELAY: Duration = Duration::from_secs(3_600);

/// Rehearses on a node below `directory`, and fills at most half of the free space there.
pub async fn rehearse(
    runtime: &Runtime,
    live: Option<&Client>,
    archive: &Archive,
    mut rehearsal: Rehearsal,
    directory: Option<&Path>,
) -> Result<Report, Problem> {
    let result = async {
        let scratch = Scratch::start(runtime, directory)
            .await
            .map_err(Error::Refused)?;
        rehearsal.budget = Some(
            rehearsal
                .budget
                .unwrap_or(u64::MAX)
                .min(scratch.free_bytes / 2),
        );
        let result = rehearsal::rehearse(&scratch.client, live, archive, &rehearsal).await;
        scratch.stop().await;
        result
    };
    let result = result.await;

    // An old moment, or one topic, says too little about the backup of today.
    if let Some(live) = live.filter(|_| rehearsal.at_ms.is_none() && rehearsal.topics.is_none()) {
        match rehearsal::publish(live, archive, result.as_ref().err()).await {
            Ok(true) => {}
            Ok(false) => {
                tracing::warn!("the cluster does not know the backup at {}", archive.url())
            }
            Err(error) => {
                tracing::warn!("`milena doctor` will not know of this rehearsal: {error}")
            }
        }
    }
    result.map_err(Problem::from)
}

/// Tells when a rehearsal last passed, whoever has run it. If one is due, the process that
/// `has_written` a checkpoint runs it.
pub(super) async fn keep_schedule(
    live: &Client,
    archive: &Archive,
    config: &BackupConfig,
    has_written: &Shared<bool>,
    tell: &(dyn Fn(i64) + Sync),
) -> Infallible {
    let runtime = live.runtime();
    let schedule = config.job.rehearsal_interval;
    let mut passed_ms = None;
    let mut logged = Vec::<String>::new();
    let mut retry_at = runtime.clock.now();
    loop {
        // Only the writer reports an unreachable cluster.
        let known = backups::find(live, archive.url()).await.ok().flatten();
        passed_ms = passed_ms.max(known.as_ref().and_then(|known| known.rehearsed_ms()));

        let is_writer = has_written.with(std::mem::take).await;
        let age = passed_ms
            .map(|time_ms| Duration::from_millis(runtime.clock.wall().get().abs_diff(time_ms)));
        if let Some(interval) = schedule
            && is_writer
            && age.is_none_or(|age| age >= interval)
            && runtime.clock.now() >= retry_at
        {
            let rehearsal = Rehearsal {
                budget: config.rehearsal_budget.or(Some(USUAL_BUDGET)),
                ..Rehearsal::default()
            };
            match Box::pin(rehearse(
                runtime,
                Some(live),
                archive,
                rehearsal,
                config.rehearsal_directory.as_deref(),
            ))
            .await
            {
                Ok(report) => {
                    tracing::info!(report.records, report.compared, ?report.estimate, "a rehearsal has passed");
                    for note in report.notes.iter().filter(|note| !logged.contains(*note)) {
                        tracing::warn!("rehearsal: {note}");
                    }
                    logged = report.notes;
                    passed_ms = Some(runtime.clock.wall().get());
                }
                Err(problem) => tracing::warn!("a rehearsal has failed: {problem}"),
            }
            retry_at = runtime.clock.now().after(interval.min(RETRY_DELAY));
        }

        // If no rehearsal has passed yet, the time counts from the start of the backup.
        if let Some(time_ms) = passed_ms.or(known.and_then(|known| known.since_ms)) {
            tell(time_ms);
        }
        runtime
            .sleep(schedule.map_or(POLL_INTERVAL, |interval| POLL_INTERVAL.min(interval / 4)))
            .await;
    }
}
