//! Observations of the replicas of the metadata log: what they say to each other, and what they
//! take for committed.

use std::time::Duration;

use milena_types::{LeaderEpoch, NodeId, Offset};

/// An epoch, and the vote that a node has cast in it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Ballot {
    /// The epoch.
    pub epoch: LeaderEpoch,
    /// The candidate.
    pub vote: Option<NodeId>,
}

/// An event of a replica of the metadata log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OfVoter {
    /// It names its epoch in a message, and perhaps a vote.
    Said {
        /// The number of its process.
        start: u64,
        /// What it says.
        ballot: Ballot,
        /// What a power loss at this moment would leave of `quorum-state`.
        saved: Ballot,
        /// Whether that file names a leader, after which no vote is granted in the epoch.
        knows_leader: bool,
    },
    /// It fetches, and so acknowledges the records below `offset`.
    Fetches {
        /// The epoch of its leader.
        epoch: LeaderEpoch,
        /// The fetch offset.
        offset: Offset,
    },
    /// It knows that the record of the voters in force is committed.
    Committed {
        /// Its high watermark.
        end: Offset,
        /// Its epoch, if it has raised that high watermark itself as the leader.
        led: Option<LeaderEpoch>,
        /// The voters.
        voters: Vec<NodeId>,
        /// The offset of their record; -1 if they are configured.
        since: Offset,
    },
    /// It still leads, although no majority could reach it for so long.
    CutOff(Duration),
}
