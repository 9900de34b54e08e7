//! Errors of the metadata log. Their messages say what to do.

use milena_log::{LogError, ReadError};
use milena_quorum::{InvalidElection, InvalidVoters, NotLeader, SetupError};
use milena_runtime::io;
use milena_types::Offset;
use milena_wire::EncodeError;

/// The metadata log could not be formatted or started, or it failed while running. After a failure
/// the node must stop.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum MetaLogError {
    /// The directory has no metadata log.
    #[error(
        "`{directory}` has a `meta.properties` but no metadata log: restore \
         `__cluster_metadata-0`, or start with an empty directory"
    )]
    NotFormatted {
        /// The log directory.
        directory: String,
    },
    /// The directory is formatted. Formatting it again would overwrite a node's data.
    #[error(
        "`{directory}` is already formatted; nothing was changed. To start over, give the node an \
         empty directory"
    )]
    AlreadyFormatted {
        /// The log directory.
        directory: String,
    },
    /// The directory holds the metadata of a cluster. Formatting it would start another cluster
    /// over it.
    #[error(
        "`{directory}` has no `meta.properties`, but its metadata log holds records (`{path}`), so \
         it already belongs to a cluster. Nothing was changed; restore `meta.properties`, or give \
         the node an empty directory"
    )]
    HoldsRecords {
        /// The log directory.
        directory: String,
        /// A file that holds records.
        path: String,
    },
    /// A leader with this cluster's id has a log of another origin.
    #[error(
        "the controller at {leader} leads another metadata log than the one in `{directory}`, under \
         the same cluster id: a second quorum was founded, or the voters have lost their disks. \
         This node stops and keeps its records; stop the nodes that have the wrong log, and let \
         them join with empty directories"
    )]
    Foreign {
        /// The log directory.
        directory: String,
        /// The leader's address.
        leader: String,
    },
    /// A peer belongs to a quorum that was recovered without this node.
    #[error(
        "the metadata log in `{directory}` belongs to a quorum that `milena cluster recover` has \
         replaced. This node stops and keeps its records; if it was surveyed, run `milena cluster \
         recover apply` here, and otherwise let it join with empty directories"
    )]
    Replaced {
        /// The log directory.
        directory: String,
    },
    /// A leader belongs to another part of the cluster, which has had its own recovery.
    #[error(
        "the controller at {leader} leads a part of this cluster that was recovered apart from the \
         one in `{directory}`. This node stops and keeps its records; choose one part, and let the \
         nodes of the other join it with empty directories"
    )]
    RecoveredApart {
        /// Whether this part has the higher offsets.
        is_ahead: bool,
        /// The log directory.
        directory: String,
        /// The leader's address.
        leader: String,
    },
    /// The old log was set aside, and the recovered one is not in its place yet.
    #[error("`milena cluster recover apply` was interrupted in `{directory}`: run it again")]
    HalfReplaced {
        /// The log directory.
        directory: String,
    },
    /// Neither the log nor the configuration names the voters, and the node expects to vote.
    #[error(
        "the metadata log in `{directory}` belongs to a quorum with fixed voters, where \
         controller.quorum.auto.join.enable cannot work: start with the earlier \
         controller.quorum.voters, and run `milena cluster upgrade-quorum` first"
    )]
    FixedVoters {
        /// The log directory.
        directory: String,
    },
    /// The voter set for formatting is invalid.
    #[error(transparent)]
    Voters(#[from] InvalidVoters),
    /// The node cannot take part in the quorum with the data on its disk.
    #[error(transparent)]
    Setup(#[from] SetupError),
    /// The file with the election state is invalid.
    #[error("`{path}`: {reason}")]
    QuorumState {
        /// The file.
        path: String,
        /// What is wrong, and what to do.
        reason: String,
    },
    /// A small file of the log is invalid.
    #[error(
        "`{path}` of the metadata log is invalid: {reason}. Nothing was changed. Restore it from a \
         backup; the partition.metadata of this log has two lines, `version: 0` and \
         `topic_id: AAAAAAAAAAAAAAAAAAAAAQ`"
    )]
    BadFile {
        /// The file.
        path: String,
        /// What is wrong with it.
        reason: String,
    },
    /// The file with the cluster's first records is invalid.
    #[error(
        "`{path}` holds the first records of the cluster, and it is invalid: {reason}. Nothing was \
         changed; the node has not run yet, so empty its directory and format it again"
    )]
    BootstrapRecords {
        /// The file.
        path: String,
        /// What is wrong with it.
        reason: String,
    },
    /// The disk failed.
    #[error(
        "the metadata log in `{directory}` cannot be used any more: {what}: {cause}. The node \
         stops because it cannot know what is on the disk: check the disk, then start the node \
         again"
    )]
    Io {
        /// The log directory.
        directory: String,
        /// The failed operation.
        what: String,
        /// The error of the disk.
        cause: String,
    },
    /// The log or a checkpoint is corrupted.
    #[error(
        "the metadata log `{directory}/__cluster_metadata-0` is damaged at offset {offset}: \
         {reason}. Nothing was changed, and a restart does not help: the node cannot run without \
         this log. If the other controllers have a quorum, let the node join with an empty \
         directory. Otherwise `milena cluster recover` goes on from what can be read, or from a \
         backup of that folder"
    )]
    Damaged {
        /// The log directory.
        directory: String,
        /// The approximate position.
        offset: i64,
        /// What is wrong.
        reason: String,
    },
}

