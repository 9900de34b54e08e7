//! The leader's side of Fetch.

use milena_machine::Now;
use milena_probe::{always, reachable, sometimes};
use milena_types::{ErrorCode, HighWatermark, LeaderEpoch, Offset};

use crate::role::Role;
use crate::state::waiting::Parked;
use crate::{Action, Body, Fault, FetchOutcome, FetchRequest, LogEnd, Quorum};

impl Quorum {
    pub(crate) fn on_fetch(
        &mut self,
        token: u64,
        request: &FetchRequest,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        // The answer to a fetch in an earlier epoch brings its sender into this epoch, so another
        // node with this id is reported only once.
        let has_own_id = request.replica.id == self.local.id;
        let is_duplicate = has_own_id && request.replica.directory != self.local.directory;
        if is_duplicate && self.leadership().is_self && request.epoch < self.epoch() {
            actions.push(Action::ReportFault(Fault::DuplicateNodeId {
                id: self.local.id,
            }));
        }

        let log = request.log;
        let is_possible =
            log.end >= Offset::ZERO && log.epoch.get() >= 0 && log.epoch <= request.epoch;
        let error = if is_possible && !has_own_id {
            self.check_leads(request.epoch)
        } else {
            ErrorCode::InvalidRequest
        };
        if error.is_error() {
            let body = Body::Fetch {
                high_watermark: None,
                outcome: FetchOutcome::Nothing,
            };
            return self.answer(token, error, body, actions);
        }

        let outcome = self.fetch_outcome(log);
        let is_replica = request.replica.id.get() >= 0;
        if outcome.logs_agree() && is_replica {
            self.record_fetch(request, now, actions);
        }

        let committed = self.leader_watermark();
        let is_behind = is_watermark_newer(committed, request.high_watermark);
        if outcome == FetchOutcome::Nothing && request.may_wait && !is_behind {
            let parked = Parked {
                token,
                replica: request.replica,
                log,
                high_watermark: request.high_watermark,
                until: now.monotonic.after(self.timeouts.fetch_wait),
            };
            if self.park(parked).is_ok() {
                return;
            }
        }

        let body = Body::Fetch {
            high_watermark: committed,
            outcome,
        };
        self.answer(token, ErrorCode::None, body, actions);
    }

    /// Whether this replica leads `epoch`. Returns the error to answer if not.
    pub(crate) fn check_leads(&self, epoch: LeaderEpoch) -> ErrorCode {
        if epoch < self.epoch() {
            ErrorCode::FencedLeaderEpoch
        } else if epoch > self.epoch() {
            ErrorCode::UnknownLeaderEpoch
        } else if !self.leadership().is_self {
            // This is also the normal answer to an observer that looks for the leader.
            ErrorCode::NotLeaderOrFollower
        } else {
            ErrorCode::None
        }
    }

    /// The result of a fetch from a replica whose log ends at `log`.
    fn fetch_outcome(&self, log: LogEnd) -> FetchOutcome {
        if let Some((oldest, newest)) = self.snapshots {
            // For an empty replica a snapshot is faster than a long log.
            if log.end == Offset::ZERO {
                return FetchOutcome::Snapshot(newest);
            }

            // The replica needs records that were deleted here, or its log diverges among them.
            let diverges_at_start = log.end == self.log_start && log.epoch != oldest.epoch;
            let is_below_start =
                log.end < self.log_start || diverges_at_start || log.epoch < oldest.epoch;
            if is_below_start && self.log_start > Offset::ZERO {
                return FetchOutcome::Snapshot(newest);
            }
        }

        if log.end == Offset::ZERO {
            return self.records_from(Offset::ZERO);
        }

        let mut shared = self.epochs.end_of(log.epoch, self.log);
        if let Some((oldest, _)) = self.snapshots
            && shared.end == oldest.end
            && oldest.end == self.log_start
        {
            // Below the log start, the only known epoch is that of the snapshot.
            shared.epoch = shared.epoch.min(oldest.epoch);
        }

        if shared.epoch != log.epoch || shared.end < log.end {
            reachable!("quorum: a replica's log differs from the leader's");
            return FetchOutcome::Diverging(shared);
        }

        self.records_from(log.end)
    }

