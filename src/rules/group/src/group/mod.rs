//! A group of any type with its offsets.

mod heartbeat;
pub(crate) mod offsets;
pub(crate) mod typed;

use milena_probe::sometimes;
use milena_types::{ErrorCode, Instant, ProducerId};
use milena_wire::Str;
use milena_wire::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use milena_wire::messages::leave_group_request::MemberIdentity;
use milena_wire::messages::leave_group_response::MemberResponse;
use milena_wire::messages::list_groups_response::ListedGroup;

use crate::classic::{Classic, Join, NEVER, Phase, join_error};
use crate::decision::Decision;
use crate::group::offsets::Offsets;
use crate::group::typed::Typed;
use crate::membership::{GroupType, Membership};
use crate::share::Share;

/// A group. Clients that only commit offsets have one without members.
#[derive(Clone, Debug)]
pub(crate) struct Group {
    pub id: Str,
    /// The user that created it. No record names that user, so this is empty after loading.
    pub creator: Str,
    pub classic: Classic,
    /// The group, if it is of another type than the classic one.
    pub typed: Option<Box<Typed>>,
    /// Whether `classic` is ahead of the record that makes the group a classic one, which is about
    /// to be applied.
    pub is_ahead_of_record: bool,
    pub offsets: Offsets,
    /// Whether the group has had a commit since it was last deleted. It then exists until its own
    /// tombstone, so a clean-up can delete a topic first and the topic's group afterwards.
    pub has_had_offsets: bool,
    /// When the index of deadlines lists the group.
    pub listed_at: Instant,
}

impl Group {
    /// An empty group.
    pub(crate) fn new(id: Str) -> Group {
        Group {
            id,
            creator: Str::new(),
            classic: Classic::default(),
            typed: None,
            is_ahead_of_record: false,
            offsets: Offsets::default(),
            has_had_offsets: false,
            listed_at: NEVER,
        }
    }

    /// Whether the group can be forgotten.
    pub(crate) fn is_unused(&self) -> bool {
        self.typed.is_none()
            && self.offsets.is_empty()
            && !self.has_had_offsets
            && self.classic.is_unused()
    }

    /// Whether the group is a share group, which has no offsets.
    pub(crate) fn is_share(&self) -> bool {
        self.share().is_some()
    }

    /// The group, if it is a share group.
    pub(crate) fn share(&self) -> Option<&Share> {
        match self.typed.as_deref() {
            Some(Typed::Share(group)) => Some(group),
            _ => None,
        }
    }

    /// See [`Group::share`].
    pub(crate) fn share_mut(&mut self) -> Option<&mut Share> {
        match self.typed.as_deref_mut() {
            Some(Typed::Share(group)) => Some(group),
            _ => None,
        }
    }

    /// The offsets of the group in open transactions, with their producers.
    pub(crate) fn pending_offsets(&self) -> impl Iterator<Item = (ProducerId, (Str, Str, i32))> {
        let pending = self.offsets.pending();
        pending.map(|(topic, partition, producer)| {
            (*producer, (self.id.clone(), topic.clone(), *partition))
        })
    }

    /// No deadline of the group is earlier.
    pub(crate) fn next_check(&self) -> Instant {
        match &self.typed {
            Some(typed) => self.classic.next_check.min(typed.next_check()),
            None => self.classic.next_check,
        }
    }

    /// Does what is due.
    pub(crate) fn expire(&mut self, decision: &mut Decision<'_>) {
        self.classic.expire(decision);
        if let Some(typed) = &mut self.typed {
            typed.expire(decision);
        }
    }

    /// Checks the invariants. Returns the first contradiction.
    pub(crate) fn check(&self) -> Result<(), String> {
        self.classic.check()?;
        self.typed.as_ref().map_or(Ok(()), |typed| typed.check())
    }

    /// Makes an empty classic group one of `group_type`, with the same offsets.
    pub(crate) fn convert_empty(&mut self, decision: &mut Decision<'_>, group_type: GroupType) {
        if self.typed.is_none() && self.classic.is_empty() {
            if std::mem::take(&mut self.classic).is_recorded {
                decision.write_classic(None);
            }
            self.typed = Some(Box::new(Typed::new(group_type)));
        }
    }

    /// Handles a JoinGroup request. An empty group of another type becomes a classic one.
    pub(crate) fn join(&mut self, decision: &mut Decision<'_>, join: Join) {
        if let Some(group) = self.consumer().filter(|group| group.has_members()) {
            let generation = group.generation();
            let result = group.classic_join(decision, &join);
            let reply = result.unwrap_or_else(|code| join_error(&Str::new(), code));
            decision.reply(join.token, reply);
            return self.downgrade_if_due(decision, generation);
        }

        if let Some(typed) = &self.typed
            && !typed.is_replaceable()
        {
            let reply = join_error(&Str::new(), ErrorCode::InconsistentGroupProtocol);
            return decision.reply(join.token, reply);
        }

        let member_id = &join.request.member_id;
        if self.typed.is_some() && !member_id.is_empty() {
            return decision.reply(
                join.token,
                join_error(member_id, ErrorCode::UnknownMemberId),
            );
        }

        // A client without an id begins the classic group, even if it is refused.
        if !self.classic.is_recorded && member_id.is_empty() {
            self.record_as_classic(decision);
        }
        self.classic.join(decision, join);
    }

