//! What a plan says about tiered storage: its store, and which topics use it.

use std::ops::Range;

use super::{Plan, PlanPartition, Topic};

// The names of the operations.
pub(crate) const ARCHIVE: &str = "archive";
pub(crate) const RESTORE: &str = "restore";
pub(crate) const SWITCH: &str = "switch-tiering";

/// What [`RESTORE`] does to an object.
pub(crate) const DAMAGES: &[&str] = &["none", "flip", "shorten", "remove"];

/// The bucket of the simulated store.
pub(crate) const BUCKET: &str = "tier";
/// The property that gives brokers a store.
pub(crate) const URL: &str = "milena.remote.storage.url";
/// The property that limits what they keep of it in memory.
pub(crate) const CACHE_BYTES: &str = "milena.remote.storage.cache.bytes";
/// The prefix of the properties of `__remote_log_metadata`.
pub(crate) const METADATA_TOPIC: &str = "rlmm.config.remote.log.metadata.topic";

// The settings of a topic.
pub(crate) const ENABLE: &str = "remote.storage.enable";
pub(crate) const COPY_DISABLE: &str = "remote.log.copy.disable";
pub(crate) const LOCAL_BYTES: &str = "local.retention.bytes";
pub(crate) const LOCAL_MS: &str = "local.retention.ms";

/// The numbers of the topics that [`ARCHIVE`] and [`RESTORE`] fill.
pub(crate) const ARCHIVE_TOPICS: Range<u16> = 7_000..7_100;

impl Topic {
    /// Whether it begins with tiered storage.
    pub(crate) fn is_tiered(&self) -> bool {
        self.config.get(ENABLE).unwrap_or(false)
    }
}

impl Plan {
    /// Whether its brokers have a store.
    pub(crate) fn has_tiering(&self) -> bool {
        self.knobs.iter().any(|knobs| knobs.has(URL))
    }

    /// Whether `tp` belongs to a tiered topic of the plan.
    pub(crate) fn is_tiered(&self, tp: PlanPartition) -> bool {
        let topic = self.topics.get(usize::from(tp.topic));
        topic.is_some_and(Topic::is_tiered)
    }
}
