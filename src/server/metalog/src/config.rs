//! Settings and limits of the metadata log. Values are already validated; this file reads no
//! configuration.

use milena_log::LogConfig;
use milena_quorum::ReplicaKey;
use milena_types::{DirectoryId, NodeId};

use crate::SnapshotConfig;

/// The configuration of a metadata log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MetaLogConfig {
    /// This node and its metadata log directory, as in `meta.properties`.
    pub local: ReplicaKey,
    /// Segments and indexes: `metadata.log.segment.bytes`, `metadata.log.segment.ms`.
    pub log: LogConfig,
    /// The maximum size of one appended batch. Kafka's limit is 8 MiB.
    pub batch_bytes_max: usize,
    /// Appends wait while this many bytes are uncommitted.
    pub uncommitted_bytes_max: usize,
    /// The maximum size of a fetch response. A larger batch is sent alone. Kafka: 8 MiB.
    pub fetch_bytes_max: usize,
    /// When snapshots are taken, and how many are retained.
    pub snapshots: SnapshotConfig,
    /// How many bytes a subscription reads at once and holds in memory. A larger batch is read
    /// alone.
    pub read_bytes_max: usize,
}

/// How many messages from other replicas may wait for the driver.
pub(crate) const INCOMING_WAITING_MAX: usize = 256;

/// The maximum number of unanswered requests from other replicas at which the driver accepts
/// another fetch. Larger than the number of fetches that the core holds back.
pub(crate) const FETCHES_PENDING_MAX: usize = 4096;

/// The maximum number of unanswered requests in total.
pub(crate) const PENDING_MAX: usize = FETCHES_PENDING_MAX + 256;

/// How many appends may wait for the driver.
pub(crate) const APPENDS_WAITING_MAX: usize = 256;

impl MetaLogConfig {
    /// Kafka's defaults.
    pub fn new(node_id: NodeId, directory_id: DirectoryId) -> MetaLogConfig {
        MetaLogConfig {
            local: ReplicaKey {
                id: node_id,
                directory: directory_id,
            },
            // Snapshots cover all deleted segments, so only readers with open files still need
            // them.
            log: LogConfig {
                file_delete_delay_ms: 0,
                ..LogConfig::default()
            },
            snapshots: SnapshotConfig::DEFAULT,
            batch_bytes_max: 8 << 20,
            uncommitted_bytes_max: 32 << 20,
            fetch_bytes_max: 8 << 20,
            read_bytes_max: 1 << 20,
        }
    }
}
