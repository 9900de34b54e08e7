//! Why restoring a topic from tiered storage, or removing orphans from it, has failed.

use milena_client::ClientError;
use milena_config::RestoreSource;
use milena_runtime::StoreError;
use milena_tier::TierError;
use milena_tiering::{BadRecord, METADATA_TOPIC};
use milena_types::{InvalidTopicName, Offset, PartitionIndex, TopicName};

/// Why work on the store of tiered storage has failed.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages explain the variants")]
pub enum TieredError {
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Name(#[from] InvalidTopicName),
    #[error(transparent)]
    Tier(TierError),
    #[error("{0}; to restore without this segment, move its .rsm-manifest away")]
    DamagedSegment(TierError),
    #[error("the store has no complete segment of {0}")]
    NoSegment(RestoreSource),
    #[error("{stored} has at least {needed} partitions")]
    TooFewPartitions { stored: RestoreSource, needed: i32 },
    #[error("{0} still exists in this cluster, and its retention would delete the objects")]
    StillExists(TopicName),
    #[error("{topic}: {error}")]
    NotCreated {
        topic: TopicName,
        error: Box<ClientError>,
    },
    #[error(
        "cannot tell which topics still exist: the broker does not have the controllers' \
         latest metadata; try again when the quorum is healthy"
    )]
    StaleMetadata,
    #[error("cannot tell which topics still exist without the permission Describe on the cluster")]
    QuorumHidden,
    #[error("deleting {key}: {error}")]
    NotDeleted { key: String, error: StoreError },
    #[error("{METADATA_TOPIC}-{partition} at offset {offset}: {error}")]
    BadRecord {
        partition: PartitionIndex,
        offset: Offset,
        error: BadRecord,
    },
}

impl From<TieredError> for String {
    fn from(error: TieredError) -> String {
        error.to_string()
    }
}
