//! Sends Vote requests to the voters that have not answered, and counts the answers.

use milena_machine::Now;
use milena_probe::reachable;
use milena_types::NodeId;

use crate::role::Role;
use crate::{Action, Peer, Quorum, Request, VoteRequest};

impl Quorum {
    /// `voter` answered a Vote request that was sent in the current role.
    pub(crate) fn on_vote_answer(&mut self, voter: NodeId, granted: bool) {
        let tally = match &mut self.role {
            Role::Prospective(role) => &mut role.tally,
            Role::Candidate(role) => &mut role.tally,
            // The election is over.
            Role::Leader(_) | Role::Unattached(_) | Role::Follower(_) | Role::Resigned(_) => return,
        };
        if self.voters.set.get(voter).is_none() {
            reachable!("quorum: a removed voter answered a vote request");
            return;
        }

        if granted {
            tally.grant(voter, &self.voters.set)
        } else {
            tally.refuse(voter, &self.voters.set)
        }
    }

    /// Asks the voters that have not answered, while a majority can still grant.
    pub(crate) fn send_votes(&mut self, now: Now, actions: &mut Vec<Action>) {
        let (tally, pre_vote) = match &self.role {
            Role::Prospective(role) => (&role.tally, true),
            Role::Candidate(role) => (&role.tally, false),
            _ => return,
        };
        if tally.is_lost(&self.voters.set) {
            return;
        }

        let mut unanswered = Vec::new();
        for voter in self.voters.set.except(self.local.id) {
            if !tally.has(voter.key.id) {
                unanswered.push(voter.key);
            }
        }

        for voter in unanswered {
            let request = Request::Vote(VoteRequest {
                voter: Some(voter),
                candidate: self.local,
                epoch: self.epoch(),
                log: self.log,
                pre_vote,
            });
            self.send_to_voter(voter.id, request, now, actions);
        }
    }

    /// Sends `request` to a voter, unless a request to it is in flight or it is in its retry
    /// backoff.
    pub(crate) fn send_to_voter(
        &mut self,
        voter: NodeId,
        request: Request,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        let endpoints = self.voters.set.endpoints(voter).to_vec();
        self.send(Peer::Node(voter), endpoints, request, now, actions);
    }
}
