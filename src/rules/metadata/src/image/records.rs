//! Converts an image to records, the contents of a snapshot (C11). They must include everything
//! that `apply` stores.

use milena_probe::always;
use milena_types::{NodeId, Offset, TopicId};
use milena_wire::Str;
use milena_wire::messages::config_record::ConfigRecord;
use milena_wire::messages::feature_level_record::FeatureLevelRecord;
use milena_wire::messages::partition_record::PartitionRecord;
use milena_wire::messages::producer_ids_record::ProducerIdsRecord;
use milena_wire::messages::register_broker_record::{
    BrokerEndpoint, BrokerFeature, RegisterBrokerRecord,
};
use milena_wire::messages::register_controller_record::{
    ControllerEndpoint, ControllerFeature, RegisterControllerRecord,
};
use milena_wire::messages::topic_record::TopicRecord;
use milena_wire::metadata_record::MetadataRecord;

use super::{Broker, Controller, Image, Partition, Topic};
use crate::features::METADATA_VERSION;

pub(crate) fn ids(nodes: &[NodeId]) -> Vec<i32> {
    nodes.iter().map(|node| node.get()).collect()
}

fn text(text: &str) -> Str {
    Str::copy_from(text)
}

impl Image {
    /// The records that create this image when they are applied to an empty one. Must not be called
    /// during a transaction.
    pub fn to_records(&self) -> Vec<MetadataRecord> {
        always!(
            !self.in_transaction(),
            "a snapshot must not split a metadata transaction"
        );
        let mut records = Vec::new();

        // The metadata version defines the format of all other records, so it comes first.
        let (first, rest): (Vec<_>, Vec<_>) = self
            .features
            .iter()
            .partition(|(name, _)| *name == METADATA_VERSION);
        for (name, level) in first.into_iter().chain(rest) {
            let record = FeatureLevelRecord {
                name: text(name),
                feature_level: *level,
                ..Default::default()
            };
            records.push(MetadataRecord::FeatureLevel(record));
        }

        for controller in self.controllers() {
            records.push(controller_record(controller));
        }
        for broker in self.brokers() {
            records.push(broker_record(broker));
        }
        for topic in self.topics.values() {
            topic_records(topic, &mut records);
        }

        for (resource, overrides) in &self.configs {
            for (name, value) in overrides {
                records.push(MetadataRecord::Config(ConfigRecord {
                    resource_type: resource.kind,
                    resource_name: text(&resource.name),
                    name: text(name),
                    value: Some(text(value)),
                    ..Default::default()
                }));
            }
        }

        if self.next_producer_id > 0 {
            let record = ProducerIdsRecord {
                broker_id: -1,
                broker_epoch: -1,
                next_producer_id: self.next_producer_id,
                ..Default::default()
            };
            records.push(MetadataRecord::ProducerIds(record));
        }

        records.extend(self.security.records());
        records
    }

    /// Creates the image of a snapshot that ends at `end`.
    pub fn restore<'r>(
        records: impl IntoIterator<Item = &'r MetadataRecord>,
        end: Offset,
    ) -> Image {
        let mut image = Image::new();
        for record in records {
            // The records of a snapshot have no offsets in the log.
            image.next_offset = Offset::ZERO;
            image.apply(record, Offset::ZERO);
        }

        image.next_offset = end;
        always!(
            !image.in_transaction(),
            "a snapshot must not split a metadata transaction"
        );
        image
    }

    /// Whether two images describe the same cluster. Offsets may differ.
    pub fn has_same_state(&self, other: &Image) -> bool {
        fn without_offset(broker: &Broker) -> Broker {
            Broker {
                registered_at: Offset::ZERO,
                ..broker.clone()
            }
        }

        self.features == other.features
            && self.controllers == other.controllers
            && self.topics == other.topics
            && self.names == other.names
            && self.metric_names == other.metric_names
            && self.configs == other.configs
            && self.next_producer_id == other.next_producer_id
            && self.security == other.security
            && self
                .brokers()
                .map(without_offset)
                .eq(other.brokers().map(without_offset))
    }
}

fn broker_record(broker: &Broker) -> MetadataRecord {
    let end_points = broker.endpoints.iter().map(|endpoint| BrokerEndpoint {
        name: text(&endpoint.name),
        host: text(&endpoint.host),
        port: endpoint.port,
        security_protocol: endpoint.security_protocol,
        ..Default::default()
    });

    let features = broker.features.iter().map(|(name, levels)| BrokerFeature {
        name: text(name),
        min_supported_version: levels.min,
        max_supported_version: levels.max,
        ..Default::default()
    });

    MetadataRecord::RegisterBroker(RegisterBrokerRecord {
        broker_id: broker.id.get(),
        is_migrating_zk_broker: false,
        incarnation_id: broker.incarnation,
        broker_epoch: broker.epoch.get(),
        end_points: end_points.collect(),
        features: features.collect(),
        rack: broker.rack.as_deref().map(text),
        fenced: broker.fenced,
        in_controlled_shutdown: broker.in_controlled_shutdown,
        log_dirs: broker.log_dirs.clone(),
        cordoned_log_dirs: broker.cordoned_log_dirs.clone(),
        ..Default::default()
    })
}

fn controller_record(controller: &Controller) -> MetadataRecord {
    let end_points = controller
        .endpoints
        .iter()
        .map(|endpoint| ControllerEndpoint {
            name: text(&endpoint.name),
            host: text(&endpoint.host),
            port: endpoint.port,
            security_protocol: endpoint.security_protocol,
            ..Default::default()
        });

    let features = controller
        .features
        .iter()
        .map(|(name, levels)| ControllerFeature {
            name: text(name),
            min_supported_version: levels.min,
            max_supported_version: levels.max,
            ..Default::default()
        });

    MetadataRecord::RegisterController(RegisterControllerRecord {
        controller_id: controller.id.get(),
        incarnation_id: controller.incarnation,
        zk_migration_ready: false,
        end_points: end_points.collect(),
        features: features.collect(),
        ..Default::default()
    })
}

fn topic_records(topic: &Topic, records: &mut Vec<MetadataRecord>) {
    let record = TopicRecord {
        name: Str::from(&topic.name),
        topic_id: topic.id,
        ..Default::default()
    };
    records.push(MetadataRecord::Topic(record));

    for (index, partition) in &topic.partitions {
        let record = partition_record(topic.id, index.get(), partition);
        records.push(MetadataRecord::Partition(record));
    }
}

/// The record of a partition. Like Kafka, it leaves out empty ELRs.
pub(crate) fn partition_record(
    topic_id: TopicId,
    index: i32,
    partition: &Partition,
) -> PartitionRecord {
    let unless_empty = |nodes: &[NodeId]| (!nodes.is_empty()).then(|| ids(nodes));
    PartitionRecord {
        partition_id: index,
        topic_id,
        replicas: ids(&partition.replicas),
        isr: ids(&partition.isr),
        removing_replicas: ids(&partition.removing),
        adding_replicas: ids(&partition.adding),
        leader: partition.leader.unwrap_or(NodeId::NONE).get(),
        leader_recovery_state: partition.leader_recovery.code(),
        leader_epoch: partition.leader_epoch.get(),
        partition_epoch: partition.partition_epoch.get(),
        directories: partition.directories.clone(),
        eligible_leader_replicas: unless_empty(&partition.elr),
        last_known_elr: unless_empty(&partition.last_known_elr),
        ..Default::default()
    }
}
