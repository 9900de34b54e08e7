//! Members of a consumer group that speak the classic protocol. None of them is the leader, and the
//! generation of each is its member epoch. A member takes a step towards its target when it joins
//! again, which heartbeats ask it to do.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_machine::EventKind;
use milena_probe::sometimes;
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::join_group_response::JoinGroupResponse;
use milena_wire::messages::leave_group_request::MemberIdentity;
use milena_wire::messages::leave_group_response::MemberResponse;
use milena_wire::messages::sync_group_request::SyncGroupRequest;
use milena_wire::messages::sync_group_response::SyncGroupResponse;

use super::reconcile::Report;
use super::{Consumer, Member, State, embedded};
use crate::Reply;
use crate::classic::{
    self, CONSUMER, Classic, Join, MEMBER_ID_REQUIRED_SINCE, NEVER, join_error, left_result,
};
use crate::decision::Decision;

/// Classic members bring their own session timeouts.
const OWN_SESSION: Duration = Duration::ZERO;

impl Consumer {
    /// Whether all classic members support a protocol. One must be left for a downgrade.
    pub(super) fn is_common(&self, protocol: &Str) -> bool {
        self.hard
            .index
            .protocols
            .get(protocol)
            .copied()
            .unwrap_or(0)
            == self.hard.index.classic_members
    }

    /// Answers JoinGroup at once.
    pub(crate) fn classic_join(
        &mut self,
        decision: &mut Decision<'_>,
        join: &Join,
    ) -> Result<Reply, ErrorCode> {
        let request = &join.request;
        let config = &decision.config().consumer;
        let now = decision.time();
        let instance_id = request.group_instance_id.as_ref();

        let may_join = config.allows_upgrade || config.allows_downgrade;
        let has_common_protocol = request
            .protocols
            .iter()
            .any(|protocol| self.is_common(&protocol.name));
        if request.protocol_type != CONSUMER || !has_common_protocol || !may_join {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }

        let mut member_id = request.member_id.clone();
        if member_id.is_empty() {
            member_id = Classic::default().new_member_id(join);
            if instance_id.is_none() && join.caller.version >= MEMBER_ID_REQUIRED_SINCE {
                return Ok(join_error(&member_id, ErrorCode::MemberIdRequired));
            }
        } else if instance_id.is_some() {
            self.member(decision.group_id, &member_id, instance_id)
                .map_err(|(code, _)| code)?;
        }

        let joining = classic::Member::joining(&join.caller, request);
        let (mut metadata, owned) = embedded::subscription(decision.cluster, &joining)
            .ok_or(ErrorCode::InconsistentGroupProtocol)?;

        // What the request leaves out stays as the member or its static predecessor had it.
        let known = self.hard.members.get(&member_id).map(Box::as_ref);
        if let Some(known) = known.or_else(|| self.static_member(instance_id)) {
            let before = known.metadata.clone();
            metadata.instance_id = metadata.instance_id.or(before.instance_id);
            metadata.rack_id = metadata.rack_id.or(before.rack_id);
            metadata.server_assignor = before.server_assignor;
        }

        let generation = self.generation();
        let is_successor =
            request.member_id.is_empty() && self.static_member(instance_id).is_some();
        let is_changed = self
            .put_member(decision, &member_id, metadata)
            .map_err(|(code, _)| code)?;
        sometimes!("a classic member joined a consumer group");
        self.update_epoch(decision, is_changed);

        // After a downgrade, the next assignment is the work of the group's leader. The successor
        // of a static member then stays in epoch 0, and joins again.
        let is_outdated = self.hard.assignment_epoch < self.hard.epoch;
        let awaits_leader =
            is_successor && is_outdated && self.must_downgrade(decision, generation);
        if !awaits_leader {
            self.update_target(decision, config);

            // The successor of a static member owns nothing yet.
            let epoch = self.hard.members[&member_id].current.epoch;
            let owned = Some(if epoch > 0 { owned } else { Default::default() });
            self.reconcile(decision, &member_id, &Report { epoch, owned }, is_changed);
        }
        self.renew(&member_id, now, OWN_SESSION, |member, _| {
            member.rebalance_deadline(now)
        });

        Ok(Reply::JoinGroup(JoinGroupResponse {
            generation_id: self.hard.members[&member_id].current.epoch,
            protocol_type: Some(Str::from(CONSUMER)),
            protocol_name: request
                .protocols
                .first()
                .map(|protocol| protocol.name.clone()),
            member_id,
            ..JoinGroupResponse::default()
        }))
    }

