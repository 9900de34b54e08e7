//! Static members (KIP-345): a client that restarts with its `group.instance.id` takes the place of
//! its predecessor, if possible without a rebalance.

use milena_probe::sometimes;
use milena_types::ErrorCode;
use milena_wire::Str;

use super::{Classic, Join, Member, Phase, refuse};
use crate::Reply;
use crate::decision::Decision;

/// The first version in which a leader can be told to keep the assignment (KIP-814).
const SKIP_ASSIGNMENT_SINCE: i16 = 9;

impl Classic {
    /// Puts a joining member in the place of the one with the same instance id.
    pub(super) fn replace_static_member(
        &mut self,
        decision: &mut Decision<'_>,
        join: Join,
        replaced_id: &Str,
        member_id: Str,
    ) {
        let Some(replaced) = self.take_member(replaced_id) else {
            return;
        };
        refuse(
            decision,
            &replaced,
            replaced_id,
            ErrorCode::FencedInstanceId,
        );

        let former_leader = self.leader.clone();
        if self.leader.as_ref() == Some(replaced_id) {
            self.leader = Some(member_id.clone());
        }

        let mut member = Member::joining(&join.caller, &join.request);
        member.assignment = replaced.assignment.clone();
        member.is_new = false;
        member.deadline = decision.time().after(replaced.session());
        self.has_unsynced_predecessor |= !replaced.has_synced;
        self.insert_member(member_id.clone(), Box::new(member));

        let is_stable = matches!(self.phase, Phase::Stable { .. });
        if is_stable && self.protocol.as_ref() == Some(&self.select_protocol()) {
            sometimes!("a static member was replaced without a rebalance");
            return self.keep_assignment(decision, &join, &member_id, former_leader);
        }

        self.wait_for_members(decision, &member_id, join.token);
        self.rebalance(
            decision,
            format_args!("a static member was replaced, reason: {}", join.reason()),
        );
    }

    /// Lets the new member have the assignment of its predecessor.
    fn keep_assignment(
        &mut self,
        decision: &mut Decision<'_>,
        join: &Join,
        member_id: &Str,
        former_leader: Option<Str>,
    ) {
        let record = self.to_record(self.since, |_, member| member.assignment.clone());
        decision.write_classic(Some(record));

        let mut response = self.joined(member_id);
        if join.caller.version >= SKIP_ASSIGNMENT_SINCE {
            response.skip_assignment = self.leader.as_ref() == Some(member_id);
        } else {
            // A leader that cannot skip the assignment must not learn that it leads.
            response.leader = former_leader.unwrap_or_default();
            response.members = Vec::new();
        }

        decision.reply(join.token, Reply::JoinGroup(response));
    }
}
