//! The entries that wait for their log. When the journal was replayed, its folder was away, perhaps on a
//! disk that was not mounted, or its new disk refused them. They are kept beside its records (`bypassed`),
//! as one group of the journal, and the list of lost logs names that file. `returned` gives them back.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use milena_runtime::{Disk, Open, io};

use super::format::{Entry, GROUP_LEN_MAX, GroupBuilder, GroupHead, decode_group};
use crate::files::checkpoint::{read_bytes_up_to, replace};
use crate::files::remove_if_present;
use crate::is_no_space;
use crate::names::{ASIDE_SUFFIX, parent};

/// The suffix of such a file. Otherwise it has the name of the file with its records.
const SUFFIX: &str = ".entries";
/// In the list of lost logs, this stands between the name of the log and the path of the file.
const WAITS_IN: &str = "/waits-in/";

/// Writes `entries` of the log `dir` beside the file `records`, durably. Returns the line for the list of
/// lost logs; `None` if there is no room for them, so that only the records are kept.
pub(super) async fn keep(
    disk: &Arc<dyn Disk>,
    dir: &str,
    records: &str,
    entries: &[&Entry],
    run: u64,
) -> io::Result<Option<String>> {
    let mut group = GroupBuilder::with_capacity(entries.len(), 0);
    for entry in entries {
        group.add(dir, &entry.place, std::slice::from_ref(&entry.bytes));
    }

    let stem = records.trim_end_matches(ASIDE_SUFFIX);
    let path = format!("{stem}{SUFFIX}");
    if group.padded_len() <= GROUP_LEN_MAX {
        match replace(disk, &path, group.finish(run, 0, 0).into()).await {
            Ok(()) => return Ok(Some(format!("{dir}{WAITS_IN}{path}"))),
            // A full disk must not stop the start.
            Err(error) if is_no_space(&error) => {
                remove_if_present(disk, &format!("{path}.tmp")).await?;
            }
            Err(error) => return Err(error),
        }
    }

    tracing::error!(
        directory = disk.path(),
        "there is no room for `{path}`, so the records beside it will not return to their log"
    );
    Ok(None)
}

/// The files that the list `lost` names for the log `dir`.
pub(super) fn files_of<'a>(lost: &'a BTreeSet<String>, dir: &str) -> Vec<&'a str> {
    let prefix = format!("{dir}{WAITS_IN}");
    let lines = lost.range(prefix.clone()..);
    lines.map_while(|line| line.strip_prefix(&prefix)).collect()
}

/// The lines of the list `lost` whose files are still on `disk`.
pub(super) async fn lines_to_keep(disk: &Arc<dyn Disk>, lost: &BTreeSet<String>) -> Vec<String> {
    let mut kept = Vec::new();
    for line in lost {
        let Some((_, path)) = line.split_once(WAITS_IN) else {
            continue;
        };
        let opened = disk.open(path, Open::Read).await;
        if !opened.is_err_and(|error| error.kind() == io::ErrorKind::NotFound) {
            kept.push(line.clone());
        }
    }
    kept
}

/// The number of the log's marker, with which the name of the file `path` ends.
pub(super) fn marker_in(path: &str) -> Option<u64> {
    let (_, number) = path.strip_suffix(SUFFIX)?.rsplit_once('-')?;
    number.parse().ok()
}

/// The journal's run and the entries in the file `path`. `None` if it is gone or damaged.
pub(super) async fn read(
    disk: &Arc<dyn Disk>,
    path: &str,
) -> io::Result<Option<(u64, Vec<Entry>)>> {
    let read = read_bytes_up_to(disk, path, GROUP_LEN_MAX).await;
    let padded = read.map_err(|error| {
        let directory = disk.path();
        io::Error::new(
            error.kind(),
            format!("`{path}` in `{directory}` cannot be read: {error}"),
        )
    })?;
    Ok(padded.and_then(decode))
}

fn decode(padded: Bytes) -> Option<(u64, Vec<Entry>)> {
    let head = GroupHead::peek(&padded)?;
    let len = padded.len().min(head.len as usize);
    let entries = decode_group(padded.slice(..len))?;
    Some((head.run, entries))
}

/// Removes the file `path`, the one with its records, and their folder, durably.
pub(super) async fn remove(disk: &Arc<dyn Disk>, path: &str) -> io::Result<()> {
    let stem = path.trim_end_matches(SUFFIX);
    remove_if_present(disk, &format!("{stem}{ASIDE_SUFFIX}")).await?;
    remove_if_present(disk, path).await?;

    let folder = parent(path);
    disk.sync_dir(folder).await?;
    if disk.list(folder).await?.is_empty() {
        disk.remove_dir(folder).await?;
    }
    disk.sync_dir("").await
}
