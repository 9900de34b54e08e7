//! The heartbeats of consumers in both protocols. Either may change the type of the group.

use milena_types::ErrorCode;
use milena_wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use milena_wire::messages::consumer_group_heartbeat_response::ConsumerGroupHeartbeatResponse;
use milena_wire::messages::heartbeat_request::HeartbeatRequest;

use super::Group;
use super::typed::Typed;
use crate::Caller;
use crate::consumer::{Consumer, Refusal, check_pattern};
use crate::decision::Decision;
use crate::membership::{GroupType, Membership};

impl Group {
    /// The group, if it is a consumer group.
    pub(crate) fn consumer(&mut self) -> Option<&mut Consumer> {
        match self.typed.as_deref_mut() {
            Some(Typed::Consumer(group)) => Some(group),
            _ => None,
        }
    }

    pub(crate) fn consumer_heartbeat(
        &mut self,
        decision: &mut Decision<'_>,
        caller: &Caller,
        request: &ConsumerGroupHeartbeatRequest,
    ) -> Result<ConsumerGroupHeartbeatResponse, Refusal> {
        let config = &decision.config().consumer;
        check_pattern(request, self.consumer().as_deref())?;

        // A member that joins converts a classic group: at once if it is empty, otherwise by an
        // upgrade that takes over its members.
        let id = decision.group_id;
        let joins = request.member_epoch == 0;
        if joins {
            self.convert_empty(decision, GroupType::Consumer);
        }
        if joins && self.typed.is_none() {
            let mut group =
                Consumer::upgrade(&mut self.classic, decision, config).map_err(|reason| {
                    let message = format!(
                        "Cannot upgrade classic group {id} to consumer group because {reason}."
                    );
                    (ErrorCode::GroupIdNotFound, message)
                })?;

            // A member that only replaces a static one raises no epoch. If the upgrade has
            // interrupted a rebalance, some partitions would then never get an owner.
            let classic_epoch = group.epoch();
            let response = group.heartbeat(decision, config, caller, request);
            if group.epoch() == classic_epoch && !group.is_fully_assigned(decision.cluster) {
                group.next_epoch(decision);
            }

            self.typed = Some(Box::new(Typed::Consumer(group)));
            return response;
        }

        let is_classic = self.typed.is_none();
        match self.consumer() {
            Some(group) => {
                let generation = group.generation();
                let response = group.heartbeat(decision, config, caller, request);
                self.downgrade_if_due(decision, generation);
                response
            }
            // The removal of this member may have caused a downgrade, and the other error would
            // stop it for good.
            None if is_classic && request.member_epoch > 0 => Err((
                ErrorCode::UnknownMemberId,
                format!("Group {id} is a classic group now. The member must join again."),
            )),
            None => Err((
                ErrorCode::GroupIdNotFound,
                format!("Group {id} is not a consumer group."),
            )),
        }
    }

    /// Answers Heartbeat.
    pub(crate) fn heartbeat(
        &mut self,
        decision: &mut Decision<'_>,
        request: &HeartbeatRequest,
    ) -> Result<(), ErrorCode> {
        // A timeout that removes the last member of the consumer protocol leaves the downgrade to
        // this request, since a failover may keep only the first records of a timeout.
        if let Some(generation) = self.consumer().map(|group| group.generation()) {
            self.downgrade_if_due(decision, generation);
        }

        match self.consumer() {
            Some(group) => group.classic_heartbeat(decision, request),
            None => self.classic.heartbeat(decision, request),
        }
    }
}
