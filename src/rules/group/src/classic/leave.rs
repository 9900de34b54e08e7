//! LeaveGroup: members leave by themselves, or are removed by an administrator.

use milena_machine::EventKind;
use milena_types::ErrorCode;
use milena_wire::messages::leave_group_request::MemberIdentity;
use milena_wire::messages::leave_group_response::MemberResponse;

use super::Classic;
use crate::decision::Decision;
use crate::text::Quoted;

impl Classic {
    /// Removes `members`. Returns a result for each of them.
    pub(crate) fn leave(
        &mut self,
        decision: &mut Decision<'_>,
        members: &[MemberIdentity],
    ) -> Vec<MemberResponse> {
        let mut results = Vec::with_capacity(members.len());
        for identity in members {
            let left = self.leave_one(decision, identity);
            results.push(left_result(identity, left.err()));
        }

        if !self.is_empty() && results.iter().any(|result| result.error_code == 0) {
            self.rebalance(decision, format_args!("members left"));
        }
        results
    }

    /// Removes one member, or a client that was about to join.
    fn leave_one(
        &mut self,
        decision: &mut Decision<'_>,
        identity: &MemberIdentity,
    ) -> Result<(), ErrorCode> {
        let instance_id = identity.group_instance_id.as_ref();
        let member_id = match instance_id {
            // An administrator knows only the instance id.
            Some(instance_id) if identity.member_id.as_bytes().is_empty() => {
                let current = self.static_members.get(instance_id);
                current.ok_or(ErrorCode::UnknownMemberId)?.clone()
            }
            _ => identity.member_id.clone(),
        };

        if self.pending.remove(&member_id).is_some() {
            return Ok(());
        }

        self.check_member(&member_id, instance_id)?;

        let reason = identity
            .reason
            .as_ref()
            .map_or("not provided", |reason| reason);
        if let Some(member) = self.members.get(&member_id) {
            let member = member.named(&member_id);
            let what = format_args!("{member} left, reason: {}", Quoted(reason));
            decision.record(EventKind::RebalanceCause, what);
        }
        self.remove_member(decision, &member_id, ErrorCode::UnknownMemberId);
        Ok(())
    }
}

/// The result for one member.
pub(crate) fn left_result(identity: &MemberIdentity, error: Option<ErrorCode>) -> MemberResponse {
    MemberResponse {
        member_id: identity.member_id.clone(),
        group_instance_id: identity.group_instance_id.clone(),
        error_code: error.map_or(0, |code| code as i16),
        ..MemberResponse::default()
    }
}
