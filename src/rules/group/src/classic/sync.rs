//! SyncGroup: the leader sends the assignment, and every member receives its part.

use std::collections::BTreeMap;

use bytes::Bytes;
use milena_probe::{reachable, verify};
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::sync_group_request::{SyncGroupRequest, SyncGroupRequestAssignment};
use milena_wire::messages::sync_group_response::SyncGroupResponse;

use super::{Classic, Phase, sync_error};
use crate::Reply;
use crate::decision::{Decision, Token};

/// The most bytes of the assignments of a generation, which are written in one record with the
/// members.
const ASSIGNMENTS_BYTES_MAX: usize = 7 * 1024 * 1024;

impl Classic {
    /// Handles a SyncGroup request.
    pub(crate) fn sync(
        &mut self,
        decision: &mut Decision<'_>,
        token: Token,
        request: SyncGroupRequest,
    ) {
        if let Err(code) = self.check_sync(&request) {
            return decision.reply(token, sync_error(code));
        }

        let member_id = &request.member_id;
        let Some(member) = self.members.get_mut(member_id) else {
            return;
        };

        member.has_synced = true;
        if let Phase::Stable { .. } = self.phase {
            let assignment = member.assignment.clone();
            return decision.reply(token, self.synced(assignment));
        }

        if let Some(earlier) = member.sync.replace(token) {
            // The client has sent the request again, and does not wait for the first answer.
            reachable!("group: a member repeated a SyncGroup request that was waiting");
            decision.reply(earlier, sync_error(ErrorCode::RebalanceInProgress));
        }

        if self.leader.as_ref() == Some(member_id) {
            self.assign(decision, request.assignments);
        }
    }

    fn check_sync(&self, request: &SyncGroupRequest) -> Result<(), ErrorCode> {
        self.check_member(&request.member_id, request.group_instance_id.as_ref())?;
        if request.generation_id != self.generation {
            return Err(ErrorCode::IllegalGeneration);
        }

        let differs = |requested: &Option<Str>, selected: &Option<Str>| {
            requested.is_some() && selected.is_some() && requested != selected
        };

        // A consumer group tells each member its own first protocol. If the downgrade has selected
        // another, the member must join again: the error for a wrong protocol would end it.
        if self.leader.is_none()
            && differs(&request.protocol_name, &self.protocol)
            && let Some(member) = self.members.get(&request.member_id)
            && member.protocols.first().map(|first| &first.name) == request.protocol_name.as_ref()
        {
            return Err(ErrorCode::RebalanceInProgress);
        }

        if differs(&request.protocol_type, &self.protocol_type)
            || differs(&request.protocol_name, &self.protocol)
        {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }

        match self.phase {
            Phase::Preparing { .. } => Err(ErrorCode::RebalanceInProgress),
            _ => Ok(()),
        }
    }

    /// Records the assignment of the leader, which makes the group stable, and sends the members
    /// their parts.
    fn assign(
        &mut self,
        decision: &mut Decision<'_>,
        assignments: Vec<SyncGroupRequestAssignment>,
    ) {
        verify!(
            matches!(self.phase, Phase::Completing { .. }),
            "a generation gets one assignment, after its joins"
        );

        let bytes: usize = assignments.iter().map(|part| part.assignment.len()).sum();
        if bytes > ASSIGNMENTS_BYTES_MAX {
            return self.refuse_assignment(decision, bytes);
        }

        let assignments: BTreeMap<Str, Bytes> = assignments
            .into_iter()
            .map(|part| (part.member_id, part.assignment))
            .collect();
        let part_of = |member_id: &Str| assignments.get(member_id).cloned().unwrap_or_default();
        let record = self.to_record(decision.now.wall, |member_id, _| part_of(member_id));
        decision.write_classic(Some(record));

        let now = decision.time();
        let mut waiting = Vec::with_capacity(self.members.len());
        for (member_id, member) in self.members.iter_mut() {
            if let Some(token) = member.sync.take() {
                member.deadline = now.after(member.session());
                self.next_check = self.next_check.min(member.deadline);
                waiting.push((token, part_of(member_id)));
            }
        }

        for (token, assignment) in waiting {
            decision.reply(token, self.synced(assignment));
        }
    }

    fn refuse_assignment(&mut self, decision: &mut Decision<'_>, bytes: usize) {
        decision.warn(format_args!(
            "its assignment has {bytes} bytes, more than {ASSIGNMENTS_BYTES_MAX}"
        ));
        self.refuse_syncs(decision, ErrorCode::UnknownServerError);
        self.rebalance(decision, format_args!("the assignment is too large"));
    }

    fn synced(&self, assignment: Bytes) -> Reply {
        Reply::SyncGroup(SyncGroupResponse {
            protocol_type: self.protocol_type.clone(),
            protocol_name: self.protocol.clone(),
            assignment,
            ..SyncGroupResponse::default()
        })
    }
}
