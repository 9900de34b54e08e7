//! The role changes of a replica:
//!
//! ```text
//!                       fetch timeout               vote durable     leadership durable
//! follower ───────────────► prospective ─► candidate ───────► leader ───► first batch: leads
//!   ▲   ▲  ◄─ pre-vote lost ─┘   ▲  ▲ (pre-vote) │ epoch + 1     │
//!   │   │                        │  └── timeout ─┘               │ cut off from the majority,
//!   │   └── a leader is known ── unattached ◄── epoch + 1 ── resigned      or the node stops
//!   └────────── a leader is known, from every role but leader ───┘
//! ```
//!
//! From every role a replica becomes unattached when it learns of a higher epoch. Two steps raise
//! the epoch: a prospective replica becomes candidate, or a resigned leader learns of no successor
//! in time. Every change of the election state is persisted before the replica acts on it.

use milena_machine::Now;
use milena_probe::{always, reachable};
use milena_types::{ErrorCode, LeaderEpoch, NodeId};

use crate::role::tally::Tally;
use crate::role::{Candidate, Follower, Leader, Prospective, Resigned, Role, Unattached};
use crate::{Action, ElectionState, Endpoint, Quorum, ReplicaKey};

/// The highest epoch that a replica enters, so that a bad epoch from a peer cannot cause an
/// overflow.
pub const EPOCH_MAX: LeaderEpoch = LeaderEpoch(i32::MAX - 2);
/// Elections never raise the epoch this far in practice.
const MAX_EXPECTED_EPOCH: i32 = 1 << 30;
/// An epoch may exceed the limit above, or this replica's own epoch, by this much. A replica that
/// missed that many elections can still catch up.
const MAX_EPOCH_JUMP: i32 = 1 << 20;

/// Whether a replica in epoch `own` accepts an epoch reported by a peer. Otherwise a single message
/// could use up all epochs, and no leader could be elected again.
pub(crate) fn is_plausible(reported: LeaderEpoch, own: LeaderEpoch) -> bool {
    let highest = own
        .get()
        .max(MAX_EXPECTED_EPOCH)
        .saturating_add(MAX_EPOCH_JUMP)
        .min(EPOCH_MAX.get());
    reported.get() <= highest
}

/// The first epoch of a quorum that replaces one in epoch `old`; `None` if no epochs are left.
///
/// It is not plausible to the old voters. Otherwise they would adopt it when they return, elect one
/// of themselves in the next epoch, and depose the new leader.
pub fn recovered_epoch(old: LeaderEpoch) -> Option<LeaderEpoch> {
    let base = old.get().max(MAX_EXPECTED_EPOCH);
    let epoch = base.checked_add(4 * MAX_EPOCH_JUMP)?;
    (epoch < EPOCH_MAX.get() - MAX_EPOCH_JUMP).then_some(LeaderEpoch(epoch))
}

/// Whether a peer in epoch `reported` belongs to a quorum that has replaced the one in epoch `own`.
/// The old quorum may have held further elections since.
pub fn is_replaced(own: LeaderEpoch, reported: LeaderEpoch) -> bool {
    let base = own.get().max(MAX_EXPECTED_EPOCH);
    reported.get() > base.saturating_add(2 * MAX_EPOCH_JUMP)
}

impl Quorum {
    /// Enters `epoch` without a leader to follow; at most the leader's id is known. A running
    /// election timeout is kept, so that a series of new epochs does not postpone the election
    /// forever.
    pub(crate) fn become_unattached(
        &mut self,
        epoch: LeaderEpoch,
        leader: Option<NodeId>,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        always!(epoch > self.epoch() || self.role.leader_endpoints().is_empty());

        let keeps_deadline = match &self.role {
            Role::Prospective(role) => !role.tally.is_lost(&self.voters.set),
            Role::Unattached(_) | Role::Candidate(_) | Role::Resigned(_) => true,
            Role::Leader(_) | Role::Follower(_) => false,
        };
        let new_deadline = self.election_deadline(now.monotonic);
        let deadline = match self.role.election_deadline() {
            Some(deadline) if keeps_deadline && self.may_be_candidate() => Some(deadline),
            _ => new_deadline,
        };

        let election = ElectionState {
            epoch,
            leader,
            voted: self.vote_in(epoch),
        };
        self.become_role(Role::Unattached(Unattached { election, deadline }), actions);
    }

