//! Learns epoch and leader from other replicas. Every request to a voter and every answer carries
//! them (KIP-595).

use milena_machine::Now;
use milena_probe::reachable;
use milena_types::{ErrorCode, LeaderEpoch, NodeId, Offset};

use super::transition::{EPOCH_MAX, is_plausible};
use crate::role::{Resigned, Role};
use crate::{Action, Endpoint, Fault, Quorum};

impl Quorum {
    /// Processes the report that `leader` leads `epoch`; `None` when the sender knows no leader.
    /// Returns an error, and changes nothing, when the report is impossible.
    pub(crate) fn learn_epoch(
        &mut self,
        epoch: LeaderEpoch,
        leader: Option<NodeId>,
        endpoints: &[Endpoint],
        now: Now,
        actions: &mut Vec<Action>,
    ) -> Result<(), Fault> {
        // A replica without records may be joining a recovered quorum. It believes only the answers
        // of the peers that it has asked: `learn_leader` checks requests.
        let is_joining = self.log.end == Offset::ZERO && epoch <= EPOCH_MAX;
        if !is_plausible(epoch, self.epoch()) && !is_joining {
            return Err(Fault::ImpossibleEpoch { epoch });
        }
        if epoch < self.epoch() {
            return Ok(());
        }

        let is_new_epoch = epoch > self.epoch();
        let Some(leader) = leader else {
            if is_new_epoch {
                self.become_unattached(epoch, None, now, actions);
            }
            return Ok(());
        };

        let endpoints = if endpoints.is_empty() {
            self.voters.set.endpoints(leader).to_vec()
        } else {
            endpoints.to_vec()
        };

        if leader == self.local.id {
            if is_new_epoch {
                // This replica has led an epoch that it no longer remembers. It must not lead
                // or vote in that epoch again.
                reachable!(
                    "quorum: a replica was told that it led an epoch that it does not remember"
                );

                let is_own_address = endpoints.iter().any(|endpoint| self.has_endpoint(endpoint));
                if !endpoints.is_empty() && !is_own_address {
                    actions.push(Action::ReportFault(Fault::DuplicateNodeId { id: leader }));
                }
                self.resign_from(epoch, now, actions);
            }
            return Ok(());
        }

        let known_leader = self.needed_state().leader;
        if !is_new_epoch
            && let Some(known) = known_leader
            && known != leader
        {
            return Err(Fault::TwoLeaders {
                epoch,
                known,
                claimed: leader,
            });
        }

        let is_new_leader = is_new_epoch || known_leader.is_none();
        let has_more_endpoints = endpoints.len() > self.role.leader_endpoints().len();
        if is_new_leader && endpoints.is_empty() {
            self.become_unattached(epoch, Some(leader), now, actions);
        } else if is_new_leader || has_more_endpoints {
            self.become_follower(epoch, leader, endpoints, now, actions);
        }

        Ok(())
    }

    /// Whether this replica listens at the host and port of `endpoint`, under any listener name.
    fn has_endpoint(&self, endpoint: &Endpoint) -> bool {
        self.endpoints
            .iter()
            .any(|own| own.host == endpoint.host && own.port == endpoint.port)
    }

    /// Processes a request in which the sender claims to lead `epoch`. Returns the error to answer
    /// when the claim is rejected.
    pub(crate) fn learn_leader(
        &mut self,
        epoch: LeaderEpoch,
        leader: NodeId,
        endpoints: &[Endpoint],
        now: Now,
        actions: &mut Vec<Action>,
    ) -> ErrorCode {
        if epoch < self.epoch() {
            return ErrorCode::FencedLeaderEpoch;
        }
        if leader.get() < 0 {
            return ErrorCode::InvalidRequest;
        }

        if !is_plausible(epoch, self.epoch()) {
            actions.push(Action::ReportFault(Fault::ImpossibleEpoch { epoch }));
            return ErrorCode::InvalidRequest;
        }

        match self.learn_epoch(epoch, Some(leader), endpoints, now, actions) {
            Ok(()) => ErrorCode::None,
            Err(fault) => {
                actions.push(Action::ReportFault(fault));
                ErrorCode::InvalidRequest
            }
        }
    }

    /// Enters `epoch` as its resigned leader, with no voter to notify.
    fn resign_from(&mut self, epoch: LeaderEpoch, now: Now, actions: &mut Vec<Action>) {
        let role = Resigned {
            epoch,
            deadline: self.resigned_deadline(now.monotonic),
            unacknowledged: std::collections::BTreeSet::new(),
            preferred: Vec::new(),
        };
        self.become_role(Role::Resigned(role), actions);
    }
}
