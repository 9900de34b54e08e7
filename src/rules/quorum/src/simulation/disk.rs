//! The disk of a node, and what survives a crash.

use std::collections::VecDeque;

use milena_types::{LeaderEpoch, Offset};

use crate::jitter::Jitter;
use crate::{ElectionState, EpochStarts, LogEnd, SnapshotId, VoterSet, Voters, VotersOrigin};

/// A record. Its tag is unique among all records that leaders appended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Entry {
    pub(super) epoch: LeaderEpoch,
    pub(super) tag: u64,
    /// The new voter set, one bit per node; 0 for other records.
    pub(super) voters: u8,
}

#[derive(Clone, Default, Debug)]
pub(super) struct Disk {
    pub(super) saved: Option<ElectionState>,
    /// Election states that are being written.
    pub(super) persists: VecDeque<ElectionState>,
    /// All records from offset 0 on. Those below `start` exist only as part of a snapshot.
    pub(super) log: Vec<Entry>,
    /// The log start offset.
    pub(super) start: usize,
    /// The oldest and the newest snapshot.
    pub(super) snapshots: Option<(SnapshotId, SnapshotId)>,
    /// How many records of the log are durable.
    pub(super) synced: usize,
    /// How many records the sync in progress covers.
    pub(super) covered: usize,
    /// How much longer than usual each write takes.
    pub(super) delay: std::time::Duration,
}

/// Converts the bits of `mask` to a voter set.
pub(super) fn set_of(mask: u8) -> VoterSet {
    let members = (0..8)
        .filter(|index| mask & (1 << index) != 0)
        .map(super::Simulation::member);
    VoterSet::new(members.collect()).unwrap_or_else(|_| VoterSet::unknown())
}

/// Converts a voter set to one bit per node.
pub(super) fn mask_of(set: &VoterSet) -> u8 {
    set.iter()
        .map(|voter| 1u8 << super::Simulation::index_of(voter.key.id))
        .sum()
}

impl Disk {
    pub(super) fn end(&self) -> LogEnd {
        let epoch = self.log.last().map_or(LeaderEpoch(0), |entry| entry.epoch);
        LogEnd {
            end: Offset(self.log.len() as i64),
            epoch,
        }
    }

    pub(super) fn epochs(&self) -> EpochStarts {
        let mut starts = Vec::new();
        for (offset, entry) in self.log.iter().enumerate() {
            if offset == 0 || self.log[offset - 1].epoch != entry.epoch {
                starts.push((entry.epoch, Offset(offset as i64)));
            }
        }

        EpochStarts::new(starts)
    }

    /// The oldest of the election states being written is durable now.
    pub(super) fn persisted(&mut self) -> Option<ElectionState> {
        let state = self.persists.pop_front()?;
        self.save(state);
        Some(state)
    }

    fn save(&mut self, state: ElectionState) {
        let before = self.saved.unwrap_or(ElectionState::FIRST);
        assert!(
            before.may_become(&state),
            "C2: {before:?} was overwritten with {state:?}"
        );
        self.saved = Some(state);
    }

    /// All voter sets in `log`, the oldest first.
    pub(super) fn voters(log: &[Entry]) -> Vec<Voters> {
        let mut sets = Vec::new();
        for (offset, entry) in log.iter().enumerate() {
            if entry.voters != 0 {
                sets.push(Voters {
                    set: set_of(entry.voters),
                    kraft_version: 1,
                    origin: VotersOrigin::Log(Offset(offset as i64)),
                });
            }
        }

        sets
    }

    /// Takes a snapshot of everything below `end`, and deletes the log below `start`.
    pub(super) fn snapshot(&mut self, end: usize, start: usize) -> (SnapshotId, SnapshotId) {
        assert!(start <= end && end <= self.synced && start >= self.start);
        let id = SnapshotId {
            end: Offset(end as i64),
            epoch: self.log[end - 1].epoch,
        };
        let oldest = match self.snapshots {
            // A log that starts above 0 starts where a snapshot ends.
            Some((oldest, _)) if start == self.start => oldest,
            _ => id,
        };
        self.start = start;
        *self.snapshots.insert((oldest, id))
    }

    /// Replaces the log with a snapshot.
    pub(super) fn install(&mut self, id: SnapshotId, state: &[Entry]) {
        self.log = state.to_vec();
        self.start = state.len();
        self.synced = state.len();
        self.covered = state.len();
        self.snapshots = Some((id, id));
    }

    pub(super) fn truncate(&mut self, to: usize) {
        self.log.truncate(to);
        self.synced = self.synced.min(to);
        // Records appended after the truncation are not part of the sync in progress.
        self.covered = self.covered.min(to);
    }

    /// A power failure. Some of the election states being written get through, in order, and some
    /// of the unsynced records. Returns the number of lost records.
    pub(super) fn crash(&mut self, rng: &mut Jitter) -> u64 {
        let got_through = rng.below(self.persists.len() as u64 + 1) as usize;
        let persists = std::mem::take(&mut self.persists);
        for state in persists.into_iter().take(got_through) {
            self.save(state);
        }

        let unsynced = self.log.len() - self.synced;
        let kept = match rng.below(3) {
            0 => 0,
            1 => unsynced,
            _ => rng.below(unsynced as u64 + 1) as usize,
        };
        self.log.truncate(self.synced + kept);
        self.synced = self.log.len();
        (unsynced - kept) as u64
    }
}