    /// This replica's vote in `epoch`. A vote does not carry over into a new epoch.
    fn vote_in(&self, epoch: LeaderEpoch) -> Option<ReplicaKey> {
        if epoch == self.epoch() {
            self.needed_state().voted
        } else {
            None
        }
    }

    /// Votes for `candidate` in the current epoch and restarts the election timeout, to give the
    /// candidate time to win.
    pub(crate) fn grant_vote(
        &mut self,
        candidate: ReplicaKey,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        always!(
            candidate.id != self.local.id,
            "a replica does not send its vote to itself"
        );

        let deadline = self.election_deadline(now.monotonic);
        let election = ElectionState {
            voted: Some(candidate),
            ..self.needed_state()
        };
        always!(
            election.leader.is_none(),
            "no vote is granted in an epoch that has a leader"
        );

        let next = match &self.role {
            Role::Unattached(_) => Role::Unattached(Unattached { election, deadline }),
            Role::Prospective(_) => Role::Prospective(Prospective::new(
                election,
                Vec::new(),
                self.local,
                &self.voters.set,
                deadline,
            )),
            other => unreachable!("invariant broken: a vote granted by {other:?}"),
        };
        self.become_role(next, actions);
    }

    /// Follows `leader`.
    pub(crate) fn become_follower(
        &mut self,
        epoch: LeaderEpoch,
        leader: NodeId,
        endpoints: Vec<Endpoint>,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        let election = ElectionState {
            epoch,
            leader: Some(leader),
            voted: self.vote_in(epoch),
        };
        let deadline = now.monotonic.after(self.timeouts.fetch);
        let follower = Follower::new(election, endpoints, Some(deadline));
        self.become_role(Role::Follower(follower), actions);
    }

    /// Starts a pre-vote.
    pub(crate) fn become_prospective(&mut self, now: Now, actions: &mut Vec<Action>) {
        let deadline = self.election_deadline(now.monotonic);
        // A sole voter drops an earlier leader's endpoints here. A replica that resigned has none.
        let endpoints = self.role.leader_endpoints().to_vec();
        let election = self.needed_state();
        let next = Prospective::new(election, endpoints, self.local, &self.voters.set, deadline);
        self.become_role(Role::Prospective(next), actions);
    }

    /// The pre-vote failed: follow the known leader again, or wait for one.
    pub(crate) fn end_pre_vote(&mut self, now: Now, actions: &mut Vec<Action>) {
        let Role::Prospective(role) = &mut self.role else {
            unreachable!("invariant broken: only a prospective replica gives up");
        };

        let election = role.election;
        let endpoints = std::mem::take(&mut role.endpoints);
        match election.leader {
            Some(leader) if !endpoints.is_empty() => {
                self.become_follower(election.epoch, leader, endpoints, now, actions);
            }
            leader => self.become_unattached(election.epoch, leader, now, actions),
        }
    }

    /// Becomes a candidate in the next epoch.
    pub(crate) fn become_candidate(&mut self, now: Now, actions: &mut Vec<Action>) {
        always!(
            matches!(self.role, Role::Prospective(_)),
            "KIP-996: only a pre-vote leads to a candidacy"
        );
        let epoch = self.epoch().next();
        always!(epoch <= EPOCH_MAX);

        let candidate = Candidate {
            epoch,
            tally: Tally::default(),
            deadline: self.election_deadline(now.monotonic),
        };
        self.become_role(Role::Candidate(candidate), actions);
    }

