//! ConsumerGroupHeartbeat and ConsumerGroupDescribe: finds or creates the group, and words the
//! errors.

use milena_machine::Now;
use milena_types::{ErrorCode, Uuid};
use milena_wire::Str;
use milena_wire::messages::consumer_group_describe_response::DescribedGroup;
use milena_wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use milena_wire::messages::consumer_group_heartbeat_response::ConsumerGroupHeartbeatResponse;

use crate::consumer::{ID_BYTES_MAX, check_assignor, check_form};
use crate::group::typed::Typed;
use crate::{Caller, Groups, GroupsOutcome};

impl Groups {
    pub(crate) fn consumer_heartbeat(
        &mut self,
        caller: &Caller,
        [high, low]: [u64; 2],
        mut request: ConsumerGroupHeartbeatRequest,
        now: Now,
        outcome: &mut GroupsOutcome,
    ) -> ConsumerGroupHeartbeatResponse {
        // In version 0 the coordinator chooses the id of a new member. In later versions clients
        // choose their ids (KIP-1082).
        if caller.version == 0 && request.member_epoch == 0 && request.member_id.is_empty() {
            request.member_id = Str::from(Uuid::from_entropy(high, low).to_string());
        }

        match self.try_consumer_heartbeat(caller, &request, now, outcome) {
            Ok(response) => response,
            Err((code, mut message)) => {
                message.truncate(message.floor_char_boundary(ID_BYTES_MAX));
                ConsumerGroupHeartbeatResponse {
                    error_code: code.code(),
                    error_message: Some(Str::from(message)),
                    ..Default::default()
                }
            }
        }
    }

    fn try_consumer_heartbeat(
        &mut self,
        caller: &Caller,
        request: &ConsumerGroupHeartbeatRequest,
        now: Now,
        outcome: &mut GroupsOutcome,
    ) -> Result<ConsumerGroupHeartbeatResponse, (ErrorCode, String)> {
        check_form(request).map_err(|message| (ErrorCode::InvalidRequest, message))?;

        let group_id = &request.group_id;
        check_assignor(request, &self.cluster.group_config(group_id).consumer)?;
        if request.member_epoch == 0 {
            self.create_for_member(group_id)?;
        }

        let result = self.with_group(group_id, now, outcome, |group, decision| {
            group.consumer_heartbeat(decision, caller, request)
        });
        result.unwrap_or_else(|| {
            let message = format!("Consumer group {group_id} not found.");
            Err((ErrorCode::GroupIdNotFound, message))
        })
    }

    pub(crate) fn describe_consumer(&self, group_id: Str) -> DescribedGroup {
        let found = self.groups.get(&group_id);
        if let Some(Typed::Consumer(group)) = found.and_then(|group| group.typed.as_deref()) {
            return group.described(group_id, &*self.cluster);
        }

        let problem = if found.is_some() {
            "is not a consumer group"
        } else {
            "not found"
        };
        DescribedGroup {
            error_code: ErrorCode::GroupIdNotFound.code(),
            error_message: Some(Str::from(format!("Group {group_id} {problem}."))),
            group_id,
            ..Default::default()
        }
    }
}
