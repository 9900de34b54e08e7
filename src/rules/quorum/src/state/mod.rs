//! The state of a replica, and the invariants that hold between events. `elect/transition.rs`
//! defines how roles change, `react/poll.rs` when.

mod connections;
pub(crate) mod waiting;

use std::time::Duration;

use milena_machine::Now;
use milena_probe::{always, reachable};
use milena_types::{HighWatermark, Instant, LeaderEpoch, LogEndOffset, Offset};

use crate::jitter::Jitter;
use crate::role::{Follower, Resigned, Role, Unattached};
use crate::slow_disk::SlowDisk;
use crate::state::connections::Connections;
use crate::state::waiting::{Held, Parked, Removal, VoterChange};
use crate::{
    Action, ElectionState, Endpoint, EpochStarts, Leadership, LogEnd, NotLeader, ReplicaKey, Setup,
    SnapshotId, Timeouts, Voters,
};

/// One replica of the metadata log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Quorum {
    pub(crate) local: ReplicaKey,
    pub(crate) endpoints: Vec<Endpoint>,
    pub(crate) voters: Voters,
    /// The previous voter sets, the oldest first. They come back into force when voters records are
    /// truncated.
    pub(crate) earlier: Vec<Voters>,
    /// The voter change in progress.
    pub(crate) voter_change: Option<VoterChange>,
    /// A removal that waits until enough remaining voters have fetched.
    pub(crate) removal: Option<Removal>,
    pub(crate) bootstrap: Vec<Endpoint>,
    pub(crate) kraft_versions: (i16, i16),
    pub(crate) auto_join: bool,
    pub(crate) timeouts: Timeouts,
    pub(crate) jitter: Jitter,
    /// The epoch at the start. An earlier incarnation may have led it, or any epoch before it.
    pub(crate) initial_epoch: LeaderEpoch,
    pub(crate) role: Role,
    /// The election state on disk.
    pub(crate) durable: ElectionState,
    pub(crate) log: LogEnd,
    pub(crate) log_start: Offset,
    pub(crate) epochs: EpochStarts,
    /// The oldest and the newest snapshot on disk.
    pub(crate) snapshots: Option<(SnapshotId, SnapshotId)>,
    pub(crate) durable_end: Offset,
    pub(crate) high_watermark: Option<HighWatermark>,
    /// The high watermark that the current leader reported last.
    pub(crate) leader_high_watermark: Option<HighWatermark>,
    /// The log operation that the shell has not completed yet.
    pub(crate) pending: Option<Pending>,
    pub(crate) connections: Connections,
    /// Answers that wait until an election state is durable.
    pub(crate) held: Vec<Held>,
    /// Fetches that wait for something new.
    pub(crate) parked: Vec<Parked>,
    pub(crate) slow_disk: SlowDisk,
    pub(crate) started: bool,
    pub(crate) stopping: bool,
    /// The leadership that was last reported to the shell.
    announced: Option<Leadership>,
}

/// A log operation that the shell completes before it reports any other event.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Pending {
    /// Append the first batch of this leader's epoch, or a voter change.
    Control,
    /// Append fetched batches up to this offset.
    Fetched(Offset),
    /// Truncate the log to this offset.
    Truncate(Offset),
    /// Replace the log with a snapshot.
    Install(SnapshotId),
}

impl Quorum {
    /// Creates a replica from the state on its disk. It does nothing before
    /// [`crate::Event::Started`].
    pub fn new(setup: Setup) -> Quorum {
        let Setup {
            local,
            endpoints,
            voters,
            bootstrap,
            saved,
            log,
            ..
        } = setup;

        let saved = saved.unwrap_or(ElectionState::FIRST);
        let role = first_role(local, saved, log.epoch, &voters);
        let quorum = Quorum {
            local,
            endpoints,
            voters,
            earlier: setup.earlier_voters,
            voter_change: None,
            removal: None,
            bootstrap,
            kraft_versions: setup.kraft_versions,
            auto_join: setup.auto_join,
            timeouts: setup.timeouts,
            jitter: Jitter::new(setup.seed),
            initial_epoch: role.epoch(),
            role,
            durable: saved,
            log,
            log_start: setup.log_start,
            epochs: setup.epochs,
            snapshots: setup.snapshots,
            durable_end: log.end,
            high_watermark: None,
            leader_high_watermark: None,
            pending: None,
            connections: Connections::new(setup.timeouts),
            held: Vec::new(),
            parked: Vec::new(),
            slow_disk: SlowDisk::default(),
            started: false,
            stopping: false,
            announced: None,
        };

        always!(quorum.initial_epoch >= log.epoch && quorum.initial_epoch >= saved.epoch);
        always!(
            quorum.log_start == Offset::ZERO || quorum.snapshots.is_some(),
            "the log starts above 0 but there is no snapshot"
        );
        quorum
    }

