//! Computes the high watermark: the offset that every replica has reached which may be in sync. It
//! must never count records that a replica may still lose.

use milena_probe::always;
use milena_types::{HighWatermark, Instant, LogEndOffset};

use crate::eligible::{ActiveBrokers, is_eligible};
use crate::{ReplicaConfig, leader::Leader};

/// The offset that every member of the current and the proposed ISR has reached (KIP-497). `None`
/// while it is unknown or must not be used. `own_end` is the offset up to which the leader counts
/// its own log: the end of its durable part if acknowledgements are durable. `log_end` is its log
/// end offset.
///
/// Below the effective `min.insync.replicas` nothing becomes committed (KIP-966), because the few
/// in-sync replicas could be lost together. A caught-up follower that may join the ISR counts too.
/// Otherwise it might never catch up with a leader that commits alone.
pub(crate) fn reached(
    leader: &Leader,
    own_end: LogEndOffset,
    log_end: LogEndOffset,
    config: ReplicaConfig,
    active: &ActiveBrokers,
    now: Instant,
) -> Option<HighWatermark> {
    if leader.is_under_min_isr(config) {
        return None;
    }

    let mut lowest = own_end;
    for (replica, follower) in leader.followers() {
        let may_join = || {
            follower.is_caught_up(log_end, now, config.lag_time_max)
                && is_eligible(active, replica, follower.broker_epoch)
        };

        if leader.may_be_in_sync(replica) {
            // The high watermark waits for this follower's first fetch in this epoch.
            lowest = lowest.min(follower.log_end?);
        } else if let Some(end) = follower.log_end
            && may_join()
        {
            lowest = lowest.min(end);
        }
    }

    always!(lowest <= own_end);
    Some(HighWatermark(lowest.offset()))
}
