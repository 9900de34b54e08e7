//! The subscriptions and assignments that classic consumers embed in their requests. They name
//! topics, not their ids.

use std::collections::BTreeSet;

use bytes::Bytes;
use milena_wire::messages::consumer_group_member_metadata_value::{
    ClassicMemberMetadata, ClassicProtocol,
};
use milena_wire::messages::consumer_protocol_assignment::{
    ConsumerProtocolAssignment, TopicPartition,
};
use milena_wire::messages::consumer_protocol_subscription::ConsumerProtocolSubscription;
use milena_wire::{Str, decode_prefix, encode};

use super::Partition;
use super::member::{Member, Metadata};
use super::record::{by_topic, of_topic};
use crate::{Cluster, classic};

/// The newest version of both formats. Later ones can only add fields at the end.
const VERSION_MAX: i16 = 3;

/// The version in which to read `bytes`, and what follows it.
fn versioned(bytes: &Bytes) -> Option<(i16, Bytes)> {
    let version = i16::from_be_bytes(*bytes.first_chunk()?);
    if version < 0 {
        return None;
    }
    Some((version.min(VERSION_MAX), bytes.slice(size_of::<i16>()..)))
}

/// Names partitions by the ids of their topics. Leaves out topics that do not exist.
fn with_ids<'a>(
    cluster: &dyn Cluster,
    topics: impl Iterator<Item = (&'a Str, &'a Vec<i32>)>,
) -> BTreeSet<Partition> {
    let mut partitions = BTreeSet::new();
    for (name, indexes) in topics {
        if let Some(topic) = cluster.topic(name) {
            partitions.extend(of_topic(topic.id, indexes));
        }
    }
    partitions
}

/// The metadata of a classic member, and the partitions that it owned when it joined. `None` if it
/// is no consumer.
pub(super) fn subscription(
    cluster: &dyn Cluster,
    member: &classic::Member,
) -> Option<(Metadata, BTreeSet<Partition>)> {
    let (version, mut bytes) = versioned(&member.protocols.first()?.metadata)?;
    let subscription: ConsumerProtocolSubscription = decode_prefix(&mut bytes, version).ok()?;
    let topics = subscription.owned_partitions.iter();
    let owned = with_ids(
        cluster,
        topics.map(|owned| (&owned.topic, &owned.partitions)),
    );

    let protocols = member.protocols.iter().map(|protocol| ClassicProtocol {
        name: protocol.name.clone(),
        metadata: protocol.metadata.clone(),
        ..Default::default()
    });

    let metadata = Metadata {
        instance_id: member.instance_id.clone(),
        rack_id: subscription.rack_id.filter(|rack| !rack.is_empty()),
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        subscribed_topic_names: subscription.topics,
        rebalance_timeout_ms: member.rebalance_timeout,
        server_assignor: None,
        classic_member_metadata: Some(ClassicMemberMetadata {
            session_timeout_ms: member.session_timeout,
            supported_protocols: protocols.collect(),
            ..Default::default()
        }),
        ..Metadata::default()
    };
    Some((metadata, owned))
}

/// The partitions that the leader of a classic group has assigned, and whether it has added data of
/// its own.
pub(super) fn read_assignment(
    cluster: &dyn Cluster,
    bytes: &Bytes,
) -> Option<(BTreeSet<Partition>, bool)> {
    if bytes.is_empty() {
        return Some((BTreeSet::new(), false));
    }

    let (version, mut bytes) = versioned(bytes)?;
    let assignment: ConsumerProtocolAssignment = decode_prefix(&mut bytes, version).ok()?;

    let topics = assignment.assigned_partitions.iter();
    let partitions = with_ids(
        cluster,
        topics.map(|assigned| (&assigned.topic, &assigned.partitions)),
    );
    let has_user_data = assignment.user_data.is_some_and(|data| !data.is_empty());
    Some((partitions, has_user_data))
}

/// An assignment of `partitions` to a classic member, in the version of its subscription.
pub(super) fn assignment<'a>(
    cluster: &dyn Cluster,
    member: &Member,
    partitions: impl Iterator<Item = &'a Partition>,
) -> Bytes {
    let (version, _) = member
        .protocols()
        .first()
        .and_then(|first| versioned(&first.metadata))
        .unwrap_or_default();

    let mut assigned_partitions = Vec::new();
    for (topic_id, partitions) in by_topic(partitions.copied()) {
        if let Some(topic) = cluster.topic_by_id(topic_id) {
            assigned_partitions.push(TopicPartition {
                topic: Str::copy_from(topic.name),
                partitions,
            });
        }
    }

    let assignment = ConsumerProtocolAssignment {
        assigned_partitions,
        user_data: None,
    };
    let encoded = encode(&assignment, version).expect("topic names are short");
    Bytes::from([&version.to_be_bytes()[..], &encoded].concat())
}
