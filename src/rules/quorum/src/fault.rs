//! Protocol violations by other replicas. They are reported to the shell and never acted on.

use milena_types::{LeaderEpoch, NodeId, Offset};

/// Another replica violated the protocol, or a disk lost its state. The message changed nothing
/// here.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Fault {
    /// Two nodes lead in the same epoch.
    #[error(
        "node {claimed} claims to lead the metadata log in epoch {epoch}, but node {known} leads \
         in that epoch: two voters have the same id, or a voter's disk was restored to an earlier \
         state; stop the wrong node"
    )]
    TwoLeaders {
        /// The epoch.
        epoch: LeaderEpoch,
        /// The leader that this replica knows.
        known: NodeId,
        /// The leader according to the message.
        claimed: NodeId,
    },
    /// Another node with this replica's id leads, or sends requests to this replica while it leads.
    #[error(
        "two nodes have node.id={id}: one of them leads the metadata log, so the other cannot \
         follow it; change the id of one node"
    )]
    DuplicateNodeId {
        /// The shared id.
        id: NodeId,
    },
    /// The leader asks this replica to truncate committed records.
    #[error(
        "the leader of epoch {epoch} asks this node to truncate the metadata log to offset {to}, \
         but everything below {committed} is committed: the leader's disk lost records; restore \
         that disk, or stop that node"
    )]
    TruncationOfCommitted {
        /// The leader's epoch.
        epoch: LeaderEpoch,
        /// The offset to truncate to.
        to: Offset,
        /// Everything below this offset is committed.
        committed: Offset,
    },
    /// The leader's answer does not match the request.
    #[error(
        "the leader of epoch {epoch} answered a fetch of the metadata log from offset {asked} with \
         records from offset {got}: the versions of the two nodes may be incompatible"
    )]
    UnexpectedOffset {
        /// The leader's epoch.
        epoch: LeaderEpoch,
        /// The log end offset of this replica.
        asked: Offset,
        /// The first offset of the answer.
        got: Offset,
    },
    /// An epoch that is too high to be the result of elections.
    #[error(
        "a peer reports epoch {epoch} of the metadata log, which is too high to be valid: the \
         report is ignored"
    )]
    ImpossibleEpoch {
        /// The epoch.
        epoch: LeaderEpoch,
    },
}
