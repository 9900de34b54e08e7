//! JoinGroup: which members may join, and what a join changes.

use std::time::Duration;

use milena_probe::{always, reachable};
use milena_types::{ErrorCode, Instant};
use milena_wire::Str;
use milena_wire::messages::join_group_request::JoinGroupRequest;
use milena_wire::messages::join_group_response::{JoinGroupResponse, JoinGroupResponseMember};

use super::{Classic, Member, Phase, join_error};
use crate::decision::{Decision, Token};
use crate::text::{NamedMember, Quoted};
use crate::{Caller, Reply};

/// The first version in which a new member must join again with the id that it is given (KIP-394).
pub(crate) const MEMBER_ID_REQUIRED_SINCE: i16 = 4;

/// A new member does not send heartbeats, since it does not know its id. It is removed if the
/// rebalance takes longer.
const NEW_MEMBER_JOIN_TIMEOUT: Duration = Duration::from_secs(300);

/// The most ids of one group that were given to clients and not used yet. Clients use them at once,
/// so the oldest ones belong to clients that have gone.
const PENDING_MEMBERS_MAX: usize = 10_000;

/// The most bytes of ids and metadata of all members of a group. They are written in one record
/// with the assignments.
const MEMBERS_BYTES_MAX: usize = 8 * 1024 * 1024;

/// The most characters of a client's name in the ids of its members. Only people read it there.
const MEMBER_ID_PREFIX_MAX: usize = 255;

/// A valid JoinGroup request.
pub(crate) struct Join {
    pub token: Token,
    pub caller: Caller,
    pub entropy: [u64; 2],
    /// Without duplicate protocols.
    pub request: JoinGroupRequest,
}

impl Join {
    pub(super) fn reason(&self) -> Quoted<'_> {
        match &self.request.reason {
            Some(reason) if !reason.as_bytes().is_empty() => Quoted(reason),
            _ => Quoted("not provided"),
        }
    }
}

impl Classic {
    /// Handles a JoinGroup request.
    pub(crate) fn join(&mut self, decision: &mut Decision<'_>, join: Join) {
        let member_id = &join.request.member_id;
        if !self.has_room_for(&join.request, decision.settings.max_size) {
            reachable!("group: a classic group is full");
            decision.note(format_args!("refused a member, because the group is full"));
            decision.reply(
                join.token,
                join_error(&Str::new(), ErrorCode::GroupMaxSizeReached),
            );
            self.pending.remove(member_id);

            let was_member =
                self.remove_member(decision, member_id, ErrorCode::GroupMaxSizeReached);
            return self.after_removal(decision, was_member, format_args!("a member was refused"));
        }

        if !self.supports(&join.request) {
            return decision.reply(
                join.token,
                join_error(member_id, ErrorCode::InconsistentGroupProtocol),
            );
        }

        if member_id.as_bytes().is_empty() {
            self.join_without_id(decision, join)
        } else {
            self.join_with_id(decision, join)
        }
    }

    /// Whether a member may join. While the group rebalances, those count that have joined already,
    /// so that the last ones are refused after the limit was lowered.
    fn has_room_for(&self, request: &JoinGroupRequest, max_size: usize) -> bool {
        // A static member that has restarted takes the place of its predecessor.
        let known = self.members.get(&request.member_id).or_else(|| {
            let instance_id = request.group_instance_id.as_ref()?;
            self.members.get(self.static_members.get(instance_id)?)
        });

        let has_place = match self.phase {
            Phase::Empty => true,
            Phase::Preparing { .. } => {
                known.is_some_and(|member| member.join.is_some()) || self.joining < max_size
            }
            Phase::Completing { .. } | Phase::Stable { .. } => {
                known.is_some() || self.members.len() < max_size
            }
        };

        let requested_bytes: usize = request
            .protocols
            .iter()
            .map(|protocol| protocol.name.as_bytes().len() + protocol.metadata.len())
            .sum();
        let other_bytes = self.bytes - known.map_or(0, |member| member.bytes());
        has_place && other_bytes + requested_bytes <= MEMBERS_BYTES_MAX
    }

    /// Whether all members support one of the protocols.
    fn supports(&self, request: &JoinGroupRequest) -> bool {
        if self.is_empty() {
            return !request.protocol_type.as_bytes().is_empty() && !request.protocols.is_empty();
        }

        if self.protocol_type.as_ref() != Some(&request.protocol_type) {
            return false;
        }

        request.protocols.iter().any(|protocol| {
            let supporters = self.supporters.get(&protocol.name).copied().unwrap_or(0);
            supporters == self.members.len()
        })
    }

    fn join_without_id(&mut self, decision: &mut Decision<'_>, join: Join) {
        let instance_id = join.request.group_instance_id.clone();
        let member_id = self.new_member_id(&join);

        if let Some(instance_id) = &instance_id
            && let Some(replaced) = self.static_members.get(instance_id).cloned()
        {
            return self.replace_static_member(decision, join, &replaced, member_id);
        }

        // A client that retries without an id would add a member each time. So it first gets an id,
        // and joins again with it (KIP-394).
        if instance_id.is_none() && join.caller.version >= MEMBER_ID_REQUIRED_SINCE {
            let session = super::millis(join.request.session_timeout_ms);
            let until = decision.time().after(session);
            self.add_pending(member_id.clone(), until);
            return decision.reply(
                join.token,
                join_error(&member_id, ErrorCode::MemberIdRequired),
            );
        }

        self.add_member(decision, &join, member_id);
    }

