//! Changes to the voter set (KIP-853). Only one voter changes at a time, and only after the
//! previous change is committed, so that every majority of the old set shares a voter with every
//! majority of the new one. A voter set is in force while its record is in the log, committed or
//! not.

use milena_machine::Now;
use milena_probe::{always, reachable};
use milena_types::{ErrorCode, LeaderEpoch, Offset};

use crate::message::{Change, ChangeVotersRequest};
use crate::role::{Leader, Role};
use crate::state::Pending;
use crate::state::waiting::VoterChange;
use crate::{
    Action, Body, ControlRecord, Quorum, ReplicaKey, Voter, VoterSet, Voters, VotersOrigin,
};

impl Quorum {
    pub(crate) fn on_change_voters(
        &mut self,
        token: u64,
        request: &ChangeVotersRequest,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        if let Change::Update(voter) = &request.change
            && self.voters.kraft_version < 1
        {
            let error = self.store_voter_info(voter, request.epoch);
            return self.answer(token, error, Body::ChangeVoters, actions);
        }

        let next = match self.check_change(request, now) {
            Ok(next) => next,
            Err(error) => return self.answer(token, error, Body::ChangeVoters, actions),
        };

        match &request.change {
            Change::Remove(_) => {
                self.wait_to_remove(token, request, now, actions);
                // With a single remaining voter, the removal can start now.
                self.check_removal(now, actions);
            }
            Change::Add(_) | Change::Update(_) => {
                self.begin_change(token, request, next, now, actions)
            }
        }
    }

    /// Appends the record that puts `next` in force.
    pub(crate) fn begin_change(
        &mut self,
        token: u64,
        request: &ChangeVotersRequest,
        next: VoterSet,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        let difference = self.voters.set.difference(&next);
        always!(
            difference <= 1,
            "voters change one at a time (KIP-853): {} to {next}",
            self.voters.set
        );
        always!(
            self.pending.is_none(),
            "the shell already has a pending log operation"
        );
        reachable!("quorum: the voter set changes");

        // A leader has joined, and must stay out if this change removes it.
        self.auto_join = false;

        let record = ControlRecord::Voters(next.to_wire());
        let next = Voters {
            set: next,
            kraft_version: self.voters.kraft_version,
            origin: VotersOrigin::Log(self.log.end),
        };
        let until = now.monotonic.after(self.timeouts.request);
        let answers_at_once =
            !request.ack_when_committed || matches!(request.change, Change::Update(_));
        self.voter_change = Some(VoterChange::new(token, next, until, answers_at_once));
        self.restart_check_quorum(now);

        self.pending = Some(Pending::Control);
        actions.push(Action::AppendControl {
            epoch: self.epoch(),
            records: vec![record],
        });
    }

    /// A sole voter receives no fetches, so its check-quorum deadline is stale when a second voter
    /// is added.
    fn restart_check_quorum(&mut self, now: Now) {
        let is_sole = self.is_sole_voter();
        let until = now.monotonic.after(self.timeouts.check_quorum());
        if let Role::Leader(leader) = &mut self.role
            && is_sole
        {
            leader.check_deadline = until;
        }
    }

    /// Whether `key` could be added as a voter now, as far as this replica can tell without
    /// contacting it. Changes nothing.
    pub fn may_add(&self, key: ReplicaKey, now: Now) -> Result<(), ErrorCode> {
        self.may_change(None)?;
        self.check_can_join(key, now)
    }

    /// Whether the voter set may be changed now.
    pub(crate) fn may_change(&self, epoch: Option<LeaderEpoch>) -> Result<(), ErrorCode> {
        self.may_write_voters(epoch)?;
        if self.voters.kraft_version < 1 {
            return Err(ErrorCode::UnsupportedVersion);
        }

        Ok(())
    }

    /// Whether a voters record may be appended now: this replica leads, and all earlier voters
    /// records are committed.
    pub(crate) fn may_write_voters(&self, epoch: Option<LeaderEpoch>) -> Result<(), ErrorCode> {
        let error = self.check_leads(epoch.unwrap_or(self.epoch()));
        if error.is_error() {
            return Err(error);
        }
        let Role::Leader(leader) = &self.role else {
            return Err(ErrorCode::NotLeaderOrFollower);
        };

        if leader.high_watermark().is_none() {
            // The log may hold a previous leader's uncommitted change. Only a committed record of
            // this epoch settles it.
            return Err(ErrorCode::RequestTimedOut);
        }
        if self.voter_change.is_some() || !self.is_voter_set_committed() {
            return Err(ErrorCode::RequestTimedOut);
        }

        Ok(())
    }

    /// Whether this leader knows that the voter set in force is committed.
    pub(crate) fn is_voter_set_committed(&self) -> bool {
        let Role::Leader(leader) = &self.role else {
            return false;
        };

        match self.voters.origin {
            // A configured voter set needs no record. Voters from a checkpoint are first copied
            // into the log.
            VotersOrigin::Bootstrap => self.voters.kraft_version < 1,
            VotersOrigin::Log(_) => self.voters.is_committed(leader.high_watermark()),
        }
    }

    /// Checks that the requested change may start now, and returns the voter set after it.
    pub(crate) fn check_change(
        &self,
        request: &ChangeVotersRequest,
        now: Now,
    ) -> Result<VoterSet, ErrorCode> {
        self.may_change(request.epoch)?;

        let set = &self.voters.set;
        match &request.change {
            Change::Add(voter) => {
                if set.get(voter.key.id).is_some() {
                    return Err(ErrorCode::DuplicateVoter);
                }
                self.check_voter(voter)?;
                self.check_can_join(voter.key, now)?;
                Ok(set.with(voter.clone()))
            }
            Change::Remove(key) => {
                let is_member = set.get(key.id).is_some_and(|voter| voter.key == *key);
                if !is_member {
                    return Err(ErrorCode::VoterNotFound);
                }
                set.without(key.id).ok_or(ErrorCode::VoterNotFound)
            }
            Change::Update(voter) => {
                self.check_voter(voter)?;
                if self.has_new_loopback_address(voter) {
                    return Err(ErrorCode::InvalidRequest);
                }

                match set.get(voter.key.id) {
                    Some(member) if member.key.is_same(voter.key) => Ok(set.with(voter.clone())),
                    _ => Err(ErrorCode::VoterNotFound),
                }
            }
        }
    }

