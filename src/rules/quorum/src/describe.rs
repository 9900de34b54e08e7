//! What a leader knows about every replica, for DescribeQuorum (KIP-595, KIP-836), and what a
//! replica says about itself in metrics. Read-only.

use milena_types::{HighWatermark, Instant, LeaderEpoch, NodeId, Offset};

use crate::role::Role;
use crate::timeouts::OBSERVER_SESSION;
use crate::{Quorum, ReplicaKey};

/// The quorum as its leader sees it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Description {
    /// The leader's epoch.
    pub epoch: LeaderEpoch,
    /// The high watermark that a majority confirmed; `None` until a record of this epoch is
    /// committed.
    pub high_watermark: Option<HighWatermark>,
    /// The `kraft.version` in force.
    pub kraft_version: i16,
    /// Voters that block a higher `kraft.version`: the leader does not know their directory ids, or
    /// they do not support it.
    pub unready: Vec<NodeId>,
    /// All voters, including this replica.
    pub voters: Vec<ReplicaProgress>,
    /// The replicas that are not voters and fetched within the last five minutes.
    pub observers: Vec<ReplicaProgress>,
}

/// The progress of a replica according to its last fetch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReplicaProgress {
    /// Which replica.
    pub key: ReplicaKey,
    /// The end of its durable log; `None` when it has not fetched in this epoch.
    pub end: Option<Offset>,
    /// When it last fetched.
    pub fetched_at: Option<Instant>,
    /// When it last had the whole log of the leader.
    pub caught_up_at: Option<Instant>,
}

impl Quorum {
    /// The name of this replica's role in Kafka's metric `current-state`.
    pub fn role_name(&self) -> &'static str {
        match &self.role {
            Role::Unattached(_) => "unattached",
            Role::Prospective(_) => "prospective",
            Role::Candidate(_) => "candidate",
            Role::Leader(_) => "leader",
            Role::Follower(_) if self.is_voter() => "follower",
            Role::Follower(_) => "observer",
            Role::Resigned(_) => "resigned",
        }
    }

    /// The node that this replica has voted for in its epoch, while it remembers that.
    pub fn voted_for(&self) -> Option<NodeId> {
        let voted = self.role.election(self.local).voted;
        voted.map(|candidate| candidate.id)
    }

    /// The progress of all replicas; `None` when this replica does not lead.
    pub fn describe(&self, now: Instant) -> Option<Description> {
        let Role::Leader(leader) = &self.role else {
            return None;
        };

        let mut voters = Vec::new();
        for voter in self.voters.set.iter() {
            let key = voter.key;
            if key.id == self.local.id {
                voters.push(ReplicaProgress {
                    key,
                    end: Some(self.durable_end),
                    fetched_at: Some(now),
                    caught_up_at: Some(now),
                });
                continue;
            }

            let progress = leader.progress_of(&self.voters.set, key.id);
            voters.push(ReplicaProgress {
                key,
                end: progress.map(|progress| progress.end),
                fetched_at: progress.map(|progress| progress.fetched_at),
                caught_up_at: progress.and_then(|progress| progress.caught_up_at),
            });
        }

        let mut observers = Vec::new();
        for (&key, progress) in leader.replicas() {
            let is_active = now.since(progress.fetched_at) < OBSERVER_SESSION;
            if is_active && !self.voters.set.contains(key) {
                observers.push(ReplicaProgress {
                    key,
                    end: Some(progress.end),
                    fetched_at: Some(progress.fetched_at),
                    caught_up_at: progress.caught_up_at,
                });
            }
        }

        Some(Description {
            epoch: leader.epoch,
            high_watermark: leader.high_watermark(),
            kraft_version: self.voters.kraft_version,
            unready: self.unready(leader, self.kraft_versions.1, now),
            voters,
            observers,
        })
    }
}
