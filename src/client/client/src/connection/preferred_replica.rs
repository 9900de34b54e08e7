//! Remembers the follower that a leader named as the preferred read replica of a partition
//! (KIP-392). It is used until the entry expires or a fetch from it fails. Then the client reads
//! from the leader again.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_types::{Instant, NodeId, TopicPartition};

/// After a fetch from a follower failed, the client reads from the leader for this long and does
/// not ask for another follower.
const LEADER_ONLY_TIME: Duration = Duration::from_secs(5);

/// The replica to read each partition from.
#[derive(Default)]
pub(crate) struct PreferredReplicas(BTreeMap<TopicPartition, Known>);

struct Known {
    /// `None`: the leader.
    follower: Option<NodeId>,
    until: Instant,
}

impl PreferredReplicas {
    /// The replica to read `partition` from, and whether it may name another one.
    pub(crate) fn source(
        &mut self,
        partition: &TopicPartition,
        leader: NodeId,
        now: Instant,
    ) -> (NodeId, bool) {
        let current = self.0.get(partition).filter(|known| now < known.until);
        match current {
            Some(&Known {
                follower: Some(follower),
                ..
            }) if follower != leader => (follower, false),
            Some(Known { follower: None, .. }) => (leader, false),
            _ => {
                self.0.remove(partition);
                (leader, true)
            }
        }
    }

    /// The leader named `follower`.
    pub(crate) fn set_follower(
        &mut self,
        partition: &TopicPartition,
        follower: NodeId,
        until: Instant,
    ) {
        let follower = Some(follower);
        self.0.insert(partition.clone(), Known { follower, until });
    }

    /// A fetch failed. Returns whether it went to a follower; if so, the leader is used for a
    /// while.
    pub(crate) fn failed(&mut self, partition: &TopicPartition, now: Instant) -> bool {
        let Some(known) = self.0.get_mut(partition) else {
            return false;
        };
        if known.follower.is_none() {
            return false;
        }

        *known = Known {
            follower: None,
            until: now.after(LEADER_ONLY_TIME),
        };
        true
    }
}

#[cfg(test)]
mod tests {
    use milena_types::{PartitionIndex, TopicName};

    use super::*;

    #[test]
    fn a_failed_follower_is_replaced_by_the_leader_for_a_while() {
        let at = TopicPartition {
            topic: TopicName::new("t").unwrap(),
            partition: PartitionIndex(0),
        };
        let start = Instant::default();
        let leader = NodeId(1);
        let follower = NodeId(2);
        let after = |seconds| start.after(Duration::from_secs(seconds));
        let mut preferred_replica = PreferredReplicas::default();
        assert_eq!(preferred_replica.source(&at, leader, start), (leader, true));
        assert!(
            !preferred_replica.failed(&at, start),
            "the fetch went to the leader"
        );
        preferred_replica.set_follower(&at, follower, after(300));
        assert_eq!(
            preferred_replica.source(&at, leader, after(299)),
            (follower, false)
        );
        assert_eq!(
            preferred_replica.source(&at, follower, after(299)),
            (follower, true),
            "the follower is the leader now"
        );
        preferred_replica.set_follower(&at, follower, after(300));
        assert!(preferred_replica.failed(&at, after(1)));
        assert_eq!(
            preferred_replica.source(&at, leader, after(5)),
            (leader, false)
        );
        assert_eq!(
            preferred_replica.source(&at, leader, after(6)),
            (leader, true)
        );
    }
}
