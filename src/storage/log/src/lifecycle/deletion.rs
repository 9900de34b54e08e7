//! Deletes a log: renames its directory, durably, and removes the log from all checkpoints of the
//! log directory, so that a later log with the same name does not inherit anything (KIP-516). The
//! files are removed after `file.delete.delay.ms`; open readers can continue.
//!
//! Both steps are durable, in this order: 1. rename; 2. remove from the checkpoints. After a crash
//! between them, the checkpoints still have the deleted log. Creating a log with the same name
//! removes it from them first.

use std::sync::Arc;

use milena_probe::{always, reachable};
use milena_runtime::{Disk, Entry, EntryKind, io};
use milena_types::{Offset, TopicId, TopicName, Uuid};

use super::create::{holds_bytes, is_of_creation};
use crate::directory::deletion_queue::Deletion;
use crate::error::failed;
use crate::files::{partition_metadata, remove_if_present};
use crate::journal::{GUARD, JOURNAL, LOST_LOGS};
use crate::names::{
    CLEANER_OFFSETS, DELETED_DIR_SUFFIX, HIGH_WATERMARKS, LOG_STARTS, META_PROPERTIES,
    RECOVERY_POINTS, REPLICA_MOVES, SIDELINED_EPOCHS, STRAY_DIR_SUFFIX, is_aside, is_deleted_dir,
    is_future_dir, is_stray_dir, join, last_name_of, parent,
};
use crate::open::unexpected_files::is_known;
use crate::{Log, LogError, RESERVE, RecoveryPoints, UNREADABLE};

/// The files at the root of a log directory, Kafka's included.
const ROOT_FILES: &[&str] = &[
    META_PROPERTIES,
    RECOVERY_POINTS,
    LOG_STARTS,
    HIGH_WATERMARKS,
    SIDELINED_EPOCHS,
    CLEANER_OFFSETS,
    REPLICA_MOVES,
    RESERVE,
    JOURNAL,
    LOST_LOGS,
    ".lock",
    ".kafka_cleanshutdown",
    "bootstrap.checkpoint",
];

/// The kind of an entry of a log directory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RootEntry {
    /// A log of this topic.
    Log(TopicId),
    /// The files of a log whose creation did not finish, and nothing else.
    Unfinished,
    /// A log whose topic is unknown.
    UnknownTopic,
    /// The entry could not be read.
    Unreadable,
    /// A deleted log that is not removed yet.
    Deleted,
    /// A log that was renamed because no topic has it.
    Stray,
    /// An unfinished copy of a log from another log directory.
    Future,
    /// A directory without a log.
    Foreign,
    /// A file that neither Milena nor Kafka writes there.
    StrayFile,
}

impl Log {
    /// Deletes the log; `unique` makes its new directory name unique. Its pending syncs must have
    /// ended. When this returns, the old directory name can be used again.
    pub async fn delete(mut self, unique: Uuid) -> Result<(), LogError> {
        always!(
            self.pending_syncs() == 0,
            "a deleted log has no pending syncs"
        );

        // Nothing may write to its files, or create any, once its name is gone.
        self.folder_owner.end().await;
        self.await_marker().await;
        if self.has_tail() {
            self.remove_tail().await?;
        }

        let disk = self.disk.clone();
        let dir = self.dir.clone();
        let points = self.writer.points().clone();
        let delay_ms = self.config.file_delete_delay_ms;

        // without the log's writer, no recovery point of this log can be raised
        drop(self);
        delete_dir(&disk, &points, &dir, unique, delay_ms).await
    }

    /// As [`set_aside`], for an open log.
    pub async fn set_aside(mut self, unique: Uuid) -> Result<String, LogError> {
        self.folder_owner.end().await;

        // No replay of the journal will reach the log under its new name.
        self.leave_journal().await?;

        let disk = self.disk.clone();
        let dir = self.dir.clone();
        let points = self.writer.points().clone();
        drop(self);
        set_aside(&disk, &points, &dir, unique).await
    }
}

/// Deletes the log in `dir`, which is not open, in the same way as [`Log::delete`].
pub async fn delete_dir(
    disk: &Arc<dyn Disk>,
    points: &RecoveryPoints,
    dir: &str,
    unique: Uuid,
    delay_ms: i64,
) -> Result<(), LogError> {
    reachable!("log: a log was deleted");
    let last_name = rename_and_forget(disk, points, dir, unique, DELETED_DIR_SUFFIX).await?;
    points
        .deletion_queue()
        .delete_later(Deletion::Directory(last_name), delay_ms);
    Ok(())
}

