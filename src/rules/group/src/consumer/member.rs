//! The members of a consumer group: how they are found, added, changed and removed.

use std::collections::{BTreeMap, BTreeSet};

use milena_probe::reachable;
use milena_types::{ErrorCode, Instant};
use milena_wire::Str;
use milena_wire::messages::consumer_group_member_metadata_value::{
    ClassicProtocol, ConsumerGroupMemberMetadataValue,
};

use super::{Consumer, Partition, Refusal};
use crate::classic::{NEVER, millis};
use crate::decision::Decision;
use crate::text::{Quoted, detached};

/// The epoch of a static member that has left and keeps its partitions for its successor.
pub(super) const AWAY: i32 = -2;

/// The most bytes that one decision writes about all members, beside their partitions.
const MEMBERS_BYTES_MAX: usize = 8 * 1024 * 1024;

/// A member has a record for its metadata, one for its target and one for its current assignment.
const RECORDS_PER_MEMBER: usize = 3;

/// The bytes of a record beside its texts and partitions, at most.
const RECORD_BYTES: usize = 64;

/// What a member says about itself.
pub(super) type Metadata = ConsumerGroupMemberMetadataValue;

/// Where a member is on the way to its target. The numbers are those in records.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(super) enum State {
    #[default]
    Stable = 0,
    /// It must revoke partitions before it gets the next epoch.
    Unrevoked = 1,
    /// It waits for partitions that other members still own.
    Unreleased = 2,
}

/// What a member owns. Each partition has the epoch in which the member got it.
#[derive(Clone, PartialEq, Default, Debug)]
pub(super) struct Current {
    pub epoch: i32,
    /// The epoch that the member still has if the last response was lost.
    pub previous_epoch: i32,
    pub state: State,
    pub assigned: BTreeMap<Partition, i32>,
    pub revoking: BTreeMap<Partition, i32>,
}

impl Current {
    pub(super) fn owned(&self) -> impl Iterator<Item = Partition> {
        self.assigned.keys().chain(self.revoking.keys()).copied()
    }

    /// The epoch in which the member got `partition`. `None` if it does not own it.
    pub(super) fn owned_since(&self, partition: &Partition) -> Option<i32> {
        self.assigned
            .get(partition)
            .or_else(|| self.revoking.get(partition))
            .copied()
    }
}

/// A member. The fields up to `current` are in the log.
#[derive(Clone, Debug)]
pub(super) struct Member {
    pub id: Str,
    /// In the form of [`normalized`].
    pub metadata: Metadata,
    pub target: BTreeSet<Partition>,
    pub current: Current,
    pub session_until: Instant,
    /// When it must have revoked its partitions; for a classic member, when it must have joined or
    /// synced.
    pub action_until: Instant,
}

impl Member {
    pub(super) fn new(id: &Str) -> Box<Member> {
        Box::new(Member {
            id: id.detached(),
            metadata: blank(),
            target: BTreeSet::new(),
            current: Current::default(),
            session_until: NEVER,
            action_until: NEVER,
        })
    }

    pub(super) fn is_classic(&self) -> bool {
        self.metadata.classic_member_metadata.is_some()
    }

    /// The protocols of a classic member, in its order of preference.
    pub(super) fn protocols(&self) -> &[ClassicProtocol] {
        self.metadata
            .classic_member_metadata
            .as_ref()
            .map_or(&[], |classic| &classic.supported_protocols)
    }

    pub(super) fn pattern(&self) -> Option<&Str> {
        self.metadata
            .subscribed_topic_regex
            .as_ref()
            .filter(|pattern| !pattern.is_empty())
    }

    pub(super) fn deadline(&self) -> Instant {
        self.session_until.min(self.action_until)
    }

    /// The end of a rebalance timeout that begins now.
    pub(super) fn rebalance_deadline(&self, now: Instant) -> Instant {
        now.after(millis(self.metadata.rebalance_timeout_ms))
    }

