//! The classic side of a change between the classic and the consumer protocol (KIP-848).

use milena_types::ErrorCode;
use milena_wire::Str;

use super::{CONSUMER, Classic, Member, NEVER, Phase, refuse};
use crate::decision::Decision;

impl Classic {
    /// Ends the group. The members whose requests wait join its successor.
    pub(crate) fn hand_over(self, decision: &mut Decision<'_>) {
        for (member_id, member) in self.members.iter() {
            refuse(decision, member, member_id, ErrorCode::RebalanceInProgress);
        }
    }

    /// The group that follows a consumer group. If that `was_stable`, a member that has just joined
    /// can still get its assignment.
    pub(crate) fn take_over(
        decision: &mut Decision<'_>,
        generation: i32,
        members: Vec<(Str, Member)>,
        was_stable: bool,
    ) -> Classic {
        let mut group = Classic {
            generation,
            phase: Phase::Stable { sync_until: NEVER },
            protocol_type: Some(Str::from(CONSUMER)),
            ..Classic::default()
        };
        for (member_id, member) in members {
            group.insert_stored_member(member_id, Box::new(member));
        }
        group.protocol = Some(group.select_protocol());

        group.activate(decision.time());
        if !was_stable {
            group.rebalance_if_leaderless(decision);
        }
        group
    }

    /// A former consumer group must rebalance: partitions may have no owner, and a member must
    /// learn that it leads and watch the topics. A failover forgets a rebalance that has begun, so
    /// the missing leader in the group's record stands for it.
    pub(super) fn rebalance_if_leaderless(&mut self, decision: &mut Decision<'_>) {
        if self.leader.is_none() && matches!(self.phase, Phase::Stable { .. }) {
            self.rebalance(decision, format_args!("it is a classic group again"));
        }
    }
}
