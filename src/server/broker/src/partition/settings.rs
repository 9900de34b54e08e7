//! The settings of one partition: those of its topic and those of its broker.

use std::time::Duration;

use milena_config::{RunningConfig, ServerConfig, TopicConfig};
use milena_log::{LogConfig, Retention};
use milena_replica::ReplicaConfig;
use milena_runtime::{Runtime, Shared};
use milena_types::{NodeId, PartitionIndex};

use crate::partition::flush::FlushLimits;
use crate::replication_throttles::Throttled;

/// The settings of one partition.
#[derive(Clone, Copy, Debug)]
pub struct PartitionSettings {
    /// For the log.
    pub log: LogConfig,
    /// For the replica core.
    pub replica: ReplicaConfig,
    /// How much may be unsynced, and for how long.
    pub flush: FlushLimits,
    /// Whether replication is throttled.
    pub(crate) throttled: Throttled,
    /// Whether the topic begins with records that are restored from an object store.
    pub(crate) is_restored: bool,
}

/// The settings of a broker that apply to all its partitions. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct BrokerSettings {
    node_id: NodeId,
    producer_id_expiration_ms: Shared<i64>,
    lag_time_max: Duration,
    has_store: bool,
}

impl BrokerSettings {
    /// Those in `server` and `running`.
    pub(crate) fn new(
        runtime: &Runtime,
        server: &ServerConfig,
        running: &RunningConfig,
    ) -> BrokerSettings {
        BrokerSettings {
            node_id: server.node_id,
            producer_id_expiration_ms: runtime.shared(running.producer_id_expiration_ms),
            lag_time_max: server.replication.lag_time_max,
            has_store: server.tiering.is_some(),
        }
    }

    /// Takes the values of `running` from now on.
    pub(crate) fn configure(&self, running: &RunningConfig) {
        self.producer_id_expiration_ms
            .with_now(|ms| *ms = running.producer_id_expiration_ms);
    }

    /// The settings of `partition` of a topic with the settings `topic`.
    pub(crate) fn with(&self, topic: &TopicConfig, partition: PartitionIndex) -> PartitionSettings {
        PartitionSettings {
            log: LogConfig {
                segment_bytes: topic.segment_bytes,
                index_interval_bytes: topic.index_interval_bytes,
                segment_index_bytes: topic.segment_index_bytes,
                segment_ms: topic.segment_ms_max(),
                segment_jitter_ms: topic.segment_jitter_ms,
                preallocate: topic.preallocate,
                file_delete_delay_ms: topic.file_delete_delay_ms,
                retention: Retention {
                    delete: topic.cleanup_policy.delete && !topic.deletes_nothing,
                    ms: topic.retention_ms,
                    bytes: topic.retention_bytes,
                },
                producer_id_expiration_ms: self.producer_id_expiration_ms.with_now(|ms| *ms),
                // offsets may be missing if the topic may have been compacted
                compacted: topic.cleanup_policy.compact || topic.deletes_nothing,
                is_tiered: topic.tiering.is_enabled,
                has_store: self.has_store,
            },
            replica: ReplicaConfig {
                min_insync_replicas: u32::try_from(topic.min_insync_replicas).unwrap_or(1).max(1),
                durable_acks: topic.flush_messages == 1,
                lag_time_max: self.lag_time_max,
            },
            flush: FlushLimits {
                messages: topic.flush_messages,
                ms: topic.flush_ms,
            },
            throttled: Throttled::of(topic, partition, self.node_id),
            is_restored: topic.tiering.is_enabled && topic.tiering.restored_from.is_some(),
        }
    }
}
