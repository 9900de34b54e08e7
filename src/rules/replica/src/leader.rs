//! The state of a leader: its registration, the proposed ISR, and the progress of its followers.
//! `watermark.rs` decides what is committed.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_probe::{always, expensive, sometimes, verify};
use milena_types::{
    BrokerEpoch, Instant, LeaderEpoch, LogEndOffset, LogStartOffset, NodeId, Offset, PartitionEpoch,
};

use crate::eligible::UNKNOWN;
use crate::{FollowerFetch, Leadership, ReplicaConfig};

/// The state of a leader.
#[derive(Clone, Debug)]
pub(crate) struct Leader {
    leadership: Leadership,
    /// The log end offset when the epoch began.
    epoch_start: LogEndOffset,
    /// The first epoch of this node's uninterrupted leadership. Its log was not truncated since.
    leading_since: LeaderEpoch,
    /// All replicas except this node.
    followers: BTreeMap<NodeId, Follower>,
    /// The proposed ISR, based on the current registration.
    proposed: Option<Proposal>,
}

/// An ISR change that the controller has not settled yet.
#[derive(Clone, Debug)]
struct Proposal {
    isr: Vec<(NodeId, BrokerEpoch)>,
    /// When the last request for it failed with an unknown outcome.
    unknown_since: Option<Instant>,
}

/// The progress of a follower in this epoch.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Follower {
    /// Its log end offset; `None` before its first fetch in this epoch.
    pub log_end: Option<LogEndOffset>,
    /// The highest log start offset that it reported; -1 if it reported none.
    pub log_start: LogStartOffset,
    /// The broker epoch of its last fetch; -1 when unknown.
    pub broker_epoch: BrokerEpoch,
    /// The leader's log end offset at a recent fetch, and the time of that fetch.
    catch_up_target: Option<(LogEndOffset, Instant)>,
    /// When it last had the whole log of the leader; `None` if not in this epoch.
    caught_up_at: Option<Instant>,
    /// When a fetch last showed that its log had grown.
    advanced_at: Option<Instant>,
}

impl Follower {
    fn new(caught_up_at: Option<Instant>) -> Follower {
        Follower {
            log_end: None,
            log_start: LogStartOffset(Offset(-1)),
            broker_epoch: UNKNOWN,
            catch_up_target: None,
            caught_up_at,
            advanced_at: None,
        }
    }

    /// Records a fetch at `now`, when the leader's log ended at `leader_end`. If the follower now
    /// has everything that existed at its previous fetch, it was caught up at that time.
    fn fetched(&mut self, fetch: &FollowerFetch, leader_end: LogEndOffset, now: Instant) {
        let caught_up = match self.catch_up_target {
            _ if fetch.log_end >= leader_end => Some(now),
            Some((previous_end, fetched_at)) if fetch.log_end >= previous_end => Some(fetched_at),
            _ => None,
        };

        // A follower that fetches while it syncs reaches that end only some fetches later. If each
        // of them set a new aim, it would never count as caught up under load.
        let is_syncing_up_to = |end| fetch.log_end < end && end <= fetch.received_end;
        if !self
            .catch_up_target
            .is_some_and(|(end, _)| is_syncing_up_to(end))
        {
            self.catch_up_target = Some((leader_end, now));
        }

        if self.log_end < Some(fetch.log_end) {
            self.advanced_at = Some(now);
        }

        self.caught_up_at = self.caught_up_at.max(caught_up);
        self.log_end = Some(fetch.log_end);
        self.log_start = self.log_start.max(fetch.log_start);
        self.broker_epoch = fetch.broker_epoch;
    }

    /// Whether it was caught up at some time within `lag_max` before `now`.
    pub(crate) fn is_caught_up(
        &self,
        leader_end: LogEndOffset,
        now: Instant,
        lag_max: Duration,
    ) -> bool {
        self.log_end == Some(leader_end)
            || self.caught_up_at.is_some_and(|at| now <= at.after(lag_max))
    }

    /// When it was last caught up; `None` if it is now, or never was in this epoch.
    pub(crate) fn behind_since(&self, leader_end: LogEndOffset) -> Option<Instant> {
        self.caught_up_at
            .filter(|_| self.log_end != Some(leader_end))
    }
}

/// Checks what the controller guarantees for every registration. Returns whether `node` can lead.
pub(crate) fn check_registration(leadership: &Leadership, node: NodeId) -> bool {
    // A leader does no harm with such an ISR: it removes the stranger, which never fetches.
    expensive!(
        leadership
            .isr
            .iter()
            .all(|replica| leadership.replicas.contains(replica)),
        "L12: the ISR is a subset of the replicas: {leadership:?}"
    );

    let has_epoch = verify!(leadership.leader_epoch.get() >= 0, "a leader has an epoch");
    let is_replica = verify!(
        leadership.replicas.contains(&node),
        "{node:?} leads but is not a replica: {leadership:?}"
    );
    let is_in_sync = verify!(
        leadership.isr.contains(&node),
        "{node:?} leads but is not in the ISR: {leadership:?}"
    );

    has_epoch && is_replica && is_in_sync
}

