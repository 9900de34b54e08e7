//! A request was answered or failed. First the epoch and leader of the answer are processed, then
//! its result. A useless answer triggers the retry backoff, so that two replicas do not keep each
//! other busy.

use milena_machine::Now;
use milena_types::ErrorCode;

use crate::role::Role;
use crate::{Action, Body, Peer, Quorum, Response};

impl Quorum {
    pub(super) fn on_response(
        &mut self,
        correlation: u64,
        response: Option<Response>,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        // late, or the answer to a request of an earlier role
        let Some(peer) = self.connections.answered(correlation) else {
            return;
        };

        if let Role::Follower(follower) = &mut self.role
            && peer == Peer::Node(follower.leader())
        {
            follower.not_refused();
        }

        self.note_alive(peer, response.is_some(), now.monotonic);
        let is_useful = match response {
            Some(response) => self.take_response(peer, correlation, response, now, actions),
            None => false,
        };
        if !is_useful {
            self.connections.back_off(peer, now.monotonic);
        }
    }

    fn take_response(
        &mut self,
        peer: Peer,
        correlation: u64,
        response: Response,
        now: Now,
        actions: &mut Vec<Action>,
    ) -> bool {
        let Response {
            error,
            epoch,
            leader,
            endpoints,
            body,
        } = response;
        if epoch < self.epoch() || error == ErrorCode::UnknownLeaderEpoch {
            return false;
        }

        let before = self.needed_state();
        let is_stale = matches!(
            error,
            ErrorCode::FencedLeaderEpoch | ErrorCode::NotLeaderOrFollower
        );

        // the follower may know the leader's id but not its endpoints
        let is_lost = leader.is_some() && self.role.leader_endpoints().is_empty();
        if epoch > self.epoch() || is_stale || is_lost {
            let was_ours = epoch == self.epoch();
            if let Err(fault) = self.learn_epoch(epoch, leader, &endpoints, now, actions) {
                actions.push(Action::ReportFault(fault));
                return false;
            }
            if !was_ours || error.is_error() {
                return self.needed_state() != before;
            }
        }

        if error == ErrorCode::SnapshotNotFound || error == ErrorCode::PositionOutOfRange {
            self.on_snapshot_deleted(now);
            return false;
        }

        if error == ErrorCode::UnsupportedVersion && body == Body::ChangeVoters {
            // Kafka before 4.1 does not store this information, so it is not sent again
            self.on_change_answer();
        }

        if error.is_error() {
            return false;
        }

        self.take_body(peer, correlation, body, now, actions)
    }

    fn take_body(
        &mut self,
        peer: Peer,
        correlation: u64,
        body: Body,
        now: Now,
        actions: &mut Vec<Action>,
    ) -> bool {
        match (body, peer) {
            (Body::Vote { granted }, Peer::Node(voter)) => self.on_vote_answer(voter, granted),
            (Body::EndQuorumEpoch, Peer::Node(voter)) => self.on_end_quorum_epoch_answer(voter),
            (
                Body::Fetch {
                    high_watermark,
                    outcome,
                },
                _,
            ) => {
                return self.on_fetch_answer(correlation, high_watermark, outcome, now, actions);
            }
            (
                Body::FetchSnapshot {
                    id,
                    size,
                    position,
                    bytes,
                },
                _,
            ) => {
                let piece = (size, position, bytes);
                return self.on_fetch_snapshot_answer(correlation, id, piece, now, actions);
            }
            (Body::ChangeVoters, _) => self.on_change_answer(),
            // the voter's next fetch shows that it knows the leader
            (Body::BeginQuorumEpoch, _) => {}
            (Body::Vote { .. } | Body::EndQuorumEpoch, Peer::Bootstrap(_)) => return false,
        }

        true
    }
}
