//! The classic side of a change between the classic and the consumer protocol (KIP-848).

use milena_types::ErrorCode;
use milena_wire::messages::group_metadata_value::GroupMetadataValue;

use super::{Classic, refuse};
use crate::decision::Decision;

impl Classic {
    /// Ends the group. The members whose requests wait join its successor.
    pub(crate) fn hand_over(self, decision: &mut Decision<'_>) {
        for (member_id, member) in self.members.iter() {
            refuse(decision, member, member_id, ErrorCode::RebalanceInProgress);
        }
    }

    /// The group that follows a consumer group. It rebalances, since its leader must know that it
    /// leads and watch the topics from now on.
    pub(crate) fn take_over(decision: &mut Decision<'_>, value: &GroupMetadataValue) -> Classic {
        let mut group = Classic::default();
        group.apply(value);
        group.renew_all_sessions(decision.time());
        group.rebalance(decision, format_args!("it is a classic group again"));
        group
    }
}
