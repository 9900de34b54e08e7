//! Cleans up the log directories at the start: logs that a crash kept from being deleted, and logs
//! that do not belong to a partition on this node. It deletes only what the metadata says was
//! deleted, and logs one message for everything that it leaves. A log that is opened later
//! (`deferred_logs.rs`) is examined just before that.

use std::collections::BTreeSet;

use milena_log::deletion::{RootEntry, survey_entries};
use milena_log::{Deletion, LogError, is_no_space, names, partition_metadata};
use milena_metadata::Image;
use milena_metalog::names::DIR as METADATA_LOG;
use milena_probe::sometimes;
use milena_runtime::{Entry, EntryKind};
use milena_types::{NodeId, Offset, TopicId};

use crate::log_directories::log_directory::LogDirectory;
use crate::placement::deferred_logs::{Listing, replica_named};
use crate::placement::log_removal::LogRemoval;

/// The directories that file systems and Kafka's tiered storage create.
const NOT_LOGS: [&str; 2] = ["lost+found", "remote-log-index-cache"];
/// The most names in one message.
const NAMED_MAX: usize = 3;

/// The clean-up of the log directories. It comes before a log is opened.
pub(crate) struct StrayLogs {
    /// Removes logs.
    pub removal: LogRemoval,
    /// This node.
    pub node_id: NodeId,
    /// The topics that were deleted before the start, according to the metadata log.
    pub deleted: BTreeSet<TopicId>,
}

/// What became of an entry of a log directory.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    /// It is the log of a partition on this node.
    Owned,
    /// It is something else, and was left as it is.
    Left,
    /// It was deleted or set aside.
    Removed,
}

impl StrayLogs {
    /// Cleans up the listed log directories. One with a disk error is taken out of service.
    pub(crate) async fn clean_up(&self, image: &Image, listings: Vec<Listing>) {
        let mut anywhere = BTreeSet::new();
        for listing in &listings {
            anywhere.extend(listing.entries.iter().map(|entry| entry.name.clone()));
            anywhere.extend(listing.deferred.iter().cloned());
        }

        for listing in listings {
            let directory = listing.directory.clone();
            if let Err(error) = self.clean_up_directory(image, listing, &anywhere).await {
                directory.fail(&error.to_string());
            }
        }
    }

    /// Examines the deferred log `dir`, which may belong to an earlier topic of the same name.
    /// Returns whether it stays.
    pub(crate) async fn check_deferred(
        &self,
        image: &Image,
        directory: &LogDirectory,
        dir: String,
    ) -> bool {
        if directory.has_failed() {
            return true;
        }

        let entry = Entry {
            name: dir,
            kind: EntryKind::Directory,
        };
        let mut surveyed = survey_entries(directory.disk(), vec![entry]).await;
        let (dir, found) = surveyed.pop().expect("every directory is surveyed");

        match self.clean_up_entry(image, directory, dir, found).await {
            Ok(Outcome::Owned | Outcome::Left) => true,
            Ok(Outcome::Removed) => {
                sometimes!("a deferred log belonged to another topic");
                self.removal.directories.uncount_log(directory);
                false
            }
            Err(error) => {
                directory.fail(&error.to_string());
                true
            }
        }
    }

