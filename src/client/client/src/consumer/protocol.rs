//! The bytes that members of a group exchange through the coordinator: subscriptions and
//! assignments of Kafka's consumers. Members of any client can read them.

use std::collections::{BTreeMap, BTreeSet};

use bytes::{Buf, Bytes};
use milena_types::{PartitionIndex, TopicName, TopicPartition};
use milena_wire::messages::consumer_protocol_assignment::{
    ConsumerProtocolAssignment, TopicPartition as AssignedTopic,
};
use milena_wire::messages::consumer_protocol_subscription::{
    ConsumerProtocolSubscription, TopicPartition as OwnedTopic,
};
use milena_wire::{EncodeError, Message, Str};

use super::config::Assignor;

/// The protocol type of consumers in JoinGroup.
pub(super) const PROTOCOL_TYPE: &str = "consumer";
/// The generation of a member that has none.
pub(super) const NO_GENERATION: i32 = -1;

/// What a member tells the leader of the group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Subscription {
    pub(super) topics: BTreeSet<TopicName>,
    /// The partitions that the member has, and keeps if they are assigned to it again.
    pub(super) owned: BTreeSet<TopicPartition>,
    /// The generation in which it got them.
    pub(super) generation: i32,
    pub(super) rack: Option<String>,
}

impl Subscription {
    /// The bytes for `assignor`.
    pub(super) fn encode(&self, assignor: Assignor) -> Result<Bytes, EncodeError> {
        let user_data = match assignor {
            // This is for members that read only old versions of the subscription.
            Assignor::CooperativeSticky => {
                Some(Bytes::copy_from_slice(&self.generation.to_be_bytes()))
            }
            Assignor::Range | Assignor::RoundRobin => None,
        };

        let owned = by_topic(&self.owned)
            .into_iter()
            .map(|(topic, partitions)| OwnedTopic { topic, partitions });
        let message = ConsumerProtocolSubscription {
            topics: self.topics.iter().map(Str::from).collect(),
            user_data,
            owned_partitions: owned.collect(),
            generation_id: self.generation,
            rack_id: self.rack.as_deref().map(Str::copy_from),
        };
        with_version(&message)
    }

    /// Reads the bytes of any member. `None` if they are not a subscription.
    pub(super) fn decode(bytes: Bytes) -> Option<Subscription> {
        let message: ConsumerProtocolSubscription = without_version(bytes)?;

        // Old versions have no field for the generation, and carry it in the user data.
        let generation = match message.user_data {
            _ if message.generation_id >= 0 => message.generation_id,
            Some(mut data) => data.try_get_i32().unwrap_or(NO_GENERATION),
            None => NO_GENERATION,
        };
        let owned = message
            .owned_partitions
            .iter()
            .map(|owned| (&owned.topic, &owned.partitions));

        Some(Subscription {
            topics: message
                .topics
                .iter()
                .filter_map(|topic| TopicName::new(topic).ok())
                .collect(),
            owned: partitions(owned),
            generation: generation.max(NO_GENERATION),
            rack: message
                .rack_id
                .filter(|rack| !rack.is_empty())
                .map(|rack| rack.to_string()),
        })
    }
}

/// The bytes of an assignment.
pub(super) fn encode_assignment(assigned: &BTreeSet<TopicPartition>) -> Result<Bytes, EncodeError> {
    let topics = by_topic(assigned)
        .into_iter()
        .map(|(topic, partitions)| AssignedTopic { topic, partitions });
    with_version(&ConsumerProtocolAssignment {
        assigned_partitions: topics.collect(),
        user_data: None,
    })
}

/// Reads an assignment. `None` if the bytes are not one. No bytes at all mean that the leader did
/// not know this member.
pub(super) fn decode_assignment(bytes: Bytes) -> Option<BTreeSet<TopicPartition>> {
    let message: ConsumerProtocolAssignment = without_version(bytes)?;
    let topics = message
        .assigned_partitions
        .iter()
        .map(|assigned| (&assigned.topic, &assigned.partitions));
    Some(partitions(topics))
}

/// The partition indexes of each topic, as requests carry them.
pub(super) fn by_topic(all: &BTreeSet<TopicPartition>) -> BTreeMap<Str, Vec<i32>> {
    let mut topics: BTreeMap<Str, Vec<i32>> = BTreeMap::new();
    for partition in all {
        topics
            .entry(Str::from(&partition.topic))
            .or_default()
            .push(partition.partition.get());
    }
    topics
}