/// An append was rejected. The log is unchanged.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum AppendError {
    /// This node does not lead in that epoch, or it is stopping.
    #[error(transparent)]
    NotLeader(#[from] NotLeader),
    /// The records of one decision exceed the maximum batch size. A retry cannot succeed: the
    /// decision must be smaller.
    #[error(
        "{bytes} bytes of records do not fit into one metadata batch ({max} bytes): request fewer \
         changes at once"
    )]
    TooLarge {
        /// The size of the records.
        bytes: usize,
        /// The maximum size.
        max: usize,
    },
    /// The format cannot represent a record. The controller should have rejected the request.
    #[error("a record cannot be written: {0}")]
    Record(#[from] EncodeError),
}

/// The metadata log was shut down or failed; see [`crate::MetaLog::failed`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the metadata log has stopped")]
pub struct Stopped;

impl MetaLogError {
    pub(crate) fn io(directory: &str, what: impl Into<String>, cause: &io::Error) -> MetaLogError {
        MetaLogError::Io {
            directory: directory.to_owned(),
            what: what.into(),
            cause: cause.to_string(),
        }
    }

    /// The log could not be opened. Corruption is distinguished from a disk error, which a retry
    /// may fix.
    pub(crate) fn log(directory: &str, what: &str, cause: &LogError) -> MetaLogError {
        match cause {
            LogError::Damaged {
                offset,
                recovery_point,
                reason,
                ..
            } => {
                let reason = format!(
                    "{reason}, although everything below offset {recovery_point} had been synced"
                );
                MetaLogError::damaged(directory, offset.get(), reason)
            }
            LogError::BadFile { path, reason } => MetaLogError::BadFile {
                path: path.clone(),
                reason: reason.clone(),
            },
            _ => MetaLogError::Io {
                directory: directory.to_owned(),
                what: what.into(),
                cause: cause.to_string(),
            },
        }
    }

    /// The log could not be read at `offset`.
    pub(crate) fn read(directory: &str, offset: Offset, cause: &ReadError) -> MetaLogError {
        match cause {
            ReadError::Io(cause) => {
                MetaLogError::io(directory, format!("reading it at offset {offset}"), cause)
            }
            other => MetaLogError::damaged(directory, offset.get(), other),
        }
    }

    pub(crate) fn damaged(directory: &str, offset: i64, reason: impl ToString) -> MetaLogError {
        MetaLogError::Damaged {
            directory: directory.to_owned(),
            offset,
            reason: reason.to_string(),
        }
    }

    pub(crate) fn vote(cause: InvalidElection) -> MetaLogError {
        MetaLogError::QuorumState {
            path: crate::names::QUORUM_STATE.to_owned(),
            reason: cause.to_string(),
        }
    }
}
