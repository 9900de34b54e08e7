//! StreamsGroupHeartbeat and StreamsGroupDescribe: finds or creates the group, and words the
//! errors.

use milena_machine::Now;
use milena_wire::Str;
use milena_wire::messages::streams_group_describe_response::DescribedGroup;
use milena_wire::messages::streams_group_heartbeat_request::StreamsGroupHeartbeatRequest;
use milena_wire::messages::streams_group_heartbeat_response::StreamsGroupHeartbeatResponse;

use super::not_found;
use crate::group::typed::Typed;
use crate::membership::GroupType;
use crate::streams::{JOIN, Refusal, validate};
use crate::{Caller, Groups, GroupsOutcome, StreamsHeartbeatReply};

impl Groups {
    pub(crate) fn streams_heartbeat(
        &mut self,
        caller: &Caller,
        request: &StreamsGroupHeartbeatRequest,
        now: Now,
        outcome: &mut GroupsOutcome,
    ) -> StreamsHeartbeatReply {
        match self.try_streams_heartbeat(caller, request, now, outcome) {
            Ok(reply) => reply,
            Err((code, message)) => StreamsHeartbeatReply {
                response: StreamsGroupHeartbeatResponse {
                    error_code: code.code(),
                    error_message: Some(message.into()),
                    ..Default::default()
                },
                missing_topics: Vec::new(),
            },
        }
    }

    fn try_streams_heartbeat(
        &mut self,
        caller: &Caller,
        request: &StreamsGroupHeartbeatRequest,
        now: Now,
        outcome: &mut GroupsOutcome,
    ) -> Result<StreamsHeartbeatReply, Refusal> {
        let topology = validate(request)?;

        let group_id = &request.group_id;
        if request.member_epoch == JOIN {
            self.create_for_member(group_id)?;
        }

        let reply = self.with_group(group_id, now, outcome, |group, decision| {
            if let Some(topology) = &topology
                && group.typed.is_none()
                && group.classic.is_empty()
            {
                topology.check_runnable(decision.cluster)?;
                group.convert_empty(decision, GroupType::Streams);
            }

            match group.typed.as_deref_mut() {
                Some(Typed::Streams(group)) if request.member_epoch < JOIN => {
                    group.leave(decision, request)
                }
                Some(Typed::Streams(group)) => group.heartbeat(decision, caller, request, topology),
                _ => Err(not_found(group_id, GroupType::Streams, true)),
            }
        });
        reply.unwrap_or_else(|| Err(not_found(group_id, GroupType::Streams, false)))
    }

    pub(crate) fn describe_streams(&self, group_id: Str) -> DescribedGroup {
        let found = self.groups.get(&group_id);
        let (code, message) = match found.and_then(|group| group.typed.as_deref()) {
            Some(Typed::Streams(group)) => return group.described(group_id, &*self.cluster),
            _ => not_found(&group_id, GroupType::Streams, found.is_some()),
        };

        DescribedGroup {
            group_id,
            error_code: code.code(),
            error_message: Some(message.into()),
            ..Default::default()
        }
    }
}
