//! The partitions of a plan's topics, and the topics that operations create beside them.

use std::fmt;
use std::ops::Range;

use milena_types::{PartitionIndex, TopicName, TopicPartition, internal_topics};

use super::Plan;

/// The topic of group coordinators.
pub const GROUPS_TOPIC: &str = internal_topics::CONSUMER_OFFSETS;
/// Its number in a [`PlanPartition`], after all others.
pub const GROUPS: u16 = 10_000;
/// The number of the first unused topic.
pub const UNUSED_TOPICS: u16 = 1_000;
/// The compacted topic.
pub const COMPACTED: PlanPartition = PlanPartition {
    topic: 2_000,
    partition: 0,
};
/// The number of the first topic that is deleted and created again.
pub const RECREATED_TOPICS: u16 = 3_000;
/// The number of the first topic that is deleted while the cleaner works on it.
pub const CLEANED_TOPICS: u16 = RECREATED_TOPICS + 100;
/// The most of these topics.
pub const CLEANED_TOPICS_MAX: u16 = 3;
/// The partition that is deleted or moved while a background task works on it.
pub const INTERRUPTED: PlanPartition = PlanPartition {
    topic: RECREATED_TOPICS + 200,
    partition: 0,
};
/// The topic with narrow limits, whose clients provoke errors and add partitions.
pub const STRICT: PlanPartition = PlanPartition {
    topic: 5_300,
    partition: 0,
};
/// The numbers of the topics that clients create and delete to keep the controller busy.
pub const ADMIN_TOPICS: Range<u16> = 20_000..30_000;
/// The topic with altered retention, segments and cleanup policy.
pub const ALTERED: &str = "altered";
/// The topics of the operation `steps`, which deletes them too. The first one is compacted.
pub const OF_STEPS: [&str; 2] = ["steps.a", "steps_b"];

/// A partition of a plan's topic.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct PlanPartition {
    /// The number of the topic.
    pub topic: u16,
    /// The partition.
    pub partition: u16,
}

impl fmt::Display for PlanPartition {
    /// The name of its directory.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic_name(), self.partition)
    }
}

impl PlanPartition {
    /// The partition with this name, if its topic is one of the numbered ones, such as `t0`.
    pub fn named(name: &TopicPartition) -> Option<PlanPartition> {
        Some(PlanPartition {
            topic: name.topic.as_str().strip_prefix('t')?.parse().ok()?,
            partition: name.partition.get().try_into().ok()?,
        })
    }

    /// The topic's name.
    pub fn topic_name(self) -> String {
        Plan::topic_name(self.topic)
    }

    /// The name of its topic.
    pub fn topic(self) -> TopicName {
        TopicName::new(&self.topic_name()).expect("a plan's topics have legal names")
    }

    /// Its index in that topic.
    pub fn index(self) -> PartitionIndex {
        PartitionIndex(i32::from(self.partition))
    }
}

impl Plan {
    /// All partitions of the plan's topics.
    pub fn partitions(&self) -> impl Iterator<Item = PlanPartition> {
        (0..).zip(&self.topics).flat_map(|(topic, plan)| {
            (0..plan.partitions).map(move |partition| PlanPartition { topic, partition })
        })
    }
}

/// The partitions that are deleted while the cleaner works on them.
pub fn cleaned_partitions() -> impl Iterator<Item = PlanPartition> {
    (CLEANED_TOPICS..CLEANED_TOPICS + CLEANED_TOPICS_MAX).map(|topic| PlanPartition {
        topic,
        partition: 0,
    })
}