impl Leader {
    /// Starts an epoch. `before` is the leadership that directly precedes this one on the same
    /// node, if any. Members of the ISR get the full lag time for their first fetch.
    pub(crate) fn start(
        leadership: Leadership,
        before: Option<Leader>,
        node: NodeId,
        log_end: LogEndOffset,
        now: Instant,
    ) -> Leader {
        let leading_since = before.map_or(leadership.leader_epoch, |before| before.leading_since);
        always!(leading_since <= leadership.leader_epoch);

        let mut leader = Leader {
            leadership,
            epoch_start: log_end,
            leading_since,
            followers: BTreeMap::new(),
            proposed: None,
        };
        leader.update_followers(node, now);
        leader
    }

    /// Tracks exactly the other replicas of the registration.
    fn update_followers(&mut self, node: NodeId, now: Instant) {
        let Leadership { replicas, isr, .. } = &self.leadership;
        self.followers
            .retain(|replica, _| replicas.contains(replica));

        for replica in replicas.iter().filter(|replica| **replica != node) {
            let caught_up_at = isr.contains(replica).then_some(now);
            self.followers
                .entry(*replica)
                .or_insert(Follower::new(caught_up_at));
        }
    }

    /// Applies a newer registration of the same leader epoch, and returns whether it is newer. It
    /// settles the proposed ISR, whatever the outcome was.
    pub(crate) fn update(&mut self, leadership: Leadership, node: NodeId, now: Instant) -> bool {
        always!(leadership.leader_epoch == self.leadership.leader_epoch);
        if leadership.partition_epoch <= self.leadership.partition_epoch {
            sometimes!("a leader was told twice of one registration");
            return false;
        }

        let before = std::mem::replace(&mut self.leadership, leadership);
        self.proposed = None;

        // A replica that the controller removed may have lost its log. Its earlier progress must
        // not bring it back into the ISR.
        for replica in &before.isr {
            if !self.leadership.isr.contains(replica) {
                self.followers.remove(replica);
            }
        }

        self.update_followers(node, now);
        true
    }

    /// The controller accepted the proposed ISR. The partition epoch may be unchanged
    /// (KAFKA-12751).
    pub(crate) fn accepted(&mut self, partition_epoch: PartitionEpoch, isr: Vec<NodeId>) {
        always!(
            partition_epoch >= self.leadership.partition_epoch,
            "C10: the partition epoch fell"
        );
        expensive!(
            isr.iter()
                .all(|replica| self.leadership.replicas.contains(replica)),
            "L12: the controller accepted {isr:?} for {:?}",
            self.leadership
        );
        expensive!(
            isr.iter().all(|replica| self.may_be_in_sync(*replica)),
            "L5: the high watermark has waited for every member of {isr:?}"
        );

        self.leadership.partition_epoch = partition_epoch;
        self.leadership.isr = isr;
        self.proposed = None;
    }

    /// Proposes a new ISR.
    pub(crate) fn propose(&mut self, isr: Vec<(NodeId, BrokerEpoch)>) {
        always!(self.proposed.is_none(), "one ISR change at a time");
        always!(
            isr.len() != self.leadership.isr.len(),
            "a proposal adds or removes replicas"
        );

        self.proposed = Some(Proposal {
            isr,
            unknown_since: None,
        });
    }

    /// The request failed with an unknown outcome: it may still reach the controller.
    pub(crate) fn mark_unknown(&mut self, now: Instant) {
        if let Some(proposal) = &mut self.proposed {
            proposal.unknown_since = Some(now);
        }
    }

    /// The requests with an unknown outcome cannot be accepted any more.
    pub(crate) fn forget_lost_requests(&mut self) {
        if let Some(proposal) = &mut self.proposed {
            proposal.unknown_since = None;
        }
    }

    /// When the last request failed with an unknown outcome.
    pub(crate) fn unknown_since(&self) -> Option<Instant> {
        self.proposed.as_ref()?.unknown_since
    }

    /// The proposal was rejected and cannot be accepted any more. The progress of a follower that
    /// may not join is forgotten: if its log directory has failed, it fetches no more, and would
    /// hold back the high watermark.
    pub(crate) fn withdraw(&mut self) {
        let Some(proposal) = self.proposed.take() else {
            return;
        };

        for (replica, _) in proposal.isr {
            if let Some(follower) = self.followers.get_mut(&replica)
                && !self.leadership.isr.contains(&replica)
            {
                *follower = Follower::new(None);
            }
        }
    }

