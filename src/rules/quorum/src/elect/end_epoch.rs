//! EndQuorumEpoch (KIP-595): a leader that resigned announces it and lists its preferred
//! successors. Voters with a longer log come first and start their election sooner.

use std::cmp::Reverse;

use milena_machine::Now;
use milena_types::NodeId;

use crate::role::Role;
use crate::{Action, Body, EndQuorumEpochRequest, Quorum, ReplicaKey, Request};

impl Quorum {
    pub(crate) fn on_end_quorum_epoch(
        &mut self,
        token: u64,
        request: &EndQuorumEpochRequest,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        let error = self.learn_leader(
            request.epoch,
            request.leader,
            &request.endpoints,
            now,
            actions,
        );
        if !error.is_error() {
            self.schedule_election(request, now);
        }
        self.answer(token, error, Body::EndQuorumEpoch, actions);
    }

    /// Schedules this replica's election according to its position in the list of successors.
    fn schedule_election(&mut self, request: &EndQuorumEpochRequest, now: Now) {
        let preferred = &request.preferred;
        let position = preferred
            .iter()
            .position(|key| key.is_same(self.local))
            .unwrap_or(preferred.len());

        let wait = self.timeouts.succession(position, preferred.len());
        if let Role::Follower(follower) = &mut self.role
            && follower.leader() == request.leader
        {
            follower.fetch_deadline = Some(now.monotonic.after(wait));
        }
    }

    /// `voter` confirmed that it knows of the resignation.
    pub(crate) fn on_end_quorum_epoch_answer(&mut self, voter: NodeId) {
        if let Role::Resigned(resigned) = &mut self.role {
            resigned.unacknowledged.remove(&voter);
        }
    }

    /// Notifies the voters that have not confirmed the resignation.
    pub(crate) fn send_end_quorum_epochs(&mut self, now: Now, actions: &mut Vec<Action>) {
        let Role::Resigned(resigned) = &self.role else {
            return;
        };

        let epoch = resigned.epoch;
        let preferred = resigned.preferred.clone();
        let voters = resigned.unacknowledged.clone();
        for voter in voters {
            let request = Request::EndQuorumEpoch(EndQuorumEpochRequest {
                epoch,
                leader: self.local.id,
                preferred: preferred.clone(),
                endpoints: self.endpoints.clone(),
            });
            self.send_to_voter(voter, request, now, actions);
        }
    }

    /// The other voters, the one with the longest log first.
    pub(crate) fn successors(&self) -> Vec<ReplicaKey> {
        let Role::Leader(leader) = &self.role else {
            return Vec::new();
        };

        let log_end = |key: &ReplicaKey| {
            let progress = leader.progress_of(&self.voters.set, key.id);
            progress.map(|progress| progress.end)
        };

        let others = self.voters.set.except(self.local.id);
        let mut successors: Vec<ReplicaKey> = others.map(|voter| voter.key).collect();
        successors.sort_by_key(|key| (Reverse(log_end(key)), *key));
        successors
    }
}
