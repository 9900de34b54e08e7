//! Does what is due after each event: role changes because of time or answers, and the requests
//! that a role sends. It runs after every event, so nothing is missed when a timer and a message
//! coincide.

use milena_machine::Now;
use milena_probe::{always, reachable};
use milena_types::Instant;

use crate::elect::transition::EPOCH_MAX;
use crate::role::Role;
use crate::state::Pending;
use crate::{Action, Quorum, control};

/// The maximum number of role changes after one event. The longest sequence is resigned,
/// unattached, prospective, candidate, leader.
const STEPS_MAX: usize = 16;

impl Quorum {
    /// Does what is due.
    pub(crate) fn poll(&mut self, now: Now, actions: &mut Vec<Action>) {
        if !self.started {
            return;
        }

        self.watch_disk(now.monotonic);

        // While the shell has a log operation pending, the role must not change.
        let mut steps = 0;
        while !self.stopping && self.pending.is_none() && self.step(now, actions) {
            self.watch_disk(now.monotonic);
            steps += 1;
            always!(
                steps < STEPS_MAX,
                "the role changes endlessly: {:?}",
                self.role
            );
        }

        if self.is_state_durable() {
            self.release_held(actions);
            self.send_end_quorum_epochs(now, actions);

            if !self.stopping {
                self.send_votes(now, actions);
                self.send_begin_quorum_epochs(now, actions);
                self.send_fetches(now, actions);
            }
        }

        self.finish_change(now, actions);
        self.check_removal(now, actions);
        self.connections.expire(now.monotonic);
        self.wake_parked(now, actions);
    }

    fn watch_disk(&mut self, now: Instant) {
        let is_durable = self.is_state_durable();
        let committed = match &self.role {
            Role::Leader(leader) => leader.high_watermark().map(|mark| mark.offset()),
            _ => None,
        };

        let disk = &mut self.slow_disk;
        disk.note_state(is_durable, &self.timeouts, now);
        disk.note_log(self.durable_end, committed, &self.timeouts, now);
    }

    /// Changes the role if that is due and the state that it needs is durable. Returns whether it
    /// did.
    fn step(&mut self, now: Now, actions: &mut Vec<Action>) -> bool {
        let disk = self.slow_disk;
        let is_due = |at: Instant| at <= now.monotonic;
        let has_passed = |deadline: Instant| disk.with_patience(deadline).is_some_and(is_due);
        let is_late = self.role.election_deadline().is_some_and(has_passed);

        match &self.role {
            Role::Unattached(_) | Role::Resigned(_) if self.is_sole_voter() => {
                // No other replica can lead, so there is no reason to wait.
                self.become_prospective(now, actions);
            }
            Role::Unattached(_) if is_late && self.may_be_candidate() => {
                self.become_prospective(now, actions)
            }
            Role::Resigned(resigned) if is_late && resigned.epoch < EPOCH_MAX => {
                // No other voter was elected, but the epoch that this replica led must still end.
                let epoch = resigned.epoch.next();
                self.become_unattached(epoch, None, now, actions);
            }
            Role::Prospective(role)
                if role.tally.is_won(&self.voters.set) && self.epoch() < EPOCH_MAX =>
            {
                self.become_candidate(now, actions);
            }
            Role::Prospective(role) if is_late || role.tally.is_lost(&self.voters.set) => {
                self.end_pre_vote(now, actions)
            }
            Role::Candidate(_) => return self.step_candidate(is_late, now, actions),
            Role::Leader(leader) if has_passed(leader.check_deadline) && !self.is_sole_voter() => {
                reachable!("quorum: a leader cut off from the majority resigned");
                self.become_resigned(now, actions);
            }
            Role::Leader(_) if disk.overtaken_deadline().is_some_and(is_due) => {
                reachable!("quorum: a leader whose disk fell behind resigned");
                self.become_resigned(now, actions);
            }
            Role::Leader(_) if self.was_removed() => {
                reachable!("quorum: a leader that is no longer a voter resigned");
                self.finish_change(now, actions);
                self.become_resigned(now, actions);
            }
            Role::Leader(leader) if !leader.first_batch_requested && self.is_state_durable() => {
                self.ask_for_first_batch(actions)
            }
            Role::Follower(follower)
                if self.may_be_candidate() && follower.fetch_deadline.is_some_and(has_passed) =>
            {
                self.become_prospective(now, actions);
            }
            _ => return false,
        }

        true
    }

    fn step_candidate(&mut self, is_late: bool, now: Now, actions: &mut Vec<Action>) -> bool {
        let is_state_durable = self.is_state_durable();
        let local = self.local;
        let Role::Candidate(role) = &mut self.role else {
            return false;
        };

        // A candidate's own vote counts only once it is durable.
        if is_state_durable && self.voters.set.contains(local) {
            role.tally.grant(local.id, &self.voters.set);
        }

        if is_state_durable && role.tally.is_won(&self.voters.set) {
            let tally = role.tally.clone();
            self.become_leader(&tally, now, actions);
            return true;
        }

        if is_late {
            // The election is lost or timed out: start again with a pre-vote (KIP-996).
            self.become_prospective(now, actions);
        }

        is_late
    }

    fn ask_for_first_batch(&mut self, actions: &mut Vec<Action>) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };

        always!(
            leader.epoch > self.log.epoch,
            "the log already has a batch of this epoch"
        );
        always!(
            self.pending.is_none(),
            "the shell already has a pending log operation"
        );

        leader.first_batch_requested = true;
        let granting = leader.granting.iter().copied();
        let records = control::epoch_start(self.local.id, granting, &self.voters);
        self.pending = Some(Pending::Control);
        actions.push(Action::AppendControl {
            epoch: leader.epoch,
            records,
        });
    }

    /// When time alone makes the next step due.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        let step = match &self.role {
            _ if self.stopping => None,
            Role::Follower(follower) if self.may_be_candidate() => follower.fetch_deadline,
            _ if self.is_sole_voter() => None,
            Role::Leader(leader) => Some(leader.check_deadline),
            Role::Resigned(resigned) if resigned.epoch >= EPOCH_MAX => None,
            role => role.election_deadline(),
        };
        let step = step.and_then(|deadline| self.slow_disk.with_patience(deadline));
        let overtaken = self.slow_disk.overtaken_deadline();

        let begin = match &self.role {
            _ if self.stopping || self.is_sole_voter() => None,
            Role::Leader(leader) if leader.epoch_start.is_some() => Some(leader.begin_deadline),
            _ => None,
        };
        let request = self.connections.next_deadline();
        let parked = self.parked.iter().map(|parked| parked.until).min();
        let change = self.voter_change.as_ref().map(|change| change.until);
        let removal = self.removal.as_ref().map(|removal| removal.until);

        let deadlines = [step, overtaken, begin, request, parked, change, removal];
        deadlines.into_iter().flatten().min()
    }
}
