//! BeginQuorumEpoch (KIP-595): the leader announces itself to voters that do not fetch. It repeats
//! the request (KAFKA-17642), so that a voter that lost track of the leader does not have to wait
//! for its election timeout.

use milena_machine::{Now, exponential_backoff};
use milena_types::ErrorCode;

use crate::role::Role;
use crate::{Action, BeginQuorumEpochRequest, Body, Quorum, Request};

impl Quorum {
    pub(crate) fn on_begin_quorum_epoch(
        &mut self,
        token: u64,
        request: &BeginQuorumEpochRequest,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        let mut error = self.learn_leader(
            request.epoch,
            request.leader,
            &request.endpoints,
            now,
            actions,
        );

        let is_for_other_replica = request
            .voter
            .is_some_and(|voter| !voter.is_same(self.local));
        if !error.is_error() && is_for_other_replica {
            error = ErrorCode::InvalidVoterKey;
        }

        self.answer(token, error, Body::BeginQuorumEpoch, actions);
    }

    /// Sends BeginQuorumEpoch to the voters that have not fetched recently. The interval is short
    /// after an election and then grows.
    pub(crate) fn send_begin_quorum_epochs(&mut self, now: Now, actions: &mut Vec<Action>) {
        let period = self.timeouts.begin_quorum_epoch();
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        if leader.epoch_start.is_none() || now.monotonic < leader.begin_deadline {
            return;
        }

        leader.begin_deadline = now.monotonic.after(leader.begin_pause);
        leader.begin_pause = exponential_backoff(leader.begin_pause, period, 1);

        let epoch = leader.epoch;
        let mut silent = Vec::new();
        for voter in self.voters.set.except(self.local.id) {
            let progress = leader.progress_of(&self.voters.set, voter.key.id);
            if progress.is_none_or(|progress| now.monotonic.since(progress.fetched_at) >= period) {
                silent.push(voter.key);
            }
        }

        for voter in silent {
            let request = Request::BeginQuorumEpoch(BeginQuorumEpochRequest {
                voter: Some(voter),
                epoch,
                leader: self.local.id,
                endpoints: self.endpoints.clone(),
            });
            self.send_to_voter(voter.id, request, now, actions);
        }
    }
}