    /// When the member must have revoked its partitions, if it has to revoke any.
    pub(super) fn revocation_deadline(&self, now: Instant) -> Instant {
        if self.current.revoking.is_empty() {
            NEVER
        } else {
            self.action_until.min(self.rebalance_deadline(now))
        }
    }

    /// The error for a request about offsets with another epoch.
    pub(super) fn stale_epoch(&self) -> ErrorCode {
        if self.is_classic() {
            ErrorCode::IllegalGeneration
        } else {
            ErrorCode::StaleMemberEpoch
        }
    }

    /// What the member counts towards [`MEMBERS_BYTES_MAX`], without the group's id.
    pub(super) fn bytes(&self) -> usize {
        bytes(&self.id, &self.metadata)
    }
}

fn bytes(member_id: &Str, metadata: &Metadata) -> usize {
    let mut bytes = RECORDS_PER_MEMBER * (RECORD_BYTES + member_id.len());

    if let Some(classic) = &metadata.classic_member_metadata {
        for protocol in &classic.supported_protocols {
            // A migration writes the topics of classic members twice.
            bytes += protocol.name.len() + 2 * protocol.metadata.len();
        }
    }

    let texts = [
        Some(&metadata.client_id),
        metadata.instance_id.as_ref(),
        metadata.subscribed_topic_regex.as_ref(),
    ];
    for text in texts.into_iter().flatten() {
        bytes += text.len();
    }
    bytes
}

/// The metadata of a member that has said nothing. The record's own defaults are empty values, not
/// absent ones.
pub(super) fn blank() -> Metadata {
    Metadata {
        instance_id: None,
        rack_id: None,
        server_assignor: None,
        classic_member_metadata: None,
        ..Metadata::default()
    }
}

/// Sorts the topics, and copies all texts out of the request or the log.
pub(super) fn normalized(mut metadata: Metadata) -> Metadata {
    metadata.subscribed_topic_names.sort();
    metadata.subscribed_topic_names.dedup();

    let texts = [
        &mut metadata.client_id,
        &mut metadata.client_host,
        metadata.subscribed_topic_regex.get_or_insert_default(),
    ];
    let optional = [
        &mut metadata.instance_id,
        &mut metadata.rack_id,
        &mut metadata.server_assignor,
    ];

    let all = texts
        .into_iter()
        .chain(optional.into_iter().flatten())
        .chain(&mut metadata.subscribed_topic_names);
    for text in all {
        *text = text.detached();
    }

    if let Some(classic) = &mut metadata.classic_member_metadata {
        for protocol in &mut classic.supported_protocols {
            protocol.name = protocol.name.detached();
            protocol.metadata = detached(&protocol.metadata);
        }
    }

    metadata
}

impl Consumer {
    pub(super) fn static_member(&self, instance_id: Option<&Str>) -> Option<&Member> {
        let member_ids = self.index.instances.get(instance_id?)?;
        let member_id = member_ids.keys().next()?;
        self.members.get(member_id).map(Box::as_ref)
    }

    /// The member that sent a request. Of several with the same instance id, only the current one
    /// counts.
    pub(super) fn member(
        &self,
        group_id: &Str,
        member_id: &Str,
        instance_id: Option<&Str>,
    ) -> Result<&Member, Refusal> {
        if let Some(instance_id) = instance_id {
            let Some(holder) = self.static_member(Some(instance_id)) else {
                let message = format!("Instance id {instance_id} is unknown.");
                return Err((ErrorCode::UnknownMemberId, message));
            };
            if holder.id != *member_id {
                let message = format!(
                    "Instance id {instance_id} now belongs to member {}.",
                    holder.id
                );
                return Err((ErrorCode::FencedInstanceId, message));
            }
        }

        let Some(member) = self.members.get(member_id) else {
            let message = format!("Member {member_id} is not a member of group {group_id}.");
            return Err((ErrorCode::UnknownMemberId, message));
        };
        Ok(member)
    }

