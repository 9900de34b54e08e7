//! Creates a log. Every file name is durable before the log is returned. A creation that a crash
//! interrupted is completed.

use std::sync::Arc;

use milena_runtime::{Disk, Entry, Open, io};
use milena_types::{Offset, Timestamp, TopicId};

use crate::directory::submission::Writer;
use crate::error::failed;
use crate::files::partition_metadata;
use crate::log::{FileState, StartMarker};
use crate::names::{PARTITION_METADATA, SegmentFile, base_of, join, parent, segment_file};
use crate::segment::Segment;
use crate::write::append::preallocate;
use crate::{Log, LogConfig, LogError, RecoveryPoints};

impl Log {
    /// Creates a log in `dir`, which must not contain one. The new log is durable when this
    /// returns. `points` are the recovery points of the log directory, shared by all its logs. If
    /// the log already exists, nothing is changed.
    pub async fn create_with(
        disk: &Arc<dyn Disk>,
        points: &RecoveryPoints,
        dir: &str,
        topic_id: TopicId,
        config: LogConfig,
    ) -> Result<Log, LogError> {
        let io = |what| failed(dir, what);
        match disk.list(dir).await {
            Ok(entries) => check_unfinished(disk, points, dir, &entries).await?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                forget(points, dir).await?;
                disk.create_dir(dir)
                    .await
                    .map_err(io("creating its directory failed"))?;
            }
            Err(error) => return Err(io("listing its directory failed")(error)),
        }

        // If a later step fails, this process may open the log with names that are not yet durable.
        points.distrust(dir);

        let path = join(dir, &segment_file(Offset::ZERO, SegmentFile::Log));
        let file = disk
            .open(&path, Open::Write)
            .await
            .map_err(io("creating its first segment failed"))?;
        file.set_len(0)
            .await
            .map_err(io("creating its first segment failed"))?;
        disk.sync(&file)
            .await
            .map_err(io("syncing its first segment failed"))?;

        // written last, because the log is complete when this file exists; this also syncs `dir`
        partition_metadata::write(disk, dir, topic_id)
            .await
            .map_err(io("writing partition.metadata failed"))?;
        disk.sync_dir(parent(dir))
            .await
            .map_err(io("syncing its parent directory failed"))?;

        let file_state = if config.preallocate {
            preallocate(&file, config.segment_bytes)
                .await
                .map_err(io("preallocating a segment failed"))?;
            FileState::InUse
        } else {
            FileState::Complete
        };

        Ok(Log {
            disk: disk.clone(),
            dir: dir.to_owned(),
            topic_id,
            config,
            folder_owner: Default::default(),
            writer: Writer::new(points.clone(), dir),
            start: Offset::ZERO,
            remote_start: None,
            start_marker: StartMarker::Absent,
            rolled: Default::default(),
            resume_points: Default::default(),
            has_unsaved_expiry: false,
            active: Segment::empty(Offset::ZERO, file, config.index_interval_bytes),
            // there is no clock here; without timestamps, only the size limit rolls the first
            // segment
            active_created: Timestamp(i64::MAX),
            has_preallocated: config.preallocate,
            loaded_at: Timestamp::NONE,
            epochs: Arc::default(),
            producers: Default::default(),
            damaged: Arc::default(),
            unsynced: Default::default(),
            unsynced_dirs: Default::default(),
            unsynced_others: Vec::new(),
            snapshots: Default::default(),
            gone: Vec::new(),
            file_state,
            fenced: None,
            violation: None,
            cuts: 0,
            journaling: None,
        })
    }
}

/// Removes the recovery point of a deleted log with the same name. This happens before the
/// directory is created, so that a directory never has the recovery point of another log.
async fn forget(points: &RecoveryPoints, dir: &str) -> Result<(), LogError> {
    let recovery_point = points.get(dir);
    if recovery_point > Offset::ZERO {
        tracing::warn!(
            log = dir,
            %recovery_point,
            "the log had a recovery point but no directory; it is created again"
        );
    }
    points.forget(dir).await
}

/// Fails unless the files in `dir` are those of an unfinished creation.
async fn check_unfinished(
    disk: &Arc<dyn Disk>,
    points: &RecoveryPoints,
    dir: &str,
    entries: &[Entry],
) -> Result<(), LogError> {
    let is_complete = entries.iter().any(|entry| entry.name == PARTITION_METADATA);
    if is_complete || holds_bytes(disk, dir, entries).await? {
        return Err(LogError::Exists {
            dir: dir.to_owned(),
        });
    }

    match points.get(dir) {
        Offset::ZERO => Ok(()),
        recovery_point => Err(LogError::Damaged {
            dir: dir.to_owned(),
            offset: Offset::ZERO,
            recovery_point,
            reason: "all its files are missing".to_owned(),
        }),
    }
}

/// Whether a log's creation writes a file of this name before `partition.metadata` exists.
pub(crate) fn is_of_creation(name: &str) -> bool {
    name == segment_file(Offset::ZERO, SegmentFile::Log)
        || name.strip_suffix(".tmp") == Some(PARTITION_METADATA)
}

/// Whether any segment among `entries`, which are all entries of `dir`, has data.
pub(crate) async fn holds_bytes(
    disk: &Arc<dyn Disk>,
    dir: &str,
    entries: &[Entry],
) -> Result<bool, LogError> {
    let io = |what| failed(dir, what);
    for Entry { name, .. } in entries {
        if base_of(name, SegmentFile::Log).is_some() {
            let path = join(dir, name);
            let file = disk
                .open(&path, Open::Read)
                .await
                .map_err(io("opening a segment failed"))?;
            if file.len().await.map_err(io("measuring a segment failed"))? > 0 {
                return Ok(true);
            }
        }
    }

    Ok(false)
}
