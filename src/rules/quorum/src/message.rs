//! The messages between replicas: Vote, BeginQuorumEpoch, EndQuorumEpoch, Fetch, FetchSnapshot and
//! the voter changes (KIP-595, KIP-630, KIP-853, KIP-996). The shell converts them to and from the
//! wire format and handles cluster id, topic and authorization.

use milena_types::{ErrorCode, HighWatermark, LeaderEpoch, NodeId, Offset};

use crate::{Endpoint, LogEnd, ReplicaKey, Voter};

/// The receiver of a request.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Peer {
    /// A node whose id is known.
    Node(NodeId),
    /// The server at this index of [`crate::Setup::bootstrap`]. Its node id is unknown.
    Bootstrap(u16),
}

/// Identifies a snapshot, which holds the state of everything below `end` (KIP-630).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SnapshotId {
    /// The first offset that the snapshot does not cover.
    pub end: Offset,
    /// The epoch of the last record that it covers.
    pub epoch: LeaderEpoch,
}

/// A request between replicas.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Request {
    /// Asks for a vote or a pre-vote.
    Vote(VoteRequest),
    /// Announces a new leader.
    BeginQuorumEpoch(BeginQuorumEpochRequest),
    /// Announces the resignation of a leader.
    EndQuorumEpoch(EndQuorumEpochRequest),
    /// Fetches records and acknowledges those below the fetch offset.
    Fetch(FetchRequest),
    /// Fetches a chunk of a snapshot.
    FetchSnapshot(FetchSnapshotRequest),
    /// Changes the voter set: AddRaftVoter, RemoveRaftVoter, UpdateRaftVoter.
    ChangeVoters(ChangeVotersRequest),
}

/// Asks for a vote.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct VoteRequest {
    /// The intended receiver. The same node with another disk must reject the request, because that
    /// disk does not know its votes. `None` before version 1.
    pub voter: Option<ReplicaKey>,
    /// The candidate.
    pub candidate: ReplicaKey,
    /// The candidate's new epoch; for a pre-vote, its current epoch.
    pub epoch: LeaderEpoch,
    /// The end of the candidate's log.
    pub log: LogEnd,
    /// Whether this is a pre-vote (KIP-996): the voter persists nothing.
    pub pre_vote: bool,
}

/// Announces the leader to a voter.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BeginQuorumEpochRequest {
    /// The intended receiver.
    pub voter: Option<ReplicaKey>,
    /// The leader's epoch.
    pub epoch: LeaderEpoch,
    /// The leader.
    pub leader: NodeId,
    /// The leader's endpoints; empty before version 1.
    pub endpoints: Vec<Endpoint>,
}

/// Tells a voter that the leader resigned.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EndQuorumEpochRequest {
    /// The epoch that ended.
    pub epoch: LeaderEpoch,
    /// Its leader.
    pub leader: NodeId,
    /// The preferred successors, the best first.
    pub preferred: Vec<ReplicaKey>,
    /// The endpoints of the former leader; empty before version 1.
    pub endpoints: Vec<Endpoint>,
}

/// Fetches records, and acknowledges everything below the fetch offset as durable.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FetchRequest {
    /// The sender. A negative id means that it is not a replica.
    pub replica: ReplicaKey,
    /// The sender's epoch.
    pub epoch: LeaderEpoch,
    /// The end of the sender's log, which is durable up to there.
    pub log: LogEnd,
    /// The high watermark that the sender knows. The leader answers as soon as it has a higher one
    /// (KIP-1166). `None` when the sender does not report it.
    pub high_watermark: Option<Offset>,
    /// Whether the leader may delay the answer until there is something new.
    pub may_wait: bool,
}

/// Fetches a chunk of a snapshot.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FetchSnapshotRequest {
    /// The sender.
    pub replica: ReplicaKey,
    /// The sender's epoch.
    pub epoch: LeaderEpoch,
    /// The snapshot.
    pub id: SnapshotId,
    /// The first byte of the chunk.
    pub position: u64,
}

/// Requests a change of the voter set (KIP-853).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ChangeVotersRequest {
    /// The change.
    pub change: Change,
    /// The sender's epoch. On the wire only UpdateRaftVoter carries it.
    pub epoch: Option<LeaderEpoch>,
    /// Whether to answer only after the change is committed (KIP-1186). Updates are always answered
    /// at once.
    pub ack_when_committed: bool,
}

/// A change of one voter.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Change {
    /// Adds a voter that has caught up. The shell has asked it for its `kraft.version` range
    /// (ApiVersions).
    Add(Voter),
    /// Removes a voter.
    Remove(ReplicaKey),
    /// Replaces the endpoints and the `kraft.version` range of a voter.
    Update(Voter),
}

/// The answer to a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Response {
    /// [`ErrorCode::None`], or the reason for the rejection.
    pub error: ErrorCode,
    /// The sender's epoch.
    pub epoch: LeaderEpoch,
    /// The leader of that epoch, if known.
    pub leader: Option<NodeId>,
    /// The leader's endpoints, if known.
    pub endpoints: Vec<Endpoint>,
    /// The result, specific to the request.
    pub body: Body,
}

/// The result of a request. Meaningless when the response has an error.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Body {
    /// Answers a Vote request.
    Vote {
        /// Whether the vote or pre-vote is granted.
        granted: bool,
    },
    /// Answers BeginQuorumEpoch.
    BeginQuorumEpoch,
    /// Answers EndQuorumEpoch.
    EndQuorumEpoch,
    /// Answers a change of the voter set.
    ChangeVoters,
    /// Answers a Fetch.
    Fetch {
        /// The leader's high watermark, once known.
        high_watermark: Option<HighWatermark>,
        /// The records, or what the replica must do instead.
        outcome: FetchOutcome,
    },
    /// Answers a FetchSnapshot.
    FetchSnapshot {
        /// The snapshot.
        id: SnapshotId,
        /// The size of the snapshot in bytes. The leader's shell fills it in, with the chunk.
        size: u64,
        /// The position of the chunk.
        position: u64,
        /// The size of the chunk.
        bytes: u64,
    },
}

/// The result of a fetch at some offset.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FetchOutcome {
    /// Nothing new.
    Nothing,
    /// Records. In an answer of the leader's core: the range from which the shell may send whole
    /// batches, starting at `base`. In an answer given to a follower's core: the range that the
    /// answer holds, every batch of it validated.
    Records {
        /// The first offset.
        base: Offset,
        /// The offset after the last record.
        end: Offset,
    },
    /// The logs diverge. This is the end of the last epoch that the leader has in common with the
    /// replica (KIP-595).
    Diverging(LogEnd),
    /// The requested offset is only available in a snapshot (KIP-630).
    Snapshot(SnapshotId),
}

impl FetchOutcome {
    /// Whether the logs of leader and replica agree up to the fetch offset.
    pub(crate) fn logs_agree(self) -> bool {
        matches!(self, FetchOutcome::Nothing | FetchOutcome::Records { .. })
    }
}
