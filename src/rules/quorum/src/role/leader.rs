//! The leader of an epoch appends records and decides what is committed. It does not report itself
//! as leader before the first batch of its epoch, a control batch, is appended.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_probe::{always, reachable};
use milena_types::{HighWatermark, Instant, LeaderEpoch, NodeId, Offset};

use super::watermark;
use crate::timeouts::OBSERVER_SESSION;
use crate::{ElectionState, ReplicaKey, Timeouts, Voter, VoterSet};

/// How many replicas besides the voters are tracked. Fetches of further replicas are answered but
/// not tracked.
const REPLICAS_MAX: usize = 1000;

/// The leader of an epoch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Leader {
    /// Its epoch.
    pub(crate) epoch: LeaderEpoch,
    /// The offset of the first record of the epoch; `None` until it is appended.
    pub(crate) epoch_start: Option<Offset>,
    /// The voters that elected it.
    pub(crate) granting: BTreeSet<NodeId>,
    /// Whether the shell was asked to append the first batch.
    pub(crate) first_batch_requested: bool,
    /// The end of this replica's durable log.
    own_end: Offset,
    /// The progress of each other replica in this epoch. A new leader starts without a high
    /// watermark and computes it from these, so that it never reports a lower one than its
    /// predecessor did (KIP-595).
    progress: BTreeMap<ReplicaKey, Progress>,
    /// The high watermark exposed in this epoch.
    exposed: Option<HighWatermark>,
    /// The information that voters report about themselves while no record holds it
    /// (`kraft.version` 0).
    pub(crate) reported_voters: BTreeMap<NodeId, Voter>,
    /// The voters that have fetched since the last time a majority had.
    fetched: BTreeSet<NodeId>,
    /// When the leader counts as disconnected from the majority.
    pub(crate) check_deadline: Instant,
    /// When to send the next BeginQuorumEpoch requests.
    pub(crate) begin_deadline: Instant,
    /// The pause after that. It starts short, because a leader that was replaced should learn of
    /// the new one soon.
    pub(crate) begin_pause: Duration,
}

/// The progress of a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Progress {
    /// The end of its durable log.
    pub(crate) end: Offset,
    /// When it last fetched.
    pub(crate) fetched_at: Instant,
    /// The leader's log end offset at that time.
    leader_end: Offset,
    /// When it last had the leader's whole log. If it now has everything that the leader had at its
    /// previous fetch, this is the time of that fetch.
    pub(crate) caught_up_at: Option<Instant>,
}

/// A replica that has not fetched for this long no longer counts as caught up.
const CAUGHT_UP: Duration = Duration::from_secs(3600);

impl Leader {
    /// Starts leading `epoch`. `granting` are the voters that elected it, `own_end` is the end of
    /// its durable log.
    pub(crate) fn new(
        epoch: LeaderEpoch,
        granting: BTreeSet<NodeId>,
        own_end: Offset,
        now: Instant,
        timeouts: &Timeouts,
    ) -> Leader {
        always!(!granting.is_empty(), "a leader is elected");

        // A pause of zero would never grow.
        let begin_pause = timeouts
            .retry_backoff
            .min(timeouts.begin_quorum_epoch())
            .max(Duration::from_millis(1));

        Leader {
            epoch,
            epoch_start: None,
            granting,
            first_batch_requested: false,
            own_end,
            progress: BTreeMap::new(),
            exposed: None,
            reported_voters: BTreeMap::new(),
            fetched: BTreeSet::new(),
            check_deadline: now.after(timeouts.check_quorum()),
            begin_deadline: now,
            begin_pause,
        }
    }

    /// The first batch of the epoch was appended at `base`.
    pub(crate) fn begin(&mut self, base: Offset) {
        always!(
            self.first_batch_requested,
            "the first batch of an epoch is a control batch"
        );
        always!(self.epoch_start.is_none(), "an epoch begins once");
        self.epoch_start = Some(base);
    }

    /// The local log is durable up to `end`.
    pub(crate) fn own_log_synced(&mut self, end: Offset) {
        always!(
            self.own_end <= end,
            "the leader lost durable records: {} to {end}",
            self.own_end
        );
        self.own_end = end;
    }

