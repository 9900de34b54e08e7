//! The settings of a log. The values are already validated; this module does not read the
//! configuration.

use crate::retention::Retention;

/// A log's settings, from the topic's configuration.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogConfig {
    /// A segment is rolled before it would grow past this many bytes: `segment.bytes`. At most
    /// `i32::MAX`.
    pub segment_bytes: u32,
    /// The distance between two index entries in bytes: `index.interval.bytes`.
    pub index_interval_bytes: u32,
    /// A segment is rolled once an index would grow past this many bytes: `segment.index.bytes`.
    pub segment_index_bytes: u32,
    /// A segment is rolled when it covers more than this many milliseconds: `segment.ms`.
    pub segment_ms: i64,
    /// Segments are rolled up to this many milliseconds earlier than `segment.ms`, so that they are
    /// not all rolled at once: `segment.jitter.ms`.
    pub segment_jitter_ms: i64,
    /// Whether the file of a new segment gets its full length at once: `preallocate`.
    pub preallocate: bool,
    /// The files of deleted segments are removed after this many milliseconds:
    /// `file.delete.delay.ms`.
    pub file_delete_delay_ms: i64,
    /// Which segments retention deletes: `cleanup.policy`, `retention.ms`, `retention.bytes`.
    pub retention: Retention,
    /// A producer id is forgotten after this many milliseconds without a batch:
    /// `producer.id.expiration.ms`.
    pub producer_id_expiration_ms: i64,
    /// Whether the topic is compacted, or was before, so that records may have been removed.
    /// Missing offsets between complete batches are not damage then.
    pub compacted: bool,
    /// Whether records before the first segment may lie in an object store:
    /// `remote.storage.enable`. Then the log may start below that segment.
    pub is_tiered: bool,
    /// Whether the node has an object store, so that the topic can be tiered at any time.
    pub has_store: bool,
}

impl LogConfig {
    /// Kafka's defaults.
    pub const DEFAULT: LogConfig = LogConfig {
        segment_bytes: 1 << 30,
        index_interval_bytes: 4096,
        segment_index_bytes: 10 << 20,
        segment_ms: 604_800_000,
        segment_jitter_ms: 0,
        preallocate: false,
        file_delete_delay_ms: 60_000,
        retention: Retention {
            delete: true,
            ms: 604_800_000,
            bytes: -1,
        },
        producer_id_expiration_ms: 86_400_000,
        compacted: false,
        is_tiered: false,
        has_store: false,
    };
}

impl Default for LogConfig {
    fn default() -> LogConfig {
        LogConfig::DEFAULT
    }
}
