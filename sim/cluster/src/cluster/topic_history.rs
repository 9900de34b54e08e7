//! What the metadata log has ever said about topics. Files outlast the settings that explain them.

use std::collections::BTreeSet;

use milena_metadata::Image;
use milena_wire::metadata_record::MetadataRecord;

#[derive(Default)]
pub(super) struct TopicHistory {
    /// The partitions that were deleted, or have got other replicas.
    pub(super) removed: BTreeSet<String>,
    /// The topics that were deleted.
    pub(super) deleted: BTreeSet<String>,
    compacted: BTreeSet<String>,
}

impl TopicHistory {
    /// Takes a record that is about to be applied to `image`.
    pub(super) fn note(&mut self, record: &MetadataRecord, image: &Image) -> Option<()> {
        match record {
            MetadataRecord::RemoveTopic(removal) => {
                let topic = image.topic_by_id(removal.topic_id)?;
                self.deleted.insert(topic.name.to_string());
                for index in topic.partitions.keys() {
                    self.removed.insert(format!("{}-{index}", topic.name));
                }
            }
            MetadataRecord::PartitionChange(change) if change.replicas.is_some() => {
                let topic = image.topic_by_id(change.topic_id)?;
                self.removed
                    .insert(format!("{}-{}", topic.name, change.partition_id));
            }
            MetadataRecord::Config(config)
                if config.name.as_str() == "cleanup.policy"
                    && config.value.as_deref()?.contains("compact") =>
            {
                self.compacted.insert(config.resource_name.to_string());
            }
            _ => {}
        }
        Some(())
    }

    pub(super) fn may_have_holes(&self, dir: &str) -> bool {
        dir.rsplit_once('-')
            .is_some_and(|(topic, _)| self.compacted.contains(topic))
    }
}
