//! Deletes the series that have expired. No other series refers to their objects.

use futures_util::future::join_all;
use milena_runtime::BoxFuture;

use crate::archive::Archive;
use crate::error::Result;
use crate::format::series_directory;

const DELETIONS_AT_ONCE: usize = 16;

/// Deletes all series before `first`. It may be interrupted at any time, and repeated.
pub(super) async fn delete_series_before(archive: &Archive, first: u32) -> Result<()> {
    for series in archive.series_from(0).await? {
        if series < first {
            tracing::warn!(
                "series {series} of {} has expired, and is deleted",
                archive.url
            );
            delete_directory(archive, series_directory(series)).await?;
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
