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
        // It will be fenced together with the brokers whose sessions end at the same time.
        return Admission::Retry { is_first: false };
    }

    let others = image
        .brokers()
        .filter(|other| !other.fenced && other.id != broker.id);
    let unheard: Vec<&Broker> = others
        .filter(|other| !sessions.has_heartbeat(other.id, other.epoch))
        .collect();
    let unheard_ids = unheard.iter().map(|other| other.id).collect();
    if !leaves_isr_to(image, broker, &unheard_ids) {
        return Admission::Accept;
    }

    let is_first = sessions.add_successor(broker.id, broker.epoch);
    sometimes!("a crashed broker's registration waited for others");

    let may_one_be_alive = unheard
        .iter()
        .any(|other| sessions.may_be_alive(other.id, other.epoch, now));
    if !may_one_be_alive {
        sometimes!("brokers that crashed together were fenced together");
        for other in &unheard {
            sessions.end(other.id, other.epoch);
        }
        sessions.end(broker.id, broker.epoch);
    }

    Admission::Retry { is_first }
}

/// Whether some partition would keep only brokers of `unheard` in its ISR, and enough of them that
/// `broker` would not become eligible.
fn leaves_isr_to(image: &Image, broker: &Broker, unheard: &BTreeSet<NodeId>) -> bool {
    if unheard.is_empty() {
        return false;
    }

    for topic in image.topics.values() {
        if !image.syncs_before_ack(topic.name.as_str()) {
            continue;
        }

        let min_insync_replicas = image.min_insync_replicas(topic.name.as_str());
        for partition in topic.partitions.values() {
            let isr = &partition.isr;
            let has_enough_others = isr.len() > min_insync_replicas.min(partition.replicas.len());
            let are_others_unheard = isr
                .iter()
                .all(|replica| *replica == broker.id || unheard.contains(replica));
            if isr.contains(&broker.id) && has_enough_others && are_others_unheard {
                return true;
            }
        }
    }

    false
}
