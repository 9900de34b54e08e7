//! Applies records of topics. The name of a deleted topic can be used again; its id cannot.

use milena_probe::always;
use milena_security::SharedMap;
use milena_types::TopicName;
use milena_wire::messages::clear_elr_record::ClearElrRecord;
use milena_wire::messages::partition_change_record::PartitionChangeRecord;
use milena_wire::messages::remove_topic_record::RemoveTopicRecord;
use milena_wire::messages::topic_record::TopicRecord;

use crate::image::{ConfigResource, Image, Topic, metric_name};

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
                .get_or_default(&metric)
                .insert(name.clone());
        }

        self.names.insert(name.clone(), id);
        let topic = Topic {
            id,
            name,
            partitions: SharedMap::new(),
        };
        self.topics.insert(id, topic);
        self.topic_fingerprint = self
            .topic_fingerprint
            .wrapping_add(u128::from_le_bytes(id.0));
    }

    pub(super) fn apply_remove_topic(&mut self, record: &RemoveTopicRecord) {
        let id = record.topic_id;
        let topic = self
            .topics
            .get(&id)
            .expect("a removed topic exists")
            .clone();
        self.topics.remove(&id);
        self.topic_fingerprint = self
            .topic_fingerprint
            .wrapping_sub(u128::from_le_bytes(id.0));

        for index in topic.partitions.keys() {
            self.reassigning.remove(&(topic.name.clone(), *index));
        }

        let named = self.names.get(&topic.name).copied();
        self.names.remove(&topic.name);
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
        self.mirrors.remove_copy(topic.id);
    }

    /// Clears the eligible leader replicas of one topic, or of all if the name is empty, because
    /// its `min.insync.replicas` changed (KIP-966).
    pub(super) fn apply_clear_elr(&mut self, record: &ClearElrRecord) {
        let topics: Vec<Topic> = if record.topic_name.is_empty() {
            self.topics.values().cloned().collect()
        } else {
            Vec::from_iter(self.topic(&record.topic_name).cloned())
        };

        for topic in topics {
            for (index, partition) in &topic.partitions {
                if !partition.elr.is_empty() || !partition.last_known_elr.is_empty() {
                    self.apply_partition_change(&PartitionChangeRecord {
                        topic_id: topic.id,
                        partition_id: index.get(),
                        eligible_leader_replicas: Some(Vec::new()),
                        last_known_elr: Some(Vec::new()),
                        ..Default::default()
                    });
                }
            }
        }
    }
}
