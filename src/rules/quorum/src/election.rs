//! The election state that a replica keeps across restarts: Kafka's `QuorumStateData`. It is made
//! durable before the replica acts on it.

use milena_types::{LeaderEpoch, NodeId, Uuid};
use milena_wire::messages::quorum_state_data::QuorumStateData;

use crate::ReplicaKey;

/// The current epoch of a replica, with its vote and the leader in that epoch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ElectionState {
    /// The highest epoch that the replica has seen. Never falls.
    pub epoch: LeaderEpoch,
    /// The leader of `epoch`, once known.
    pub leader: Option<NodeId>,
    /// The candidate that this replica voted for in `epoch`. Never changes within an epoch. It is
    /// cleared once the leader is known, because no more votes are granted in that epoch.
    pub voted: Option<ReplicaKey>,
}

/// A stored election state that no replica can have written.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error(
    "the quorum state is not one that a replica writes (epoch {epoch}, leader {leader}, vote \
     {voted}): restore the file `quorum-state` from where it was damaged; a node whose vote is \
     lost must not vote again"
)]
pub struct InvalidElection {
    epoch: i32,
    leader: i32,
    voted: i32,
}

impl ElectionState {
    /// The state before any election.
    pub const FIRST: ElectionState = ElectionState {
        epoch: LeaderEpoch(0),
        leader: None,
        voted: None,
    };

    /// Encodes the state as Kafka does (data version 1).
    pub fn to_wire(self) -> QuorumStateData {
        QuorumStateData {
            leader_epoch: self.epoch.get(),
            leader_id: self.leader.unwrap_or(NodeId::NONE).get(),
            voted_id: self.voted.map_or(NodeId::NONE, |voted| voted.id).get(),
            voted_directory_id: self.voted.map_or(Uuid::ZERO, |voted| voted.directory),
            ..QuorumStateData::default()
        }
    }

    /// Decodes either data version.
    pub fn from_wire(data: &QuorumStateData) -> Result<ElectionState, InvalidElection> {
        if data.leader_epoch < 0 || data.leader_id < -1 || data.voted_id < -1 {
            return Err(InvalidElection {
                epoch: data.leader_epoch,
                leader: data.leader_id,
                voted: data.voted_id,
            });
        }

        let id = |raw: i32| (raw != NodeId::NONE.get()).then_some(NodeId(raw));
        Ok(ElectionState {
            epoch: LeaderEpoch(data.leader_epoch),
            leader: id(data.leader_id),
            voted: id(data.voted_id).map(|id| ReplicaKey {
                id,
                directory: data.voted_directory_id,
            }),
        })
    }

    /// Whether a replica may replace the stored state `self` with `next`: epochs never fall, and
    /// within an epoch neither the leader nor the vote changes to a different replica.
    pub fn may_become(&self, next: &ElectionState) -> bool {
        if next.epoch != self.epoch {
            return next.epoch > self.epoch;
        }

        let keeps_leader = self.leader.is_none() || self.leader == next.leader;
        let keeps_vote = self.voted.is_none() || self.voted == next.voted;
        let clears_vote_for_leader = next.voted.is_none() && next.leader.is_some();
        keeps_leader && (keeps_vote || clears_vote_for_leader)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: ReplicaKey = ReplicaKey {
        id: NodeId(1),
        directory: Uuid::ONE,
    };
    const TWO: ReplicaKey = ReplicaKey {
        id: NodeId(2),
        directory: Uuid::ONE,
    };

    fn state(epoch: i32, leader: Option<i32>, voted: Option<ReplicaKey>) -> ElectionState {
        ElectionState {
            epoch: LeaderEpoch(epoch),
            leader: leader.map(NodeId),
            voted,
        }
    }

    #[test]
    fn the_state_survives_encoding_and_decoding() {
        for written in [
            ElectionState::FIRST,
            state(7, Some(3), None),
            state(8, None, Some(ONE)),
        ] {
            assert_eq!(ElectionState::from_wire(&written.to_wire()), Ok(written));
        }
    }

    #[test]
    fn invalid_states_are_rejected() {
        let data = QuorumStateData {
            leader_epoch: -1,
            ..QuorumStateData::default()
        };
        assert!(ElectionState::from_wire(&data).is_err());

        let data = QuorumStateData {
            leader_epoch: 0,
            leader_id: -5,
            ..QuorumStateData::default()
        };
        assert!(ElectionState::from_wire(&data).is_err());
    }

    #[test]
    fn a_vote_never_changes_within_an_epoch() {
        assert!(state(1, None, None).may_become(&state(1, None, Some(ONE))));
        assert!(!state(1, None, Some(ONE)).may_become(&state(1, None, Some(TWO))));
        assert!(!state(1, None, Some(ONE)).may_become(&state(1, None, None)));
        assert!(state(1, None, Some(ONE)).may_become(&state(2, None, Some(TWO))));
        assert!(state(1, None, Some(ONE)).may_become(&state(1, Some(1), None)));
        assert!(!state(1, Some(1), None).may_become(&state(1, Some(2), None)));
        assert!(!state(2, None, None).may_become(&state(1, None, None)));
    }
}
