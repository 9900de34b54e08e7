//! Moves of replicas that come no nearer to their end.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_types::{NodeId, TopicPartition};

use crate::finding::Finding;
use crate::text::{list, span};

/// Where replicas move. The replicas of one destination share a throttle and take turns, so they
/// are judged by their sum.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Destination {
    Broker(NodeId),
    /// The broker is down, or the leader of the partition.
    Blocked(NodeId),
    OtherDisk(NodeId),
}

/// The bytes that each new replica lacks, as far as they are known.
pub(crate) type Missing = BTreeMap<TopicPartition, u64>;

pub(crate) type Moves = BTreeMap<Destination, Missing>;

/// Removes the moves from `standing` that have ended, or lack less in `later`.
pub(crate) fn keep_standing(standing: &mut Moves, later: &Moves) {
    standing.retain(|destination, missing| {
        let Some(later) = later.get(destination) else {
            return false;
        };

        let before = sum(missing.values());
        missing.retain(|partition, _| later.contains_key(partition));
        !missing.is_empty() && sum(missing.keys().map(|partition| &later[partition])) >= before
    });
}

fn sum<'a>(bytes: impl Iterator<Item = &'a u64>) -> u64 {
    bytes.copied().fold(0, u64::saturating_add)
}

pub(crate) fn stalled(destination: Destination, missing: &Missing, watched: Duration) -> Finding {
    let (broker, place, advice) = match destination {
        Destination::Broker(id) | Destination::Blocked(id) => (
            id,
            "broker",
            "check that this broker and the leaders run, and that the throttle is above the rate \
             of writes; see `milena topic moves`",
        ),
        Destination::OtherDisk(id) => (
            id,
            "another disk of broker",
            "check that disk, and replica.alter.log.dirs.io.max.bytes.per.second",
        ),
    };
    let what = format!(
        "the move of {} to {place} {broker} has come no nearer to its end in {}",
        list(missing.keys()),
        span(watched)
    );

    let cause = match destination {
        Destination::Blocked(_) => "this broker or a leader is down".to_owned(),
        _ => format!("{} bytes are still to be copied", sum(missing.values())),
    };
    Finding::warning("move-stalled", what, advice)
        .because(Some(cause))
        .about("broker", broker)
}

#[cfg(test)]
mod tests {
    use milena_types::{PartitionIndex, TopicName};

    use super::*;

    fn moves(bytes: &[u64]) -> Moves {
        let partition = |index| TopicPartition {
            topic: TopicName::new("t").unwrap(),
            partition: PartitionIndex(index),
        };
        let missing = (0..).map(partition).zip(bytes.iter().copied()).collect();
        Moves::from([(Destination::Broker(NodeId(1)), missing)])
    }

    #[test]
    fn moves_to_one_broker_are_judged_by_their_sum() {
        let stands = |later: &[u64]| {
            let mut standing = moves(&[50, 50]);
            keep_standing(&mut standing, &moves(later));
            !standing.is_empty()
        };

        assert!(stands(&[50, 50]));
        assert!(stands(&[40, 70]));
        assert!(!stands(&[40, 50, 900]));
        assert!(!stands(&[50]));
    }
}
