//! A sick leader's part in a handover, which must cost no acknowledged record.
//!
//! 1. The controller asks for a partition. The leader serves on until the followers have the records
//!    that it has inherited, or acknowledged alone so far. A follower that gets no records
//!    leaves the ISR. If all are behind broken links, the leader stays.
//! 2. It *holds* the partition: a produce with `acks=1` waits for the followers too.
//! 3. Once the followers also have what it has acknowledged in between, it says that it is ready.
//!    From then on it may be replaced at any time, so only the controller can end the hold.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use milena_metadata::{Handover, LeaderClaim, Verdict};
use milena_probe::sometimes;
use milena_runtime::{Runtime, Shared};
use milena_types::{Instant, LeaderEpoch, Offset, TopicIdPartition};

use crate::partition::holds::Holds;
use crate::snapshot::Snapshot;

/// For how long producers with `acks=1` wait for a handover that does not get ready.
const HOLD_MAX: Duration = Duration::from_secs(2);
/// For how long a follower that gets no records may hold up a handover that the others are ready for.
const FOLLOWER_DELAY_MAX: Duration = Duration::from_secs(4);

/// The handovers that the controller has asked this broker for.
pub(super) struct Handovers {
    attempts: Shared<BTreeMap<TopicIdPartition, Attempt>>,
    holds: Arc<Holds>,
}

struct Attempt {
    handover: Handover,
    asked_at: Instant,
    held_since: Option<Instant>,
    /// The followers need the records below this offset.
    awaited: Offset,
    awaited_since: Instant,
}

impl Handovers {
    pub(super) fn new(runtime: &Runtime, holds: &Arc<Holds>) -> Handovers {
        Handovers {
            attempts: runtime.shared(BTreeMap::new()),
            holds: holds.clone(),
        }
    }

    /// Begins the handovers that `verdict` asks for, and ends those that it has withdrawn. One that
    /// has taken place stays held: this broker may still apply the metadata in which it leads.
    pub(super) fn follow(&self, verdict: &Verdict, snapshot: &Snapshot, now: Instant) {
        let asked = verdict.handovers.iter().map(|handover| handover.claim);
        let wanted: BTreeSet<LeaderClaim> = asked.chain(verdict.deposed.iter().copied()).collect();

        self.attempts.with_now(|attempts| {
            for &handover in &verdict.handovers {
                let id = handover.claim.id();
                let attempt = attempts.entry(id).or_insert_with(|| Attempt {
                    handover,
                    asked_at: now,
                    held_since: None,
                    awaited: lone_end(snapshot, id),
                    awaited_since: now,
                });
                attempt.handover.claim = handover.claim;
                attempt.handover.request = handover.request;
            }
            self.keep(attempts, snapshot, |claim| wanted.contains(&claim));
        });
    }

    /// Takes the next steps, and returns what the next heartbeat says about them.
    pub(super) fn advance(&self, snapshot: &Snapshot, now: Instant) -> BTreeSet<Handover> {
        self.attempts.with_now(|attempts| {
            let is_current = |claim: LeaderClaim| {
                known_epoch(snapshot, claim.id()) <= Some(LeaderEpoch(claim.epoch))
            };
            self.keep(attempts, snapshot, is_current);

            let mut handovers = BTreeSet::new();
            for (&id, attempt) in attempts {
                self.advance_one(id, attempt, snapshot, now);
                handovers.insert(attempt.handover);
            }
            handovers
        })
    }

    /// Whether this broker keeps a partition because its followers do not get its records.
    pub(super) fn is_any_stuck(&self, now: Instant) -> bool {
        let is_stuck = |attempt: &Attempt| {
            !attempt.handover.is_ready && now.since(attempt.asked_at) > 2 * HOLD_MAX
        };
        self.attempts
            .with_now(|attempts| attempts.values().any(is_stuck))
    }

    fn advance_one(
        &self,
        id: TopicIdPartition,
        attempt: &mut Attempt,
        snapshot: &Snapshot,
        now: Instant,
    ) {
        let is_passed_on = |end| {
            snapshot
                .open_partition(id)
                .is_none_or(|own| own.has_passed_on(end))
        };

        if attempt.held_since.is_none() && is_passed_on(attempt.awaited) {
            // The hold comes first, or a record could be acknowledged behind the end that is read.
            self.holds.set(id, true);
            attempt.held_since = Some(now);
            attempt.awaited = lone_end(snapshot, id);
            attempt.awaited_since = now;
        }

        let Some(held_since) = attempt.held_since else {
            sometimes!("a sick leader kept a partition with records that only it had");
            if now.since(attempt.awaited_since) > FOLLOWER_DELAY_MAX
                && let Some(partition) = snapshot.open_partition(id)
            {
                partition.give_up_on_followers(attempt.awaited, FOLLOWER_DELAY_MAX);
            }
            return;
        };

        attempt.handover.is_ready |= is_passed_on(attempt.awaited);
        if !attempt.handover.is_ready && now.since(held_since) > HOLD_MAX {
            attempt.held_since = None;
            self.release(snapshot, id);
        }
    }

    /// Ends the attempts whose claims are not wanted.
    fn keep(
        &self,
        attempts: &mut BTreeMap<TopicIdPartition, Attempt>,
        snapshot: &Snapshot,
        is_wanted: impl Fn(LeaderClaim) -> bool,
    ) {
        for (id, _) in attempts.extract_if(.., |_, attempt| !is_wanted(attempt.handover.claim)) {
            self.release(snapshot, id);
        }
    }

    fn release(&self, snapshot: &Snapshot, id: TopicIdPartition) {
        self.holds.set(id, false);
        if let Some(partition) = snapshot.open_partition(id) {
            partition.review_produces();
        }
    }
}

fn lone_end(snapshot: &Snapshot, id: TopicIdPartition) -> Offset {
    snapshot
        .open_partition(id)
        .map_or(Offset::ZERO, |partition| partition.lone_end())
}

/// The newest leader epoch of a partition that this broker has applied.
fn known_epoch(snapshot: &Snapshot, id: TopicIdPartition) -> Option<LeaderEpoch> {
    if let Some(partition) = snapshot.open_partition(id) {
        return Some(partition.standing().leader_epoch);
    }
    let registered = snapshot.image.partition(id.topic_id, id.partition)?;
    Some(registered.leader_epoch)
}
