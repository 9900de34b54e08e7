//! What the records of the metadata log add up to (KIP-631), in the form of a snapshot: one record
//! for each thing that exists. The oracle `metadata-agrees` compares images with it.

use std::collections::BTreeMap;

use milena_batch::{Batch, Record};
use milena_metadata::Image;
use milena_probe::Digest;
use milena_types::Uuid;
use milena_wire::Str;
use milena_wire::messages::partition_change_record::PartitionChangeRecord;
use milena_wire::messages::partition_record::PartitionRecord;
use milena_wire::messages::register_broker_record::RegisterBrokerRecord;
use milena_wire::metadata_record::MetadataRecord;

use super::replay::Model;

/// Kafka's number for the configuration of a topic.
const TOPIC_RESOURCE: i8 = 2;
/// Milena's number for the state of a copy, whose name is the id of its topic.
const COPY_RESOURCE: i8 = 78;
/// The keys without which a mirror or a copy does not exist.
const DEFINING_KEYS: [(i8, &str); 2] = [
    (milena_mirror_rules::protocol::RESOURCE, "definition"),
    (COPY_RESOURCE, "origin"),
];
/// The leader in a change that keeps the leader.
const SAME_LEADER: i32 = -2;

#[derive(Clone, Default)]
pub(crate) struct Metadata {
    records: BTreeMap<Key, MetadataRecord>,
    before_transaction: BTreeMap<Key, MetadataRecord>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Key {
    Feature(Str),
    Broker(i32),
    Controller(i32),
    Topic(Uuid),
    Partition(Uuid, i32),
    Config(i8, Str, Str),
    ProducerIds,
    Acl(Uuid),
    Credential(Str, i8),
    Token(Str),
    Quota(BTreeMap<Str, Option<Str>>, Str),
}

impl Model for Metadata {
    fn apply(&mut self, batch: &Batch, record: &Record) -> Result<(), String> {
        if !batch.header.attributes.is_control() {
            let value = record.value.clone().unwrap_or_default();
            self.add(MetadataRecord::decode(value).map_err(|error| error.to_string())?);
        }
        Ok(())
    }
}

impl Metadata {
    /// Fails with the differences of `image`.
    pub fn compare(&self, image: &Image) -> Result<(), String> {
        let mut actual = Metadata::default();
        for record in image.to_records() {
            actual.set(record);
        }

        if actual.records == self.records {
            return Ok(());
        }
        actual.digest().compare(&self.digest())
    }

    /// An entry for each field of each record.
    fn digest(&self) -> Digest {
        let mut digest = Digest::default();
        for (key, record) in &self.records {
            // The pretty form indents each field twice, and the lines of its value further.
            let text = format!("{record:#?}")
                .replace("\n            ", " ")
                .replace("\n        ]", " ]");
            for (field, value) in text.lines().filter_map(|line| line.trim().split_once(": ")) {
                let value = value.trim_end_matches(',');
                digest.set(format_args!("{field} of {key:?}"), format_args!("{value}"));
            }
        }
        digest
    }

    fn add(&mut self, record: MetadataRecord) {
        use MetadataRecord::*;
        match record {
            BeginTransaction(_) => self.before_transaction = self.records.clone(),
            AbortTransaction(_) => self.records = std::mem::take(&mut self.before_transaction),

            FenceBroker(fence) => self.change_broker(fence.id, |broker| broker.fenced = true),
            UnfenceBroker(fence) => self.change_broker(fence.id, |broker| broker.fenced = false),
            BrokerRegistrationChange(change) => self.change_broker(change.broker_id, |broker| {
                if change.fenced != 0 {
                    broker.fenced = change.fenced > 0;
                }
                broker.in_controlled_shutdown |= change.in_controlled_shutdown > 0;
                if !change.log_dirs.is_empty() {
                    broker.log_dirs = change.log_dirs;
                }
                if change.cordoned_log_dirs.is_some() {
                    broker.cordoned_log_dirs = change.cordoned_log_dirs;
                }
            }),

            PartitionChange(change) => {
                let key = Key::Partition(change.topic_id, change.partition_id);
                if let Some(Partition(partition)) = self.records.remove(&key) {
                    self.set(Partition(changed(partition, change)));
                }
            }
            ClearElr(clear) => self.clear_elr(&clear.topic_name),
            RemoveTopic(removal) => {
                if let Some(Topic(topic)) = self.records.remove(&Key::Topic(removal.topic_id)) {
                    self.records.retain(|key, _| match key {
                        Key::Partition(id, _) => *id != topic.topic_id,
                        Key::Config(TOPIC_RESOURCE, name, _) => *name != topic.name,
                        Key::Config(COPY_RESOURCE, id, _) => {
                            id.as_str() != topic.topic_id.to_string()
                        }
                        _ => true,
                    });
                }
            }
            Config(config)
                if config.value.is_none()
                    && DEFINING_KEYS.contains(&(config.resource_type, config.name.as_str())) =>
            {
                self.records.retain(|key, _| match key {
                    Key::Config(kind, name, _) => {
                        *kind != config.resource_type || *name != config.resource_name
                    }
                    _ => true,
                });
            }
            other => self.set(other),
        }
    }

