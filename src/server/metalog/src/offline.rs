//! Reads and replaces the metadata log of a stopped node, for the recovery of a lost quorum.
//!
//! A replacement takes these steps, each durable before the next:
//! 1. Write the new log, a single snapshot, in a directory of its own.
//! 2. Rename the old log. From here on the node refuses to start.
//! 3. Remove the old log's offsets from the checkpoints.
//! 4. Rename the new log.

use std::sync::Arc;

use milena_batch::Batch;
use milena_log::names::{STRAY_DIR_SUFFIX, join, last_name_of};
use milena_log::{LogView, RecoveryPoints, checkpoint};
use milena_quorum::{ReplicaKey, SnapshotId, VoterSet, Voters, VotersOrigin};
use milena_runtime::{Disk, io};
use milena_types::{LeaderEpoch, Offset, Timestamp, Uuid};
use milena_wire::metadata_record::MetadataRecord;

use crate::names::{DIR, RECOVERED_DIR};
use crate::snapshot::contents::{Contents, encode};
use crate::start::{DiskState, configured_voters, inspect, make_directory};
use crate::{MetaLogConfig, MetaLogError, batches, log_reader, names, snapshot};

/// All that a metadata log says.
#[derive(Clone, Debug)]
pub struct WholeLog {
    /// Where it ends.
    pub id: SnapshotId,
    /// When its last record was appended.
    pub newest: Timestamp,
    /// The voters; `None` if the configuration names them.
    pub voters: Option<VoterSet>,
    /// The records of its newest snapshot, and those that follow, committed or not.
    pub records: Vec<MetadataRecord>,
}

impl WholeLog {
    /// Reads the log on `disk` up to its first damaged batch, and changes nothing.
    pub async fn read(
        disk: &Arc<dyn Disk>,
        points: &RecoveryPoints,
        local: ReplicaKey,
    ) -> Result<WholeLog, MetaLogError> {
        let config = MetaLogConfig::new(local.id, local.directory);
        let unknown = configured_voters(&[])?;
        let DiskState { setup, view, .. } = inspect(disk, points, &config, Some(unknown)).await?;

        let mut log = WholeLog {
            id: SnapshotId {
                end: Offset::ZERO,
                epoch: LeaderEpoch(0),
            },
            newest: Timestamp::NONE,
            voters: Some(setup.voters.set).filter(|voters| voters.count() > 0),
            records: Vec::new(),
        };

        if let Some((_, id)) = setup.snapshots {
            let path = names::checkpoint(id.end, id.epoch);
            let (_, contents) = snapshot::files::read(disk, &path, id)
                .await
                .map_err(|error| MetaLogError::io(disk.path(), "reading a snapshot", &error))?
                .map_err(|reason| MetaLogError::damaged(disk.path(), id.end.get(), reason))?;
            log.id = id;
            log.newest = contents.newest;
            log.records = contents.records;
        }

        while let Some(view) = &view
            && log.id.end < setup.log.end
        {
            log.read_on(disk.path(), view, config.read_bytes_max)
                .await?;
        }
        Ok(log)
    }

    /// Adds the next batches of `view`, at least one.
    async fn read_on(
        &mut self,
        directory: &str,
        view: &LogView,
        bytes_max: usize,
    ) -> Result<(), MetaLogError> {
        let from = self.id.end;
        let damaged = |reason: String| MetaLogError::damaged(directory, from.get(), reason);
        let mut bytes =
            log_reader::read_batches(view, from, view.log_end_offset.offset(), bytes_max)
                .await
                .map_err(|error| MetaLogError::read(directory, from, &error))?;

        while let Ok(Some(batch)) = Batch::split_first(&mut bytes)
            && batch.header.base_offset == self.id.end
            && batch.check_crc().is_ok()
        {
            if !batch.header.attributes.is_control() {
                let records = batches::read_data(&batch);
                self.records
                    .extend(records.map_err(|error| damaged(error.to_string()))?);
            }
            self.id.end = batch.header.next_offset();
            self.id.epoch = batch.header.partition_leader_epoch;
            self.newest = batch.header.base_timestamp;
        }

        if self.id.end == from {
            return Err(damaged("no intact batch starts there".to_owned()));
        }
        Ok(())
    }

    /// The directory that keeps the log which this one replaces.
    pub fn kept_name(&self) -> String {
        let unique = Uuid(i128::from(self.id.end.get()).to_be_bytes());
        last_name_of(DIR, unique, STRAY_DIR_SUFFIX)
    }

    /// Whether this log has replaced the one on `disk`. It may have grown there since.
    pub async fn is_installed(&self, disk: &Arc<dyn Disk>) -> io::Result<bool> {
        exists(disk, &self.kept_name()).await
    }

    /// Replaces the log on `disk` by this one.
    pub async fn install(&self, disk: &Arc<dyn Disk>, points: &RecoveryPoints) -> io::Result<()> {
        make_directory(disk).await.map_err(io::Error::other)?;
        self.write_beside(disk).await?;

        disk.rename(DIR, &self.kept_name()).await?;
        disk.sync_dir("").await?;
        finish_install(disk, points).await
    }

    async fn write_beside(&self, disk: &Arc<dyn Disk>) -> io::Result<()> {
        match disk.create_dir(RECOVERED_DIR).await {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            created => created?,
        }

        // An interrupted attempt may have had another plan.
        for entry in disk.list(RECOVERED_DIR).await? {
            disk.remove(&join(RECOVERED_DIR, &entry.name)).await?;
        }

        let voters = self.voters.clone().map(|set| Voters {
            set,
            kraft_version: 1,
            origin: VotersOrigin::Bootstrap,
        });
        let contents = Contents {
            newest: self.newest,
            voters,
            records: self.records.clone(),
        };
        let batches: Result<Vec<_>, String> = encode(self.id, &contents).collect();
        let bytes = batches.map_err(io::Error::other)?.concat();

        let path = names::checkpoint(self.id.end, self.id.epoch).replacen(DIR, RECOVERED_DIR, 1);
        checkpoint::replace(disk, &path, bytes).await?;
        disk.sync_dir("").await
    }
}

/// Takes the last steps of a replacement, if one has renamed the old log. Call this first.
pub async fn finish_install(disk: &Arc<dyn Disk>, points: &RecoveryPoints) -> io::Result<()> {
    if exists(disk, DIR).await? || !exists(disk, RECOVERED_DIR).await? {
        return Ok(());
    }

    points.lower(DIR, Offset::ZERO).await?;
    points.log_starts().forget_now(DIR).await?;

    disk.rename(RECOVERED_DIR, DIR).await?;
    disk.sync_dir("").await
}

async fn exists(disk: &Arc<dyn Disk>, name: &str) -> io::Result<bool> {
    Ok(disk.list("").await?.iter().any(|entry| entry.name == name))
}
