//! The state of a copy: what the metadata log stores about it, as JSON, and where its log stands.

use milena_types::{Offset, TopicId};
use serde::{Deserialize, Serialize};

use crate::definition::Phase;

/// What makes a topic a copy. Its source has the same name.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Origin {
    /// The name of its mirror.
    pub mirror: String,
    /// The id of the source topic; the zero id if the source has none.
    pub source_id: String,
    /// When the copying began, in milliseconds since 1970.
    pub since_ms: i64,
    /// Whether the topic had records of its own then, as the old source of a reversed mirror.
    pub is_adopted: bool,
}

impl Origin {
    /// Whether a topic with this id can be the source. An upgrade gives ids to topics without one.
    pub fn has_source(&self, id: TopicId) -> bool {
        self.source_id == id.to_string() || self.source_id == TopicId::ZERO.to_string()
    }
}

/// What is stored about one partition of a copy. Nothing is, as long as it simply follows.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PartitionState {
    /// An offset at which the source has other records. It is stored, because retention or
    /// compaction will remove the evidence.
    pub differs_at: Option<i64>,
    /// The user has accepted the loss of records, if it begins below this offset.
    pub accepted_below: i64,
    /// How the copying has ended.
    pub cut: Option<Cut>,
}

/// How the copying of a partition has ended.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Cut {
    /// The offset after the last copied batch.
    pub end: i64,
    /// The end of the source, when the leader saw it last.
    pub source_end: Option<i64>,
    /// The oldest of the transactions that were open at `end`, and are aborted.
    pub aborted: Vec<OpenTransaction>,
    /// The number of all such transactions.
    pub aborted_count: usize,
    /// The offset of the first write of a client, once everything before it is committed.
    pub opened_at: Option<i64>,
}

/// A transaction of the source without a marker in the copy.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct OpenTransaction {
    /// The offset of its first record.
    pub first_offset: i64,
    /// Its producer, as the source knows it.
    pub producer_id: i64,
    /// The epoch of that producer.
    pub producer_epoch: i16,
    /// The epoch of the coordinator that wrote the producer's last marker, or -1.
    pub coordinator_epoch: i32,
}

/// Where the log of a leader stands.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Position {
    /// The log start offset.
    pub start: Offset,
    /// The high watermark.
    pub committed: Offset,
    /// The log end offset.
    pub end: Offset,
}

/// Who may append to a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Gate {
    /// Its mirror.
    Copying,
    /// The cut-over.
    Opening,
    /// Clients, if the log reaches this offset. After an unclean election it may not, and then it
    /// still knows the producers of the source.
    Open(Offset),
}

impl Gate {
    /// The gate of a partition that is no copy.
    pub const ORDINARY: Gate = Gate::Open(Offset::ZERO);

    /// The gate of a copy whose mirror is in `phase`.
    pub fn of(phase: Phase, state: &PartitionState) -> Gate {
        if phase != Phase::CutOver {
            return Gate::Copying;
        }
        match state.cut.as_ref().and_then(|cut| cut.opened_at) {
            Some(offset) => Gate::Open(Offset(offset)),
            None => Gate::Opening,
        }
    }

    /// Whether clients may append to a log that ends at `end`.
    pub fn is_open(self, end: Offset) -> bool {
        matches!(self, Gate::Open(from) if from <= end)
    }
}