    /// `replica` fetched from `end`, so it has everything below durably. The leader's log ends at
    /// `leader_end`. A voter is always tracked, however many other replicas fetch, because commits
    /// depend on it.
    pub(crate) fn record_progress(
        &mut self,
        replica: ReplicaKey,
        voters: &VoterSet,
        end: Offset,
        leader_end: Offset,
        now: Instant,
    ) {
        let before = self.progress.get(&replica).copied();
        if before.is_some_and(|before| before.end > end) {
            reachable!("quorum: a replica fetched from a lower offset than before");
        }

        if voters.contains(replica) {
            // When the voter set has no directory ids, keep one entry per node.
            let is_other_disk =
                |key: &ReplicaKey| key.id == replica.id && *key != replica && voters.contains(*key);
            self.progress.retain(|key, _| !is_other_disk(key));
        } else if before.is_none() && self.progress.len() >= REPLICAS_MAX {
            self.progress
                .retain(|_, progress| now.since(progress.fetched_at) < OBSERVER_SESSION);
            if self.progress.len() >= REPLICAS_MAX {
                return;
            }
        }

        let caught_up_at = match before {
            _ if end >= leader_end => Some(now),
            Some(before) if end >= before.leader_end => {
                before.caught_up_at.max(Some(before.fetched_at))
            }
            Some(before) => before.caught_up_at,
            None => None,
        };

        let progress = Progress {
            end,
            fetched_at: now,
            leader_end,
            caught_up_at,
        };
        self.progress.insert(replica, progress);
    }

    /// Whether `replica` still fetches and has had the leader's whole log at some time.
    pub(crate) fn is_caught_up(&self, replica: ReplicaKey, now: Instant) -> bool {
        let progress = self.progress.get(&replica);
        progress.is_some_and(|progress| {
            progress.caught_up_at.is_some() && now.since(progress.fetched_at) < CAUGHT_UP
        })
    }

    /// `replica` fetched records or a snapshot. Once a majority has done so, the check-quorum
    /// deadline moves to `until` (KAFKA-15489).
    pub(crate) fn record_contact(
        &mut self,
        replica: ReplicaKey,
        voters: &VoterSet,
        own: ReplicaKey,
        until: Instant,
    ) {
        always!(replica.id != own.id, "a leader does not fetch from itself");
        if !voters.contains(replica) {
            return;
        }

        self.fetched.insert(replica.id);
        let own_count = usize::from(voters.contains(own));
        if self.fetched.len() + own_count >= voters.majority() {
            self.fetched.clear();
            self.check_deadline = until;
        }
    }

    /// The progress of `voter`. If the voter set has no directory ids, any directory id matches.
    pub(crate) fn progress_of(&self, voters: &VoterSet, voter: NodeId) -> Option<Progress> {
        self.progress
            .iter()
            .filter(|(key, _)| key.id == voter && voters.contains(**key))
            .map(|(_, progress)| *progress)
            .max_by_key(|progress| progress.fetched_at)
    }

    /// All replicas that fetched in this epoch.
    pub(crate) fn replicas(&self) -> impl Iterator<Item = (&ReplicaKey, &Progress)> {
        self.progress.iter()
    }

    /// Recomputes the high watermark and returns it if it rose.
    pub(crate) fn advance(&mut self, voters: &VoterSet, own: ReplicaKey) -> Option<HighWatermark> {
        let start = self.epoch_start?;

        let mut ends = BTreeMap::new();
        if voters.contains(own) {
            ends.insert(own.id, self.own_end);
        }
        for voter in voters.except(own.id) {
            if let Some(progress) = self.progress_of(voters, voter.key.id) {
                ends.insert(voter.key.id, progress.end);
            }
        }

        let majority = watermark::majority_end(voters, &ends);
        let exposed = watermark::exposed(majority, start, self.exposed);
        let rose = exposed > self.exposed;
        self.exposed = exposed;
        always!(
            exposed.is_none_or(|hw| hw.offset() > start),
            "exposed {exposed:?} in an epoch from {start}"
        );
        if rose { exposed } else { None }
    }

    /// The high watermark exposed in this epoch.
    pub(crate) fn high_watermark(&self) -> Option<HighWatermark> {
        self.exposed
    }

    pub(crate) fn election(&self, local: ReplicaKey) -> ElectionState {
        ElectionState {
            epoch: self.epoch,
            leader: Some(local.id),
            voted: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use milena_types::Uuid;

    use super::*;
    use crate::voters::tests::voter;

    #[test]
    fn voters_are_tracked_however_many_observers_fetch() {
        let voters = VoterSet::new((1..=3).map(voter).collect()).unwrap();
        let key = |id: i32| voter(id).key;

        let now = Instant::default();
        let timeouts = Timeouts::default();
        let mut leader = Leader::new(
            LeaderEpoch(4),
            BTreeSet::from([NodeId(1)]),
            Offset(10),
            now,
            &timeouts,
        );
        leader.first_batch_requested = true;
        leader.begin(Offset(10));
        leader.own_log_synced(Offset(20));

        for number in 0..2 * REPLICAS_MAX as u64 {
            let observer = ReplicaKey {
                id: NodeId(9),
                directory: Uuid::from_entropy(number, 1),
            };
            leader.record_progress(observer, &voters, Offset(0), Offset(20), now);
        }

        assert_eq!(leader.replicas().count(), REPLICAS_MAX);
        assert_eq!(leader.advance(&voters, key(1)), None);
        leader.record_progress(key(2), &voters, Offset(15), Offset(20), now);
        assert_eq!(
            leader.advance(&voters, key(1)),
            Some(HighWatermark(Offset(15)))
        );
    }
}
