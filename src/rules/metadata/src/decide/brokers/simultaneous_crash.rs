//! Brokers that crashed at the same time (decision 0020). Each of them has all committed records,
//! because no partition can have continued without the others. If they left the ISR one by one when
//! they register again, only the last one would stay eligible, and it may never return. So the
//! first ones must wait until the controller knows which of the others are alive, and then the
//! sessions of all crashed brokers end together. A broker must never wait for one whose session is
//! over.

use std::collections::BTreeSet;

use milena_probe::sometimes;
use milena_types::{Instant, NodeId};

use crate::features::{ELIGIBLE_LEADER_REPLICAS, SYNCS_BEFORE_ACK};
use crate::image::{Broker, Image};
use crate::sessions::Sessions;

/// Whether a restarted broker may register now.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Admission {
    /// It may register.
    Accept,
    /// It must try again later.
    Retry {
        /// Whether this is its first attempt.
        is_first: bool,
    },
}

/// Decides whether another incarnation of `broker` may register, or must wait because in-sync
/// replicas on other brokers may have crashed as well.
pub(super) fn admission_after_crash(
    image: &Image,
    sessions: &mut Sessions,
    broker: &Broker,
    now: Instant,
) -> Admission {
    let may_stay_eligible = broker.features.contains_key(SYNCS_BEFORE_ACK)
        && image.feature(ELIGIBLE_LEADER_REPLICAS) > 0;
    if broker.fenced || !may_stay_eligible {
        return Admission::Accept;
    }
    if !sessions.is_alive(broker.id, broker.epoch, now) {
        // it will be fenced together with the brokers whose sessions end at the same time
        return Admission::Retry { is_first: false };
    }

    let others = image
        .brokers()
        .filter(|other| !other.fenced && other.id != broker.id);
    let unheard: Vec<&Broker> = others
        .filter(|other| !sessions.has_heartbeat(other.id, other.epoch))
        .collect();
    if !leaves_isr_to(
        image,
        broker,
        &unheard.iter().map(|other| other.id).collect(),
    ) {
        return Admission::Accept;
    }

    let is_first = sessions.add_successor(broker.id, broker.epoch);
    sometimes!("a crashed broker's registration waited for others");

    if !unheard
        .iter()
        .any(|other| sessions.may_be_alive(other.id, other.epoch, now))
    {
        sometimes!("brokers that crashed together were fenced together");
        unheard
            .iter()
            .for_each(|other| sessions.end(other.id, other.epoch));
        sessions.end(broker.id, broker.epoch);
    }

    Admission::Retry { is_first }
}

/// Whether some partition would keep only brokers of `unheard` in its ISR, and enough of them that
/// `broker` would not become eligible.
fn leaves_isr_to(image: &Image, broker: &Broker, unheard: &BTreeSet<NodeId>) -> bool {
    let mut topics = image
        .topics
        .values()
        .filter(|topic| image.syncs_before_ack(topic.name.as_str()));

    !unheard.is_empty()
        && topics.any(|topic| {
            let min_insync_replicas = image.min_insync_replicas(topic.name.as_str());
            topic.partitions.values().any(|partition| {
                let is_enough =
                    partition.isr.len() > min_insync_replicas.min(partition.replicas.len());
                let mut isr = partition.isr.iter();
                is_enough
                    && partition.isr.contains(&broker.id)
                    && isr.all(|replica| *replica == broker.id || unheard.contains(replica))
            })
        })
}