    /// Becomes the leader of the epoch whose election `tally` won.
    pub(crate) fn become_leader(&mut self, tally: &Tally, now: Now, actions: &mut Vec<Action>) {
        always!(
            tally.is_won(&self.voters.set),
            "a leader is elected by a majority"
        );

        always!(
            matches!(self.role, Role::Candidate(_)),
            "only a candidate becomes leader"
        );
        let granting = tally.granted().clone();
        let leader = Leader::new(
            self.epoch(),
            granting,
            self.durable_end,
            now.monotonic,
            &self.timeouts,
        );
        self.become_role(Role::Leader(leader), actions);
    }

    /// Resigns and lists its preferred successors.
    pub(crate) fn become_resigned(&mut self, now: Now, actions: &mut Vec<Action>) {
        reachable!("quorum: a leader resigned");

        let preferred = self.successors();
        let resigned = Resigned {
            epoch: self.epoch(),
            deadline: self.resigned_deadline(now.monotonic),
            unacknowledged: preferred.iter().map(|key| key.id).collect(),
            preferred,
        };
        self.become_role(Role::Resigned(resigned), actions);
    }

    /// Changes to the role `next` and persists the election state that it needs.
    pub(crate) fn become_role(&mut self, next: Role, actions: &mut Vec<Action>) {
        let before = self.needed_state();
        let after = next.election(self.local);
        always!(
            before.may_become(&after),
            "{before:?} cannot become {after:?}"
        );

        match &next {
            Role::Leader(leader) => {
                always!(
                    leader.epoch > self.initial_epoch,
                    "an earlier incarnation may have led {}",
                    leader.epoch
                );
                always!(
                    self.durable.voted == Some(self.local),
                    "the leader's own vote is not durable"
                );
            }
            Role::Candidate(_) => {
                always!(after.epoch > before.epoch, "a candidate raises the epoch")
            }
            _ => {}
        }

        let was_leader = matches!(&self.role, Role::Leader(_));

        // When only the vote changed, requests in flight are still valid.
        let is_same_role = std::mem::discriminant(&self.role) == std::mem::discriminant(&next);
        if !is_same_role || after.epoch != before.epoch {
            self.connections.reset_all();
        }

        self.leader_high_watermark = None;
        self.role = next;
        if after != before {
            actions.push(Action::Persist(after));
        }

        if was_leader {
            self.release_parked(actions);
            self.end_change(ErrorCode::NotLeaderOrFollower, actions);
            self.end_removal(actions);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_single_message_cannot_use_up_the_epochs() {
        let own = LeaderEpoch(7);
        assert!(!is_plausible(EPOCH_MAX, own) && !is_plausible(LeaderEpoch(i32::MAX), own));
        let reported = (0..31)
            .map(|bit| LeaderEpoch(1 << bit))
            .filter(|reported| is_plausible(*reported, own))
            .max();
        let reported = reported.expect("some epochs are accepted");
        assert!(
            EPOCH_MAX.get() - reported.get() > 1 << 29,
            "{reported:?} leaves too few elections"
        );

        // a replica that missed that many elections can still catch up
        assert!(is_plausible(LeaderEpoch(reported.get() + 100_000), own));
        assert!(is_plausible(EPOCH_MAX, LeaderEpoch(EPOCH_MAX.get() - 1)));
    }

    #[test]
    fn no_replaced_quorum_follows_a_recovered_one() {
        let mut old = LeaderEpoch(7);
        let mut recoveries = 0;
        while let Some(new) = recovered_epoch(old) {
            let later = LeaderEpoch(old.get() + 1_000_000);
            assert!(!is_plausible(new, later) && is_replaced(later, new));
            assert!(!is_replaced(old, later) && !is_replaced(new, later));
            old = new;
            recoveries += 1;
        }
        assert_eq!(recoveries, 255);
    }
}
