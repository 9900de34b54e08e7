//! Where the records of a tiered partition are at one moment.

use std::fmt;

use milena_types::{Offset, Timestamp};

use crate::plan::PlanPartition;

/// A partition that has tiered storage, or had it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TieredPartition {
    /// The partition.
    pub tp: PlanPartition,
    /// Its settings, according to the committed metadata.
    pub settings: TierSettings,
    /// What its leader says, if it has one that serves.
    pub leader: Option<TierLeader>,
    /// Its segments in the bucket, sorted by their start.
    pub stored: Vec<StoredSegment>,
    /// The replicas that are in service.
    pub replicas: Vec<LocalLog>,
    /// Whether the faults are repaired, nothing is written, and the brokers had time to clean up.
    pub is_at_rest: bool,
}

/// The settings of a topic. A limit that it does not set is `None`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct TierSettings {
    /// What happens to its segments.
    pub mode: TierMode,
    /// `retention.bytes`.
    pub total_bytes: Option<u64>,
    /// `local.retention.bytes`.
    pub local_bytes: Option<u64>,
    /// `local.retention.ms`.
    pub local_ms: Option<u64>,
}

/// What happens to the segments of a topic.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum TierMode {
    /// They are copied to the store.
    #[default]
    Copying,
    /// Those in the store stay, and no others are copied.
    ReadOnly,
    /// Tiering was switched off.
    Off,
    /// The topic was deleted.
    Deleted,
}

/// The log as its leader has it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TierLeader {
    /// The log start offset.
    pub log_start: Offset,
    /// The size of all batches from there on, each counted once. It includes batches that a replica
    /// has had and truncated, because they may have counted when the start was raised.
    pub bytes: u64,
    /// Where its active segment begins.
    pub active_base: Offset,
}

/// The objects of one attempt to copy a segment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoredSegment {
    /// Their key, without the suffix.
    pub name: String,
    /// The first offset.
    pub start: Offset,
    /// The offset after the last one, if all its objects are there.
    pub end: Option<Offset>,
    /// Whether an object arrived after a broker had deleted it or its topic, or the quorum was
    /// recovered between the deletion of its topic and its own. Only an operator removes it then.
    pub is_stray: bool,
}

/// The files of one replica.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LocalLog {
    /// The name of its node.
    pub node: String,
    /// Its segments in order. There is at least one.
    pub segments: Vec<LocalSegment>,
}

/// A segment on a disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LocalSegment {
    /// Its base offset.
    pub base: Offset,
    /// The size of its log file.
    pub bytes: u64,
}

/// A step in reading back what only the store has, through its own topic or a restored one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Recall {
    /// The partition that has written the objects.
    pub source: PlanPartition,
    /// What happened.
    pub step: RecallStep,
}

/// The steps of a [`Recall`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum RecallStep {
    /// The store has records with these timestamps, from offset 0 on.
    Stored(Vec<Timestamp>),
    /// A consumer got a record with a valid checksum.
    Read {
        /// The consumer's position.
        wanted: Offset,
        /// The record's offset.
        offset: Offset,
        /// The record's timestamp.
        timestamp: Timestamp,
    },
    /// A consumer got a batch that it refused, for this reason.
    BadBatch(String),
    /// A consumer has reached the high watermark at this offset.
    End(Offset),
}

impl LocalLog {
    /// The first offset in its files.
    pub fn start(&self) -> Offset {
        self.segments[0].base
    }

    /// The size of all its segments.
    pub fn bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.bytes).sum()
    }
}

impl fmt::Display for TieredPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "tiers of {} ({:?})", self.tp, self.settings.mode)?;
        if let Some(leader) = &self.leader {
            write!(f, ": {} bytes from {}", leader.bytes, leader.log_start)?;
        }

        f.write_str("; stored:")?;
        for segment in &self.stored {
            match segment.end {
                Some(end) => write!(f, " {}..{end}", segment.start)?,
                None => write!(f, " {}..?", segment.start)?,
            }
        }

        for log in &self.replicas {
            let node = &log.node;
            write!(f, "; {node}: {} bytes from {}", log.bytes(), log.start())?;
        }
        Ok(())
    }
}
