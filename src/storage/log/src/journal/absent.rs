//! A log that the journal names, and whose folder is not in the journal's directory. It was deleted,
//! or an operator has moved it after a crash: to another log directory, or away.

use std::ops::RangeInclusive;
use std::sync::Arc;

use milena_runtime::{Disk, io};
use milena_types::{TopicId, Uuid};

use crate::directory::journal_progress::groups_in_stamp;
use crate::files::partition_metadata;
use crate::names::{STRAY_DIR_SUFFIX, last_name_of, rescue_id, unique_in};

/// Where such a log is.
pub(super) enum Whereabouts {
    /// The node itself has deleted it, or has set it aside with all its records.
    Removed,
    MovedTo(Arc<dyn Disk>),
    Away,
}

/// Looks for the log of `topic_id` that is no longer in `dir` of `disk`. If the node has removed it, the
/// journal's `run` had a number of groups in `removed_at` then.
pub(super) async fn find(
    disk: &Arc<dyn Disk>,
    other_disks: &[Arc<dyn Disk>],
    (dir, topic_id): (&str, TopicId),
    run: u64,
    removed_at: RangeInclusive<u64>,
) -> io::Result<Whereabouts> {
    // A deleted folder stays for as long as the journal may have its entries.
    for entry in disk.list("").await? {
        let groups = unique_in(&entry.name).map(|unique| groups_in_stamp(unique, run, dir));
        if groups.is_some_and(|groups| removed_at.contains(&groups)) {
            return Ok(Whereabouts::Removed);
        }
    }

    // The error of another disk must not cost this one its start. The records are then kept.
    for other in other_disks {
        let found = partition_metadata::read(other, dir).await;
        if found.is_ok_and(|found| found == Some(topic_id)) {
            return Ok(Whereabouts::MovedTo(other.clone()));
        }
    }
    Ok(Whereabouts::Away)
}

/// Makes the folder for the records of the log `dir`, whose marker has the number `marker`. As a
/// folder of rescued records, it does not pass for that log under a new name.
pub(super) async fn make_shelter(
    disk: &Arc<dyn Disk>,
    dir: &str,
    marker: u64,
) -> io::Result<String> {
    let unique = rescue_id(Uuid(u128::from(marker).to_be_bytes()));
    let folder = last_name_of(dir, unique, STRAY_DIR_SUFFIX);
    match disk.create_dir(&folder).await {
        // A crash has interrupted an earlier replay.
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
        created => created?,
    }
    disk.sync_dir("").await?;
    Ok(folder)
}