    /// The proposed ISR, with the broker epoch in which each member was seen to be caught up.
    pub(crate) fn proposed(&self) -> Option<&[(NodeId, BrokerEpoch)]> {
        self.proposed
            .as_ref()
            .map(|proposal| proposal.isr.as_slice())
    }

    /// Whether `replica` is in the current or the proposed ISR (KIP-497).
    pub(crate) fn may_be_in_sync(&self, replica: NodeId) -> bool {
        let proposed = self.proposed().unwrap_or_default();
        self.leadership.isr.contains(&replica)
            || proposed.iter().any(|(member, _)| *member == replica)
    }

    /// Records a fetch. Returns false if the sender is not a replica.
    pub(crate) fn fetched(
        &mut self,
        fetch: &FollowerFetch,
        leader_end: LogEndOffset,
        now: Instant,
    ) -> bool {
        always!(
            fetch.log_end <= leader_end,
            "a follower's log end is above the leader's: {fetch:?}"
        );

        let Some(follower) = self.followers.get_mut(&fetch.replica) else {
            return false;
        };
        follower.fetched(fetch, leader_end, now);
        true
    }

    /// Forgets the progress of the sender of `fetch`, except for its log start, which DeleteRecords
    /// waits for. Returns whether that rose.
    pub(crate) fn keep_only_log_start(&mut self, fetch: &FollowerFetch) -> bool {
        let Some(follower) = self.followers.get_mut(&fetch.replica) else {
            return false;
        };

        let before = follower.log_start;
        *follower = Follower {
            log_start: before.max(fetch.log_start),
            ..Follower::new(None)
        };
        before < fetch.log_start
    }

    /// Forgets the progress of the members of the ISR whose logs end below `end`, and have not grown
    /// within `patience`. From then on they count as lagging.
    pub(crate) fn forget_members_stuck_below(
        &mut self,
        end: Offset,
        patience: Duration,
        now: Instant,
    ) {
        for (replica, follower) in &mut self.followers {
            let has_records = follower.log_end.is_some_and(|own| own.offset() >= end);
            let is_busy = follower
                .advanced_at
                .is_some_and(|at| now <= at.after(patience));
            if !has_records && !is_busy && self.leadership.isr.contains(replica) {
                sometimes!("a sick leader gave up on a follower that held up its handover");
                *follower = Follower {
                    log_start: follower.log_start,
                    ..Follower::new(None)
                };
            }
        }
    }

    /// All replicas except this node.
    pub(crate) fn followers(&self) -> impl Iterator<Item = (NodeId, &Follower)> {
        self.followers
            .iter()
            .map(|(replica, follower)| (*replica, follower))
    }

    pub(crate) fn follower(&self, replica: NodeId) -> Option<&Follower> {
        self.followers.get(&replica)
    }

    /// The registration.
    pub(crate) fn leadership(&self) -> &Leadership {
        &self.leadership
    }

    /// The log end offset when the epoch began.
    pub(crate) fn epoch_start(&self) -> LogEndOffset {
        self.epoch_start
    }

    /// The first epoch of this node's uninterrupted leadership.
    pub(crate) fn leading_since(&self) -> LeaderEpoch {
        self.leading_since
    }

    /// Checks this state against the log of `node`, which ends at `log_end`.
    pub(crate) fn check_invariants(&self, node: NodeId, log_end: LogEndOffset) {
        verify!(
            self.epoch_start <= log_end,
            "L10: the log of a leader ends below the start of its epoch, {:?}",
            self.epoch_start
        );
        expensive!(
            self.followers
                .values()
                .all(|follower| follower.log_end <= Some(log_end)),
            "no follower counts with records that the leader lacks"
        );
        expensive!(
            self.leadership
                .replicas
                .iter()
                .all(|replica| (*replica == node) != self.followers.contains_key(replica)),
            "the high watermark can wait for every other replica"
        );
        expensive!(
            self.followers
                .keys()
                .all(|follower| self.leadership.replicas.contains(follower)),
            "a replica that was removed holds nothing back"
        );
    }

    /// Whether the ISR is smaller than `min.insync.replicas`, capped at the number of replicas. A
    /// proposed ISR does not count.
    pub(crate) fn is_under_min_isr(&self, config: ReplicaConfig) -> bool {
        let effective = usize::try_from(config.min_insync_replicas)
            .unwrap_or(usize::MAX)
            .min(self.leadership.replicas.len());
        always!(effective >= 1);
        self.leadership.isr.len() < effective
    }
}