    /// The member that sent a request, if it speaks the classic protocol and is in `generation`.
    fn classic_member(
        &self,
        decision: &Decision<'_>,
        member_id: &Str,
        instance_id: Option<&Str>,
        generation: i32,
    ) -> Result<&Member, ErrorCode> {
        match self.member(decision.group_id, member_id, instance_id) {
            Err((code, _)) => Err(code),
            Ok(member) if !member.is_classic() => Err(ErrorCode::UnknownMemberId),
            Ok(member) if member.current.epoch != generation => Err(ErrorCode::IllegalGeneration),
            Ok(member) => Ok(member),
        }
    }

    /// Answers SyncGroup at once.
    pub(crate) fn classic_sync(
        &mut self,
        decision: &mut Decision<'_>,
        request: SyncGroupRequest,
    ) -> Result<Reply, ErrorCode> {
        let SyncGroupRequest {
            member_id,
            group_instance_id,
            protocol_type,
            protocol_name,
            ..
        } = request;

        let member = self.classic_member(
            decision,
            &member_id,
            group_instance_id.as_ref(),
            request.generation_id,
        )?;

        let has_other_type = protocol_type.as_ref().is_some_and(|name| *name != CONSUMER);
        let has_other_protocol = protocol_name.as_ref().is_some_and(|name| {
            member
                .protocols()
                .iter()
                .all(|protocol| protocol.name != *name)
        });
        if has_other_type || has_other_protocol {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }

        let is_behind = member.current.epoch < self.hard.assignment_epoch;
        if is_behind && member.current.state != State::Unrevoked {
            return Err(self.ask_to_join(decision, &member_id));
        }

        let assignment =
            embedded::assignment(decision.cluster, member, member.current.assigned.keys());
        self.renew(&member_id, decision.time(), OWN_SESSION, |_, _| NEVER);
        Ok(Reply::SyncGroup(SyncGroupResponse {
            protocol_type,
            protocol_name,
            assignment,
            ..Default::default()
        }))
    }

    /// Answers Heartbeat.
    pub(crate) fn classic_heartbeat(
        &mut self,
        decision: &mut Decision<'_>,
        request: &HeartbeatRequest,
    ) -> Result<(), ErrorCode> {
        let member_id = &request.member_id;
        self.classic_member(
            decision,
            member_id,
            request.group_instance_id.as_ref(),
            request.generation_id,
        )?;

        // Without a downgrade, nothing else would assign the partitions of a member that has left.
        if self.has_only_classic_members() {
            let config = &decision.config().consumer;
            self.update_epoch(decision, false);
            self.update_target(decision, config);
        }

        let Member {
            current, target, ..
        } = &*self.hard.members[member_id];
        let can_step = match current.state {
            State::Stable => false,
            State::Unrevoked => true,
            // An eager consumer stops all its partitions for each join, so it waits until all new
            // ones are free.
            State::Unreleased => target.iter().all(|partition| {
                current.assigned.contains_key(partition)
                    || !self.hard.index.owned.contains_key(partition)
            }),
        };
        if can_step || current.epoch < self.hard.assignment_epoch {
            return Err(self.ask_to_join(decision, member_id));
        }

        self.renew(member_id, decision.time(), OWN_SESSION, |_, until| until);
        Ok(())
    }

    /// Gives a member its rebalance timeout to join again. Returns the error that tells it so.
    fn ask_to_join(&mut self, decision: &Decision<'_>, member_id: &Str) -> ErrorCode {
        let now = decision.time();
        self.renew(member_id, now, OWN_SESSION, |member, until| {
            until.min(member.rebalance_deadline(now))
        });
        ErrorCode::RebalanceInProgress
    }

    /// Answers LeaveGroup, with which administrators remove members of both protocols.
    pub(crate) fn classic_leave(
        &mut self,
        decision: &mut Decision<'_>,
        members: &[MemberIdentity],
    ) -> Vec<MemberResponse> {
        let mut leaving = BTreeMap::new();
        let mut results = Vec::with_capacity(members.len());
        for identity in members {
            let instance_id = identity.group_instance_id.as_ref();
            let found = match self.static_member(instance_id) {
                Some(member) if identity.member_id.is_empty() => Ok(member),
                _ => self.member(decision.group_id, &identity.member_id, instance_id),
            };
            if let Ok(member) = &found {
                leaving.insert(member.id.clone(), "left");
            }
            results.push(left_result(identity, found.err().map(|(code, _)| code)));
        }

        self.remove_members(decision, EventKind::RebalanceCause, &leaving);
        results
    }
}
