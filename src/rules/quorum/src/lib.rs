//! KRaft consensus (KIP-595, KIP-630, KIP-853, KIP-996) as a pure state machine. It elects the
//! leader of the metadata log and computes how far the log is committed.
//!
//! Invariants, over all incarnations of a node:
//! 1. Each epoch has at most one leader. No incarnation leads in an epoch in which an earlier one
//!    led, was a candidate or voted (KAFKA-18106, KAFKA-10527): records are identified by offset
//!    and epoch, and the unsynced tail of a log may be lost.
//! 2. Epoch and vote never go back, and neither is used before it is durable.
//! 3. The high watermark counts durable offsets only, never falls, and is exposed only past the
//!    first record of the leader's own epoch (Raft §5.4.2, KAFKA-12619).
//! 4. A replica votes at most once per epoch, across restarts. A replica that hears from a leader
//!    rejects pre-votes, so that a disconnected voter cannot depose a healthy leader (KIP-996).
//!
//! Structure: `event.rs` defines events and actions, `message.rs` the messages between replicas.
//! `state/` holds the state, `role/` the roles. `react/` handles one kind of event per file, with
//! the rules in `elect/`, `fetch/` and `membership/`. This crate must never read a clock, draw a
//! random number or do I/O: events carry the time, the shell provides a seed, and `metalog` does
//! the I/O.

mod answer;
mod control;
mod describe;
mod elect;
mod election;
mod epochs;
mod event;
mod fault;
mod fetch;
mod jitter;
mod leadership;
mod membership;
mod message;
mod react;
mod role;
mod setup;
#[cfg(test)]
mod simulation;
mod slow_disk;
#[cfg(test)]
mod sole_voter_tests;
mod state;
mod timeouts;
mod voters;

pub use control::ControlRecord;
pub use describe::{Description, ReplicaProgress};
pub use elect::transition::{EPOCH_MAX, is_replaced, recovered_epoch};
pub use election::{ElectionState, InvalidElection};
pub use epochs::{EpochStarts, LogEnd};
pub use event::{Action, Event};
pub use fault::Fault;
pub use leadership::{Leadership, NotLeader};
pub use message::{
    BeginQuorumEpochRequest, Body, Change, ChangeVotersRequest, EndQuorumEpochRequest,
    FetchOutcome, FetchRequest, FetchSnapshotRequest, Peer, Request, Response, SnapshotId,
    VoteRequest,
};
pub use setup::{Setup, SetupError};
pub use state::Quorum;
pub use timeouts::Timeouts;
pub use voters::{Endpoint, InvalidVoters, ReplicaKey, Voter, VoterSet, Voters, VotersOrigin};
