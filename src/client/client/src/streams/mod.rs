//! Streams groups (KIP-1071): the members send their topology, and the coordinator assigns its
//! tasks.

mod batches;
mod description;
mod member;
mod progress;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use milena_types::PartitionIndex;
use milena_wire::Str;

pub use batches::FetchedBatches;
pub use description::{StreamsGroupDescription, StreamsGroupMember};
pub use member::{StreamsAssignment, StreamsMember, StreamsMemberConfig, StreamsStatus};

/// The subtopologies of an application, by id.
pub type StreamsTopology = BTreeMap<String, Subtopology>;

/// A part of a topology whose tasks run independently of other parts.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Subtopology {
    /// The topics that it reads, which the user creates.
    pub sources: BTreeSet<String>,
    /// The repartition topics that it reads, by name. The coordinator creates them.
    pub repartition_sources: BTreeMap<String, InternalTopic>,
    /// The repartition topics that it writes.
    pub repartition_sinks: BTreeSet<String>,
    /// The changelog topics of its stores, by name. The coordinator creates them.
    pub changelogs: BTreeMap<String, InternalTopic>,
    /// Sets of topics that it reads and joins, so that they need the same number of partitions.
    /// Descriptions of groups do not have them.
    pub copartitioned: Vec<BTreeSet<String>>,
}

/// A repartition or changelog topic.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct InternalTopic {
    /// The number of partitions. `None`: the coordinator decides, as it must for changelog topics.
    pub partitions: Option<i32>,
    /// `None`: the default of the cluster.
    pub replication_factor: Option<i16>,
    /// The topic's settings.
    pub configs: BTreeMap<String, String>,
}

/// The work on one partition of the topics that a subtopology reads. Shown as in Kafka Streams:
/// `0_3`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct TaskId {
    /// The id of the subtopology.
    pub subtopology: String,
    /// The partition.
    pub partition: PartitionIndex,
}

impl fmt::Display for TaskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}_{}", self.subtopology, self.partition)
    }
}

/// The tasks of a member.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Tasks {
    /// It processes their records.
    pub active: BTreeSet<TaskId>,
    /// It keeps a copy of their state.
    pub standby: BTreeSet<TaskId>,
    /// It builds up their state in order to take them over.
    pub warmup: BTreeSet<TaskId>,
}

impl Tasks {
    /// Reads the three lists of a message. `entry` gives the subtopology and the partitions of an
    /// entry.
    fn from_lists<T>(lists: [&[T]; 3], entry: impl Fn(&T) -> (&Str, &Vec<i32>)) -> Tasks {
        let [active, standby, warmup] = lists.map(|list| {
            let mut tasks = BTreeSet::new();
            for (subtopology, partitions) in list.iter().map(&entry) {
                tasks.extend(partitions.iter().map(|index| TaskId {
                    subtopology: subtopology.to_string(),
                    partition: PartitionIndex(*index),
                }));
            }
            tasks
        });

        Tasks {
            active,
            standby,
            warmup,
        }
    }
}
