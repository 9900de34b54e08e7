//! Checks, locks and formats the log directories of a node. Directories of another node or with
//! data of an unknown owner are rejected, and then nothing is changed in any of them. A directory
//! with a disk error is skipped, unless it is the one for the metadata log.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_broker::Role;
use milena_config::ServerConfig;
use milena_log::journal::{JOURNAL, is_marker};
use milena_log::meta_properties::{MetaProperties, UNASSIGNED};
use milena_log::names::{is_deleted_dir, is_stray_dir};
use milena_log::{LogError, RESERVE};
use milena_metalog::names::BOOTSTRAP_RECORDS;
use milena_metalog::{Endpoint, MetaFormat, MetaLogError, ReplicaKey, Voter};
use milena_probe::sometimes;
use milena_runtime::{Disk, Entry, EntryKind, Runtime, io};
use milena_types::{DirectoryId, NodeId};

use crate::KRAFT_VERSIONS;

/// The file with the owner of the directory.
const META_PROPERTIES: &str = "meta.properties";
/// The metadata log. Formatting creates it before `meta.properties`.
const METADATA_LOG: &str = "__cluster_metadata-0";

/// The reason why a log directory cannot be used. Nothing in it was changed.
#[derive(Debug, thiserror::Error)]
pub enum DirectoryError {
    /// Another process has locked it.
    #[error(
        "the data directory {path} is in use by another process; stop that process, or choose \
         another directory with --data"
    )]
    InUse {
        /// The directory.
        path: String,
    },
    /// It cannot be created, listed or written.
    #[error("the data directory {path} cannot be used: {error}")]
    Unusable {
        /// The directory.
        path: String,
        /// The system's error.
        error: io::Error,
    },
    /// It contains folders, or the files of an earlier node.
    #[error(
        "{path} has files (such as {first:?}) but no meta.properties, so it is not a log \
         directory; choose an empty directory with --data"
    )]
    Foreign {
        /// The directory.
        path: String,
        /// One of the files.
        first: String,
    },
    /// It was copied or moved after a crash, and its journal was left behind.
    #[error(
        "the data directory {path} lacks its hidden files, and `{JOURNAL}` has the last \
         acknowledged records of {log}; `mv old/* new/` leaves these files behind, so move them \
         too; if they are gone, create an empty `{JOURNAL}` to start without those records"
    )]
    WithoutJournal {
        /// The directory.
        path: String,
        /// One of the logs that used the journal.
        log: String,
    },
    /// It belongs to another node.
    #[error(
        "the data directory {path} belongs to node {owner}, but this is node {node}; choose \
         another directory with --data, or set node.id={owner}"
    )]
    OtherNode {
        /// The directory.
        path: String,
        /// The node that it belongs to.
        owner: NodeId,
        /// This node.
        node: NodeId,
    },
    /// It belongs to another cluster than the directory with the metadata log.
    #[error(
        "the data directory {path} belongs to cluster {owner}, but {metadata}, which has the \
         metadata log, belongs to cluster {cluster}; remove one of them from log.dirs"
    )]
    OtherCluster {
        /// The directory.
        path: String,
        /// Its cluster.
        owner: String,
        /// The directory with the metadata log.
        metadata: String,
        /// The cluster of that directory.
        cluster: String,
    },
    /// Two directories have the same id, so one is a copy.
    #[error(
        "the data directories {one} and {other} have the same directory.id, {id}: one is a copy of \
         the other; remove the copy from log.dirs"
    )]
    SameId {
        /// A directory.
        one: String,
        /// The other directory.
        other: String,
        /// The common id.
        id: DirectoryId,
    },
    /// The node has data, but its metadata log is not in the configured directory.
    #[error(
        "{path}, the directory for the metadata log, is empty, but {other} already belongs to \
         cluster {cluster}: set metadata.log.dir to the directory with the metadata log, or \
         restore it"
    )]
    NoMetadata {
        /// The directory for the metadata log.
        path: String,
        /// A directory with data.
        other: String,
        /// The cluster of that directory.
        cluster: String,
    },
    /// The metadata log is in another of the directories.
    #[error(
        "{path} is the directory for the metadata log, but the log is in {other}: set \
         metadata.log.dir={other}, or mount each disk at its old path"
    )]
    MetadataElsewhere {
        /// The directory for the metadata log.
        path: String,
        /// The directory with the metadata log.
        other: String,
    },
    /// The topics in the directory are known only to ZooKeeper.
    #[error(
        "the data directory {path} belongs to a broker on ZooKeeper, and has no metadata log: \
         migrate the cluster to KRaft with Apache Kafka 3.9 first"
    )]
    NotMigrated {
        /// The directory for the metadata log.
        path: String,
    },
    /// The directory is new, and its cluster is unknown.
    #[error(
        "the data directory {path} is not formatted, and this node has other controllers: format \
         it with the cluster's id first: `milena format --config FILE --cluster-id ID`"
    )]
    NotFormatted {
        /// The directory for the metadata log.
        path: String,
    },
    /// The directory is empty although the node has run before. Perhaps its disk is not mounted.
    #[error(
        "the data directory {path} is empty, but this node has run before: if a disk belongs \
         there, mount it and start the node again; if the disk is new, format it with this node's \
         own configuration: `milena format --config=FILE --ignore-formatted --cluster-id={cluster}`"
    )]
    Empty {
        /// The directory.
        path: String,
        /// The node's cluster.
        cluster: String,
    },
    /// The directory that should be formatted is already formatted.
    #[error("the data directory {path} is already formatted; nothing was changed")]
    AlreadyFormatted {
        /// The directory.
        path: String,
    },
    /// None of `log.dirs` can be used.
    #[error("none of the log directories {0} can be used")]
    NoneLeft(String),
    /// Its `meta.properties` is not valid.
    #[error("{0}")]
    BadProperties(#[from] LogError),
    /// It could not be formatted.
    #[error("{0}")]
    Format(#[from] MetaLogError),
}

/// A directory that the node uses.
pub struct NodeDirectory {
    /// The disk.
    pub disk: Arc<dyn Disk>,
    /// The content of `meta.properties`.
    pub properties: MetaProperties,
    /// The purpose of the directory.
    pub role: Role,
}

/// The directories of a starting node.
pub struct NodeDirectories {
    /// The usable directories, in the order of `log.dirs`.
    pub usable: Vec<NodeDirectory>,
    /// The paths of the unusable directories.
    pub offline: Vec<String>,
}

impl NodeDirectories {
    /// The directory with the metadata log.
    pub fn metadata(&self) -> &NodeDirectory {
        self.usable
            .iter()
            .find(|directory| directory.role.metadata)
            .expect("the metadata directory is usable")
    }
}

/// A directory that is locked, and may still need to be formatted.
pub(crate) struct Mounted {
    pub(crate) path: String,
    pub(crate) role: Role,
    pub(crate) disk: Arc<dyn Disk>,
    /// `None` if the directory is new.
    pub(crate) properties: Option<MetaProperties>,
}

/// The one of `mounted` that is for the metadata log. [`mount_all`] fails without it.
fn metadata_directory(mounted: &[Mounted]) -> &Mounted {
    mounted
        .iter()
        .find(|directory| directory.role.metadata)
        .expect("the metadata directory is usable")
}

/// The checked and locked directories of a node. Nothing in them was changed.
pub struct CheckedDirectories {
    mounted: Vec<Mounted>,
    offline: Vec<String>,
}

/// Checks and locks the directories of `config`, for [`CheckedDirectories::prepare`].
pub async fn check_all(
    runtime: &Runtime,
    config: &ServerConfig,
) -> Result<CheckedDirectories, DirectoryError> {
    let (mounted, offline) = mount_all(runtime, config).await?;
    check_identities(&mounted, config.node_id)?;
    check_metadata_location(&mounted).await?;

    let metadata = metadata_directory(&mounted);
    if metadata.properties.is_none() && !config.quorum.is_own {
        return Err(DirectoryError::NotFormatted {
            path: metadata.path.clone(),
        });
    }

    if config.roles.controller {
        check_migrated(metadata).await?;
    }

    Ok(CheckedDirectories { mounted, offline })
}

/// Checks and locks the directories of `config`, which must all be formatted.
pub(crate) async fn lock_formatted(
    runtime: &Runtime,
    config: &ServerConfig,
) -> Result<NodeDirectories, DirectoryError> {
    let (mounted, offline) = mount_all(runtime, config).await?;
    check_identities(&mounted, config.node_id)?;
    check_metadata_location(&mounted).await?;

    if let Some(empty) = mounted
        .iter()
        .find(|directory| directory.properties.is_none())
    {
        let reason = "it is empty; mount its disk, or run `milena format` if it is new";
        return Err(unusable(&empty.path, io::Error::other(reason)));
    }

    let checked = CheckedDirectories { mounted, offline };
    checked.prepare(runtime, config, None).await
}

/// Checks that a controller does not start on the directory of a broker that is still on ZooKeeper.
/// It would found a cluster without topics, in which every log is a stray one.
async fn check_migrated(metadata: &Mounted) -> Result<(), DirectoryError> {
    let is_from_zookeeper = MetaProperties::is_from_zookeeper(&metadata.disk)
        .await
        .map_err(|error| unusable(&metadata.path, error))?;
    if is_from_zookeeper && !milena_metalog::holds_records(&metadata.disk).await? {
        return Err(DirectoryError::NotMigrated {
            path: metadata.path.clone(),
        });
    }
    Ok(())
}

impl CheckedDirectories {
    /// The properties of the directory with the metadata log; `None` if it is new.
    pub fn properties(&self) -> Option<&MetaProperties> {
        metadata_directory(&self.mounted).properties.as_ref()
    }

    /// Formats the new directories and returns all. A single node starts its own cluster, with
    /// itself as the voter at `endpoint`.
    pub async fn prepare(
        self,
        runtime: &Runtime,
        config: &ServerConfig,
        endpoint: Option<Endpoint>,
    ) -> Result<NodeDirectories, DirectoryError> {
        let CheckedDirectories {
            mounted,
            mut offline,
        } = self;
        let usable = format_new(runtime, mounted, config.node_id, endpoint, &mut offline).await?;
        Ok(NodeDirectories { usable, offline })
    }
}

/// Checks the directories of `config`, and locks the usable ones. Also returns the paths of the
/// others.
pub(crate) async fn mount_all(
    runtime: &Runtime,
    config: &ServerConfig,
) -> Result<(Vec<Mounted>, Vec<String>), DirectoryError> {
    // The metadata log is in one of `log.dirs`, or has a directory without partitions.
    let metadata = &config.metadata_log_dir;
    let metadata_only = (!config.log_dirs.contains(metadata)).then_some(metadata);

    let mut offline = Vec::new();
    let mut wanted = Vec::new();
    for path in config.log_dirs.iter().chain(metadata_only) {
        let role = Role {
            metadata: path == metadata,
            partitions: metadata_only != Some(path),
        };

        // check all directories before locking any, because locking creates a file
        match inspect(runtime, path).await {
            Ok(()) => wanted.push((path, role)),
            Err(error) => leave_out(path, role, error, &mut offline)?,
        }
    }

    let mut mounted = Vec::new();
    for (path, role) in wanted {
        match mount(runtime, path, role).await {
            Ok(directory) => mounted.push(directory),
            Err(error) => leave_out(path, role, error, &mut offline)?,
        }
    }

    if !mounted.iter().any(|directory| directory.role.partitions) {
        return Err(DirectoryError::NoneLeft(offline.join(", ")));
    }

    Ok((mounted, offline))
}

/// Skips a directory with a disk error, or one that is empty because its disk is missing. Other
/// errors are returned, because the operator must resolve them.
fn leave_out(
    path: &str,
    role: Role,
    error: DirectoryError,
    offline: &mut Vec<String>,
) -> Result<(), DirectoryError> {
    let is_disk_problem = matches!(
        error,
        DirectoryError::Unusable { .. }
            | DirectoryError::Empty { .. }
            | DirectoryError::BadProperties(LogError::Io { .. })
    );
    if role.metadata || !is_disk_problem {
        return Err(error);
    }

    sometimes!("a node started without one of its log directories");
    tracing::error!(directory = path, %error, "log directory left out; its partitions are offline");
    milena_probe::audit!(
        &milena_broker::BadNews::LeftOutDirectory(path.to_owned()),
        error.to_string()
    );
    offline.push(path.to_owned());
    Ok(())
}

fn unusable(path: &str, error: io::Error) -> DirectoryError {
    DirectoryError::Unusable {
        path: path.to_owned(),
        error,
    }
}

/// Checks the content of the directory at `path` without changing it.
async fn inspect(runtime: &Runtime, path: &str) -> Result<(), DirectoryError> {
    let entries = runtime
        .storage
        .peek(path)
        .await
        .map_err(|error| unusable(path, error))?;
    let entries = entries.unwrap_or_default();
    for name in unrelated_files(path, &entries)? {
        tracing::warn!("the new data directory {path} has the file {name:?}, which is ignored");
    }
    check_hidden_files(runtime, path, &entries).await
}

/// Refuses a directory whose logs need a journal that probably lies where they have come from. Once
/// the logs are opened, it could not be replayed any more.
async fn check_hidden_files(
    runtime: &Runtime,
    path: &str,
    entries: &[Entry],
) -> Result<(), DirectoryError> {
    let hidden = [JOURNAL, RESERVE, ".lock"];
    if entries.iter().any(|entry| hidden.contains(&&*entry.name)) {
        return Ok(());
    }

    for Entry { name, kind, .. } in entries {
        if *kind != EntryKind::Directory || is_deleted_dir(name) || is_stray_dir(name) {
            continue;
        }

        // A log that cannot be listed cannot be opened either, and keeps its marker.
        let files = runtime.storage.peek(&format!("{path}/{name}")).await;
        let files = files.ok().flatten().unwrap_or_default();
        if files.iter().any(|file| is_marker(&file.name)) {
            return Err(DirectoryError::WithoutJournal {
                path: path.to_owned(),
                log: name.clone(),
            });
        }
    }
    Ok(())
}

async fn mount(runtime: &Runtime, path: &str, role: Role) -> Result<Mounted, DirectoryError> {
    let disk = runtime
        .storage
        .mount(path)
        .await
        .map_err(|error| match error.kind() {
            io::ErrorKind::ResourceBusy => DirectoryError::InUse {
                path: path.to_owned(),
            },
            _ => unusable(path, error),
        })?;

    let properties = MetaProperties::read(&disk).await?;
    if properties.is_some() {
        // the process that wrote the file may have been killed before its name was durable
        disk.sync_dir("")
            .await
            .map_err(|error| unusable(path, error))?;
    }

    Ok(Mounted {
        path: path.to_owned(),
        role,
        disk,
        properties,
    })
}

/// Checks that all directories belong to the same node and cluster, and that none is a copy.
/// Changes nothing.
fn check_identities(mounted: &[Mounted], node: NodeId) -> Result<(), DirectoryError> {
    let mut formatted = Vec::new();
    for directory in mounted {
        if let Some(properties) = &directory.properties {
            formatted.push((directory.path.clone(), properties));
        }
    }

    if let Some((path, owner)) = formatted
        .iter()
        .find(|(_, properties)| properties.node_id != node)
    {
        return Err(DirectoryError::OtherNode {
            path: path.clone(),
            owner: owner.node_id,
            node,
        });
    }

    let metadata = metadata_directory(mounted);
    let mut ids: BTreeMap<DirectoryId, String> = BTreeMap::new();
    for (path, properties) in formatted {
        let Some(own) = &metadata.properties else {
            return Err(DirectoryError::NoMetadata {
                path: metadata.path.clone(),
                other: path,
                cluster: properties.cluster_id.clone(),
            });
        };

        if own.cluster_id != properties.cluster_id {
            return Err(DirectoryError::OtherCluster {
                path,
                owner: properties.cluster_id.clone(),
                metadata: metadata.path.clone(),
                cluster: own.cluster_id.clone(),
            });
        }

        if properties.directory_id == UNASSIGNED {
            continue;
        }

        if let Some(one) = ids.insert(properties.directory_id, path.clone()) {
            return Err(DirectoryError::SameId {
                one,
                other: path,
                id: properties.directory_id,
            });
        }
    }

    Ok(())
}

/// Checks that the metadata log is not in the wrong directory. Changes nothing.
async fn check_metadata_location(mounted: &[Mounted]) -> Result<(), DirectoryError> {
    let mut other = None;
    for directory in mounted {
        let entries = match directory.disk.list("").await {
            Ok(entries) => entries,
            Err(error) if directory.role.metadata => return Err(unusable(&directory.path, error)),
            // errors of other directories are handled when they are used
            Err(_) => continue,
        };

        if entries.iter().any(|entry| entry.name == METADATA_LOG) {
            if directory.role.metadata {
                return Ok(());
            }
            other = Some(directory.path.clone());
        }
    }

    match other {
        Some(other) => Err(DirectoryError::MetadataElsewhere {
            path: metadata_directory(mounted).path.clone(),
            other,
        }),
        None => Ok(()),
    }
}

/// Formats new directories. The one for the metadata log is first, and the others get its cluster
/// id. If the node has run before, an empty directory is not formatted, because its disk may not be
/// mounted.
async fn format_new(
    runtime: &Runtime,
    mounted: Vec<Mounted>,
    node: NodeId,
    endpoint: Option<Endpoint>,
    offline: &mut Vec<String>,
) -> Result<Vec<NodeDirectory>, DirectoryError> {
    let metadata = metadata_directory(&mounted);
    let has_run =
        metadata.properties.is_some() && milena_metalog::holds_records(&metadata.disk).await?;

    let metadata_properties = match &metadata.properties {
        Some(properties) => {
            ensure_directory_id(runtime, &metadata.disk, properties.clone()).await?
        }
        None => {
            format(runtime, &metadata.disk, node, endpoint).await?;
            let Some(properties) = MetaProperties::read(&metadata.disk).await? else {
                let vanished = io::Error::new(
                    io::ErrorKind::NotFound,
                    "meta.properties disappeared after it was written",
                );
                return Err(unusable(&metadata.path, vanished));
            };
            properties
        }
    };

    let mut usable = Vec::new();
    for Mounted {
        path,
        role,
        disk,
        properties,
    } in mounted
    {
        let prepared = match properties {
            _ if role.metadata => Ok(metadata_properties.clone()),
            Some(properties) => ensure_directory_id(runtime, &disk, properties).await,
            None if has_run => {
                sometimes!(
                    "a node that had run before started without a log directory that was empty"
                );
                Err(DirectoryError::Empty {
                    path: path.clone(),
                    cluster: metadata_properties.cluster_id.clone(),
                })
            }
            None => {
                let properties = MetaProperties {
                    directory_id: runtime.entropy.uuid(),
                    ..metadata_properties.clone()
                };
                match properties.write(&disk).await {
                    Ok(()) => Ok(properties),
                    Err(error) => Err(unusable(&path, error)),
                }
            }
        };

        match prepared {
            Ok(properties) => usable.push(NodeDirectory {
                disk,
                properties,
                role,
            }),
            Err(error) => leave_out(&path, role, error, offline)?,
        }
    }

    if usable.iter().any(|directory| directory.role.partitions) {
        Ok(usable)
    } else {
        Err(DirectoryError::NoneLeft(offline.join(", ")))
    }
}

/// Assigns an id to a directory of Kafka before 3.7, as later versions of Kafka do at the start
/// (KIP-858).
async fn ensure_directory_id(
    runtime: &Runtime,
    disk: &Arc<dyn Disk>,
    properties: MetaProperties,
) -> Result<MetaProperties, DirectoryError> {
    if properties.directory_id != UNASSIGNED {
        return Ok(properties);
    }

    let properties = MetaProperties {
        directory_id: runtime.entropy.uuid(),
        ..properties
    };
    properties
        .write(disk)
        .await
        .map_err(|error| unusable(disk.path(), error))?;
    Ok(properties)
}

/// Whether the directory at `path` is formatted.
pub(crate) async fn is_formatted(runtime: &Runtime, path: &str) -> bool {
    let Ok(Some(entries)) = runtime.storage.peek(path).await else {
        return false;
    };
    entries.iter().any(|entry| entry.name == META_PROPERTIES)
}

/// The files of other programs in a directory without `meta.properties`, such as `.gitkeep`.
///
/// Fails if the directory may hold data. A folder may be a partition, and a link may lead to one.
/// The checkpoints and the mark of a clean stop would vouch for logs that a new node does not have.
fn unrelated_files<'e>(path: &str, entries: &'e [Entry]) -> Result<Vec<&'e str>, DirectoryError> {
    if entries.iter().any(|entry| entry.name == META_PROPERTIES) {
        return Ok(Vec::new());
    }

    // An interrupted formatting leaves these behind.
    let is_expected = |name: &str| {
        [METADATA_LOG, "lost+found", ".lock"].contains(&name)
            || [META_PROPERTIES, BOOTSTRAP_RECORDS]
                .iter()
                .any(|written| name.starts_with(written))
    };

    let mut unrelated = Vec::new();
    for entry in entries.iter().filter(|entry| !is_expected(&entry.name)) {
        let name = entry.name.as_str();
        let is_of_node = name.ends_with("-offset-checkpoint")
            || name.starts_with(".milena-")
            || name == ".kafka_cleanshutdown";
        if is_of_node || entry.kind != EntryKind::File {
            return Err(DirectoryError::Foreign {
                path: path.to_owned(),
                first: name.to_owned(),
            });
        }
        unrelated.push(name);
    }
    Ok(unrelated)
}

