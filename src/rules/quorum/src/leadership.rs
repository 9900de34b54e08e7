//! The leadership as this node reports it. It never claims that this node leads before the node may
//! append.

use std::fmt;

use milena_types::{LeaderEpoch, NodeId};

/// The leader of the metadata log, as far as this node knows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Leadership {
    /// This node's epoch. Never falls.
    pub epoch: LeaderEpoch,
    /// The leader of `epoch`; `None` while it is unknown.
    pub leader: Option<NodeId>,
    /// Whether this node leads and may append in `epoch`.
    pub is_self: bool,
}

/// An append was rejected because this node does not lead in the given epoch.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("this node does not lead the metadata log in epoch {asked}: {leadership}")]
pub struct NotLeader {
    /// The epoch of the append.
    pub asked: LeaderEpoch,
    /// The current leadership.
    pub leadership: Leadership,
}

impl fmt::Display for Leadership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.leader {
            Some(_) if self.is_self => write!(f, "this node leads in epoch {}", self.epoch),
            Some(leader) => write!(f, "node {leader} leads in epoch {}", self.epoch),
            None => write!(f, "no leader is known in epoch {}", self.epoch),
        }
    }
}