    /// Takes a record that replaces or removes a whole entry.
    fn set(&mut self, mut record: MetadataRecord) {
        use MetadataRecord::*;
        let (key, exists) = match &mut record {
            FeatureLevel(feature) => (
                Key::Feature(feature.name.clone()),
                feature.feature_level != 0,
            ),
            RegisterBroker(broker) => {
                broker.features.sort_by_key(|feature| feature.name.clone());
                (Key::Broker(broker.broker_id), true)
            }
            UnregisterBroker(broker) => (Key::Broker(broker.broker_id), false),
            RegisterController(controller) => {
                controller
                    .features
                    .sort_by_key(|feature| feature.name.clone());
                (Key::Controller(controller.controller_id), true)
            }
            UnregisterController(controller) => (Key::Controller(controller.controller_id), false),
            Topic(topic) => (Key::Topic(topic.topic_id), true),
            Partition(partition) => {
                partition
                    .eligible_leader_replicas
                    .take_if(|ids| ids.is_empty());
                partition.last_known_elr.take_if(|ids| ids.is_empty());
                // Before KIP-858 records have no directories, and an image has placeholders.
                partition
                    .directories
                    .retain(|id| u128::from_be_bytes(id.0) > 1);
                (
                    Key::Partition(partition.topic_id, partition.partition_id),
                    true,
                )
            }
            Config(config) => {
                let key = Key::Config(
                    config.resource_type,
                    config.resource_name.clone(),
                    config.name.clone(),
                );
                (key, config.value.is_some())
            }
            ProducerIds(ids) => {
                // It does not matter who got the last block.
                ids.broker_id = -1;
                ids.broker_epoch = -1;
                (Key::ProducerIds, true)
            }
            AccessControlEntry(acl) => (Key::Acl(acl.id), true),
            RemoveAccessControlEntry(acl) => (Key::Acl(acl.id), false),
            UserScramCredential(user) => (Key::Credential(user.name.clone(), user.mechanism), true),
            RemoveUserScramCredential(user) => {
                (Key::Credential(user.name.clone(), user.mechanism), false)
            }
            DelegationToken(token) => (Key::Token(token.token_id.clone()), true),
            RemoveDelegationToken(token) => (Key::Token(token.token_id.clone()), false),
            ClientQuota(quota) => {
                let entity = quota
                    .entity
                    .iter()
                    .map(|part| (part.entity_type.clone(), part.entity_name.clone()));
                (
                    Key::Quota(entity.collect(), quota.key.clone()),
                    !quota.remove,
                )
            }
            _ => return,
        };

        if exists {
            self.records.insert(key, record);
        } else {
            self.records.remove(&key);
        }
    }

    fn change_broker(&mut self, id: i32, change: impl FnOnce(&mut RegisterBrokerRecord)) {
        if let Some(MetadataRecord::RegisterBroker(broker)) = self.records.get_mut(&Key::Broker(id))
        {
            change(broker);
        }
    }

    /// Clears the eligible leader replicas of the topic `name`, or of all if that is empty.
    fn clear_elr(&mut self, name: &Str) {
        // Topics come before partitions.
        let mut topics = Vec::new();
        for record in self.records.values_mut() {
            match record {
                MetadataRecord::Topic(topic) if name.is_empty() || topic.name == *name => {
                    topics.push(topic.topic_id)
                }
                MetadataRecord::Partition(partition) if topics.contains(&partition.topic_id) => {
                    let eligible = partition.eligible_leader_replicas.take();
                    let last_known = partition.last_known_elr.take();
                    partition.partition_epoch +=
                        i32::from(eligible.is_some() || last_known.is_some());
                }
                _ => {}
            }
        }
    }
}

/// Every change raises the partition epoch, and one that names a leader also the leader epoch.
fn changed(mut partition: PartitionRecord, change: PartitionChangeRecord) -> PartitionRecord {
    partition.partition_epoch += 1;
    if change.leader != SAME_LEADER {
        partition.leader = change.leader;
        partition.leader_epoch += 1;
    }
    if change.leader_recovery_state >= 0 {
        partition.leader_recovery_state = change.leader_recovery_state;
    }

    PartitionRecord {
        replicas: change.replicas.unwrap_or(partition.replicas),
        directories: change.directories.unwrap_or(partition.directories),
        isr: change.isr.unwrap_or(partition.isr),
        adding_replicas: change.adding_replicas.unwrap_or(partition.adding_replicas),
        removing_replicas: change
            .removing_replicas
            .unwrap_or(partition.removing_replicas),
        eligible_leader_replicas: change
            .eligible_leader_replicas
            .or(partition.eligible_leader_replicas),
        last_known_elr: change.last_known_elr.or(partition.last_known_elr),
        ..partition
    }
}

#[cfg(test)]
mod tests {
    use milena_types::Offset;
    use milena_wire::messages::producer_ids_record::ProducerIdsRecord;

    use super::*;

    #[test]
    fn a_comparison_names_the_field_that_differs() {
        let ids = |next_producer_id| {
            MetadataRecord::ProducerIds(ProducerIdsRecord {
                next_producer_id,
                ..Default::default()
            })
        };
        let image = Image::restore(&[ids(1000)], Offset(1));

        let mut replayed = Metadata::default();
        replayed.add(ids(1000));
        assert_eq!(replayed.compare(&image), Ok(()));

        replayed.add(ids(2000));
        assert_eq!(
            replayed.compare(&image).unwrap_err(),
            "next_producer_id of ProducerIds is 1000 instead of 2000"
        );
    }
}