    /// Checks that no voter has the node id of `key`, and that its log is nearly up to date.
    fn check_can_join(&self, key: ReplicaKey, now: Now) -> Result<(), ErrorCode> {
        if self.voters.set.get(key.id).is_some() {
            return Err(ErrorCode::DuplicateVoter);
        }
        let Role::Leader(leader) = &self.role else {
            return Err(ErrorCode::NotLeaderOrFollower);
        };

        // A voter that lags would hold back the high watermark.
        if !leader.is_caught_up(key, now.monotonic) {
            return Err(ErrorCode::RequestTimedOut);
        }

        Ok(())
    }

    /// Checks that `voter` is well-formed and supports the `kraft.version` in force.
    pub(crate) fn check_voter(&self, voter: &Voter) -> Result<(), ErrorCode> {
        let (min, max) = voter.kraft_versions;
        let supports_version = (min..=max).contains(&self.voters.kraft_version);
        let is_valid = voter.key.id.get() >= 0 && !voter.endpoints.is_empty();
        if supports_version && is_valid {
            Ok(())
        } else {
            Err(ErrorCode::InvalidRequest)
        }
    }

    /// The records of a change were appended from `base` to `end`: the new set is in force.
    pub(crate) fn change_appended(&mut self, base: Offset, end: Offset, actions: &mut Vec<Action>) {
        let Some(voter_change) = &mut self.voter_change else {
            return;
        };
        if voter_change.at.is_some() {
            return;
        }

        // The voters record is the last of its batch.
        let at = match voter_change.next.origin {
            VotersOrigin::Log(at) if base <= at && at.next() == end => at,
            other => {
                unreachable!(
                    "invariant broken: voters for {other:?} were appended from {base} to {end}"
                )
            }
        };
        voter_change.at = Some(at);

        let next = voter_change.next.clone();
        let token_to_answer = if voter_change.answers_at_once {
            voter_change.token.take()
        } else {
            None
        };
        self.set_voters(next);
        if let Some(token) = token_to_answer {
            self.answer(token, ErrorCode::None, Body::ChangeVoters, actions);
        }
    }

    /// Puts `next` in force. The previous set is kept, because the record of `next` may be
    /// truncated.
    pub(crate) fn set_voters(&mut self, next: Voters) {
        if let (VotersOrigin::Log(before), VotersOrigin::Log(after)) =
            (self.voters.origin, next.origin)
        {
            always!(
                before < after,
                "voters at {after} come after those at {before}"
            );
        }

        let before = std::mem::replace(&mut self.voters, next);
        self.earlier.push(before);

        // A committed set is never truncated, so the sets before it are not needed.
        let is_committed = |voters: &Voters| voters.is_committed(self.high_watermark);
        if let Some(last) = self.earlier.iter().rposition(is_committed) {
            self.earlier.drain(..last);
        }
    }

    /// The log was truncated to `end`: voter sets whose records were dropped are no longer in
    /// force.
    pub(crate) fn drop_voters_from(&mut self, end: Offset) {
        while let VotersOrigin::Log(at) = self.voters.origin
            && at >= end
        {
            reachable!("quorum: an uncommitted voter set was dropped");
            let Some(before) = self.earlier.pop() else {
                always!(false, "the first voter set was dropped");
                return;
            };
            self.voters = before;
        }
    }

    /// Answers the request for a change that is committed or has timed out.
    pub(crate) fn finish_change(&mut self, now: Now, actions: &mut Vec<Action>) {
        let Role::Leader(leader) = &self.role else {
            return;
        };
        let Some(voter_change) = &self.voter_change else {
            return;
        };

        let is_done = voter_change.at.is_some_and(|at| {
            let is_committed = leader.high_watermark().is_some_and(|hw| hw.offset() > at);
            is_committed && (!voter_change.needs_all_voters || self.is_on_all_voters(leader, at))
        });

        if is_done {
            self.end_change(ErrorCode::None, actions);
        } else if voter_change.until <= now.monotonic {
            self.end_change(ErrorCode::RequestTimedOut, actions);
        }
    }

    /// Whether every voter holds the record at `at` durably.
    fn is_on_all_voters(&self, leader: &Leader, at: Offset) -> bool {
        self.voters.set.except(self.local.id).all(|voter| {
            let progress = leader.progress_of(&self.voters.set, voter.key.id);
            progress.is_some_and(|progress| progress.end > at)
        })
    }

    /// Stops tracking the current change and answers its request with `error`.
    pub(crate) fn end_change(&mut self, error: ErrorCode, actions: &mut Vec<Action>) {
        if let Some(voter_change) = self.voter_change.take()
            && let Some(token) = voter_change.token
        {
            self.answer(token, error, Body::ChangeVoters, actions);
        }
    }

    /// Whether this replica leads although a committed change removed it from the voter set.
    pub(crate) fn was_removed(&self) -> bool {
        let Role::Leader(leader) = &self.role else {
            return false;
        };
        let VotersOrigin::Log(at) = self.voters.origin else {
            return false;
        };
        !self.is_voter() && leader.high_watermark().is_some_and(|hw| hw.offset() > at)
    }
}
