//! This replica led the epoch, in this incarnation or an earlier one, and must not lead it again.
//! An earlier incarnation may have lost unsynced records, so the same offset and epoch could name
//! two different records (KAFKA-18106). It notifies the voters until all have confirmed.

use std::collections::BTreeSet;

use milena_types::{Instant, LeaderEpoch, NodeId};

use crate::{ElectionState, ReplicaKey};

/// A leader that resigned.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Resigned {
    /// The epoch that it led.
    pub(crate) epoch: LeaderEpoch,
    /// When it moves to a new epoch, unless another voter is elected before.
    pub(crate) deadline: Option<Instant>,
    /// The voters that have not confirmed the resignation.
    pub(crate) unacknowledged: BTreeSet<NodeId>,
    /// The preferred successors, the best first; empty after a restart.
    pub(crate) preferred: Vec<ReplicaKey>,
}

impl Resigned {
    pub(crate) fn election(&self, local: ReplicaKey) -> ElectionState {
        ElectionState {
            epoch: self.epoch,
            leader: Some(local.id),
            voted: None,
        }
    }
}
