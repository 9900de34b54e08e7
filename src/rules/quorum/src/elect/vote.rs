//! Handles Vote requests: decides whether to grant the vote (Raft §5.4.1, KIP-595, KIP-853).

use milena_machine::Now;
use milena_probe::{always, sometimes};
use milena_types::{ErrorCode, Offset};

use super::pre_vote;
use super::transition::is_plausible;
use crate::role::Role;
use crate::{Action, Body, ElectionState, Quorum, ReplicaKey, VoteRequest};

/// Whether a replica with the saved state `election` votes for `candidate`. `is_up_to_date` says
/// whether the candidate's log is at least as long as its own. The same candidate gets the same
/// answer again, because the first answer may have been lost.
pub(crate) fn is_given(
    election: &ElectionState,
    candidate: ReplicaKey,
    is_up_to_date: bool,
) -> bool {
    match election.voted {
        Some(voted) => voted.is_same(candidate),
        None => election.leader.is_none() && is_up_to_date,
    }
}

impl Quorum {
    pub(crate) fn on_vote(
        &mut self,
        token: u64,
        request: &VoteRequest,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        let reject = |quorum: &mut Quorum, error, actions: &mut Vec<Action>| {
            quorum.answer(token, error, Body::Vote { granted: false }, actions);
        };

        if !is_possible(request)
            || !is_plausible(request.epoch, self.epoch())
            || request.candidate.id == self.local.id
        {
            return reject(self, ErrorCode::InvalidRequest, actions);
        }

        if request.epoch < self.epoch() {
            return reject(self, ErrorCode::FencedLeaderEpoch, actions);
        }

        if request.epoch > self.epoch() {
            self.become_unattached(request.epoch, None, now, actions);
        }

        if request
            .voter
            .is_some_and(|voter| !voter.is_same(self.local))
        {
            // The candidate addressed this node with another directory id, and that disk may
            // already have voted (KIP-853).
            return reject(self, ErrorCode::InvalidVoterKey, actions);
        }

        let is_up_to_date = request.log.is_up_to_date_with(self.log);
        let granted = if request.pre_vote {
            pre_vote::is_given(&self.role, is_up_to_date, now.monotonic)
        } else {
            match &self.role {
                Role::Unattached(_) | Role::Prospective(_) => {
                    is_given(&self.needed_state(), request.candidate, is_up_to_date)
                }
                // In these roles the vote of this epoch is already used.
                Role::Candidate(_) | Role::Leader(_) | Role::Follower(_) | Role::Resigned(_) => {
                    false
                }
            }
        };
        sometimes!(
            "quorum: a vote was refused because the candidate's log is too short",
            !is_up_to_date
        );

        if granted && !request.pre_vote {
            if self.needed_state().voted.is_none() {
                self.grant_vote(request.candidate, now, actions);
            }

            always!(
                self.needed_state()
                    .voted
                    .is_some_and(|voted| voted.is_same(request.candidate))
            );
            always!(self.needed_state().epoch == request.epoch);
        }

        self.answer(token, ErrorCode::None, Body::Vote { granted }, actions);
    }
}

/// Whether a correct replica can have sent this request. Before a pre-vote, the sender is in the
/// epoch of its log or a later one. A candidate is in an epoch that has no records yet.
fn is_possible(request: &VoteRequest) -> bool {
    let is_epoch_possible = if request.pre_vote {
        request.log.epoch <= request.epoch
    } else {
        request.log.epoch < request.epoch
    };

    is_epoch_possible
        && request.log.end >= Offset::ZERO
        && request.log.epoch.get() >= 0
        && request.candidate.id.get() >= 0
}

#[cfg(test)]
mod tests {
    use milena_types::{LeaderEpoch, NodeId};

    use super::*;
    use crate::voters::tests::voter;

    #[test]
    fn a_vote_is_granted_once_and_only_without_a_leader() {
        let one = voter(1).key;
        let two = voter(2).key;
        let none = ElectionState {
            epoch: LeaderEpoch(3),
            leader: None,
            voted: None,
        };
        assert!(is_given(&none, one, true));
        assert!(
            !is_given(&none, one, false),
            "the candidate's log is too short"
        );

        let voted = ElectionState {
            voted: Some(one),
            ..none
        };
        assert!(is_given(&voted, one, true) && !is_given(&voted, two, true));

        let led = ElectionState {
            leader: Some(NodeId(2)),
            ..none
        };
        assert!(!is_given(&led, two, true));
    }
}
