//! Answers to other replicas. An answer reports this replica's epoch and leader, so it is sent only
//! after that state is durable. Otherwise a crash could take back what a peer already relies on
//! (KIP-595: a vote is persisted before it is granted).

use milena_probe::{always, reachable};
use milena_types::{ErrorCode, NodeId};

use crate::role::Role;
use crate::state::waiting::{Held, Parked};
use crate::voters::add_listeners;
use crate::{Action, Body, Endpoint, Quorum, Response};

/// Upper limit for answers that wait for the disk, and for fetches that wait for new records. Each
/// peer sends one request at a time, so a working quorum never reaches it. A peer whose request is
/// dropped sends it again.
const WAITING_MAX: usize = 1024;

impl Quorum {
    /// Answers the request `token` as soon as the state that the answer reports is durable.
    pub(crate) fn answer(
        &mut self,
        token: u64,
        error: ErrorCode,
        body: Body,
        actions: &mut Vec<Action>,
    ) {
        let leader = self.role.leader(self.local.id);
        let mut endpoints = Vec::new();
        if let Some(leader) = leader {
            // A response has told this replica only of its own listener. The peer may use another.
            endpoints.extend_from_slice(self.endpoints_of(leader));
            if leader != self.local.id {
                add_listeners(&mut endpoints, self.voters.set.endpoints(leader));
            }
        }

        let response = Response {
            error,
            epoch: self.epoch(),
            leader,
            endpoints,
            body,
        };

        if self.is_state_durable() {
            actions.push(Action::Answer { token, response });
            return;
        }

        if self.held.len() >= WAITING_MAX {
            reachable!("quorum: too many answers wait for the disk");
            self.held.remove(0);
        }

        self.held.push(Held {
            needs: self.needed_state(),
            token,
            response,
        });
    }

    /// The endpoints of `leader`. Those that a peer reported go before those of the voter set.
    pub(crate) fn endpoints_of(&self, leader: NodeId) -> &[Endpoint] {
        if leader == self.local.id {
            return &self.endpoints;
        }

        match self.role.leader_endpoints() {
            [] => self.voters.set.endpoints(leader),
            reported => reported,
        }
    }

    /// Sends the answers whose election state is durable now. An answer that depends on an earlier
    /// state may be sent too, because the durable state does not contradict it.
    pub(crate) fn release_held(&mut self, actions: &mut Vec<Action>) {
        let durable = self.durable;
        for held in std::mem::take(&mut self.held) {
            if held.needs == durable || held.needs.may_become(&durable) {
                actions.push(Action::Answer {
                    token: held.token,
                    response: held.response,
                });
            } else {
                self.held.push(held);
            }
        }

        always!(
            !self.is_state_durable() || self.held.is_empty(),
            "an answer waits for a state that will not be persisted"
        );
    }

    /// Makes a fetch wait, or returns it when too many are waiting.
    pub(crate) fn park(&mut self, parked: Parked) -> Result<(), Parked> {
        always!(
            matches!(self.role, Role::Leader(_)),
            "only a leader parks fetches"
        );

        if self.parked.len() >= WAITING_MAX {
            reachable!("quorum: too many fetches wait for something new");
            return Err(parked);
        }

        self.parked.push(parked);
        Ok(())
    }
}