/// Renames the log in `dir`, which this node must not serve, to a name that is not served.
/// Returns the new name. Only an operator removes it.
pub async fn set_aside(
    disk: &Arc<dyn Disk>,
    points: &RecoveryPoints,
    dir: &str,
    unique: Uuid,
) -> Result<String, LogError> {
    reachable!("log: a stray log was set aside");
    rename_and_forget(disk, points, dir, unique, STRAY_DIR_SUFFIX).await
}

/// Moves the set-aside files of the log in `dir` into the directory `to`, durably, so that they are
/// not deleted with the log. Returns whether it had any.
pub async fn move_aside_files(disk: &Arc<dyn Disk>, dir: &str, to: &str) -> io::Result<bool> {
    let mut files = disk.list(dir).await?;
    files.retain(|file| is_aside(&file.name));
    if files.is_empty() {
        return Ok(false);
    }

    disk.create_dir(to).await?;
    disk.sync_dir(parent(to)).await?;
    for Entry { name, .. } in files {
        disk.rename(&join(dir, &name), &join(to, &name)).await?;
    }
    disk.sync_dir(to).await?;
    disk.sync_dir(dir).await?;
    Ok(true)
}

/// Renames the log in `dir` to a name with `suffix`, and removes it from the checkpoints. Returns
/// the new name.
async fn rename_and_forget(
    disk: &Arc<dyn Disk>,
    points: &RecoveryPoints,
    dir: &str,
    unique: Uuid,
    suffix: &'static str,
) -> Result<String, LogError> {
    // Kafka also loads deleted and stray logs, and no later start would remove their guard.
    remove_if_present(disk, &join(dir, GUARD))
        .await
        .map_err(failed(dir, "removing its guard failed"))?;

    let unique = points.deletion_queue().journal().stamp(unique, dir);
    let last_name = last_name_of(dir, unique, suffix);
    disk.rename(dir, &last_name)
        .await
        .map_err(failed(dir, "renaming its directory failed"))?;
    disk.sync_dir(parent(dir))
        .await
        .map_err(failed(dir, "syncing its parent directory failed"))?;

    match points.forget(dir).await {
        Ok(()) => Ok(last_name),
        Err(LogError::Io { error, .. }) if crate::is_no_space(&error) => {
            tracing::warn!(
                log = dir,
                "no space to remove the log from the checkpoints; creating a log with this name \
                 will do it"
            );
            Ok(last_name)
        }
        Err(error) => Err(error),
    }
}

/// Prepares to rename the closed log in `from` to `dir`: gives its checkpoint entries to the new
/// name, and removes those of an earlier log there. `cleaned`: the log's offset in the cleaner
/// checkpoint. Returns the offset up to which the log is synced.
pub async fn prepare_rename(
    points: &RecoveryPoints,
    from: &str,
    dir: &str,
    cleaned: Option<Offset>,
) -> Result<Offset, LogError> {
    let end = points.get(from);
    let start = points.log_starts().get(from);
    points.forget(dir).await?;
    points.forget(from).await?;

    for (checkpoint, offset) in [(points.log_starts(), start), (points.cleaned(), cleaned)] {
        if let Some(offset) = offset {
            checkpoint.set(dir, offset);
            checkpoint
                .flush()
                .await
                .map_err(failed(dir, "writing its offsets failed"))?;
        }
    }

    Ok(end)
}

/// Renames the log in `from` to `dir`, durably. `end` is the result of `prepare_rename`.
pub async fn rename_log(
    disk: &Arc<dyn Disk>,
    points: &RecoveryPoints,
    (from, dir): (&str, &str),
    end: Offset,
) -> Result<(), LogError> {
    disk.rename(from, dir)
        .await
        .map_err(failed(dir, "renaming its directory failed"))?;
    disk.sync_dir(parent(dir))
        .await
        .map_err(failed(dir, "syncing its parent directory failed"))?;
    points.enter(|state| state.raise(dir, end));
    Ok(())
}

/// Lists the directories at the root of a log directory with their kinds, and the files that do not
/// belong there.
pub async fn survey(disk: &Arc<dyn Disk>) -> Result<Vec<(String, RootEntry)>, LogError> {
    let entries = disk
        .list("")
        .await
        .map_err(failed(disk.path(), "listing it failed"))?;
    Ok(survey_entries(disk, entries).await)
}

