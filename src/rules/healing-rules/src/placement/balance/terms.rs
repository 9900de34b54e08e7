//! What the planner is given, and what it returns.

use std::collections::BTreeMap;

use milena_types::{NodeId, TopicPartition};

/// A broker of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broker {
    /// Its node id.
    pub id: NodeId,
    /// Whether it takes part. One that does not, because it is fenced or cordoned, keeps what it
    /// has and gets nothing.
    pub is_open: bool,
    /// Its rack. The brokers without one count as one rack, as they do for new topics.
    pub rack: Option<String>,
}

/// A partition, and where it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Placed {
    /// The partition.
    pub partition: TopicPartition,
    /// Its replicas, preferred leader first.
    pub replicas: Vec<NodeId>,
    /// The size of one replica.
    pub bytes: u64,
    /// Whether it must stay as it is, for example because it has no leader to copy from.
    pub is_pinned: bool,
}

/// A change of the replicas of a partition, or of their order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedMove {
    /// The partition.
    pub partition: TopicPartition,
    /// Its replicas before.
    pub from: Vec<NodeId>,
    /// Its replicas afterwards, preferred leader first.
    pub to: Vec<NodeId>,
    /// The size of one replica.
    pub bytes: u64,
}

impl PlannedMove {
    /// The brokers that get a new replica. There are none if only the order changes.
    pub fn added(&self) -> impl Iterator<Item = NodeId> {
        let to = self.to.iter().copied();
        to.filter(|broker| !self.from.contains(broker))
    }

    /// The bytes that are copied.
    pub fn copied_bytes(&self) -> u64 {
        self.bytes.saturating_mul(self.added().count() as u64)
    }
}

/// What a broker holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Load {
    /// The number of its replicas.
    pub replicas: usize,
    /// The number of partitions whose preferred leader it is.
    pub leaders: usize,
    /// The size of its replicas.
    pub bytes: u64,
}

/// The moves that balance a cluster, and their effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BalancePlan {
    /// At most one move for each partition, in the order of the partitions.
    pub moves: Vec<PlannedMove>,
    /// What each broker holds now.
    pub before: BTreeMap<NodeId, Load>,
    /// What each broker holds after the moves.
    pub after: BTreeMap<NodeId, Load>,
}
