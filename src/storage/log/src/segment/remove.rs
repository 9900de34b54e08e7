//! Removes the files of segments.

use std::sync::Arc;

use milena_runtime::{Disk, io};
use milena_types::Offset;

use crate::files::remove_if_present;
use crate::names::{SegmentFile, join, segment_file};

/// Removes a segment's files, the batches last, so that there are never index files without
/// batches.
pub(crate) async fn remove_segment(
    disk: &Arc<dyn Disk>,
    dir: &str,
    base: Offset,
) -> io::Result<()> {
    for kind in SegmentFile::BESIDE.into_iter().chain([SegmentFile::Log]) {
        remove_if_present(disk, &join(dir, &segment_file(base, kind))).await?;
    }
    Ok(())
}

/// Removes the segments at `gone`, oldest first, durably.
pub(crate) async fn remove_segments(
    disk: &Arc<dyn Disk>,
    dir: &str,
    gone: &[Offset],
) -> io::Result<()> {
    for base in gone {
        remove_segment(disk, dir, *base).await?;
    }
    disk.sync_dir(dir).await
}