/// Like [`survey`], for some `entries` of the root. It reads a file in each directory.
pub async fn survey_entries(disk: &Arc<dyn Disk>, entries: Vec<Entry>) -> Vec<(String, RootEntry)> {
    let mut found = Vec::new();
    for Entry { name, kind } in entries {
        if kind == EntryKind::Directory {
            let what = what_is(disk, &name).await.unwrap_or_else(|error| {
                // one bad file, or a directory without read permission, does not mean that the disk
                // is bad
                reachable!("log: an entry of a log directory could not be looked at");
                tracing::warn!(%error, "`{name}` cannot be read and is ignored");
                RootEntry::Unreadable
            });
            found.push((name, what));
        } else if !is_root_file(&name) {
            found.push((name, RootEntry::StrayFile));
        }
    }

    found
}

/// The kind of the directory `name` at the root of the log directory.
pub async fn what_is(disk: &Arc<dyn Disk>, name: &str) -> Result<RootEntry, LogError> {
    if is_deleted_dir(name) {
        return Ok(RootEntry::Deleted);
    }
    if is_stray_dir(name) {
        return Ok(RootEntry::Stray);
    }
    if is_future_dir(name) {
        return Ok(RootEntry::Future);
    }
    if !is_log_name(name) {
        return Ok(RootEntry::Foreign);
    }

    match partition_metadata::read(disk, name).await {
        Ok(Some(topic_id)) => return Ok(RootEntry::Log(topic_id)),
        Ok(None) => {}
        Err(LogError::BadFile { .. }) => return Ok(RootEntry::UnknownTopic),
        Err(error) => return Err(error),
    }

    let entries = disk
        .list(name)
        .await
        .map_err(failed(name, "listing its directory failed"))?;
    let is_file = |entry: &Entry| entry.kind == EntryKind::File;

    // an unfinished log may be deleted, so the directory must not contain anything else
    let has_only_creation_files = entries
        .iter()
        .all(|entry| is_file(entry) && is_of_creation(&entry.name));
    if has_only_creation_files && !holds_bytes(disk, name, &entries).await? {
        return Ok(RootEntry::Unfinished);
    }

    let has_log_file = entries
        .iter()
        .any(|entry| is_file(entry) && is_known(&entry.name));
    if has_log_file {
        return Ok(RootEntry::UnknownTopic);
    }
    Ok(RootEntry::Foreign)
}

fn is_log_name(name: &str) -> bool {
    let Some((topic, partition)) = name.rsplit_once('-') else {
        return false;
    };

    let is_index = partition
        .parse::<i32>()
        .is_ok_and(|index| index >= 0 && index.to_string() == partition);
    is_index && TopicName::new(topic).is_ok()
}

fn is_root_file(name: &str) -> bool {
    // the file itself, its temporary file, or an unreadable one that was set aside
    let name = [".tmp", UNREADABLE]
        .into_iter()
        .find_map(|suffix| name.strip_suffix(suffix))
        .unwrap_or(name);
    ROOT_FILES.contains(&name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_files_of_milena_and_kafka_belong_at_the_root() {
        for name in [
            "meta.properties",
            "meta.properties.tmp",
            "recovery-point-offset-checkpoint",
            "cleaner-offset-checkpoint.tmp",
            "log-start-offset-checkpoint.unreadable",
            ".lock",
            ".kafka_cleanshutdown",
            ".milena-reserve",
            "bootstrap.checkpoint",
        ] {
            assert!(is_root_file(name), "{name}");
        }

        for name in [
            "letters.txt",
            "meta.properties.bak",
            "00000000000000000000.log",
            ".tmp",
            "",
        ] {
            assert!(!is_root_file(name), "{name}");
        }
    }

    #[test]
    fn only_topic_partition_names_are_names_of_logs() {
        for name in ["orders-0", "a-b-12", "__cluster_metadata-0"] {
            assert!(is_log_name(name), "{name}");
        }

        for name in [
            "lost+found",
            "orders",
            "orders-",
            "orders-x",
            "orders-01",
            "orders--1x",
            "or ders-1",
            "-3",
        ] {
            assert!(!is_log_name(name), "{name}");
        }
    }
}
