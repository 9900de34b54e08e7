//! A request was answered or failed. First the epoch and leader of the answer are processed, then
//! its result. A useless answer triggers the retry backoff, so that two replicas do not keep each
//! other busy.

use milena_machine::Now;
use milena_types::ErrorCode;

use crate::fetch::Chunk;
use crate::role::Role;
use crate::voters::add_listeners;
use crate::{Action, Body, FetchOutcome, Peer, Quorum, Response};

impl Quorum {
    pub(super) fn on_response(
        &mut self,
        correlation: u64,
        response: Option<Response>,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        // Ignore an answer that is late, or belongs to a request of an earlier role.
        let Some(peer) = self.connections.answered(correlation) else {
            return;
        };

        if let Role::Follower(follower) = &mut self.role
            && peer == Peer::Node(follower.leader())
        {
            follower.not_refused();
        }

        let is_useful = match response {
            Some(response) => self.take_response(peer, correlation, response, now, actions),
            None => false,
        };
        if !is_useful {
            self.connections.back_off(peer, now.monotonic);
        }
    }

    /// Processes an answer. Returns whether it was useful.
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

        // The voter set lacks a listener that the leader has got since it last followed.
        if epoch == self.epoch()
            && let Role::Follower(follower) = &mut self.role
            && leader == Some(follower.leader())
        {
            add_listeners(&mut follower.endpoints, &endpoints);
        }

        let before = self.needed_state();
        let is_wrong_leader = matches!(
            error,
            ErrorCode::FencedLeaderEpoch | ErrorCode::NotLeaderOrFollower
        );

        // The follower may know the leader's id but not its endpoints.
        let lacks_endpoints = leader.is_some() && self.role.leader_endpoints().is_empty();
        let is_new_epoch = epoch > self.epoch();
        if is_new_epoch || is_wrong_leader || lacks_endpoints {
            if let Err(fault) = self.learn_epoch(epoch, leader, &endpoints, now, actions) {
                actions.push(Action::ReportFault(fault));
                return false;
            }
            if is_new_epoch || error.is_error() {
                return self.needed_state() != before;
            }
        }

        if error == ErrorCode::SnapshotNotFound || error == ErrorCode::PositionOutOfRange {
            return self.on_snapshot_deleted(now);
        }

        if error == ErrorCode::UnsupportedVersion && body == Body::ChangeVoters {
            // Kafka before 4.1 does not store this information, so it is not sent again.
            self.on_change_answer();
        }

        if error.is_error() {
            return false;
        }

        match body {
            Body::Vote { granted } => match peer {
                Peer::Node(voter) => self.on_vote_answer(voter, granted),
                Peer::Bootstrap(_) => return false,
            },
            Body::EndQuorumEpoch => match peer {
                Peer::Node(voter) => self.on_end_quorum_epoch_answer(voter),
                Peer::Bootstrap(_) => return false,
            },
            Body::Fetch {
                high_watermark,
                outcome,
            } => {
                let is_taken =
                    self.on_fetch_answer(correlation, high_watermark, outcome, now, actions);

                // A snapshot is fetched only on the leader's own connection. Until that is ready,
                // a bootstrap server would be asked again and again, and answer the same at once.
                let must_wait = matches!(
                    (peer, outcome),
                    (Peer::Bootstrap(_), FetchOutcome::Snapshot(_))
                );
                return is_taken && !must_wait;
            }
            Body::FetchSnapshot {
                id,
                size,
                position,
                bytes,
            } => {
                let chunk = Chunk {
                    position,
                    bytes,
                    size,
                };
                return self.on_fetch_snapshot_answer(correlation, id, chunk, now, actions);
            }
            Body::ChangeVoters => self.on_change_answer(),
            // The voter's next fetch shows that it knows the leader.
            Body::BeginQuorumEpoch => {}
        }

        true
    }
}
