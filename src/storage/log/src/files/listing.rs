//! Finds the files of one kind in the directory of a log.

use std::sync::Arc;

use milena_runtime::{Disk, Entry, EntryKind, io};
use milena_types::Offset;

use crate::names::{SegmentFile, base_of};

/// The offsets in the names of the files of `kind` in `dir`, ascending. Other files are ignored.
pub(crate) async fn list(
    disk: &Arc<dyn Disk>,
    dir: &str,
    kind: SegmentFile,
) -> io::Result<Vec<Offset>> {
    Ok(of_kind(&disk.list(dir).await?, kind))
}

/// Like `list`, for entries that were already listed.
pub(crate) fn of_kind(entries: &[Entry], kind: SegmentFile) -> Vec<Offset> {
    let files = entries.iter().filter(|entry| entry.kind == EntryKind::File);
    let mut offsets: Vec<Offset> = files
        .filter_map(|entry| base_of(&entry.name, kind))
        .collect();
    offsets.sort_unstable();
    offsets
}
