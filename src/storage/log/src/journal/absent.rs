//! A log that the journal names, and whose folder is not in the journal's directory. It was deleted,
//! or an operator has moved it after a crash: to another log directory, or away.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_runtime::{Disk, io};
use milena_types::{TopicId, Uuid};

use crate::files::partition_metadata;
use crate::names::{STRAY_DIR_SUFFIX, is_deleted_dir, last_name_of, rescue_id};

/// What a replay must know to find such a log.
#[derive(Clone, Default)]
pub struct Surroundings {
    /// The logs that the directory had, by its checkpoint.
    pub expected: BTreeSet<String>,
    /// The node's other log directories.
    pub other_disks: Vec<Arc<dyn Disk>>,
}

/// Where such a log is.
pub(super) enum Whereabouts {
    Deleted,
    MovedTo(Arc<dyn Disk>),
    Away,
}

impl Surroundings {
    /// Looks for the log of `topic_id` that is no longer in `dir` of `disk`.
    pub(super) async fn find(
        &self,
        disk: &Arc<dyn Disk>,
        dir: &str,
        topic_id: TopicId,
    ) -> io::Result<Whereabouts> {
        // The error of another disk must not cost this one its start. The records are then kept.
        for other in &self.other_disks {
            let found = partition_metadata::read(other, dir).await;
            if found.is_ok_and(|found| found == Some(topic_id)) {
                return Ok(Whereabouts::MovedTo(other.clone()));
            }
        }

        // The checkpoint forgets a deleted log only after a moment.
        if self.expected.contains(dir) && !was_deleted(disk, dir).await? {
            Ok(Whereabouts::Away)
        } else {
            Ok(Whereabouts::Deleted)
        }
    }
}

/// Whether the node itself has deleted the log in `dir` a moment ago.
async fn was_deleted(disk: &Arc<dyn Disk>, dir: &str) -> io::Result<bool> {
    let entries = disk.list("").await?;
    Ok(entries.iter().any(|entry| {
        let name = &entry.name;
        let first_name = name.rsplit_once('.').map(|(first, _)| first);
        first_name == Some(dir) && is_deleted_dir(name)
    }))
}

/// Makes the folder for the records of the log `dir`, which the journal's `run` has. As a folder of
/// rescued records, it does not pass for that log under a new name.
pub(super) async fn make_shelter(disk: &Arc<dyn Disk>, dir: &str, run: u64) -> io::Result<String> {
    let unique = rescue_id(Uuid(u128::from(run).to_be_bytes()));
    let folder = last_name_of(dir, unique, STRAY_DIR_SUFFIX);
    match disk.create_dir(&folder).await {
        // A crash has interrupted an earlier replay.
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
        created => created?,
    }
    disk.sync_dir("").await?;
    Ok(folder)
}
