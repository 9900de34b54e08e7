//! Why a step of a recovery was refused, or has failed.

use milena_metalog::{InvalidVoters, MetaLogError};
use milena_node::StartError;
use milena_runtime::io;

/// Why a step of a recovery was refused, or has failed.
#[derive(Debug, thiserror::Error)]
pub enum RecoveryError {
    /// A file is not what [`crate::Survey::encode`] of this release writes.
    #[error("not an intact survey of this release: {0}")]
    BadSurvey(String),
    /// The surveys do not describe one cluster that can run.
    #[error("{0}")]
    Mismatch(String),
    /// The newest metadata lacks a log that older metadata has. Only the operator knows why.
    #[error(
        "the metadata of node {newest} looks newest, but lacks {log}, which node {other} knows. If \
         that topic was deleted, add --metadata-of {newest}; if node {newest} was part of a second \
         quorum, add --metadata-of {other}"
    )]
    Disputed {
        /// The node with the newest metadata.
        newest: i32,
        /// A node whose metadata has the log.
        other: i32,
        /// The name of the log.
        log: String,
    },
    /// The metadata names these nodes, of which the operator has said nothing.
    #[error(
        "these nodes have no survey: {0}. Survey each one whose disks are left, because it may have \
         the newest records; if all of them are gone for good, add --lost {0}"
    )]
    Unaccounted(String),
    /// The node has no survey.
    #[error("node {0} has no survey here, so the plan does not know its logs")]
    NotSurveyed(i32),
    /// The node is not what its survey says.
    #[error(
        "the logs or the configuration of node {0} have changed since its survey: stop all nodes, \
         survey all of them again, and apply the new plan to all"
    )]
    Changed(i32),
    /// The new voters are invalid.
    #[error(transparent)]
    Voters(#[from] InvalidVoters),
    /// The node's directories or address cannot be used.
    #[error(transparent)]
    Node(#[from] StartError),
    /// The metadata log cannot be read.
    #[error(transparent)]
    MetaLog(#[from] MetaLogError),
    /// The logs of partitions cannot be read.
    #[error("{0}")]
    Logs(String),
    /// The metadata log cannot be replaced.
    #[error("replacing the metadata log failed: {0}; check the disk, and repeat the command")]
    Install(#[from] io::Error),
}

pub(crate) fn mismatch<T>(reason: impl Into<String>) -> Result<T, RecoveryError> {
    Err(RecoveryError::Mismatch(reason.into()))
}

pub(crate) fn unless_used_up<T>(raised: Option<T>) -> Result<T, RecoveryError> {
    raised.map_or_else(|| mismatch("the cluster's epochs or ids are used up"), Ok)
}
