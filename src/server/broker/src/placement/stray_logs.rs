//! Cleans up the log directories at the start: logs that a crash kept from being deleted, and logs
//! that do not belong to a partition on this node. It deletes only what the metadata says was
//! deleted, and logs one message for everything that it leaves.

use std::collections::BTreeSet;

use milena_log::deletion::{RootEntry, survey};
use milena_log::{Deletion, LogError, is_no_space, names};
use milena_metadata::{Image, Topic};
use milena_metalog::names::DIR as METADATA_LOG;
use milena_probe::sometimes;
use milena_types::{NodeId, Offset, TopicId};

use crate::log_directories::log_directory::LogDirectory;
use crate::placement::log_removal::LogRemoval;

/// A directory that file systems create.
const LOST_AND_FOUND: &str = "lost+found";
/// The most names in one message.
const NAMED_MAX: usize = 3;

/// The clean-up of the log directories, before any partition is opened.
pub(crate) struct StrayLogs<'a> {
    /// Removes logs.
    pub removal: &'a LogRemoval,
    /// This node.
    pub node_id: NodeId,
    /// The metadata.
    pub image: &'a Image,
    /// The topics that were deleted, according to the metadata log.
    pub deleted: &'a BTreeSet<TopicId>,
}

impl StrayLogs<'_> {
    /// Cleans up all log directories. A directory with a disk error is taken out of service.
    pub(crate) async fn clean_up(&self) {
        for directory in self.removal.directories.all() {
            if let Err(error) = self.clean_up_directory(directory).await {
                directory.fail(&error.to_string());
            }
        }
    }

    async fn clean_up_directory(&self, log_directory: &LogDirectory) -> Result<(), LogError> {
        let disk = log_directory.disk();
        let points = log_directory.points();
        let surveyed = survey(disk).await?;

        let mut existing = BTreeSet::new();
        let mut removed = BTreeSet::new();
        for (dir, found) in &surveyed {
            if *found != RootEntry::StrayFile {
                existing.insert(dir.clone());
            }
            if let Some(original) = removed_log(dir, *found) {
                removed.insert(original);
            }
        }

        let mut partitions = 0;
        let mut stray_files = Vec::new();
        for (dir, found) in surveyed {
            let directory = disk.path();
            match found {
                _ if dir == METADATA_LOG || dir == LOST_AND_FOUND => {}
                RootEntry::Deleted => points
                    .deletion_queue()
                    .delete_later(Deletion::Directory(dir), self.removal.delay_ms),
                RootEntry::Log(id) if log_directory.role().partitions && self.owns(&dir, id) => {
                    partitions += 1
                }
                // a deleted log has no recovery point any more; one without was put back by an
                // operator, or is very new
                RootEntry::Log(id)
                    if self.deleted.contains(&id) && points.get(&dir) > Offset::ZERO =>
                {
                    sometimes!("a start finished the deletion of a topic");
                    self.removal.delete_later(log_directory, &dir).await?;
                }
                RootEntry::Log(id) => {
                    let aside = self.removal.set_aside(log_directory, &dir).await?;
                    tracing::warn!(
                        directory,
                        "`{dir}` belongs to topic id {id}, which has no such partition on this \
                         node: it is kept as `{aside}` and not served; delete it if you do not \
                         need it"
                    );
                }
                RootEntry::Stray => {
                    tracing::warn!(
                        directory,
                        "`{dir}` was set aside by an earlier start and is not served"
                    );
                }
                // the partition of that name uses it, or reports what is wrong
                RootEntry::Unfinished | RootEntry::UnknownTopic if self.expects(&dir) => {}
                // an incomplete copy for another directory: the log is still in the old one
                RootEntry::Unfinished | RootEntry::Future => {
                    let is_copy = found == RootEntry::Future;
                    sometimes!(
                        "a start removed the partial copy of a log that was not moved",
                        is_copy
                    );
                    sometimes!(
                        "a start removed an incomplete log that belongs elsewhere now",
                        !is_copy
                    );
                    self.removal.delete_later(log_directory, &dir).await?;
                }
                RootEntry::UnknownTopic => {
                    let aside = self.removal.set_aside(log_directory, &dir).await?;
                    tracing::warn!(
                        directory,
                        "`{dir}` has no topic id, and there is no partition of that name on this \
                         node: it is kept as `{aside}` and not served; delete it if you do not \
                         need it"
                    );
                }
                // the survey logged it, and a partition in it fails to open
                RootEntry::Unreadable => {}
                RootEntry::Foreign => {
                    tracing::warn!(
                        directory,
                        "`{dir}` is not the directory of a log, and is ignored"
                    );
                }
                RootEntry::StrayFile => stray_files.push(dir),
            }
        }

        self.removal
            .directories
            .set_log_count(log_directory, partitions);

        if !stray_files.is_empty() {
            let directory = disk.path();
            let files = some_of(&stray_files);
            tracing::warn!(
                directory,
                "unknown files in the log directory are ignored: {files}"
            );
        }

        forget_missing(log_directory, &existing, &removed).await
    }

    /// Whether `dir` is the log of a partition on this node, with the topic id `id`.
    fn owns(&self, dir: &str, id: TopicId) -> bool {
        self.image
            .topic_by_id(id)
            .is_some_and(|topic| self.has_replica(topic, dir))
    }

    /// Whether `dir` is the name of a partition on this node.
    fn expects(&self, dir: &str) -> bool {
        let topic = dir
            .rsplit_once('-')
            .and_then(|(topic, _)| self.image.topic(topic));
        topic.is_some_and(|topic| self.has_replica(topic, dir))
    }

    fn has_replica(&self, topic: &Topic, dir: &str) -> bool {
        topic.partitions.iter().any(|(index, registration)| {
            registration.replicas.contains(&self.node_id)
                && names::log_dir(&topic.name, *index) == dir
        })
    }
}

