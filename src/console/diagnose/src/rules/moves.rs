//! Moves of replicas that come no nearer to their end.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_types::{NodeId, TopicPartition};

use crate::finding::Finding;
use crate::text::{list, span};

/// Where replicas move. The replicas of one destination share a throttle and take turns, so the
/// progress of one counts for all.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Destination {
    Broker(NodeId),
    OtherDisk(NodeId),
}

/// The bytes that each new replica lacks; `None` if its broker or its leader is down.
pub(crate) type Missing = BTreeMap<TopicPartition, Option<u64>>;

pub(crate) type Moves = BTreeMap<Destination, Missing>;

pub(crate) fn has_progressed(earlier: &Missing, later: &Missing) -> bool {
    earlier
        .iter()
        .any(|(partition, before)| match later.get(partition) {
            Some(Some(after)) => before.is_none_or(|before| *after < before),
            Some(None) => false,
            None => true,
        })
}

pub(crate) fn stalled(destination: Destination, missing: &Missing, watched: Duration) -> Finding {
    let (broker, place, advice) = match destination {
        Destination::Broker(id) => (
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

    let cause = if missing.values().any(Option::is_none) {
        "this broker or a leader is down".to_owned()
    } else {
        let bytes = missing
            .values()
            .flatten()
            .copied()
            .fold(0, u64::saturating_add);
        format!("{bytes} bytes are still to be copied")
    };
    Finding::warning("move-stalled", what, advice)
        .because(Some(cause))
        .about("broker", broker)
}
