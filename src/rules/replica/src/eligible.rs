//! Decides which replicas may be in the ISR: the broker must be active, and have the broker epoch
//! in which it fetched. A broker that is fenced or shutting down is never eligible (KIP-841), nor
//! one that has restarted since, because its disk may be empty (KIP-903).

use std::collections::BTreeMap;

use milena_probe::sometimes;
use milena_types::{BrokerEpoch, ErrorCode, NodeId};

/// The active brokers, which are neither fenced nor shutting down, with their broker epochs.
pub type ActiveBrokers = BTreeMap<NodeId, BrokerEpoch>;

/// An unknown broker epoch.
pub(crate) const UNKNOWN: BrokerEpoch = BrokerEpoch(-1);

/// Whether `replica`, which fetched with the broker epoch `seen` (-1: unknown), may join the ISR as
/// far as this node knows. The controller checks it again.
pub(crate) fn is_eligible(active: &ActiveBrokers, replica: NodeId, seen: BrokerEpoch) -> bool {
    active
        .get(&replica)
        .is_some_and(|epoch| seen == UNKNOWN || *epoch == seen)
}

/// Rejects a fetch by an earlier incarnation of `replica` than the known one.
pub(crate) fn check_fetcher(
    active: &ActiveBrokers,
    replica: NodeId,
    seen: BrokerEpoch,
) -> Result<(), ErrorCode> {
    match active.get(&replica) {
        Some(epoch) if seen != UNKNOWN && seen < *epoch => {
            sometimes!("a fetch of a follower's earlier incarnation was refused");
            Err(ErrorCode::NotLeaderOrFollower)
        }
        _ => Ok(()),
    }
}
