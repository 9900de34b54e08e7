//! Observations about consumer groups and their committed offsets. Values only.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use milena_types::Offset;

use super::RecordId;
use crate::plan::PlanPartition;

/// A process of a member of a group.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct MemberId {
    /// The number of the group.
    pub group: u16,
    /// The number of the process, unique in the run.
    pub process: u32,
    /// The number in its `group.instance.id`; 0 for a dynamic member.
    pub instance: u16,
}

impl fmt::Display for MemberId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "process {} of group g{}", self.process, self.group)
    }
}

/// What happens to a member, as its application sees it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OfMember {
    /// It reads these partitions too.
    Assigned(Vec<PlanPartition>),
    /// These partitions go to other members.
    Revoked(Vec<PlanPartition>),
    /// These partitions may belong to other members already.
    Lost(Vec<PlanPartition>),
    /// It got records.
    Got {
        /// Their partition.
        tp: PlanPartition,
        /// The generation in which it got its last assignment; `None` if it is not a member any
        /// more.
        generation: Option<i32>,
        /// The records in order; `None` for one that no producer of the plan sent.
        records: Vec<(Offset, Option<RecordId>)>,
    },
    /// It has processed everything that it got of a partition.
    Processed {
        /// The partition.
        tp: PlanPartition,
    },
    /// It got an error.
    Failed {
        /// The error.
        reason: String,
    },
    /// It has closed its consumer.
    Closed {
        /// Why the last commit failed, if it did.
        error: Option<String>,
    },
}

/// What happens to the offset of a group without members. Each committed offset is unique in the
/// run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OfRegister {
    /// A commit is sent, once.
    Sent {
        /// The committed offset.
        offset: Offset,
    },
    /// It was acknowledged.
    Acked {
        /// The committed offset.
        offset: Offset,
    },
    /// The committed offset was fetched.
    Fetched {
        /// When it was requested.
        asked: u64,
        /// The offset; `None` if there is none.
        offset: Option<Offset>,
        /// Whether the stored text belongs to the offset.
        is_whole: bool,
    },
}

/// The state of a group: its committed offsets with everything that is stored with them, and the
/// ids of its members.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct GroupState {
    /// The committed offset, leader epoch and text by partition.
    pub offsets: BTreeMap<String, (Offset, i32, String)>,
    /// The members.
    pub members: BTreeSet<String>,
}

/// An event of groups.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OfGroup {
    /// An event of members that send their own heartbeats (KIP-848).
    #[deprecated = "nothing reports this; the model sees the decision itself"]
    Heartbeats(OfHeartbeats),
    /// The members have committed the ends of these partitions, and nothing is written any more.
    AtEnd {
        /// The partitions that the group reads.
        partitions: Vec<PlanPartition>,
    },
    /// The state of a group, when nothing changes it.
    State {
        /// According to its coordinator.
        told: GroupState,
        /// According to the records of the coordinator's partition.
        replayed: GroupState,
    },
}

/// A short text for each partition.
fn list(partitions: &[PlanPartition]) -> String {
    partitions.iter().map(|tp| format!(" {tp}")).collect()
}

/// What the members of the operation `heartbeats` see. Partitions are those of the first topic.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs, reason = "the variants describe their fields")]
pub enum OfHeartbeats {
    /// A heartbeat that was sent at the time `asked` has succeeded. The member now has this epoch
    /// and these partitions.
    Answered {
        member: String,
        asked: u64,
        epoch: i32,
        owned: BTreeSet<i32>,
    },
    /// The member owns only these partitions from now on.
    Revoked {
        member: String,
        owned: BTreeSet<i32>,
    },
    /// A heartbeat got no response, and may arrive after later ones.
    Unanswered { member: String },
    /// The coordinator does not accept the member's epoch.
    Fenced { member: String },
    /// The member has committed for a revoked partition with the epoch from before the revocation.
    LateCommit {
        member: String,
        partition: i32,
        is_accepted: bool,
    },
    /// The group according to its coordinator. It is at rest if it is stable or empty.
    Described {
        is_at_rest: bool,
        epoch: i32,
        assignment_epoch: i32,
        members: Vec<DescribedMember>,
    },
}

/// A member according to its coordinator.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DescribedMember {
    /// Its epoch.
    pub epoch: i32,
    /// Its partitions, with those that it must revoke.
    pub owned: BTreeSet<i32>,
    /// Its part of the target assignment.
    pub target: BTreeSet<i32>,
}

impl fmt::Display for OfMember {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OfMember::Assigned(all) => write!(f, "assigned{}", list(all)),
            OfMember::Revoked(all) => write!(f, "revoked{}", list(all)),
            OfMember::Lost(all) => write!(f, "lost{}", list(all)),
            OfMember::Got {
                tp,
                generation,
                records,
            } => {
                let first = records.first().map_or(-1, |(offset, _)| offset.get());
                let last = records.last().map_or(-1, |(offset, _)| offset.get());
                let generation =
                    generation.map_or("none".to_owned(), |generation| generation.to_string());
                write!(f, "got {tp}@{first} to {last}, generation {generation}")
            }
            OfMember::Processed { tp } => write!(f, "processed {tp}"),
            OfMember::Failed { reason } => write!(f, "failed: {reason}"),
            OfMember::Closed { error: None } => f.write_str("closed"),
            OfMember::Closed { error: Some(error) } => {
                write!(f, "closed, and the last commit failed: {error}")
            }
        }
    }
}

impl fmt::Display for OfRegister {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

#[allow(deprecated, reason = "it shows every variant")]
impl fmt::Display for OfGroup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OfGroup::Heartbeats(what) => write!(f, "{what:?}"),
            OfGroup::AtEnd { partitions } => write!(f, "ends committed:{},", list(partitions)),
            OfGroup::State { told, .. } => {
                write!(
                    f,
                    "state: {} offsets and {} members",
                    told.offsets.len(),
                    told.members.len()
                )
            }
        }
    }
}
