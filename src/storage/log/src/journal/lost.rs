//! The logs that may have lost records together with the journal, or whose folders were missing. Their
//! names stay in a file until the controller knows them, so that another crash cannot turn the loss
//! into a clean state.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_probe::reachable;
use milena_runtime::{Disk, EntryKind, io};

use super::file::JOURNAL;
use super::marker::{GUARD, is_marker};
use crate::files::checkpoint::{read_bytes_up_to, replace};
use crate::files::remove_if_present;
use crate::is_no_space;
use crate::names::{is_deleted_dir, is_stray_dir};

/// The name of the file, at the root of the log directory. Each line begins with a log's name. What
/// may follow a slash says that the log was missing, or where entries wait for it (`waiting`).
pub const LOST_LOGS: &str = ".milena-journal-lost";
/// The end of the line of a log whose folder was missing. Such a line names no folder, so releases that
/// do not know it ignore it.
pub(super) const MISSING: &str = "/missing";
/// Enough for a million logs with the longest names.
const FILE_MAX: u64 = 256 << 20;

/// The logs that an earlier start has noted.
pub(super) async fn read(disk: &Arc<dyn Disk>) -> io::Result<BTreeSet<String>> {
    let bytes = read_bytes_up_to(disk, LOST_LOGS, FILE_MAX).await?;
    let bytes = bytes.unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    Ok(text.lines().map(str::to_owned).collect())
}

/// Adds every log with a marker to `lost`, durably, because the journal is `what`.
pub(super) async fn note_marked_logs(
    disk: &Arc<dyn Disk>,
    lost: &mut BTreeSet<String>,
    what: &str,
) -> io::Result<()> {
    let mut marked = Vec::new();
    for entry in disk.list("").await? {
        let name = entry.name;
        if entry.kind != EntryKind::Directory || is_deleted_dir(&name) || is_stray_dir(&name) {
            continue;
        }

        match has_marker(disk, &name).await {
            Ok(true) => marked.push(name),
            Ok(false) => {}
            // such as `lost+found`; this process has written no log there
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {}
            Err(error) => return Err(error),
        }
    }

    let Some(first) = marked.first() else {
        return Ok(());
    };
    reachable!("journal: it was lost while logs used it");
    tracing::error!(
        directory = disk.path(),
        logs = marked.len(),
        first,
        "`{JOURNAL}` is {what}, so the logs that used it may have lost their last records; they \
         lead again only after they have caught up, unless there is no other replica"
    );

    lost.extend(marked);
    write(disk, lost).await
}

/// Removes those of the `lost` logs from the file that were opened since, or are gone. One that
/// could not be opened still has its marker. Nobody knows of its loss, so it stays in the file.
/// So do the lines `kept`.
pub(super) async fn forget_opened(
    disk: &Arc<dyn Disk>,
    other_disks: &[Arc<dyn Disk>],
    lost: &BTreeSet<String>,
    kept: BTreeSet<String>,
) -> io::Result<()> {
    let mut unopened = kept;
    for dir in lost.iter().filter(|line| !line.contains('/')) {
        // An operator may have moved the log.
        for place in std::iter::once(disk).chain(other_disks) {
            match has_marker(place, dir).await {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                Ok(false) => {}
                Ok(true) | Err(_) => drop(unopened.insert(dir.clone())),
            }
            break;
        }
    }

    if unopened.is_empty() {
        remove_if_present(disk, LOST_LOGS).await?;
        return disk.sync_dir("").await;
    }
    match write(disk, &unopened).await {
        // the next start reports all of them again
        Err(error) if is_no_space(&error) => Ok(()),
        written => written,
    }
}

async fn has_marker(disk: &Arc<dyn Disk>, dir: &str) -> io::Result<bool> {
    let files = disk.list(dir).await?;
    Ok(files
        .iter()
        .any(|file| is_marker(&file.name) || file.name == GUARD))
}

/// Replaces the file, durably.
pub(super) async fn write(disk: &Arc<dyn Disk>, lost: &BTreeSet<String>) -> io::Result<()> {
    let text: String = lost.iter().flat_map(|name| [name, "\n"]).collect();
    replace(disk, LOST_LOGS, text.into_bytes()).await
}
