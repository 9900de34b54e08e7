//! The classic side of a change between the classic and the consumer protocol (KIP-848).

use milena_types::ErrorCode;
use milena_wire::messages::group_metadata_value::GroupMetadataValue;

use super::{Classic, refuse};
use crate::turn::Turn;

impl Classic {
    /// Ends the group. The members whose requests wait join its successor.
    pub(crate) fn hand_over(self, turn: &mut Turn<'_>) {
        for (member_id, member) in self.members.iter() {
            refuse(turn, member, member_id, ErrorCode::RebalanceInProgress);
        }
    }

    /// The group that follows a consumer group. It rebalances, since its leader must know that it leads and watch the
    /// topics from now on.
    pub(crate) fn take_over(turn: &mut Turn<'_>, value: &GroupMetadataValue) -> Classic {
        let mut group = Classic::default();
        group.apply(value);
        group.renew_all_sessions(turn.time());
        group.rebalance(turn, format_args!("it is a classic group again"));
        group
    }
}
