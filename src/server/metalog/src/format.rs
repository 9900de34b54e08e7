//! Formatting: creates the files of a new node. A directory with a `meta.properties` is formatted,
//! so that file is written last, and a formatting that a crash interrupted is simply repeated.
//! Formatting must never overwrite the metadata log of a cluster whose `meta.properties` was lost.

use std::sync::Arc;

use milena_log::checkpoint;
use milena_log::meta_properties::MetaProperties;
use milena_log::names::{SegmentFile, base_of};
use milena_quorum::{ReplicaKey, SetupError, Voter, VoterSet};
use milena_runtime::{Disk, Open, Runtime, io};
use milena_types::{DirectoryId, NodeId};
use milena_wire::metadata_record::MetadataRecord;

use crate::{MetaLogError, bootstrap_records, names, snapshot};

/// How to format the metadata log directory of a controller.
#[derive(Clone, PartialEq, Debug)]
pub struct MetaFormat {
    /// The node.
    pub node_id: NodeId,
    /// The cluster's id; not always a UUID.
    pub cluster_id: String,
    /// The directory's id, which must be new.
    pub directory_id: DirectoryId,
    /// The first voters of the cluster. Empty if the configuration names them or if the node will
    /// join a running quorum.
    pub voters: Vec<Voter>,
    /// The records with which the first controller starts the log. Empty for the defaults.
    pub bootstrap_records: Vec<MetadataRecord>,
}

/// Formats `disk` as a metadata log directory: first the bootstrap checkpoint, then
/// `meta.properties`. Everything is durable on return. Fails without changes if the directory is
/// already formatted or holds records.
pub async fn format(
    rt: &Runtime,
    disk: &Arc<dyn Disk>,
    format: MetaFormat,
) -> Result<(), MetaLogError> {
    let failed = |what: &str, error: &io::Error| MetaLogError::io(disk.path(), what, error);
    let properties = MetaProperties::read(disk)
        .await
        .map_err(|error| MetaLogError::log(disk.path(), "reading `meta.properties`", &error))?;
    if properties.is_some() {
        return Err(MetaLogError::AlreadyFormatted {
            directory: disk.path().to_owned(),
        });
    }

    let voters = if format.voters.is_empty() {
        None
    } else {
        Some(VoterSet::new(format.voters)?)
    };

    if let Some(voters) = &voters
        && let Some(own) = voters.get(format.node_id)
        && own.key.directory != format.directory_id
    {
        let local = ReplicaKey {
            id: format.node_id,
            directory: format.directory_id,
        };
        let expected = own.key.directory;
        return Err(SetupError::OtherDisk { local, expected }.into());
    }

    match disk.create_dir(names::DIR).await {
        Ok(()) => {}
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            if let Some(path) = first_with_records(disk).await? {
                return Err(MetaLogError::HoldsRecords {
                    directory: disk.path().to_owned(),
                    path,
                });
            }
        }
        Err(error) => return Err(failed("creating `__cluster_metadata-0`", &error)),
    }

    disk.sync_dir("")
        .await
        .map_err(|error| failed("syncing the log directory", &error))?;

    match voters {
        Some(voters) => {
            let bytes = snapshot::bootstrap(&voters, rt.now().wall);
            checkpoint::replace(disk, &names::bootstrap_checkpoint(), bytes.to_vec())
                .await
                .map_err(|error| failed("writing the bootstrap checkpoint", &error))?;
        }
        None => remove_voters(disk)
            .await
            .map_err(|error| failed("removing the bootstrap checkpoint", &error))?,
    }

    bootstrap_records::store(disk, &format.bootstrap_records, rt.now().wall)
        .await
        .map_err(|error| failed("writing `bootstrap.checkpoint`", &error))?;

    // This file comes last, because it marks the directory as formatted.
    let properties = MetaProperties {
        cluster_id: format.cluster_id,
        node_id: format.node_id,
        directory_id: format.directory_id,
    };
    properties
        .write(disk)
        .await
        .map_err(|error| failed("writing `meta.properties`", &error))
}

/// Removes the bootstrap checkpoint that an interrupted formatting with other voters may have left.
async fn remove_voters(disk: &Arc<dyn Disk>) -> io::Result<()> {
    match disk.remove(&names::bootstrap_checkpoint()).await {
        Ok(()) => {}
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => return Err(error),
    }

    // Even if the file is missing, its removal may not be durable yet.
    disk.sync_dir(names::DIR).await
}

/// Whether the log directory on `disk` holds metadata records, which means that its node has run.
pub async fn holds_records(disk: &Arc<dyn Disk>) -> Result<bool, MetaLogError> {
    Ok(first_with_records(disk).await?.is_some())
}

/// Finds a file that formatting does not write: a non-empty segment, or a snapshot of the log.
async fn first_with_records(disk: &Arc<dyn Disk>) -> Result<Option<String>, MetaLogError> {
    let failed =
        |error: io::Error| MetaLogError::io(disk.path(), "looking for a metadata log", &error);
    let entries = match disk.list(names::DIR).await {
        // Kafka's formatter creates no such directory for a broker.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        entries => entries.map_err(failed)?,
    };

    for entry in entries {
        let path = format!("{}/{}", names::DIR, entry.name);
        if path.ends_with(".checkpoint") && path != names::bootstrap_checkpoint() {
            return Ok(Some(path));
        }

        if base_of(&entry.name, SegmentFile::Log).is_some() {
            let file = disk.open(&path, Open::Read).await.map_err(failed)?;
            if file.len().await.map_err(failed)? > 0 {
                return Ok(Some(path));
            }
        }
    }

    Ok(None)
}
