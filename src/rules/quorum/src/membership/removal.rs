//! Removing a voter waits until a majority of the remaining voters has fetched after the request. A
//! voter that died a moment ago still looks alive, and a voter set without a live majority cannot
//! commit anything, not even the change that would repair it. Fetches from before the request never
//! count.

use milena_machine::Now;
use milena_probe::reachable;
use milena_types::{ErrorCode, Instant};

use crate::message::ChangeVotersRequest;
use crate::role::Role;
use crate::state::waiting::Removal;
use crate::{Action, Body, Quorum, Voter, VoterSet};

impl Quorum {
    /// Makes `request` wait. Only one removal may wait at a time.
    pub(crate) fn wait_to_remove(
        &mut self,
        token: u64,
        request: &ChangeVotersRequest,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        if self.removal.is_some() {
            return self.answer(
                token,
                ErrorCode::RequestTimedOut,
                Body::ChangeVoters,
                actions,
            );
        }

        self.removal = Some(Removal {
            token,
            request: request.clone(),
            since: now.monotonic,
            until: now.monotonic.after(self.timeouts.request),
        });
    }

    /// Starts the waiting removal once enough remaining voters are alive, or rejects it.
    pub(crate) fn check_removal(&mut self, now: Now, actions: &mut Vec<Action>) {
        let Some(removal) = self.removal.take() else {
            return;
        };

        let token = removal.token;
        let remaining = match self.check_change(&removal.request, now) {
            Ok(remaining) => remaining,
            Err(error) => return self.answer(token, error, Body::ChangeVoters, actions),
        };

        if self.is_majority_alive(&remaining, removal.since) {
            self.begin_change(token, &removal.request, remaining, now, actions);
        } else if now.monotonic < removal.until {
            self.removal = Some(removal);
        } else {
            reachable!("quorum: a removal was rejected because too few other voters are alive");
            self.answer(
                token,
                ErrorCode::RequestTimedOut,
                Body::ChangeVoters,
                actions,
            );
        }
    }

    /// This replica no longer leads: the request must go to the new leader.
    pub(crate) fn end_removal(&mut self, actions: &mut Vec<Action>) {
        if let Some(removal) = self.removal.take() {
            self.answer(
                removal.token,
                ErrorCode::NotLeaderOrFollower,
                Body::ChangeVoters,
                actions,
            );
        }
    }

    /// Whether a majority of `voters` has fetched since `since`. Kafka does not check this.
    fn is_majority_alive(&self, voters: &VoterSet, since: Instant) -> bool {
        let Role::Leader(leader) = &self.role else {
            return false;
        };

        let is_alive = |voter: &&Voter| {
            let progress = leader.progress_of(&self.voters.set, voter.key.id);
            voter.key.id == self.local.id
                || progress.is_some_and(|progress| progress.fetched_at > since)
        };
        voters.iter().filter(is_alive).count() >= voters.majority()
    }
}
