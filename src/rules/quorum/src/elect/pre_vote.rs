//! Whether a replica grants a pre-vote (KIP-996). A replica that hears from a leader does not, so a
//! voter that is disconnected, fully or in one direction, never raises the epoch of the others.
//! Nothing is persisted.

use milena_types::Instant;

use crate::role::Role;

/// Whether a replica in `role` grants a pre-vote at `now`. `is_up_to_date` says whether the
/// candidate's log is at least as long as its own.
pub(crate) fn is_given(role: &Role, is_up_to_date: bool, now: Instant) -> bool {
    match role {
        Role::Leader(_) => false,
        // Before its first fetch the follower cannot know whether the leader is alive.
        Role::Follower(follower) => !follower.has_live_leader(now) && is_up_to_date,
        Role::Unattached(_) | Role::Prospective(_) | Role::Candidate(_) | Role::Resigned(_) => {
            is_up_to_date
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use milena_types::{LeaderEpoch, NodeId};

    use super::*;
    use crate::ElectionState;
    use crate::role::Follower;
    use crate::role::follower::MAX_REFUSALS;
    use crate::voters::tests::voter;

    #[test]
    fn a_follower_with_a_live_leader_rejects_pre_votes() {
        let led = ElectionState {
            epoch: LeaderEpoch(3),
            leader: Some(NodeId(1)),
            voted: None,
        };

        let mut follower = Follower::new(led, voter(1).endpoints, None);
        let given = |follower: &Follower, is_up_to_date, now| {
            is_given(
                &Role::Follower(follower.clone()),
                is_up_to_date,
                Instant(now),
            )
        };
        assert!(given(&follower, true, 0) && !given(&follower, false, 0));

        let timeout = Duration::from_nanos(10);
        let election_delay = Duration::from_nanos(5);
        follower.fetched(Instant(0), timeout, election_delay);
        assert!(!given(&follower, true, 9));

        // until the leader's host has refused several connections in a row
        assert!(
            (1..MAX_REFUSALS).all(|_| !follower.refused() && !given(&follower, true, 9))
                && follower.refused()
        );
        assert!(given(&follower, true, 9));
        follower.not_refused();
        assert!(!given(&follower, true, 9));

        // or until the fetch timeout, even before this follower's own election delay has passed
        assert!(given(&follower, true, 10) && follower.fetch_deadline == Some(Instant(15)));
    }
}
