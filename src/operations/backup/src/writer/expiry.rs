//! Decides when series expire, and deletes them. No other series refers to their objects.
//!
//! # Rules
//!
//! 1. **The series of the last checkpoint never expires.** Older ones expire only when it covers the
//!    whole retention, and the store was just seen to have its packs.
//! 2. **Nothing expires while the store may have the last copy** of something that the cluster has
//!    not deleted (`must_wait`).
//! 3. **A jump of the clock does not count as age** (`is_due`).
//! 4. **The head drops a series before its first object is deleted.** After a crash, readers ignore
//!    the rest of that series, and the next writer deletes it. Only a full store may force the other
//!    order. A crash then leaves expired checkpoints that are listed, and reported as damaged.

use std::time::Duration;

use futures_util::future::join_all;
use milena_mirror_requests::backups::CLOCK_SKEW_MAX_MS;
use milena_runtime::BoxFuture;

use crate::archive::Archive;
use crate::error::{Error, Result};
use crate::format::{
    CLAIMS, Checkpoint, HEAD, Head, pack_keys, revisions_directory, series_directory,
};

const DELETIONS_AT_ONCE: usize = 16;

const USUAL_RETENTION_MS: u64 = 7 * 24 * 3_600_000;
/// So many directories of notes and revisions may be in use.
const LIVE_DIRECTORIES: usize = 3;

/// A longer pause between checkpoints looks like a jump of the clock.
const PAUSE_MAX_MS: i64 = 26 * 3_600_000;

/// How much of the time since the checkpoint at `last_ms` does not count towards the retention.
pub(super) fn doubtful_ms(last_ms: i64, now_ms: i64) -> i64 {
    (now_ms - last_ms - PAUSE_MAX_MS).max(0)
}

/// Whether all series older than the `last` checkpoint's have expired. The clock has not jumped
/// ahead for `steady_for`.
pub(super) fn is_due(head: &Head, last: &Checkpoint, now_ms: i64, steady_for: Duration) -> bool {
    let retention_ms = head.retention_ms.unwrap_or(USUAL_RETENTION_MS);
    let oldest_ms = now_ms.saturating_sub_unsigned(retention_ms);
    let contents = &last.contents;

    // The series looks old too if the clock was behind when it began.
    let is_recent = |time_ms: i64| oldest_ms < time_ms && time_ms <= now_ms + CLOCK_SKEW_MAX_MS;
    contents
        .first_checkpoint_ms
        .is_some_and(|first_ms| first_ms + contents.doubtful_ms <= oldest_ms)
        && !contents.predecessor_ms.is_some_and(is_recent)
        && steady_for >= Duration::from_millis(retention_ms)
        && !must_wait(last)
}

/// Whether the store may have the last copy of something that the cluster did not delete.
pub(super) fn must_wait(
    Checkpoint {
        contents,
        state,
        history,
        ..
    }: &Checkpoint,
) -> bool {
    let has_saved_records = |name: &String| {
        contents.damage.is_some()
            || contents
                .topics
                .get(name)
                .is_some_and(|topic| topic.offsets() > 0)
    };
    state.stuck.keys().any(has_saved_records)
        || !state.stale.is_empty()
        || history
            .iter()
            .any(|change| state.restoring.contains(&change.topic))
}

/// Deletes what has expired from a store that is full, and returns whether there was something. It
/// needs no claim, for which there may be no room: any other writer would delete the same.
pub(super) async fn make_room(
    archive: &Archive,
    retention: Option<Duration>,
    now_ms: i64,
    steady_for: Duration,
) -> Result<bool> {
    let mut head: Head = archive.read_current(HEAD).await?;
    let Some(id) = head.last else {
        return Ok(false);
    };
    archive.set_landmark(head.last);
    head.retention_ms = retention
        .map(|time| time.as_millis() as u64)
        .or(head.retention_ms);

    let last = archive.checkpoint(id).await?;
    if head.first_series < id.series
        && is_due(
            &head,
            &last,
            now_ms - doubtful_ms(id.time_ms, now_ms),
            steady_for,
        )
        && archive
            .first_lost(&pack_keys(id.series, &last.contents.runs))
            .await?
            .is_none()
    {
        head.first_series = id.series;
    }
    let oldest = archive.series_from(0).await?.first().copied();
    if oldest.is_none_or(|oldest| oldest >= head.first_series) {
        return Ok(false);
    }

    // Readers learn of it first, unless there is no room even for that.
    let announced = archive.rewrite(HEAD, &head).await;
    delete_series_before(archive, head.first_series).await?;
    if announced.is_err() {
        archive.rewrite(HEAD, &head).await?;
    }
    Ok(true)
}

/// Deletes all series before `first`, if the store allows it. It may be interrupted, and repeated.
pub(super) async fn delete_expired(archive: &Archive, first: u32) -> Result<()> {
    match delete_series_before(archive, first).await {
        Err(Error::Refused(reason)) => {
            tracing::warn!("expired objects are left to the rules of the bucket: {reason}");
            Ok(())
        }
        other => other,
    }
}

async fn delete_series_before(archive: &Archive, first: u32) -> Result<()> {
    for series in archive.series_from(0).await? {
        if series < first {
            tracing::warn!(
                "series {series} of {} has expired, and is deleted",
                archive.url
            );
            delete_directory(archive, series_directory(series)).await?;
        }
    }

    for parent in [CLAIMS.to_owned(), revisions_directory(HEAD)] {
        for name in archive
            .directories(&parent)
            .await?
            .iter()
            .rev()
            .skip(LIVE_DIRECTORIES)
        {
            delete_directory(archive, format!("{parent}/{name}")).await?;
        }
    }
    Ok(())
}

/// The innermost directories go first, so that no listing is long.
fn delete_directory(archive: &Archive, directory: String) -> BoxFuture<'_, Result<()>> {
    Box::pin(async move {
        for inner in archive.directories(&directory).await? {
            delete_directory(archive, format!("{directory}/{inner}")).await?;
        }

        let mut objects = archive.list(&directory).await?;
        objects.extend(archive.list_unfinished(&directory).await?);
        for objects in objects.chunks(DELETIONS_AT_ONCE) {
            for deleted in join_all(objects.iter().map(|object| archive.delete(&object.key))).await
            {
                deleted?;
            }
        }
        Ok(())
    })
}
