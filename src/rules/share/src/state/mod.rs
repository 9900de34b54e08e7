//! The share coordinator: it stores the progress of share partitions in one partition of
//! `__share_group_state`, in Kafka's formats.
//!
//! The group coordinator *initializes* and *deletes* the state of a share partition. The leader of
//! the partition *reads* it once in its leader epoch, and then *writes* changes. Two epochs keep out
//! late writers: the leader epoch those that no longer lead, and the state epoch those that have
//! not seen a reset of the offsets.
//!
//! The log holds a snapshot of each share partition, and updates after it. Compaction would lose
//! updates, so the topic is *pruned* instead: everything before the oldest snapshot that is still
//! needed is deleted.
//!
//! - `terms.rs`: keys, operations and their answers.
//! - `states.rs`: the core, with the snapshots and the pruning of its log.
//! - `entry.rs`: the rules and the records of one share partition.
//! - `batches.rs`: how overlapping batches merge.
//! - `lost_end.rs`: how a state goes back when its partition has lost records.
//! - `messages.rs`: the five APIs between brokers.

mod batches;
mod entry;
mod lost_end;
mod messages;
mod states;
mod terms;
#[cfg(test)]
mod tests;

pub(crate) use batches::normalize;
pub use messages::StateApi;
pub use states::{Job, Request, Settings, ShareStates, StatesOutcome};
pub(crate) use terms::{ACKNOWLEDGED, ACQUIRED, ARCHIVED, ARCHIVING, AVAILABLE};
pub use terms::{
    Answer, EpochStart, Operation, ShareKey, StateBatch, StateError, StateWrite, StoredState,
    UNKNOWN_OFFSET,
};