/// Formats `disk` for a new cluster in which `node` is the only voter.
async fn format(
    runtime: &Runtime,
    disk: &Arc<dyn Disk>,
    node: NodeId,
    endpoint: Option<Endpoint>,
) -> Result<(), MetaLogError> {
    let directory_id = runtime.entropy.uuid();
    let key = ReplicaKey {
        id: node,
        directory: directory_id,
    };
    let voter = Voter {
        key,
        endpoints: endpoint.into_iter().collect(),
        kraft_versions: KRAFT_VERSIONS,
    };

    let format = MetaFormat {
        node_id: node,
        cluster_id: runtime.entropy.uuid().to_string(),
        directory_id,
        voters: vec![voter],
        bootstrap_records: Vec::new(),
    };
    milena_metalog::format(runtime, disk, format).await
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entries(names: &[&str]) -> Vec<Entry> {
        names
            .iter()
            .map(|name| Entry {
                name: (*name).to_owned(),
                kind: if name.ends_with("-0") {
                    EntryKind::Directory
                } else {
                    EntryKind::File
                },
            })
            .collect()
    }

    #[test]
    fn only_formatted_and_new_directories_are_accepted() {
        for ours in [
            &[][..],
            &["lost+found"],
            &[".gitkeep", ".DS_Store", "starts.txt"],
            &["__cluster_metadata-0", "meta.properties.tmp"],
            &[
                "__cluster_metadata-0",
                "bootstrap.checkpoint",
                "bootstrap.checkpoint.tmp",
            ],
            &["a-0", "meta.properties"],
        ] {
            assert!(unrelated_files("d", &entries(ours)).is_ok(), "{ours:?}");
        }

        for foreign in [
            &[".kafka_cleanshutdown"][..],
            &[".milena-journal"],
            &["__cluster_metadata-0", "recovery-point-offset-checkpoint"],
            &["__cluster_metadata-0", "orders-0"],
        ] {
            assert!(
                unrelated_files("d", &entries(foreign)).is_err(),
                "{foreign:?}"
            );
        }
    }
}
