//! A member of a consumer group, as its records describe it.

use std::collections::{BTreeMap, BTreeSet};

use milena_types::{ErrorCode, Instant};
use milena_wire::Str;
use milena_wire::messages::consumer_group_member_metadata_value::{
    ClassicProtocol, ConsumerGroupMemberMetadataValue,
};

use super::Partition;
use crate::classic::{NEVER, millis};
use crate::text::detached;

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
    /// The epoch before its last step, which the member still has if that response was lost.
    pub previous_epoch: i32,
    pub state: State,
    pub assigned: BTreeMap<Partition, i32>,
    pub revoking: BTreeMap<Partition, i32>,
}

impl Current {
    pub(super) fn owned(&self) -> impl Iterator<Item = Partition> {
        // Only a damaged log has a partition in both.
        let revoking = self.revoking.keys();
        let revoking = revoking.filter(|partition| !self.assigned.contains_key(partition));
        self.assigned.keys().chain(revoking).copied()
    }

    /// The epoch in which the member got `partition`. `None` if it does not own it.
    pub(super) fn owned_since(&self, partition: &Partition) -> Option<i32> {
        self.assigned
            .get(partition)
            .or_else(|| self.revoking.get(partition))
            .copied()
    }
}

/// What the log says about a member.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Member {
    pub id: Str,
    /// In the form of [`normalized`].
    pub metadata: Metadata,
    pub target: BTreeSet<Partition>,
    pub current: Current,
}

impl Member {
    pub(super) fn new(id: &Str) -> Box<Member> {
        Box::new(Member {
            id: id.detached(),
            metadata: blank(),
            target: BTreeSet::new(),
            current: Current::default(),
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

    /// The end of a rebalance timeout that begins now.
    pub(super) fn rebalance_deadline(&self, now: Instant) -> Instant {
        now.after(millis(self.metadata.rebalance_timeout_ms))
    }

    /// When the member must have revoked its partitions, if it has to revoke any. A deadline that
    /// is `running` stays.
    pub(super) fn revocation_deadline(&self, now: Instant, running: Instant) -> Instant {
        if self.current.revoking.is_empty() {
            NEVER
        } else if running == NEVER {
            self.rebalance_deadline(now)
        } else {
            running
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

/// Whether the records about `members` members with `bytes` in all fit into one decision.
pub(super) fn fit_into_decision(group_id: &Str, members: usize, bytes: usize) -> bool {
    let group_id_bytes = RECORDS_PER_MEMBER * members * group_id.len();
    bytes + group_id_bytes <= MEMBERS_BYTES_MAX
}

/// See [`Member::bytes`].
pub(super) fn bytes(member_id: &Str, metadata: &Metadata) -> usize {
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
