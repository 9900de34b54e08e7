//! The metadata that was read from the log and is not published yet, and what it has changed. Pure.

use std::collections::BTreeSet;

use milena_metadata::{ConfigResource, Image, MIRROR_DEFINITION};
use milena_probe::sometimes;
use milena_types::{Offset, PartitionIndex, TopicId, TopicIdPartition};
use milena_wire::messages::config_record::ConfigRecord;
use milena_wire::metadata_record::MetadataRecord;

#[derive(Default)]
pub(super) struct Unpublished {
    pub image: Image,
    /// The topics that were created or deleted, or whose settings may have changed.
    pub topics: BTreeSet<TopicId>,
    /// The partitions that must be looked at even if their registration and settings are the same.
    pub partitions: BTreeSet<TopicIdPartition>,
    /// As in the snapshot.
    pub fetch_rules_end: Offset,
}

impl Unpublished {
    pub(super) fn apply(&mut self, base_offset: Offset, records: &[MetadataRecord]) {
        for (position, record) in (0..).zip(records) {
            self.image.apply(record, base_offset.plus(position));
            if concerns_idle_fetches(record) {
                self.fetch_rules_end = self.image.next_offset();
            }

            match record {
                MetadataRecord::Topic(topic) => {
                    self.topics.insert(topic.topic_id);
                }
                MetadataRecord::RemoveTopic(topic) => {
                    self.topics.insert(topic.topic_id);
                }
                MetadataRecord::Config(config) => self.note_config(config),
                _ => {}
            }
        }
    }

    fn note_config(&mut self, config: &ConfigRecord) {
        let name = &config.resource_name;
        match config.resource_type {
            ConfigResource::TOPIC => {
                self.topics
                    .extend(self.image.topic(name).map(|topic| topic.id));
            }
            ConfigResource::COPY => {
                let Ok(topic_id) = name.parse() else { return };
                if let Ok(index) = config.name.parse() {
                    let partition = PartitionIndex(index);
                    self.partitions.insert(TopicIdPartition {
                        topic_id,
                        partition,
                    });
                } else {
                    self.topics.insert(topic_id);
                }
            }
            // The phase of a mirror decides who may append to its copies.
            ConfigResource::MIRROR if config.name.as_str() == MIRROR_DEFINITION => {
                let copies = self.image.copies(name);
                self.topics.extend(copies.iter().map(|(topic, _)| topic.id));
            }
            _ => {}
        }
    }

    pub(super) fn restore(&mut self, records: &[MetadataRecord], end: Offset) {
        let was_behind = self.image.next_offset() > Offset::ZERO;
        sometimes!(
            "a broker that was behind went on from a snapshot",
            was_behind
        );

        // Both the topics that are gone and those that are new have changed.
        self.note_all_topics();
        self.image = Image::restore(records, end);
        self.note_all_topics();
        self.fetch_rules_end = end;
    }

    /// The changed topics that do not exist any more.
    pub(super) fn deleted(&self) -> BTreeSet<TopicId> {
        let changed = self.topics.iter().copied();
        changed
            .filter(|id| self.image.topic_by_id(*id).is_none())
            .collect()
    }

    pub(super) fn note_all_topics(&mut self) {
        self.topics
            .extend(self.image.topics().map(|topic| topic.id));
    }
}

/// Whether fetch sessions must review their idle partitions after `record`. A new partition needs
/// no review: a session reads those that it has not found with every fetch.
fn concerns_idle_fetches(record: &MetadataRecord) -> bool {
    match record {
        MetadataRecord::NoOp(_)
        | MetadataRecord::ProducerIds(_)
        | MetadataRecord::Topic(_)
        | MetadataRecord::Partition(_) => false,
        MetadataRecord::Config(config) => config.resource_type == ConfigResource::BROKER,
        _ => true,
    }
}
