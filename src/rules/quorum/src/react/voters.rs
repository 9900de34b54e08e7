//! The log holds a new voter set, which is in force at once, committed or not (KIP-853).

use milena_probe::{always, sometimes};

use crate::role::Role;
use crate::{Quorum, Voters, VotersOrigin};

impl Quorum {
    pub(super) fn on_voters(&mut self, voters: Voters) {
        // While the batch was being appended, the follower may have changed to another role, but
        // not to leader.
        always!(
            !matches!(self.role, Role::Leader(_)),
            "a leader does not fetch voter sets"
        );

        let VotersOrigin::Log(at) = voters.origin else {
            unreachable!("invariant broken: a fetched voter set has no offset");
        };

        always!(
            at < self.log.end,
            "voters at {at} in a log that ends at {}",
            self.log.end
        );
        sometimes!(
            "quorum: an observer became a voter",
            !self.is_voter() && voters.set.contains(self.local)
        );
        self.set_voters(voters);
    }
}