/// The partitions of `topics`, without those whose name or index is invalid.
fn partitions<'a>(
    topics: impl Iterator<Item = (&'a Str, &'a Vec<i32>)>,
) -> BTreeSet<TopicPartition> {
    let mut all = BTreeSet::new();
    for (topic, partitions) in topics {
        let Ok(topic) = TopicName::new(topic) else {
            continue;
        };

        for &index in partitions.iter().filter(|index| **index >= 0) {
            all.insert(TopicPartition {
                topic: topic.clone(),
                partition: PartitionIndex(index),
            });
        }
    }

    all
}

fn with_version<M: Message>(message: &M) -> Result<Bytes, EncodeError> {
    let version = *M::VERSIONS.end();
    let body = milena_wire::encode(message, version)?;
    Ok(Bytes::from([&version.to_be_bytes()[..], &body].concat()))
}

/// Newer versions only add fields, so they are read like the newest known one.
fn without_version<M: Message>(mut bytes: Bytes) -> Option<M> {
    let version = bytes.try_get_i16().ok().filter(|version| *version >= 0)?;
    milena_wire::decode_prefix(&mut bytes, version.min(*M::VERSIONS.end())).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(topic: &str, partition: i32) -> TopicPartition {
        TopicPartition {
            topic: TopicName::new(topic).unwrap(),
            partition: PartitionIndex(partition),
        }
    }

    fn subscription() -> Subscription {
        Subscription {
            topics: ["b", "a"].map(|name| TopicName::new(name).unwrap()).into(),
            owned: [at("a", 1), at("a", 0), at("b", 2)].into(),
            generation: 7,
            rack: Some("r".to_owned()),
        }
    }

    #[test]
    fn subscriptions_survive_a_round_trip() {
        for assignor in Assignor::ALL {
            let bytes = subscription().encode(assignor).unwrap();
            assert_eq!(
                Subscription::decode(bytes),
                Some(subscription()),
                "{assignor}"
            );
        }
    }

    #[test]
    fn old_newer_and_broken_subscriptions_are_read_as_far_as_possible() {
        let only_topics = Bytes::from_static(b"\0\0\0\0\0\x01\0\x01t\xff\xff\xff\xff");
        let read = Subscription::decode(only_topics).unwrap();
        assert_eq!((read.topics.len(), read.generation), (1, NO_GENERATION));
        let with_user_data = Bytes::from_static(b"\0\x01\0\0\0\0\0\0\0\x04\0\0\0\x09\0\0\0\0");
        assert_eq!(Subscription::decode(with_user_data).unwrap().generation, 9);

        let mut newer = subscription().encode(Assignor::Range).unwrap().to_vec();
        newer[1] = 9;
        newer.extend(b"a field of the future");
        assert_eq!(Subscription::decode(newer.into()), Some(subscription()));

        for broken in [&b""[..], b"\0", b"\xff\xff\0\0\0\0", b"\0\x03\0\0\x7f\xff"] {
            assert_eq!(Subscription::decode(Bytes::copy_from_slice(broken)), None);
            assert_eq!(decode_assignment(Bytes::copy_from_slice(broken)), None);
        }
    }

    /// The first lines of the file are the bytes of Apache Kafka's `ConsumerProtocol`.
    #[test]
    fn the_bytes_are_those_of_kafkas_consumer() {
        let golden = include_str!("../../tests/golden/assignors.txt");
        let expected = |name: &str| {
            let line = golden
                .lines()
                .find_map(|line| line.strip_prefix(name))
                .unwrap();
            line.trim().to_owned()
        };

        let hex = |bytes: Bytes| {
            bytes
                .iter()
                .map(|byte| format!("{byte:02x}"))
                .collect::<String>()
        };
        let bytes = subscription().encode(Assignor::CooperativeSticky).unwrap();
        assert_eq!(hex(bytes), expected("subscription"));

        let assigned = encode_assignment(&subscription().owned).unwrap();
        assert_eq!(hex(assigned.clone()), expected("assignment"));
        assert_eq!(decode_assignment(assigned), Some(subscription().owned));
    }
}
