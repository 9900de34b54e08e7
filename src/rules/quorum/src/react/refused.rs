//! A peer's host refused a connection. When a process ends, its host refuses every connection at
//! once, which tells it apart from a slow or unreachable one. So a follower need not wait for
//! `controller.quorum.fetch.timeout.ms` before it starts a pre-vote. A pre-vote (KIP-996) does not
//! depose a leader that other voters still hear from.

use milena_machine::Now;
use milena_probe::sometimes;

use crate::role::Role;
use crate::{Peer, Quorum};

impl Quorum {
    pub(super) fn on_refused(&mut self, correlation: u64, now: Now) {
        let Some(peer) = self.connections.answered(correlation) else {
            return;
        };

        self.connections.back_off(peer, now.monotonic);

        let election_delay = self.election_delay();
        let Role::Follower(follower) = &mut self.role else {
            return;
        };

        let leader = follower.leader();
        if peer == Peer::Node(leader) && follower.refused() {
            sometimes!("quorum: a follower was refused by its leader until it believed it");
            let deadline = now.monotonic.after(election_delay);
            follower.fetch_deadline = follower.fetch_deadline.map(|known| known.min(deadline));
        }
    }
}
