//! Why a node did not start.

use milena_log::LogError;
use milena_metalog::MetaLogError;

use crate::data_directory::DirectoryError;

/// The reason why a node did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The port is in use, or the address does not belong to this machine.
    #[error("cannot listen on {address}: {reason}")]
    Listen {
        /// The address.
        address: String,
        /// The system's error.
        reason: String,
    },
    /// The address for other nodes is unknown.
    #[error(
        "this node cannot advertise its address, because its host name is unknown: set \
         advertised.listeners ({0})"
    )]
    NoName(String),
    /// The configuration needs a feature that is not supported.
    #[error("{0}")]
    NotYet(String),
    /// A key store, a login or another security setting cannot be used.
    #[error("{0}")]
    Security(String),
    /// A log directory cannot be used.
    #[error("{0}")]
    Directory(#[from] DirectoryError),
    /// The recovery points cannot be read.
    #[error("{0}")]
    Log(#[from] LogError),
    /// The metadata log cannot be recovered.
    #[error("{0}")]
    MetaLog(#[from] MetaLogError),
    /// The configured controllers belong to another cluster.
    #[error("{0}")]
    WrongCluster(String),
    /// The controller has rejected the broker.
    #[error("{0}")]
    Refused(String),
}