    /// The current epoch. Never falls.
    pub fn epoch(&self) -> LeaderEpoch {
        self.role.epoch()
    }

    /// The high watermark: everything below is committed. `None` until this incarnation knows it.
    /// Never falls.
    pub fn high_watermark(&self) -> Option<HighWatermark> {
        self.high_watermark
    }

    /// The highest known high watermark. The local log may end before it.
    pub fn known_high_watermark(&self) -> Option<HighWatermark> {
        let as_leader = match &self.role {
            Role::Leader(leader) => leader.high_watermark(),
            _ => None,
        };
        self.high_watermark
            .max(self.leader_high_watermark)
            .max(as_leader)
    }

    /// The leader's endpoints, if known.
    pub fn leader_endpoints(&self) -> &[Endpoint] {
        self.leadership()
            .leader
            .map_or(&[], |leader| self.endpoints_of(leader))
    }

    /// The end of the local log.
    pub fn log_end(&self) -> LogEnd {
        self.log
    }

    /// The end of the durable part of the local log.
    pub fn durable_end(&self) -> LogEndOffset {
        LogEndOffset(self.durable_end)
    }

    /// The current leadership.
    pub fn leadership(&self) -> Leadership {
        let leader = self.role.leader(self.local.id);
        Leadership {
            epoch: self.epoch(),
            leader,
            is_self: matches!(self.role, Role::Leader(_)) && leader.is_some(),
        }
    }

    /// Whether records may be appended in `epoch` now.
    pub fn may_append(&self, epoch: LeaderEpoch) -> Result<(), NotLeader> {
        let leadership = self.leadership();
        if leadership.is_self && leadership.epoch == epoch {
            Ok(())
        } else {
            Err(NotLeader {
                asked: epoch,
                leadership,
            })
        }
    }

    /// The voter set in force.
    pub fn voters(&self) -> &Voters {
        &self.voters
    }

    /// Whether this replica is a voter. Otherwise it is an observer.
    pub fn is_voter(&self) -> bool {
        self.voters.set.contains(self.local)
    }

    /// Whether this replica may become a candidate. Voters may. A replica that an uncommitted voter
    /// set removed may too: it can be the only one that has the record of that set, and then only
    /// it can get the record committed (Ongaro, §4.2.2). It needs a majority of the new set and
    /// does not count itself. Kafka allows voters only. With two voters, the remaining one then can
    /// never be elected if the removed leader is lost before the record is committed.
    pub(crate) fn may_be_candidate(&self) -> bool {
        let is_committed = self.voters.is_committed(self.high_watermark);
        let was_voter = self
            .earlier
            .last()
            .is_some_and(|before| before.set.contains(self.local));
        self.is_voter() || (!is_committed && was_voter)
    }

    /// Whether all voters know that this replica no longer leads, or it never led. An orderly
    /// shutdown waits for this, up to a limit.
    pub fn has_handed_over(&self) -> bool {
        match &self.role {
            Role::Leader(_) => false,
            Role::Resigned(resigned) => resigned.unacknowledged.is_empty(),
            _ => true,
        }
    }

    /// The election state that the current role needs on disk.
    pub(crate) fn needed_state(&self) -> ElectionState {
        self.role.election(self.local)
    }

    /// Whether that state is durable.
    pub(crate) fn is_state_durable(&self) -> bool {
        self.durable == self.needed_state()
    }

    pub(crate) fn is_sole_voter(&self) -> bool {
        self.voters.set.is_only(self.local)
    }

    /// The extra delay before this voter starts an election. All voters notice the end of their
    /// leader at the same moment, because the leader answers all waiting fetches together.
    /// Candidates that start together split the votes.
    pub(crate) fn election_delay(&self) -> Duration {
        let leader = self.needed_state().leader;
        let ids = self.voters.set.iter().map(|voter| voter.key.id);
        let followers = ids.filter(|id| Some(*id) != leader);
        let position = followers.take_while(|id| *id != self.local.id).count();
        self.timeouts.election_delay() * u32::try_from(position).unwrap_or(u32::MAX)
    }

    /// The end of an election, or of the wait for one, that starts at `now`. `None` for observers,
    /// which take no part, and for a sole voter, which does not wait.
    pub(crate) fn election_deadline(&mut self, now: Instant) -> Option<Instant> {
        if !self.may_be_candidate() || self.is_sole_voter() {
            return None;
        }
        Some(now.after(self.jitter.election(self.timeouts.election)))
    }

