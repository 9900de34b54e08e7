//! The settings of group coordinators, and of the topic `__consumer_offsets`.

use std::time::Duration;

use milena_batch::Compression;

use crate::Settings;
use crate::settings::{int, long};

const REPLICATION_FACTOR: &str = "offsets.topic.replication.factor";

/// The `group.*` keys for classic groups, and the `offsets.*` keys.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct GroupsConfig {
    /// `group.min.session.timeout.ms`.
    pub min_session_timeout: Duration,
    /// `group.max.session.timeout.ms`.
    pub max_session_timeout: Duration,
    /// `group.initial.rebalance.delay.ms`.
    pub initial_rebalance_delay: Duration,
    /// `group.max.size`: the most members of a group.
    pub max_size: usize,
    /// `offset.metadata.max.bytes`: the longest text that a client may store with an offset.
    pub offset_metadata_max_bytes: usize,
    /// `offsets.retention.minutes`: how long offsets are kept after their group became empty.
    pub offsets_retention: Duration,
    /// `offsets.retention.check.interval.ms`.
    pub offsets_retention_check_interval: Duration,
    /// `offsets.commit.timeout.ms`: how long a reply waits until the records that it depends on are
    /// committed.
    pub commit_timeout: Duration,
    /// `offsets.load.buffer.size`: how many bytes are read at once when a coordinator loads its
    /// state.
    pub load_buffer_bytes: usize,
    /// `offsets.topic.compression.codec`.
    pub compression: Compression,
    /// `offsets.topic.num.partitions`.
    pub topic_partitions: i32,
    /// `offsets.topic.replication.factor`.
    pub topic_replication_factor: i16,
    /// `offsets.topic.segment.bytes`.
    pub topic_segment_bytes: i32,
}

impl GroupsConfig {
    pub(crate) fn new(settings: &Settings) -> GroupsConfig {
        // Kafka allows negative values, which mean the same as 0
        let ms = |key: &str| Duration::from_millis(u64::try_from(long(settings, key)).unwrap_or(0));
        let count = |key: &str| usize::try_from(long(settings, key)).unwrap_or(0);
        let codec = u8::try_from(int(settings, "offsets.topic.compression.codec")).ok();

        GroupsConfig {
            min_session_timeout: ms("group.min.session.timeout.ms"),
            max_session_timeout: ms("group.max.session.timeout.ms"),
            initial_rebalance_delay: ms("group.initial.rebalance.delay.ms"),
            max_size: count("group.max.size"),
            offset_metadata_max_bytes: count("offset.metadata.max.bytes"),
            offsets_retention: ms("offsets.retention.minutes") * 60_000,
            offsets_retention_check_interval: ms("offsets.retention.check.interval.ms"),
            commit_timeout: ms("offsets.commit.timeout.ms"),
            load_buffer_bytes: count("offsets.load.buffer.size"),
            compression: codec
                .and_then(Compression::from_id)
                .expect("the codec was checked"),
            topic_partitions: int(settings, "offsets.topic.num.partitions"),
            topic_replication_factor: i16::try_from(long(settings, REPLICATION_FACTOR))
                .expect("a 16-bit type"),
            topic_segment_bytes: int(settings, "offsets.topic.segment.bytes"),
        }
    }
}

/// Changes the defaults for a node that no other node can join. Kafka's default of three replicas
/// would need three brokers.
pub(crate) fn adapt_to_single_node(settings: &mut Settings) {
    settings.set_default(REPLICATION_FACTOR, "1");
}
