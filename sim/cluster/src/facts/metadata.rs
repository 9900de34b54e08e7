//! Takes the facts that stories need from the records of the metadata log.

use std::collections::BTreeMap;

use milena_types::Uuid;
use milena_wire::messages::broker_registration_change_record::BrokerRegistrationChangeRecord;
use milena_wire::metadata_record::MetadataRecord;

use super::values::{LogId, MetadataChange, PartitionChange};

/// The leader in a change that leaves the leader as it is.
pub(crate) const NO_LEADER_CHANGE: i32 = -2;
/// The state in which an unclean election leaves its leader.
const RECOVERING: i8 = 1;
/// Kafka's numbers for the resources that have settings.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;

/// What `record` changes, if a story may tell it. `topics` has the names of topics by id.
pub(crate) fn change_of(
    record: &MetadataRecord,
    topics: &BTreeMap<Uuid, String>,
) -> Option<MetadataChange> {
    let id_of = |topic_id: Uuid, index: i32| {
        Some(LogId {
            name: format!("{}-{index}", topics.get(&topic_id)?),
            topic_id: topic_id.to_string(),
        })
    };

    Some(match record {
        MetadataRecord::Topic(topic) => MetadataChange::TopicCreated {
            id: topic.topic_id.to_string(),
            name: topic.name.to_string(),
        },
        MetadataRecord::RemoveTopic(topic) => MetadataChange::TopicDeleted {
            id: topic.topic_id.to_string(),
        },
        MetadataRecord::Partition(partition) => MetadataChange::Partition(PartitionChange {
            id: id_of(partition.topic_id, partition.partition_id)?,
            leader: Some(partition.leader),
            replicas: Some(partition.replicas.clone()),
            isr: Some(partition.isr.clone()),
            is_unclean: false,
        }),
        MetadataRecord::PartitionChange(change) => MetadataChange::Partition(PartitionChange {
            id: id_of(change.topic_id, change.partition_id)?,
            leader: Some(change.leader).filter(|leader| *leader != NO_LEADER_CHANGE),
            replicas: change.replicas.clone(),
            isr: change.isr.clone(),
            is_unclean: change.leader_recovery_state == RECOVERING,
        }),
        MetadataRecord::Config(config) if matches!(config.resource_type, TOPIC | BROKER) => {
            MetadataChange::Setting {
                is_of_topic: config.resource_type == TOPIC,
                resource: config.resource_name.to_string(),
                key: config.name.to_string(),
                value: config.value.as_ref().map(ToString::to_string),
            }
        }
        MetadataRecord::FenceBroker(broker) => MetadataChange::Fenced(broker.id),
        MetadataRecord::UnfenceBroker(broker) => MetadataChange::Unfenced(broker.id),
        MetadataRecord::BrokerRegistrationChange(change) => change_of_broker(change)?,
        _ => return None,
    })
}

fn change_of_broker(change: &BrokerRegistrationChangeRecord) -> Option<MetadataChange> {
    let broker = change.broker_id;
    match change.fenced {
        1 => Some(MetadataChange::Fenced(broker)),
        -1 => Some(MetadataChange::Unfenced(broker)),
        _ if change.in_controlled_shutdown == 1 => Some(MetadataChange::ShutsDown(broker)),
        // The record lists the directories that still work.
        _ if !change.log_dirs.is_empty() => Some(MetadataChange::DirectoryFailed(broker)),
        _ => None,
    }
}
