//! Decides when a fetch session reads all its partitions, including the idle ones. Pure.
//!
//! A partition tells its sessions of new records, offsets and leaders. An answer also depends on the
//! metadata, such as ACLs, and on who asks, so a change of those starts a review.
//!
//! Time starts one too. A leader notes that a follower is caught up when it reads the partition for
//! that follower. Without reviews that note would grow old, and the first record after a long pause
//! could cost a healthy follower its place in the ISR. Only a fetch starts a review, so a follower
//! that has stopped gains no time. Reviews also find the idle partitions of a failed disk.

use std::time::Duration;

use milena_security::acl::Caller;
use milena_types::{BrokerEpoch, Instant, Isolation, NodeId, Offset};

/// The longest time for which a session skips a partition.
const INTERVAL_MAX: Duration = Duration::from_secs(1);

/// The least number of reviews within `replica.lag.time.max.ms`, if fetches come that often.
const REVIEWS_PER_LAG_TIME: u32 = 30;

/// The circumstances of a read.
pub(crate) struct Review {
    pub at: Instant,
    /// `replica.lag.time.max.ms`.
    pub lag_time_max: Duration,
    /// The end of the metadata that the answer depends on.
    pub metadata_end: Offset,
    pub role: Role,
    /// `None` without an authorizer.
    pub caller: Option<Caller>,
}

/// The role in which a client reads. Each request of a session names it anew.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Role {
    Consumer(Isolation),
    Follower(NodeId, BrokerEpoch),
}

impl Review {
    /// Whether a `later` read may skip the partitions that have been idle since this one.
    pub(super) fn covers(&self, later: &Review) -> bool {
        let interval = INTERVAL_MAX.min(self.lag_time_max / REVIEWS_PER_LAG_TIME);

        later.at.since(self.at) < interval
            && later.metadata_end == self.metadata_end
            && later.role == self.role
            && later.caller == self.caller
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(crate) fn review_at(millis: u64) -> Review {
        Review {
            at: Instant(0).after(Duration::from_millis(millis)),
            lag_time_max: Duration::from_secs(3),
            metadata_end: Offset(5),
            role: Role::Follower(NodeId(2), BrokerEpoch(1)),
            caller: None,
        }
    }

    #[test]
    fn time_new_metadata_and_another_client_start_a_review() {
        let last = review_at(0);
        assert!(last.covers(&review_at(99)));
        assert!(!last.covers(&review_at(100)));

        let metadata_end = Offset(6);
        assert!(!last.covers(&Review {
            metadata_end,
            ..review_at(1)
        }));

        let role = Role::Follower(NodeId(2), BrokerEpoch(4));
        assert!(!last.covers(&Review {
            role,
            ..review_at(1)
        }));
    }
}