    /// When a resigned leader moves to the next epoch, even if it is no longer a voter.
    pub(crate) fn resigned_deadline(&mut self, now: Instant) -> Option<Instant> {
        if self.is_sole_voter() {
            return None;
        }
        Some(now.after(self.jitter.election(self.timeouts.election)))
    }

    /// Starts the timers of the initial role.
    pub(crate) fn start_timers(&mut self, now: Now) {
        let deadline = self.election_deadline(now.monotonic);
        let resigned = self.resigned_deadline(now.monotonic);

        match &mut self.role {
            Role::Unattached(role) => role.deadline = deadline,
            Role::Resigned(role) => role.deadline = resigned,
            Role::Follower(role) => {
                role.fetch_deadline = Some(now.monotonic.after(self.timeouts.fetch));
                role.update_deadline = role.fetch_deadline;
            }
            Role::Prospective(_) | Role::Candidate(_) | Role::Leader(_) => {
                always!(false, "a replica never starts as candidate or leader");
            }
        }
    }

    /// Reports the leadership if it changed.
    pub(crate) fn announce(&mut self, actions: &mut Vec<Action>) {
        let leadership = self.leadership();
        if self.announced == Some(leadership) {
            return;
        }

        self.announced = Some(leadership);
        let epoch_start = match &self.role {
            Role::Leader(leader) => leader.epoch_start,
            _ => None,
        };
        always!(
            leadership.is_self == epoch_start.is_some(),
            "a leader knows the start offset of its epoch"
        );
        actions.push(Action::LeadershipChanged {
            leadership,
            epoch_start,
        });
    }

    /// Checks the invariants that hold between events.
    pub(crate) fn check(&self) {
        always!(self.durable_end <= self.log.end);
        always!(self.log_start <= self.log.end);
        always!(
            self.log.epoch <= self.epoch(),
            "the log is ahead of the epoch"
        );
        always!(
            self.durable.epoch <= self.epoch(),
            "the disk is ahead of the epoch"
        );
        always!(
            self.high_watermark
                .is_none_or(|hw| hw.offset() <= self.durable_end)
        );
        always!(self.is_state_durable() || self.durable.may_become(&self.needed_state()));

        match &self.role {
            Role::Leader(leader) => {
                always!(leader.epoch > self.initial_epoch);
                if leader.epoch_start.is_some() {
                    always!(
                        self.is_state_durable(),
                        "the replica leads before its election state is durable"
                    );
                    always!(self.log.epoch == leader.epoch);
                }
            }
            Role::Follower(follower) => {
                always!(
                    follower.leader() != self.local.id,
                    "a replica cannot follow itself"
                );
            }
            Role::Prospective(_) | Role::Candidate(_) => {
                always!(self.may_be_candidate(), "only voters become candidates");
            }
            Role::Unattached(_) | Role::Resigned(_) => {}
        }

        let leads = matches!(self.role, Role::Leader(_));
        always!(
            (self.voter_change.is_none() && self.removal.is_none()) || leads,
            "only a leader changes voters"
        );
        always!(
            self.parked.is_empty() || leads,
            "only a leader parks fetches"
        );
        always!(
            self.held.is_empty() || !self.is_state_durable(),
            "answers wait although the state is durable"
        );
    }
}

/// The initial role, derived from the saved election state and the last epoch of the log.
fn first_role(
    local: ReplicaKey,
    saved: ElectionState,
    log_epoch: LeaderEpoch,
    voters: &Voters,
) -> Role {
    let unattached = |election| {
        Role::Unattached(Unattached {
            election,
            deadline: None,
        })
    };

    if saved.epoch < log_epoch {
        // The log survived but the newer election state did not. This replica has not voted in a
        // later epoch.
        reachable!("quorum: the log was ahead of the quorum state");
        return unattached(ElectionState {
            epoch: log_epoch,
            leader: None,
            voted: None,
        });
    }

    match saved.leader {
        Some(leader) if leader == local.id => {
            let others = voters.set.except(local.id).map(|voter| voter.key.id);
            Role::Resigned(Resigned {
                epoch: saved.epoch,
                deadline: None,
                unacknowledged: others.collect(),
                preferred: Vec::new(),
            })
        }
        Some(leader) => match voters.set.endpoints(leader) {
            // The bootstrap servers will tell where the leader is.
            [] => unattached(saved),
            known => Role::Follower(Follower::new(saved, known.to_vec(), None)),
        },
        // A saved vote for itself is not continued: the replica becomes a candidate in a higher
        // epoch.
        None => unattached(saved),
    }
}
