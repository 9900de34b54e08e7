//! What a plan says about tiered storage: its store, and which topics use it.

use std::ops::Range;

use super::{Plan, PlanPartition, Topic};

/// The operation that fills and reads a tiered topic.
pub const ARCHIVE: &str = "archive";
/// The operation that damages an object and restores its topic.
pub const RESTORE: &str = "restore";
/// The operation that switches the tiering of a topic off and on.
pub const SWITCH: &str = "switch-tiering";

/// The bucket of the simulated store.
pub const BUCKET: &str = "tier";
/// The property that gives brokers a store.
pub const URL: &str = "milena.remote.storage.url";
/// The property that limits what they keep of it in memory.
pub const CACHE_BYTES: &str = "milena.remote.storage.cache.bytes";
/// The prefix of the properties of `__remote_log_metadata`.
pub const METADATA_TOPIC: &str = "rlmm.config.remote.log.metadata.topic";

/// The setting that makes a topic tiered.
pub const ENABLE: &str = "remote.storage.enable";
/// The setting that stops the copying of its segments.
pub const COPY_DISABLE: &str = "remote.log.copy.disable";
/// The setting that limits its local segments by size.
pub const LOCAL_BYTES: &str = "local.retention.bytes";
/// The setting that limits them by age.
pub const LOCAL_MS: &str = "local.retention.ms";

/// The numbers of the topics that [`ARCHIVE`] and [`RESTORE`] fill.
pub const ARCHIVE_TOPICS: Range<u16> = 7_000..7_100;

impl Topic {
    /// Whether it begins with tiered storage.
    pub fn is_tiered(&self) -> bool {
        self.config.get(ENABLE).unwrap_or(false)
    }
}

impl Plan {
    /// Whether its brokers have a store.
    pub fn has_tiering(&self) -> bool {
        self.knobs.iter().any(|knobs| knobs.has(URL))
    }

    /// Whether `tp` belongs to a tiered topic of the plan.
    pub fn is_tiered(&self, tp: PlanPartition) -> bool {
        let topic = self.topics.get(usize::from(tp.topic));
        topic.is_some_and(Topic::is_tiered)
    }
}
