//! What has changed since an earlier clone of an image, at the cost of the changes alone. An image
//! that was restored from a snapshot shares nothing with earlier ones, so all of it counts.

use milena_security::SharedMap;
use milena_types::TopicIdPartition;

use super::{ConfigResource, Image};

impl Image {
    /// The partitions that were created, changed or deleted since `earlier`.
    pub fn changed_partitions(&self, earlier: &Image) -> Vec<TopicIdPartition> {
        let mut changed = Vec::new();
        for topic_id in self.topics.changed_since(&earlier.topics) {
            let partitions_in = |image: &Image| match image.topics.get(topic_id) {
                Some(topic) => topic.partitions.clone(),
                None => SharedMap::new(),
            };
            for index in partitions_in(self).changed_since(&partitions_in(earlier)) {
                changed.push(TopicIdPartition {
                    topic_id: *topic_id,
                    partition: *index,
                });
            }
        }
        changed
    }

    /// The resources whose overrides were written since `earlier`.
    pub fn changed_configs<'a>(&'a self, earlier: &'a Image) -> Vec<&'a ConfigResource> {
        self.configs.changed_since(&earlier.configs)
    }

    /// Whether all features have the levels that they have in `other`.
    pub fn has_same_features(&self, other: &Image) -> bool {
        self.features == other.features
    }
}
