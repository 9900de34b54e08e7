//! What brokers ask of a share coordinator, and what it answers.

use std::fmt;

use milena_types::{ErrorCode, PartitionIndex, TopicId};
use milena_wire::Str;

/// A start offset that is not chosen yet, or that a write does not change.
pub const UNKNOWN_OFFSET: i64 = -1;

/// The `delivery_complete_count` of a state whose writer did not count.
pub(super) const UNKNOWN_COUNT: i32 = -1;

// Kafka's numbers for the states of a record.
pub(crate) const AVAILABLE: i8 = 0;
pub(crate) const ACQUIRED: i8 = 1;
pub(crate) const ACKNOWLEDGED: i8 = 2;
pub(crate) const ARCHIVING: i8 = 3;
pub(crate) const ARCHIVED: i8 = 4;

/// A share partition: one partition as one group reads it. It is displayed as the key whose hash
/// chooses its coordinator.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct ShareKey {
    /// The group.
    pub group_id: Str,
    /// The topic.
    pub topic_id: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
}

impl ShareKey {
    /// Reads `group:topic id:partition`. The group's id can contain colons.
    pub fn parse(text: &str) -> Option<ShareKey> {
        let (rest, partition) = text.rsplit_once(':')?;
        let (group_id, topic_id) = rest.rsplit_once(':')?;
        if group_id.trim().is_empty() {
            return None;
        }

        Some(ShareKey {
            group_id: Str::copy_from(group_id),
            topic_id: topic_id.parse().ok()?,
            partition: PartitionIndex(partition.parse().ok()?),
        })
    }
}

impl fmt::Display for ShareKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let group_id: &str = &self.group_id;
        write!(f, "{group_id}:{}:{}", self.topic_id, self.partition.get())
    }
}

/// Consecutive records with the same state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StateBatch {
    /// The first offset.
    pub first_offset: i64,
    /// The last offset, inclusive.
    pub last_offset: i64,
    /// 0 available, 2 acknowledged, 3 archiving, 4 archived.
    pub delivery_state: i8,
    /// How often the records were delivered.
    pub delivery_count: i16,
}

impl StateBatch {
    pub(super) fn is_finished(&self) -> bool {
        matches!(self.delivery_state, ACKNOWLEDGED | ARCHIVED)
    }
}

/// Where a leader epoch begins in the log of a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EpochStart {
    /// The leader epoch.
    pub epoch: i32,
    /// Its first offset.
    pub offset: i64,
}

/// A change of the state. A repeated or late write does no harm, because the start offset and the
/// state of each record only move forward.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StateWrite {
    /// The state epoch that the writer has read.
    pub state_epoch: i32,
    /// The writer's leader epoch.
    pub leader_epoch: i32,
    /// All records before it are finished. [`UNKNOWN_OFFSET`] leaves it as it is.
    pub start_offset: i64,
    /// The number of finished records from the start offset on, or -1.
    pub delivery_complete_count: i32,
    /// The records that have changed, in any order.
    pub batches: Vec<StateBatch>,
}

/// The state of a share partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoredState {
    /// It rises when the state is initialized again.
    pub state_epoch: i32,
    /// The epoch of the newest leader that has used the state.
    pub leader_epoch: i32,
    /// All records before it are finished. [`UNKNOWN_OFFSET`] until the leader has chosen it.
    pub start_offset: i64,
    /// The number of finished records from the start offset on, or -1.
    pub delivery_complete_count: i32,
    /// Sorted, disjoint, and not before the start offset. Records between them are available.
    pub batches: Vec<StateBatch>,
}

impl Default for StoredState {
    /// The summary of a share partition without a state.
    fn default() -> StoredState {
        StoredState {
            state_epoch: 0,
            leader_epoch: 0,
            start_offset: UNKNOWN_OFFSET,
            delivery_complete_count: UNKNOWN_COUNT,
            batches: Vec::new(),
        }
    }
}

/// What a broker asks about one share partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Operation {
    /// Creates the state, or replaces one with a lower state epoch, or an unused one with the same.
    Initialize {
        /// The new state epoch.
        state_epoch: i32,
        /// The new start offset, or [`UNKNOWN_OFFSET`].
        start_offset: i64,
        /// The partition's present leader epoch. No request has it: the coordinator's broker adds it.
        leader_epoch: Option<i32>,
    },
    /// Returns the state, and fences the leaders of lower epochs. The state first forgets the records
    /// that the reader's log has lost.
    Read {
        /// The reader's leader epoch.
        leader_epoch: i32,
        /// The epochs of the reader's log, in ascending order. Kafka sends none.
        log_epochs: Vec<EpochStart>,
    },
    /// Changes the state.
    Write(StateWrite),
    /// Deletes the state, if there is one.
    Delete,
    /// Returns the state without its batches.
    Summary,
}

/// The result of an [`Operation`]. Only a read and a summary fill in the state.
pub type Answer = Result<StoredState, StateError>;

/// Why an operation failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StateError {
    /// Kafka's code.
    pub code: ErrorCode,
    /// The reason, for people.
    pub message: Option<Str>,
}

impl StateError {
    /// `code`, explained by `message`.
    pub fn new(code: ErrorCode, message: &str) -> StateError {
        StateError {
            code,
            message: Some(Str::copy_from(message)),
        }
    }
}

impl From<ErrorCode> for StateError {
    fn from(code: ErrorCode) -> StateError {
        StateError {
            code,
            message: None,
        }
    }
}

impl fmt::Display for StateError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.message.as_deref() {
            Some(message) => write!(f, "{}: {message}", self.code.name()),
            None => f.write_str(self.code.name()),
        }
    }
}

impl std::error::Error for StateError {}
