//! The facts of a cluster. Values only.

use std::ops::Range;

use milena_world::Fact;
use serde::{Deserialize, Serialize};

use super::operations::Operation;
use super::records::Record;
use super::subject::Subject;

/// What has happened in a cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum ClusterFact {
    /// A fault of a plan begins.
    Fault { kind: String, arguments: String },
    /// An operation of this kind begins.
    Act(String),
    /// All faults end.
    Repair,
    /// A node begins to serve.
    Serves { name: String, id: i32 },
    /// The process of a node or a service ends by itself, or stops cleanly and has no `failure`.
    Ended {
        name: String,
        failure: Option<String>,
    },
    /// A node logs a message.
    Logged {
        level: Level,
        message: String,
        /// The partition or the log in its fields.
        partition: Option<String>,
    },
    /// A client or an audit reports to the oracles.
    Operation(Operation),
    /// A program says what it does.
    Sentence { sentence: String, label: String },
    /// An expectation of a scenario is untrue.
    Untrue,
    /// The core of a replica takes a step.
    Replica(LogId, ReplicaStep),
    /// A log takes a step.
    Log(LogFact),
    /// A record of the metadata log is committed.
    Metadata(MetadataChange),
    /// The node becomes the active controller in this epoch.
    Controls(i32),
    /// A node applies the metadata below `end`.
    Applies {
        end: i64,
        high_watermark: Option<i64>,
    },
    /// The coordinator of a partition has loaded its log up to `end`.
    CoordinatorLoaded { partition: String, end: i64 },
    /// Any other step that an oracle gets to see.
    Audited(Subject),
}

impl Fact for ClusterFact {
    const NAME: &'static str = "cluster";
}

/// The level of a log message.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum Level {
    Error,
    Warn,
    Info,
}

/// A partition. A topic that is created again has the same names, and another id.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub(crate) struct LogId {
    pub name: String,
    pub topic_id: String,
}

/// A step of the core of a replica.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum ReplicaStep {
    Leads {
        epoch: i32,
        isr: Vec<i32>,
    },
    Follows {
        epoch: i32,
        leader: Option<i32>,
    },
    /// Its log ends at this offset now.
    Appended(i64),
    /// It takes its log for synced below this offset.
    Durable(i64),
    HighWatermark(i64),
    /// The leader learns that `follower` has the records below `end`.
    Fetched {
        follower: i32,
        end: i64,
    },
    /// The leader asks the controller for this ISR.
    AsksForIsr(Vec<i32>),
    /// Waiting requests are checked again.
    Reviews,
}

/// A step of a log, with its state at that moment.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct LogFact {
    pub id: LogId,
    /// The path of its disk.
    pub disk: String,
    pub offsets: Range<i64>,
    /// The first offset of its active segment.
    pub active: i64,
    /// Each leader epoch that it knows, with its first offset.
    pub epochs: Vec<(i32, i64)>,
    pub step: LogStep,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum LogStep {
    /// It is about to append these records for a leader.
    Appends(Vec<Record>),
    /// It has written records, its own or a leader's.
    Wrote,
    /// It was opened, truncated or moved.
    Rebuilt,
    /// It is about to raise its start to this offset.
    Starts(i64),
    /// Retention begins.
    Retains,
    /// Retention has ended.
    Retained,
    /// A cleaning begins, which may go as far as this offset.
    Cleans(i64),
    /// It is about to replace the records at `offsets` by a cleaned segment, which has the `kept`.
    Swaps {
        offsets: Range<i64>,
        kept: Vec<Record>,
    },
}

/// A decision of the controller.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum MetadataChange {
    TopicCreated {
        id: String,
        name: String,
    },
    TopicDeleted {
        id: String,
    },
    Partition(PartitionChange),
    /// A setting of a topic or a broker is set, or removed.
    Setting {
        is_of_topic: bool,
        resource: String,
        key: String,
        value: Option<String>,
    },
    Fenced(i32),
    Unfenced(i32),
    ShutsDown(i32),
    /// This broker has reported that a log directory has failed.
    DirectoryFailed(i32),
}

impl MetadataChange {
    /// The name of its partition, if it has one.
    pub fn partition(&self) -> Option<&str> {
        match self {
            MetadataChange::Partition(change) => Some(&change.id.name),
            _ => None,
        }
    }
}

/// A new partition, or the parts of one that change.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PartitionChange {
    pub id: LogId,
    /// The new leader; -1 for none.
    pub leader: Option<i32>,
    /// Whether the new leader may lack committed records.
    pub is_unclean: bool,
    pub replicas: Option<Vec<i32>>,
    pub isr: Option<Vec<i32>>,
}
