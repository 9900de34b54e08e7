//! Learns epoch and leader from other replicas. Every request to a voter and every answer carries
//! them (KIP-595).

use milena_machine::Now;
use milena_probe::reachable;
use milena_types::{ErrorCode, LeaderEpoch, NodeId};

use super::transition::is_plausible;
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
        if !is_plausible(epoch, self.epoch()) {
            return Err(Fault::ImpossibleEpoch { epoch });
        }
        if epoch < self.epoch() {
            return Ok(());
        }

        let known = self.needed_state().leader;
        let endpoints = match leader {
            Some(leader) if endpoints.is_empty() => self.voters.set.endpoints(leader).to_vec(),
            _ => endpoints.to_vec(),
        };

        match leader {
            Some(leader) if leader == self.local.id => {
                if epoch > self.epoch() {
                    // This replica has led an epoch that it no longer remembers. It must not lead
                    // or vote in that epoch again.
                    reachable!(
                        "quorum: a replica was told that it led an epoch that it does not remember"
                    );

                    if !endpoints.is_empty() && !endpoints.iter().any(|one| self.has_endpoint(one))
                    {
                        actions.push(Action::ReportFault(Fault::DuplicateNodeId { id: leader }));
                    }
                    self.resign_from(epoch, now, actions);
                }

                Ok(())
            }
            Some(leader) if epoch == self.epoch() && known.is_some_and(|known| known != leader) => {
                Err(Fault::TwoLeaders {
                    epoch,
                    known: known.unwrap_or(NodeId::NONE),
                    claimed: leader,
                })
            }
            Some(leader) => {
                let is_new = epoch > self.epoch()
                    || known.is_none()
                    || endpoints.len() > self.role.leader_endpoints().len();
                if is_new && !endpoints.is_empty() {
                    self.become_follower(epoch, leader, endpoints, now, actions);
                } else if is_new && (epoch > self.epoch() || known.is_none()) {
                    self.become_unattached(epoch, Some(leader), now, actions);
                }
                Ok(())
            }
            None => {
                if epoch > self.epoch() {
                    self.become_unattached(epoch, None, now, actions);
                }
                Ok(())
            }
        }
    }

    fn has_endpoint(&self, place: &Endpoint) -> bool {
        self.endpoints
            .iter()
            .any(|own| (&own.host, own.port) == (&place.host, place.port))
    }

    /// Processes a request in which the sender claims to lead `epoch`. Returns the error to answer
    /// when the claim is rejected.
    pub(crate) fn learn_leader(
        &mut self,
        (epoch, leader): (LeaderEpoch, NodeId),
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

        match self.learn_epoch(epoch, Some(leader), endpoints, now, actions) {
            Ok(()) => ErrorCode::None,
            Err(fault) => {
                actions.push(Action::ReportFault(fault));
                ErrorCode::InvalidRequest
            }
        }
    }

    fn resign_from(&mut self, epoch: LeaderEpoch, now: Now, actions: &mut Vec<Action>) {
        let deadline = self.resigned_deadline(now.monotonic);
        let role = Resigned {
            epoch,
            deadline,
            unacknowledged: std::collections::BTreeSet::new(),
            preferred: Vec::new(),
        };
        self.become_role(Role::Resigned(role), actions);
    }
}
