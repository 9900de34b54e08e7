//! The state that a replica starts with, and the check for a shell without a network.

use milena_types::{LeaderEpoch, Offset};

use crate::{
    ElectionState, Endpoint, EpochStarts, LogEnd, ReplicaKey, SnapshotId, Timeouts, Voters,
};

/// The state that a replica starts with.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Setup {
    /// This replica.
    pub local: ReplicaKey,
    /// Its own endpoints, which it announces when it leads.
    pub endpoints: Vec<Endpoint>,
    /// The voter set, from log, checkpoint or configuration.
    pub voters: Voters,
    /// Earlier voter sets, the oldest first, starting with the last one that is known to be
    /// committed. One of them comes back into force when the record of a later set is truncated.
    pub earlier_voters: Vec<Voters>,
    /// The servers that may know the leader: `controller.quorum.bootstrap.servers`, or the static
    /// voters.
    pub bootstrap: Vec<Endpoint>,
    /// The lowest and highest supported `kraft.version`.
    pub kraft_versions: (i16, i16),
    /// `controller.quorum.auto.join.enable`: whether the replica asks to become a voter.
    pub auto_join: bool,
    /// The durable state of the previous incarnation; `None` when there is none.
    pub saved: Option<ElectionState>,
    /// The end of the recovered log.
    pub log: LogEnd,
    /// The log start offset.
    pub log_start: Offset,
    /// The start offset of each epoch in the log.
    pub epochs: EpochStarts,
    /// The oldest and newest snapshot on disk, without the checkpoint written by formatting. If the
    /// log does not start at 0, a snapshot ends at its start.
    pub snapshots: Option<(SnapshotId, SnapshotId)>,
    /// All timeouts.
    pub timeouts: Timeouts,
    /// Seeds all random numbers. The shell draws a new seed for each incarnation.
    pub seed: u64,
}

/// Why a shell without a network cannot run a replica.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum SetupError {
    /// The voter set has several voters.
    #[error(
        "the voter set has {count} voters ({voters}), and this node has no listener for them: \
         add the listener of controller.listener.names to listeners"
    )]
    MoreThanOneVoter {
        /// How many.
        count: usize,
        /// The voters.
        voters: String,
    },
    /// The node is a voter, but with another directory id.
    #[error(
        "node {} is a voter with the directory id {expected}, and this disk has the directory id \
         {}: mount the disk on which the node voted, as a new disk has forgotten its votes",
        local.id, local.directory
    )]
    OtherDisk {
        /// This replica.
        local: ReplicaKey,
        /// The directory id in the voter set.
        expected: milena_types::DirectoryId,
    },
    /// The node is not a voter.
    #[error(
        "node {0} is not in the voter set ({1}), and it has no listener for controllers: set \
         `node.id` to the voter's id, or add the listener of controller.listener.names to listeners"
    )]
    NotAVoter(milena_types::NodeId, String),
}

impl Setup {
    /// A replica with an empty log, no bootstrap servers, Kafka's default timeouts and seed 0.
    pub fn new(local: ReplicaKey, voters: Voters) -> Setup {
        Setup {
            local,
            endpoints: Vec::new(),
            voters,
            earlier_voters: Vec::new(),
            bootstrap: Vec::new(),
            kraft_versions: (0, 1),
            auto_join: false,
            saved: None,
            log: LogEnd {
                end: Offset::ZERO,
                epoch: LeaderEpoch(0),
            },
            log_start: Offset::ZERO,
            epochs: EpochStarts::default(),
            snapshots: None,
            timeouts: Timeouts::default(),
            seed: 0,
        }
    }

    /// Checks that this replica is the only voter. A shell without a network requires that.
    pub fn check_alone(&self) -> Result<(), SetupError> {
        let set = &self.voters.set;
        if set.count() > 1 {
            return Err(SetupError::MoreThanOneVoter {
                count: set.count(),
                voters: set.to_string(),
            });
        }

        if set.contains(self.local) {
            return Ok(());
        }

        match set.get(self.local.id) {
            Some(voter) => Err(SetupError::OtherDisk {
                local: self.local,
                expected: voter.key.directory,
            }),
            None => Err(SetupError::NotAVoter(self.local.id, set.to_string())),
        }
    }
}
