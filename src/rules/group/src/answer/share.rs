//! The requests about share groups: finds or creates the group, and words the errors.

use milena_machine::Now;
use milena_types::TopicId;
use milena_wire::Str;
use milena_wire::messages::alter_share_group_offsets_request::AlterShareGroupOffsetsRequest;
use milena_wire::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequest;
use milena_wire::messages::share_group_describe_response::DescribedGroup;
use milena_wire::messages::share_group_heartbeat_request::ShareGroupHeartbeatRequest;
use milena_wire::messages::share_group_heartbeat_response::ShareGroupHeartbeatResponse;

use super::not_found;
use crate::consumer::{ID_BYTES_MAX, Refusal};
use crate::decision::Decision;
use crate::group::typed::Typed;
use crate::membership::{GroupType, Membership};
use crate::share::{
    Share, check_form, check_group_id, refused_alteration, refused_deletion, refused_group_deletion,
};
use crate::{Caller, Groups, GroupsOutcome, StateReport, Token};

impl Groups {
    pub(crate) fn share_heartbeat(
        &mut self,
        caller: &Caller,
        request: &ShareGroupHeartbeatRequest,
        now: Now,
        outcome: &mut GroupsOutcome,
    ) -> ShareGroupHeartbeatResponse {
        let group_id = &request.group_id;
        let result = check_form(request).and_then(|()| {
            if request.member_epoch == 0 {
                self.create_for_member(group_id)?;
            }
            self.with_share(group_id, now, outcome, |group, decision| {
                group.heartbeat(decision, caller, request)
            })
        });

        result.unwrap_or_else(|(code, mut message)| {
            message.truncate(message.floor_char_boundary(ID_BYTES_MAX));
            ShareGroupHeartbeatResponse {
                error_code: code.code(),
                error_message: Some(Str::from(message)),
                ..Default::default()
            }
        })
    }

    pub(crate) fn describe_share(&self, group_id: Str) -> DescribedGroup {
        if let Some(group) = self.share(&group_id) {
            return group.described(group_id, &*self.cluster);
        }

        let (code, message) = match check_group_id(&group_id) {
            Err(refusal) => refusal,
            Ok(()) => {
                let exists = self.groups.contains_key(&group_id);
                not_found(&group_id, GroupType::Share, exists)
            }
        };
        DescribedGroup {
            group_id,
            error_code: code.code(),
            error_message: Some(Str::from(message)),
            ..Default::default()
        }
    }

    /// Like an unknown group, one of another type has no partitions with share state.
    pub(crate) fn share_partitions(&self, group_id: &Str) -> Vec<(TopicId, Vec<i32>)> {
        let group = self.share(group_id);
        group.map(Share::initialized_partitions).unwrap_or_default()
    }

    /// Creates the group if it does not exist, so that offsets can be set before the first member
    /// joins.
    pub(crate) fn alter_share_offsets(
        &mut self,
        token: Token,
        request: &AlterShareGroupOffsetsRequest,
        now: Now,
        outcome: &mut GroupsOutcome,
    ) {
        let group_id = &request.group_id;
        let result = check_group_id(group_id).and_then(|()| {
            self.create_for_member(group_id)?;
            self.with_share(group_id, now, outcome, |group, decision| {
                group.alter_offsets(decision, token, request)
            })
        });

        if let Err(refusal) = result {
            outcome.replies.push((token, refused_alteration(refusal)));
        }
    }

    pub(crate) fn delete_share_offsets(
        &mut self,
        token: Token,
        request: &DeleteShareGroupOffsetsRequest,
        now: Now,
        outcome: &mut GroupsOutcome,
    ) {
        let result = check_group_id(&request.group_id).and_then(|()| {
            self.with_share(&request.group_id, now, outcome, |group, decision| {
                group.delete_offsets(decision, token, request)
            })
        });

        if let Err(refusal) = result {
            outcome.replies.push((token, refused_deletion(refusal)));
        }
    }

    /// Whether the group could be deleted, were it not for its share state.
    pub(crate) fn has_only_share_state(&self, group_id: &Str) -> bool {
        let group = self.share(group_id);
        group.is_some_and(|group| !group.has_members() && group.has_share_state())
    }

    pub(crate) fn delete_share_group(
        &mut self,
        token: Token,
        group_id: &Str,
        now: Now,
        outcome: &mut GroupsOutcome,
    ) {
        let result = self.with_share(group_id, now, outcome, |group, decision| {
            group.delete(decision, token)
        });

        if let Err(refusal) = result {
            let reply = refused_group_deletion(group_id, refusal);
            outcome.replies.push((token, reply));
        }
    }

    pub(crate) fn share_state_changed(
        &mut self,
        report: StateReport,
        now: Now,
        outcome: &mut GroupsOutcome,
    ) {
        let group_id = report.group_id.clone();
        self.with_group(&group_id, now, outcome, |group, decision| {
            if let Some(group) = group.share_mut() {
                group.state_changed(decision, report);
            }
        });
    }

    fn share(&self, group_id: &Str) -> Option<&Share> {
        self.groups.get(group_id)?.share()
    }

    /// Decides about a share group. A group that was just created becomes one if `decide` writes
    /// a record. No other group does: its offsets would mean nothing.
    fn with_share<R>(
        &mut self,
        group_id: &Str,
        now: Now,
        outcome: &mut GroupsOutcome,
        decide: impl FnOnce(&mut Share, &mut Decision<'_>) -> Result<R, Refusal>,
    ) -> Result<R, Refusal> {
        let result = self.with_group(group_id, now, outcome, |group, decision| {
            if group.is_unused() {
                let records_before = decision.outcome.records.len();
                let mut created = Share::default();
                let result = decide(&mut created, decision)?;
                if decision.outcome.records.len() > records_before {
                    group.typed = Some(Box::new(Typed::Share(created)));
                }
                return Ok(result);
            }

            match group.share_mut() {
                Some(group) => decide(group, decision),
                None => Err(not_found(group_id, GroupType::Share, true)),
            }
        });
        result.unwrap_or_else(|| Err(not_found(group_id, GroupType::Share, false)))
    }
}
