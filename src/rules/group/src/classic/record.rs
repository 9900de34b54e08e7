//! The record of a group, `GroupMetadata`: made from the group, and applied to it.

use std::collections::BTreeMap;

use bytes::Bytes;
use milena_types::Timestamp;
use milena_wire::Str;
use milena_wire::messages::group_metadata_value::{GroupMetadataValue, MemberMetadata};

use super::{Classic, Member, NEVER, Phase};

impl Classic {
    /// The record of the group, with an assignment for each member.
    pub(crate) fn to_record(
        &self,
        since: Timestamp,
        assignment: impl Fn(&Str, &Member) -> Bytes,
    ) -> GroupMetadataValue {
        let protocol = self.protocol.clone().unwrap_or_default();
        let members = self
            .members
            .iter()
            .map(|(member_id, member)| MemberMetadata {
                member_id: member_id.clone(),
                group_instance_id: member.instance_id.clone(),
                client_id: member.client_id.clone(),
                client_host: member.client_host.clone(),
                rebalance_timeout: member.rebalance_timeout,
                session_timeout: member.session_timeout,
                subscription: member.metadata(&protocol).cloned().unwrap_or_default(),
                assignment: assignment(member_id, member),
                ..MemberMetadata::default()
            });

        GroupMetadataValue {
            protocol_type: self.protocol_type.clone().unwrap_or_default(),
            generation: self.generation,
            protocol: self.protocol.clone(),
            leader: self.leader.clone(),
            current_state_timestamp: since.get(),
            members: members.collect(),
            ..GroupMetadataValue::default()
        }
    }

    /// What the log must say about the group. `None` while it rebalances, or if it needs no record.
    pub(crate) fn settled_record(&self) -> Option<GroupMetadataValue> {
        let is_settled = matches!(self.phase, Phase::Empty | Phase::Stable { .. });
        if !is_settled || !self.is_recorded {
            return None;
        }
        Some(self.to_record(self.since, |_, member| member.assignment.clone()))
    }

    /// Takes the state in a record. Members that are in the group already keep their soft state.
    pub(crate) fn apply(&mut self, value: &GroupMetadataValue) {
        self.is_recorded = true;
        self.generation = value.generation;
        self.since = Timestamp(value.current_state_timestamp);
        let has_type = !value.protocol_type.as_bytes().is_empty();
        self.protocol_type = has_type.then(|| value.protocol_type.detached());
        self.protocol = value.protocol.as_ref().map(Str::detached);
        self.leader = value.leader.as_ref().map(Str::detached);
        self.apply_members(&value.members);

        self.phase = match self.phase {
            _ if self.members.is_empty() => Phase::Empty,
            Phase::Completing { until } => Phase::Stable { sync_until: until },
            Phase::Stable { sync_until } => Phase::Stable { sync_until },
            _ => Phase::Stable { sync_until: NEVER },
        };
    }

    fn apply_members(&mut self, records: &[MemberMetadata]) {
        let mut earlier: BTreeMap<Str, Box<Member>> = self.take_all_members().into_iter().collect();
        for record in records {
            let (member_id, member) = match earlier.remove_entry(&record.member_id) {
                Some((member_id, mut member)) => {
                    member.take_record(record, self.protocol.as_ref());
                    (member_id, member)
                }
                None => (
                    record.member_id.detached(),
                    Box::new(Member::recorded(record, self.protocol.as_ref())),
                ),
            };
            self.insert_stored_member(member_id, member);
        }

        if let Some(leader) = &self.leader
            && !self.members.contains(leader)
        {
            self.leader = self.members.keys().next().cloned();
        }
    }

    /// No broker writes a member or an instance twice, but any log must load.
    pub(super) fn insert_stored_member(&mut self, member_id: Str, mut member: Box<Member>) {
        self.take_member(&member_id);
        if let Some(instance_id) = &member.instance_id
            && self.static_members.contains(instance_id)
        {
            member.instance_id = None;
        }
        self.insert_member(member_id, member);
    }
}