    fn records_from(&self, base: Offset) -> FetchOutcome {
        always!(base >= self.log_start && base <= self.log.end);
        if base < self.log.end {
            FetchOutcome::Records {
                base,
                end: self.log.end,
            }
        } else {
            FetchOutcome::Nothing
        }
    }

    /// Records that the sender has everything below the fetch offset durably, and is alive.
    fn record_fetch(&mut self, request: &FetchRequest, now: Now, actions: &mut Vec<Action>) {
        let until = now.monotonic.after(self.timeouts.check_quorum());
        let Role::Leader(leader) = &mut self.role else {
            return;
        };

        leader.record_progress(
            request.replica,
            &self.voters.set,
            request.log.end,
            self.log.end,
            now.monotonic,
        );
        leader.record_contact(request.replica, &self.voters.set, self.local, until);
        self.advance_as_leader(actions);
    }

    /// Raises the high watermark if possible. Other replicas get the value that the majority
    /// confirmed. On this node it is exposed only up to the durable end of the local log, so that a
    /// crash cannot take back what was exposed.
    pub(crate) fn advance_as_leader(&mut self, actions: &mut Vec<Action>) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        leader.advance(&self.voters.set, self.local);
        let committed = leader.high_watermark();
        self.expose(committed, actions);
    }

    /// Exposes the high watermark `to`, as far as the local log is durable.
    pub(crate) fn expose(&mut self, to: Option<HighWatermark>, actions: &mut Vec<Action>) {
        let Some(to) = to else { return };
        let exposed = HighWatermark(to.offset().min(self.durable_end));
        sometimes!("quorum: committed further than durable here", exposed < to);

        if self.high_watermark.is_none_or(|before| before < exposed) {
            self.high_watermark = Some(exposed);
            actions.push(Action::Commit(exposed));
        }

        always!(
            self.high_watermark
                .is_none_or(|hw| hw.offset() <= self.log.end)
        );
    }

    /// The high watermark that a majority confirmed to this leader. The local log may not be
    /// durable that far.
    fn leader_watermark(&self) -> Option<HighWatermark> {
        match &self.role {
            Role::Leader(leader) => leader.high_watermark(),
            _ => None,
        }
    }

    /// Answers the waiting fetches for which there is something new or whose wait is over.
    pub(crate) fn wake_parked(&mut self, now: Now, actions: &mut Vec<Action>) {
        let committed = self.leader_watermark();
        for parked in std::mem::take(&mut self.parked) {
            let outcome = self.fetch_outcome(parked.log);
            let is_behind = is_watermark_newer(committed, parked.high_watermark);
            if outcome == FetchOutcome::Nothing && !is_behind && now.monotonic < parked.until {
                self.parked.push(parked);
                continue;
            }

            let body = Body::Fetch {
                high_watermark: committed,
                outcome,
            };
            self.answer(parked.token, ErrorCode::None, body, actions);
        }
    }

    /// This replica no longer leads: the waiting replicas must look for the next leader.
    pub(crate) fn release_parked(&mut self, actions: &mut Vec<Action>) {
        for parked in std::mem::take(&mut self.parked) {
            let body = Body::Fetch {
                high_watermark: None,
                outcome: FetchOutcome::Nothing,
            };
            self.answer(parked.token, ErrorCode::NotLeaderOrFollower, body, actions);
        }
    }
}

/// Whether the leader's high watermark is above the one that a replica reported as `known`. Such a
/// fetch is answered at once (KIP-1166).
fn is_watermark_newer(committed: Option<HighWatermark>, known: Option<Offset>) -> bool {
    match (committed, known) {
        (Some(committed), Some(known)) => committed.offset() > known,
        _ => false,
    }
}