    fn join_with_id(&mut self, decision: &mut Decision<'_>, join: Join) {
        let token = join.token;
        let request = &join.request;
        let member_id = &request.member_id;
        if request.group_instance_id.is_none() && self.pending.contains(member_id) {
            return self.add_member(decision, &join, member_id.detached());
        }

        if let Err(code) = self.check_member(member_id, request.group_instance_id.as_ref()) {
            return decision.reply(token, join_error(member_id, code));
        }

        let is_unchanged = self
            .members
            .get(member_id)
            .is_some_and(|member| member.has_protocols(&request.protocols));
        let is_leader = self.leader.as_ref() == Some(member_id);
        let needs_rebalance = match self.phase {
            Phase::Empty | Phase::Preparing { .. } => true,
            // The member may have missed the answer to its first request.
            Phase::Completing { .. } => !is_unchanged,
            // A leader joins again to assign anew, for example because topics have more partitions.
            // A former consumer group needs a rebalance to get one.
            Phase::Stable { .. } => is_leader || self.leader.is_none() || !is_unchanged,
        };
        if !needs_rebalance {
            return decision.reply(token, Reply::JoinGroup(self.joined(member_id)));
        }

        self.update_member(member_id, request);
        self.wait_for_members(decision, member_id, token);

        let named = NamedMember {
            id: member_id,
            client_id: &join.caller.client_id,
            host: &join.caller.client_host,
        };
        self.rebalance(
            decision,
            format_args!("{named} joined again, reason: {}", join.reason()),
        );
    }

    /// Adds a member to the group, which rebalances.
    fn add_member(&mut self, decision: &mut Decision<'_>, join: &Join, member_id: Str) {
        self.pending.remove(&member_id);

        let mut member = Member::joining(&join.caller, &join.request);
        member.deadline = decision.time().after(NEW_MEMBER_JOIN_TIMEOUT);
        member.join = Some(join.token);

        if self.members.is_empty() {
            self.protocol_type = Some(join.request.protocol_type.detached());
        }
        self.leader.get_or_insert_with(|| member_id.clone());
        if let Phase::Preparing {
            extension: Some(_), ..
        } = self.phase
        {
            self.has_new_member = true;
        }

        let named = member.named(&member_id).to_string();
        self.insert_member(member_id, Box::new(member));
        self.rebalance(
            decision,
            format_args!("{named} joined, reason: {}", join.reason()),
        );
    }

    /// The answer to a member that has joined the current generation.
    pub(super) fn joined(&self, member_id: &Str) -> JoinGroupResponse {
        let is_leader = self.leader.as_ref() == Some(member_id);
        JoinGroupResponse {
            generation_id: self.generation,
            protocol_type: self.protocol_type.clone(),
            protocol_name: Some(self.protocol.clone().unwrap_or_default()),
            leader: self.leader.clone().unwrap_or_default(),
            member_id: member_id.clone(),
            members: if is_leader {
                self.joined_members()
            } else {
                Vec::new()
            },
            ..JoinGroupResponse::default()
        }
    }

    /// What the leader needs to assign partitions.
    fn joined_members(&self) -> Vec<JoinGroupResponseMember> {
        let protocol = self.protocol.clone().unwrap_or_default();
        let members = self
            .members
            .iter()
            .map(|(member_id, member)| JoinGroupResponseMember {
                member_id: member_id.clone(),
                group_instance_id: member.instance_id.clone(),
                metadata: member.metadata(&protocol).cloned().unwrap_or_default(),
                ..JoinGroupResponseMember::default()
            });
        members.collect()
    }

    fn add_pending(&mut self, member_id: Str, until: Instant) {
        always!(self.pending.len() <= PENDING_MEMBERS_MAX);
        if self.pending.len() >= PENDING_MEMBERS_MAX
            && let Some((oldest, _)) = self.pending.iter().min_by_key(|(_, until)| **until)
        {
            let oldest = oldest.clone();
            self.pending.remove(&oldest);
        }

        self.pending.insert(member_id, until);
        self.check_at(until);
    }

    /// An id that no other member has: the name of the client or of its instance, and a random
    /// UUID.
    pub(crate) fn new_member_id(&self, join: &Join) -> Str {
        let name = join
            .request
            .group_instance_id
            .as_ref()
            .unwrap_or(&join.caller.client_id);
        let end = name
            .char_indices()
            .nth(MEMBER_ID_PREFIX_MAX)
            .map_or(name.as_bytes().len(), |(end, _)| end);

        let [mut high, low] = join.entropy;
        loop {
            let member_id = Str::from(format!("{}-{}", &name[..end], uuid(high, low)));
            if !self.members.contains(&member_id) && !self.pending.contains(&member_id) {
                return member_id;
            }
            high = high.wrapping_add(1 << 32);
        }
    }
}

/// Random numbers in the form of a random UUID.
fn uuid(high: u64, low: u64) -> String {
    // The bits of the version (4) and of the variant are fixed.
    let high = high & !0xf000 | 0x4000;
    let low = low & !(0b11 << 62) | 0b10 << 62;

    let first = high >> 32;
    let second = high >> 16 & 0xffff;
    let third = high & 0xffff;
    let fourth = low >> 48;
    let fifth = low & 0xffff_ffff_ffff;
    format!("{first:08x}-{second:04x}-{third:04x}-{fourth:04x}-{fifth:012x}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_have_the_form_of_random_uuids() {
        assert_eq!(uuid(0, 0), "00000000-0000-4000-8000-000000000000");
        assert_eq!(
            uuid(u64::MAX, u64::MAX),
            "ffffffff-ffff-4fff-bfff-ffffffffffff"
        );
    }
}
