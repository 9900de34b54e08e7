//! Which moves are healing's own, and which repairs it has begun.
//!
//! The ledger is the value of a dynamic setting of all brokers, because every Kafka can store and
//! ignore that. It is a list of words: `disk:2` for a repair, `absent:3@81` for the replacement of a
//! broker with that epoch, and `disk:2/TOPIC_ID/7/1,3,4` for the move of partition 7 to three brokers.
//! If the ledger is lost, its moves end like a person's.

use std::collections::{BTreeMap, BTreeSet};

use crate::placement::{Cause, PlannedMove};
use milena_metadata::{Image, Partition};
use milena_types::{NodeId, PartitionIndex, TopicIdPartition, TopicPartition};

/// Nodes of earlier releases do not warn of keys with this prefix.
pub(crate) const KEY: &str = "milena.throttle.healing.ledger";

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Ledger {
    pub unfinished: BTreeSet<Cause>,
    pub moves: BTreeMap<TopicIdPartition, OwnMove>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct OwnMove {
    pub cause: Cause,
    pub to: Vec<NodeId>,
}

impl Ledger {
    /// The ledger as it is stored. The words of later releases are left out.
    pub(crate) fn stored(image: &Image) -> Ledger {
        let text = image.cluster_overrides().get(KEY);

        let mut ledger = Ledger::default();
        for word in text.into_iter().flat_map(|text| text.split(' ')) {
            ledger.unfinished.extend(parse_repair(image, word));
            ledger.moves.extend(parse_move(word));
        }
        ledger
    }

    /// The ledger without the moves that have ended, or to which a person has given another target.
    pub(crate) fn current(image: &Image) -> Ledger {
        let mut ledger = Ledger::stored(image);
        ledger.moves.retain(|id, own| {
            let partition = image.partition(id.topic_id, id.partition);
            partition
                .is_some_and(|partition| partition.is_reassigning() && target(partition) == own.to)
        });
        ledger
    }

    pub(crate) fn to_text(&self, image: &Image) -> String {
        let mut words = Vec::from_iter(
            self.unfinished
                .iter()
                .map(|cause| repair_word(image, *cause)),
        );
        for (id, own) in &self.moves {
            let to = Vec::from_iter(own.to.iter().map(NodeId::to_string)).join(",");
            words.push(format!(
                "{}/{}/{}/{to}",
                own.cause, id.topic_id, id.partition
            ));
        }
        words.join(" ")
    }
}

fn repair_word(image: &Image, cause: Cause) -> String {
    if let Cause::Absent(id) = cause
        && let Some(broker) = image.broker(id)
    {
        return format!("{cause}@{}", broker.epoch);
    }
    cause.to_string()
}

/// A broker with another epoch has been back, perhaps under a controller that keeps no ledger.
fn parse_repair(image: &Image, word: &str) -> Option<Cause> {
    let cause = Cause::parse(word.split('@').next()?)?;
    (repair_word(image, cause) == word).then_some(cause)
}

fn parse_move(word: &str) -> Option<(TopicIdPartition, OwnMove)> {
    let mut fields = word.split('/');
    let cause = Cause::parse(fields.next()?)?;
    let id = TopicIdPartition {
        topic_id: fields.next()?.parse().ok()?,
        partition: PartitionIndex(fields.next()?.parse().ok()?),
    };

    let mut to = Vec::new();
    for broker in fields.next()?.split(',') {
        to.push(NodeId(broker.parse().ok()?));
    }
    Some((id, OwnMove { cause, to }))
}

/// The replicas of `partition` when its move, if any, is complete.
pub(crate) fn target(partition: &Partition) -> Vec<NodeId> {
    without(&partition.replicas, &partition.removing)
}

/// The replicas of `partition` before its move, if any.
pub(crate) fn origin(partition: &Partition) -> Vec<NodeId> {
    without(&partition.replicas, &partition.adding)
}

pub(crate) fn without(brokers: &[NodeId], left_out: &[NodeId]) -> Vec<NodeId> {
    let brokers = brokers.iter().copied();
    brokers.filter(|id| !left_out.contains(id)).collect()
}

/// The move of a partition to `to`, without its size. `None` if the partition does not exist.
pub(crate) fn move_of(image: &Image, id: TopicIdPartition, to: &[NodeId]) -> Option<PlannedMove> {
    let topic = image.topic_by_id(id.topic_id)?;
    Some(PlannedMove {
        partition: TopicPartition {
            topic: topic.name.clone(),
            partition: id.partition,
        },
        from: origin(topic.partition(id.partition)?),
        to: to.to_vec(),
        bytes: 0,
    })
}
