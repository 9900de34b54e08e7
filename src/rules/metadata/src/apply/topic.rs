//! Applies records of topics. The name of a deleted topic can be used again; its id cannot.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_probe::always;
use milena_types::TopicName;
use milena_wire::messages::clear_elr_record::ClearElrRecord;
use milena_wire::messages::partition_change_record::PartitionChangeRecord;
use milena_wire::messages::remove_topic_record::RemoveTopicRecord;
use milena_wire::messages::topic_record::TopicRecord;

use super::partition::change;
use crate::image::{ConfigResource, Image, Partition, Topic, metric_name};

impl Image {
    pub(super) fn apply_topic(&mut self, record: &TopicRecord) {
        let name = TopicName::new(&record.name).expect("the controller logs only valid names");
        let id = record.topic_id;
        always!(
            !self.names.contains_key(&name),
            "topic {name} is created twice"
        );
        always!(
            !self.topics.contains_key(&id),
            "L18: topic id {id} is used twice"
        );

        if let Some(metric) = metric_name(name.as_str()) {
            self.metric_names
                .entry(metric)
                .or_default()
                .insert(name.clone());
        }

        self.names.insert(name.clone(), id);
        let topic = Topic {
            id,
            name,
            partitions: BTreeMap::new(),
        };
        self.topics.insert(id, Arc::new(topic));
    }

    pub(super) fn apply_remove_topic(&mut self, record: &RemoveTopicRecord) {
        let topic = self
            .topics
            .remove(&record.topic_id)
            .expect("a removed topic exists");
        let named = self.names.remove(&topic.name);
        always!(
            named == Some(topic.id),
            "the name {} belonged to {named:?}",
            topic.name
        );

        if let Some(metric) = metric_name(topic.name.as_str()) {
            let names = self
                .metric_names
                .get_mut(&metric)
                .expect("the name was added with its topic");
            always!(names.remove(&topic.name));
            if names.is_empty() {
                self.metric_names.remove(&metric);
            }
        }

        self.configs
            .remove(&ConfigResource::topic(topic.name.as_str()));
        self.configs.remove(&ConfigResource::copy(topic.id));
    }

    /// Clears the eligible leader replicas of one topic, or of all if the name is empty, because
    /// its `min.insync.replicas` changed (KIP-966).
    pub(super) fn apply_clear_elr(&mut self, record: &ClearElrRecord) {
        let clear = PartitionChangeRecord {
            eligible_leader_replicas: Some(Vec::new()),
            last_known_elr: Some(Vec::new()),
            ..Default::default()
        };
        let has_elr = |partition: &Partition| {
            !partition.elr.is_empty() || !partition.last_known_elr.is_empty()
        };

        for topic in self.topics.values_mut() {
            let is_named =
                record.topic_name.is_empty() || topic.name.as_str() == record.topic_name.as_str();

            // A topic that does not change stays shared with older images.
            if !is_named || !topic.partitions.values().any(has_elr) {
                continue;
            }

            for partition in Arc::make_mut(topic).partitions.values_mut() {
                if has_elr(partition) {
                    change(partition, &clear);
                }
            }
        }
    }
}
