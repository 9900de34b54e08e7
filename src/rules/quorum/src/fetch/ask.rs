//! Decides when a replica fetches, and from which peer. A fetch acknowledges everything below its
//! offset, so it is sent only when the local log is durable up to there.

use milena_machine::Now;
use milena_types::{HighWatermark, Offset};

use crate::role::{Partial, Role};
use crate::{Action, Endpoint, FetchRequest, FetchSnapshotRequest, Peer, Quorum, Request};

impl Quorum {
    /// Sends `request` to `peer`, unless a request to it is in flight or it is in its retry
    /// backoff.
    pub(crate) fn send(
        &mut self,
        peer: Peer,
        endpoints: Vec<Endpoint>,
        request: Request,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        if self.connections.is_ready(peer, now.monotonic) {
            let correlation = self.connections.send(peer, now.monotonic);
            actions.push(Action::Send {
                to: peer,
                endpoints,
                correlation,
                request,
            });
        }
    }

    /// Sends a fetch if one is due: to the leader, or to a bootstrap server when the leader is
    /// unknown or does not answer.
    pub(crate) fn send_fetches(&mut self, now: Now, actions: &mut Vec<Action>) {
        if self.durable_end < self.log.end || self.pending.is_some() {
            return;
        }

        let follower = match &self.role {
            Role::Follower(follower) => follower,
            Role::Unattached(_) => return self.fetch_from_anyone(now, actions),
            Role::Prospective(_) | Role::Candidate(_) | Role::Leader(_) | Role::Resigned(_) => {
                return;
            }
        };
        let leader = Peer::Node(follower.leader());
        let snapshot = follower.snapshot;

        let is_idle = !self.connections.any_in_flight(now.monotonic);
        let change = if is_idle && self.connections.is_ready(leader, now.monotonic) {
            self.wanted_change(now)
        } else {
            None
        };

        if self.connections.has_timed_out(leader, now.monotonic) {
            self.connections.reset(leader);
            self.fetch_from_anyone(now, actions);
        } else if self.connections.is_backing_off(leader, now.monotonic) {
            self.fetch_from_anyone(now, actions);
        } else if is_idle {
            let endpoints = self.role.leader_endpoints().to_vec();
            let request = match (change, snapshot) {
                (Some(change), _) => change,
                (None, Some(partial)) => self.fetch_snapshot_request(partial),
                (None, None) => self.fetch_request(),
            };
            self.send(leader, endpoints, request, now, actions);
        }
    }

    /// Fetches from a bootstrap server, starting at a random one. Its answer names the leader, if
    /// it knows it.
    fn fetch_from_anyone(&mut self, now: Now, actions: &mut Vec<Action>) {
        if self.bootstrap.is_empty() || self.connections.any_in_flight(now.monotonic) {
            return;
        }

        let count = self.bootstrap.len();
        let first = self.jitter.below(count as u64) as usize;
        let mut servers = Vec::new();
        for index in (first..count).chain(0..first) {
            let endpoint = &self.bootstrap[index];
            if !self.endpoints.contains(endpoint) {
                let peer = Peer::Bootstrap(u16::try_from(index).unwrap_or(u16::MAX));
                servers.push((peer, vec![endpoint.clone()]));
            }
        }

        if servers.is_empty() {
            // The configuration lists only this node, for example because it was the first voter
            // and was removed later. Its log knows the other voters.
            for voter in self.voters.set.except(self.local.id) {
                servers.push((Peer::Node(voter.key.id), voter.endpoints.clone()));
            }
        }

        // A leader that drops connections costs a timeout each time, so all others come first.
        let silent_leader = self.role.leader_endpoints();
        servers
            .sort_by_key(|(_, endpoints)| endpoints.iter().any(|one| silent_leader.contains(one)));

        let ready = servers
            .into_iter()
            .find(|(peer, _)| self.connections.is_ready(*peer, now.monotonic));
        if let Some((peer, endpoints)) = ready {
            let request = self.fetch_request();
            self.send(peer, endpoints, request, now, actions);
        }
    }

    fn fetch_request(&self) -> Request {
        // Kafka uses -1 for "unknown", and the leader then reports its first high watermark at
        // once.
        let high_watermark = self
            .leader_high_watermark
            .map_or(Offset(-1), HighWatermark::offset);

        Request::Fetch(FetchRequest {
            replica: self.local,
            epoch: self.epoch(),
            log: self.log,
            high_watermark: Some(high_watermark),
            may_wait: true,
        })
    }

    fn fetch_snapshot_request(&self, partial: Partial) -> Request {
        Request::FetchSnapshot(FetchSnapshotRequest {
            replica: self.local,
            epoch: self.epoch(),
            id: partial.id,
            position: partial.position,
        })
    }
}