    /// Handles a LeaveGroup request. Returns a result for each of `members`.
    pub(crate) fn leave(
        &mut self,
        decision: &mut Decision<'_>,
        members: &[MemberIdentity],
    ) -> Vec<MemberResponse> {
        let Some(group) = self.consumer() else {
            return self.classic.leave(decision, members);
        };

        let generation = group.generation();
        let results = group.classic_leave(decision, members);
        self.downgrade_if_due(decision, generation);
        results
    }

    /// Makes a consumer group a classic one if it has only classic members. The `generation` is
    /// from before this decision, so members that were up to date can still commit.
    fn downgrade_if_due(&mut self, decision: &mut Decision<'_>, generation: i32) {
        if let Some(group) = self.consumer()
            && group.must_downgrade(decision, generation)
        {
            sometimes!("a consumer group with members became a classic group");
            self.classic = group.to_classic(decision, generation);
            self.record_as_classic(decision);
        }
    }

    /// Writes the first record of the classic group, and ends the group of another type.
    fn record_as_classic(&mut self, decision: &mut Decision<'_>) {
        if let Some(typed) = self.typed.take() {
            typed.delete(decision);
        }

        let group = &mut self.classic;
        group.is_recorded = true;
        group.since = decision.now.wall;
        let record = group.to_record(group.since, |_, member| member.assignment.clone());
        self.is_ahead_of_record = true;
        decision.write_classic(Some(record));
    }

    /// Deletes the group with its offsets, unless it has members.
    pub(crate) fn delete(&self, decision: &mut Decision<'_>) -> Result<(), ErrorCode> {
        match &self.typed {
            Some(typed) if typed.has_members() => return Err(ErrorCode::NonEmptyGroup),
            None if !self.classic.is_empty() => return Err(ErrorCode::NonEmptyGroup),
            _ => {}
        }

        self.offsets.delete_all(decision);
        match &self.typed {
            Some(typed) => typed.delete(decision),
            None => decision.write_classic(None),
        }

        Ok(())
    }

    /// The group in a list.
    pub(crate) fn listed(&self) -> ListedGroup {
        let protocol_type = match &self.typed {
            Some(typed) => Str::from(typed.group_type().name()),
            None => self.classic.protocol_type.clone().unwrap_or_default(),
        };

        ListedGroup {
            group_id: self.id.clone(),
            protocol_type,
            group_state: Str::from(self.state()),
            group_type: Str::from(self.type_name()),
            ..ListedGroup::default()
        }
    }

    /// Kafka's name of the state.
    pub(crate) fn state(&self) -> &'static str {
        match &self.typed {
            Some(typed) => typed.state(),
            None => self.classic.state(),
        }
    }

    /// Kafka's name of the type.
    pub(crate) fn type_name(&self) -> &'static str {
        self.typed
            .as_ref()
            .map_or("classic", |typed| typed.group_type().name())
    }

    /// The number of members.
    pub(crate) fn member_count(&self) -> usize {
        match &self.typed {
            Some(typed) => typed.member_count(),
            None => self.classic.members().len(),
        }
    }

    /// The generation or the group epoch, which rises with each rebalance.
    pub(crate) fn epoch(&self) -> i32 {
        match &self.typed {
            Some(typed) => typed.epoch(),
            None => self.classic.generation,
        }
    }

    /// Describes a classic group.
    pub(crate) fn described(&self) -> DescribedGroup {
        let group = &self.classic;

        // The metadata of members belong to a protocol, which may change during a rebalance.
        let protocol = match group.phase {
            Phase::Stable { .. } => group.protocol.clone().unwrap_or_default(),
            _ => Str::new(),
        };

        let members = group
            .members()
            .iter()
            .map(|(member_id, member)| DescribedGroupMember {
                member_id: member_id.clone(),
                group_instance_id: member.instance_id.clone(),
                client_id: member.client_id.clone(),
                client_host: member.client_host.clone(),
                member_metadata: member.metadata(&protocol).cloned().unwrap_or_default(),
                member_assignment: member.assignment.clone(),
                ..DescribedGroupMember::default()
            });

        DescribedGroup {
            group_id: self.id.clone(),
            group_state: Str::from(group.state()),
            protocol_type: group.protocol_type.clone().unwrap_or_default(),
            members: members.collect(),
            protocol_data: protocol,
            ..DescribedGroup::default()
        }
    }
}