/// The original name of a log that was deleted or set aside.
fn removed_log(dir: &str, found: RootEntry) -> Option<String> {
    if !matches!(found, RootEntry::Deleted | RootEntry::Stray) {
        return None;
    }

    let (name, _) = dir.rsplit_once('.')?;
    Some(name.to_owned())
}

/// Removes logs that do not exist from all checkpoints, so that a later log of the same name does
/// not get their offsets. Those that were not `removed` are noted as missing.
async fn forget_missing(
    log_directory: &LogDirectory,
    existing: &BTreeSet<String>,
    removed: &BTreeSet<String>,
) -> Result<(), LogError> {
    let disk = log_directory.disk();
    let points = log_directory.points();

    let warn = |file: &str, gone: &[String]| {
        let directory = disk.path();
        let logs = some_of(gone);
        tracing::warn!(
            directory,
            "`{file}` names logs that do not exist, and they were removed from it: {logs}"
        );
    };

    let mut written = Ok(());
    let gone = points.retain_only(existing);
    if !gone.is_empty() {
        warn(names::RECOVERY_POINTS, &gone);
        log_directory.note_missing(gone.into_iter().filter(|dir| !removed.contains(dir)));
        written = points.flush().await;
    }

    let checkpoints = [
        (names::HIGH_WATERMARKS, log_directory.high_watermarks()),
        (names::LOG_STARTS, points.log_starts()),
        (names::CLEANER_OFFSETS, points.cleaned()),
    ];

    for (file, checkpoint) in checkpoints {
        let gone = checkpoint.retain_only(existing);
        if !gone.is_empty() {
            sometimes!("a start forgot the offsets of a log that is not there");
            warn(file, &gone);
            log_directory.note_missing(gone.into_iter().filter(|dir| !removed.contains(dir)));
            written = written.and(checkpoint.flush().await);
        }
    }

    match written {
        // on a full disk the next checkpoint corrects them
        Err(error) if !is_no_space(&error) => Err(LogError::Io {
            dir: disk.path().to_owned(),
            what: "forgetting logs that are not there failed",
            error,
        }),
        _ => Ok(()),
    }
}

/// The first few names, and the number of the others.
fn some_of(names: &[String]) -> String {
    let first: Vec<String> = names
        .iter()
        .take(NAMED_MAX)
        .map(|name| format!("`{name}`"))
        .collect();

    match names.len() - first.len() {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_that_were_deleted_or_set_aside_are_not_missing() {
        let id = "6fa459eaee8a3ca4894edb77e160355e";
        let of = |suffix: &str, found| removed_log(&format!("my.topic-3.{id}-{suffix}"), found);
        assert_eq!(
            of("delete", RootEntry::Deleted).as_deref(),
            Some("my.topic-3")
        );
        assert_eq!(of("stray", RootEntry::Stray).as_deref(), Some("my.topic-3"));
        assert_eq!(of("future", RootEntry::Future), None);
    }

    #[test]
    fn a_message_names_a_few_of_many() {
        let names: Vec<String> = (0..5).map(|index| format!("t-{index}")).collect();
        assert_eq!(some_of(&names[..1]), "`t-0`");
        assert_eq!(some_of(&names[..3]), "`t-0`, `t-1`, `t-2`");
        assert_eq!(some_of(&names), "`t-0`, `t-1`, `t-2` and 2 more");
    }
}