    /// `anywhere` has the entries of all log directories.
    async fn clean_up_directory(
        &self,
        image: &Image,
        listing: Listing,
        anywhere: &BTreeSet<String>,
    ) -> Result<(), LogError> {
        let log_directory = &listing.directory;
        let disk = log_directory.disk();
        let surveyed = survey_entries(disk, listing.entries).await;

        let mut partitions = listing.deferred.len();
        let mut existing: BTreeSet<String> = listing.deferred.into_iter().collect();
        let mut removed = BTreeSet::new();
        let mut lost = BTreeSet::new();
        let mut stray_files = Vec::new();
        for (dir, found) in surveyed {
            if found == RootEntry::StrayFile {
                stray_files.push(dir);
                continue;
            }

            existing.insert(dir.clone());
            let may_be_earlier = self
                .may_precede_missing_log(image, log_directory, &dir, found, anywhere)
                .await;
            if names::is_rescue_dir(&dir) {
                // The log went on beside it, so it does not explain a missing one.
                log_directory.note_rescue(dir.clone());
            } else if !may_be_earlier {
                removed.extend(removed_log(&dir, found));
            }

            let deleted = self.deleted_log(image, &dir, found);
            if let Some(deleted) = deleted.as_ref().filter(|_| !may_be_earlier) {
                log_directory.note_deleted(deleted.clone());
            }

            let outcome = self
                .clean_up_entry(image, log_directory, dir.clone(), found)
                .await?;
            partitions += usize::from(outcome == Outcome::Owned);

            // The log of a deleted topic shows that its successor never had a log here: both need
            // the same name. Any other id may be a damaged one, and then this replica has lost its
            // records.
            let has_unexplained_id = outcome == Outcome::Removed
                && matches!(found, RootEntry::Log(_))
                && deleted.is_none();
            if has_unexplained_id && replica_named(image, self.node_id, &dir).is_some() {
                lost.insert(dir.clone());
                log_directory.note_missing([dir]);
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

        let named = log_directory.high_watermarks().all().into_keys();
        lost.extend(named.filter(|dir| !anywhere.contains(dir) && !removed.contains(dir)));
        remember_lost(log_directory, &lost).await?;

        forget_missing(log_directory, &existing, &removed).await
    }

    /// Whether the folder `dir` was deleted or set aside, and a later log of its name may have been here
    /// since, which is in no directory now. Then this folder does not explain its absence.
    async fn may_precede_missing_log(
        &self,
        image: &Image,
        log_directory: &LogDirectory,
        dir: &str,
        found: RootEntry,
        anywhere: &BTreeSet<String>,
    ) -> bool {
        let Some(name) = removed_log(dir, found).filter(|name| !anywhere.contains(name)) else {
            return false;
        };
        let Some((topic, _)) = replica_named(image, self.node_id, &name) else {
            return false;
        };

        let id = partition_metadata::read(log_directory.disk(), dir).await;
        match (found, id) {
            // The partition has left this node and come back.
            (_, Ok(Some(id))) if id == topic.id => true,
            // Such a folder may be months old. Its log lost its recovery point when it was set aside.
            (RootEntry::Stray, Ok(Some(id))) => {
                log_directory.points().get(&name) > Offset::ZERO
                    || !self.is_presumed_deleted(image, &name, id)
            }
            (RootEntry::Stray, _) => true,
            // A deleted folder is of an earlier topic, or may be if its files are removed already.
            _ => false,
        }
    }

    /// The name that the log in `dir` was served under, if it or its topic was deleted.
    fn deleted_log(&self, image: &Image, dir: &str, found: RootEntry) -> Option<String> {
        match found {
            RootEntry::Log(id) if self.deleted.contains(&id) => Some(dir.to_owned()),
            RootEntry::Log(id) if self.is_presumed_deleted(image, dir, id) => Some(dir.to_owned()),
            RootEntry::Deleted => removed_log(dir, found),
            _ => None,
        }
    }

    /// Whether the log of topic `id` in `dir` counts as that of a topic whose deletion a snapshot
    /// hides. That is not certain, so it counts only where no other replica could lead instead.
    fn is_presumed_deleted(&self, image: &Image, dir: &str, id: TopicId) -> bool {
        if image.topic_by_id(id).is_some() {
            return false;
        }
        let Some((topic, replica)) = replica_named(image, self.node_id, dir) else {
            return false;
        };

        let is_only_candidate = topic.partition(replica.partition).is_some_and(|partition| {
            let mut candidates = [&partition.isr[..], &partition.elr[..]].concat();
            if candidates.is_empty() {
                candidates.extend(partition.last_leader());
            }
            candidates == [self.node_id]
        });
        is_only_candidate && !resembles(id, topic.id)
    }

    async fn clean_up_entry(
        &self,
        image: &Image,
        log_directory: &LogDirectory,
        dir: String,
        found: RootEntry,
    ) -> Result<Outcome, LogError> {
        let directory = log_directory.disk().path();
        let points = log_directory.points();
        // The topic that has a partition of this name on this node.
        let expected = replica_named(image, self.node_id, &dir).map(|(topic, _)| topic.id);

        let outcome = match found {
            _ if dir == METADATA_LOG || NOT_LOGS.contains(&&*dir) => Outcome::Left,
            RootEntry::Deleted => {
                points
                    .deletion_queue()
                    .delete_later(Deletion::Directory(dir), self.removal.delay_ms);
                Outcome::Removed
            }
            RootEntry::Log(id) if log_directory.role().partitions && expected == Some(id) => {
                Outcome::Owned
            }
            // a deleted log has no recovery point any more; one without was put back by an
            // operator, or is very new
            RootEntry::Log(id) if self.deleted.contains(&id) && points.get(&dir) > Offset::ZERO => {
                sometimes!("a start finished the deletion of a topic");
                self.removal.delete_later(log_directory, &dir).await?;
                Outcome::Removed
            }
            RootEntry::Log(id)
                if !self.deleted.contains(&id) && self.is_presumed_deleted(image, &dir, id) =>
            {
                let aside = self.removal.set_aside(log_directory, &dir).await?;
                tracing::warn!(
                    directory,
                    "`{dir}` belongs to topic id {id}, so its topic is presumed to have been \
                     created again, and the partition starts empty. The old log is kept as \
                     `{aside}`: `milena cluster aside read` prints its records"
                );
                Outcome::Removed
            }
            RootEntry::Log(id) => {
                let aside = self.removal.set_aside(log_directory, &dir).await?;
                tracing::warn!(
                    directory,
                    "`{dir}` belongs to topic id {id}, which has no such partition on this node: \
                     it is kept as `{aside}` and not served; delete it if you do not need it"
                );
                Outcome::Removed
            }
            RootEntry::Stray if names::is_rescue_dir(&dir) => {
                tracing::warn!(
                    directory,
                    "`{dir}` may have the last copy of acknowledged records that a leader lacked, or \
                     that wait for their log to come back: `milena cluster aside read` prints them"
                );
                Outcome::Left
            }
            RootEntry::Stray => {
                tracing::warn!(
                    directory,
                    "`{dir}` was set aside by an earlier start and is not served"
                );
                Outcome::Left
            }
            // the partition of that name uses it, or reports what is wrong
            RootEntry::Unfinished | RootEntry::UnknownTopic if expected.is_some() => Outcome::Left,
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

                // There is no delay: a resumed move needs the space, and Apache Kafka cannot parse
                // the name of a deleted copy.
                let removal = LogRemoval {
                    delay_ms: 0,
                    ..self.removal.clone()
                };
                removal.delete_later(log_directory, &dir).await?;
                Outcome::Removed
            }
            RootEntry::UnknownTopic => {
                let aside = self.removal.set_aside(log_directory, &dir).await?;
                tracing::warn!(
                    directory,
                    "`{dir}` has no topic id, and there is no partition of that name on this \
                     node: it is kept as `{aside}` and not served; delete it if you do not need it"
                );
                Outcome::Removed
            }
            RootEntry::Foreign => {
                tracing::warn!(
                    directory,
                    "`{dir}` is not the directory of a log, and is ignored"
                );
                Outcome::Left
            }
            // the survey logged it, and a partition in it fails to open
            RootEntry::Unreadable => Outcome::Left,
            // one message names all of them
            RootEntry::StrayFile => Outcome::Left,
        };
        Ok(outcome)
    }
}

/// Whether `found` may be a damaged copy of `expected`. Two random ids agree in so many bytes about
/// once in a million times.
fn resembles(found: TopicId, expected: TopicId) -> bool {
    let pairs = found.0.into_iter().zip(expected.0);
    pairs.filter(|(left, right)| left == right).count() >= 4
}

/// The original name of a log that was deleted or set aside.
fn removed_log(dir: &str, found: RootEntry) -> Option<String> {
    if !matches!(found, RootEntry::Deleted | RootEntry::Stray) {
        return None;
    }

    let (name, _) = dir.rsplit_once('.')?;
    Some(name.to_owned())
}

/// The checkpoints are about to forget the `lost` logs, and empty ones will take their place. After a crash
/// before the controller has heard of that, nothing else would show the loss, and they would stay eligible.
async fn remember_lost(
    log_directory: &LogDirectory,
    lost: &BTreeSet<String>,
) -> Result<(), LogError> {
    match log_directory.journal().note_missing(lost).await {
        Ok(()) => Ok(()),
        // A full disk must not stop the start. This process still reports the loss.
        Err(error) if is_no_space(&error) => {
            tracing::warn!(
                directory = log_directory.disk().path(),
                "no space to note the logs that are missing: if this node crashes before the \
                 controller has heard of them, their empty replicas may lead"
            );
            Ok(())
        }
        Err(error) => Err(LogError::Io {
            dir: log_directory.disk().path().to_owned(),
            what: "noting the logs that are missing failed",
            error,
        }),
    }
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
    fn a_folder_that_was_deleted_or_set_aside_names_its_log() {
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