    /// Whether the records about all members fit into one decision, with `added` bytes more.
    pub(super) fn fits(&self, group_id: &Str, added: usize) -> bool {
        let group_id_bytes = RECORDS_PER_MEMBER * self.members.len() * group_id.len();
        self.index.bytes + added + group_id_bytes <= MEMBERS_BYTES_MAX
    }

    /// Adds a member or changes its metadata. A static member takes over the partitions of its
    /// predecessor. Returns whether the group needs a new target assignment. An error changes
    /// nothing.
    pub(super) fn put_member(
        &mut self,
        decision: &mut Decision<'_>,
        member_id: &Str,
        metadata: Metadata,
    ) -> Result<bool, Refusal> {
        let metadata = normalized(metadata);
        let known = match self.members.get(member_id) {
            Some(known) if known.metadata == metadata => return Ok(false),
            Some(known) if known.metadata.instance_id != metadata.instance_id => {
                return Err((
                    ErrorCode::FencedInstanceId,
                    format!("Member {member_id} has another instance id."),
                ));
            }
            Some(known) => Some(&**known),
            None => self.static_member(metadata.instance_id.as_ref()),
        };

        let added = bytes(member_id, &metadata).saturating_sub(known.map_or(0, Member::bytes));
        let is_full = known.is_none() && self.members.len() >= decision.config().consumer.max_size;
        if is_full || (added > 0 && !self.fits(decision.group_id, added)) {
            let message = format!(
                "The consumer group has reached its maximum capacity of {} members.",
                self.members.len()
            );
            return Err((ErrorCode::GroupMaxSizeReached, message));
        }

        let is_changed = known.is_none_or(|known| {
            let before = &known.metadata;
            before.subscribed_topic_names != metadata.subscribed_topic_names
                || before.subscribed_topic_regex != metadata.subscribed_topic_regex
                || before.server_assignor != metadata.server_assignor
                || before.rack_id != metadata.rack_id
        });

        let known = known.map(|known| known.id.clone());
        if known.as_ref() != Some(member_id) {
            decision.note(format_args!("member {} joined", Quoted(member_id)));
        }

        let mut member = known
            .and_then(|id| self.take_member(&id))
            .unwrap_or_else(|| Member::new(member_id));
        member.metadata = metadata;

        if member.id == *member_id {
            member.write_metadata(decision);
        } else {
            // The records of the predecessor move to the new member id.
            reachable!("group: a static member took over the partitions of its predecessor");
            member.delete(decision);
            member.id = member_id.detached();
            member.current.epoch = 0;
            member.current.previous_epoch = 0;
            member.write_all(decision);
        }

        self.index.count(&member, 1);
        self.members.insert(member.id.clone(), member);
        Ok(is_changed)
    }

    fn take_member(&mut self, member_id: &Str) -> Option<Box<Member>> {
        let member = self.members.remove(member_id)?;
        self.index.count(&member, -1);
        Some(member)
    }

    /// Removes members, each with a reason for operators. Their partitions are free at once.
    pub(super) fn remove_members(
        &mut self,
        decision: &mut Decision<'_>,
        reasons: &BTreeMap<Str, &str>,
    ) {
        let removed: Vec<_> = reasons
            .keys()
            .filter_map(|member_id| self.take_member(member_id))
            .collect();
        if removed.is_empty() {
            return;
        }

        self.patterns.follow(decision, &self.index.patterns);

        // The epoch comes first, since a failover may keep only the first records of a timeout.
        self.next_epoch(decision);
        for member in removed {
            decision.note(format_args!(
                "member {} {}",
                Quoted(&member.id),
                reasons[&member.id]
            ));
            member.delete(decision);
        }

        if self.members.is_empty() {
            // No heartbeat would compute the empty assignment (KAFKA-20442).
            self.assignment_epoch = self.epoch;
            self.assigned_at = 0;
            self.write_assignment_epoch(decision);
        }
    }
}
