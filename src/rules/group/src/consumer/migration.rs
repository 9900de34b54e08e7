//! Converts a classic group with members into a consumer group, and back. Members keep their
//! partitions.

use std::collections::{BTreeMap, BTreeSet};

use milena_config::ConsumerGroupConfig;
use milena_probe::sometimes;
use milena_wire::Str;
use milena_wire::messages::group_metadata_value::{GroupMetadataValue, MemberMetadata};

use super::member::{Member, State, normalized};
use super::{Consumer, embedded};
use crate::classic::{CONSUMER, Classic, group_tombstone};
use crate::decision::Decision;
use crate::membership::Membership;

const MALFORMED: &str = "the embedded consumer protocol is malformed";

impl Consumer {
    /// Takes over the members of `classic`. An error has the reason, and changes nothing.
    pub(crate) fn upgrade(
        classic: &mut Classic,
        decision: &mut Decision<'_>,
        config: &ConsumerGroupConfig,
    ) -> Result<Consumer, &'static str> {
        if !config.allows_upgrade {
            return Err("online upgrade is disabled");
        }
        if !classic.is_consumer() {
            return Err("the group does not use the consumer embedded protocol");
        }

        let mut group = Consumer::from_classic(decision, classic)?;
        group.activate(decision);
        if group.members.len() > config.max_size || !group.fits(decision.group_id, 0) {
            return Err("the group size exceeds the consumer group maximum size");
        }

        sometimes!("a classic group with members became a consumer group");
        decision.note(format_args!(
            "is a consumer group now, with {} classic members",
            group.members.len()
        ));
        std::mem::take(classic).hand_over(decision);
        decision.write(group_tombstone(decision));

        // The classic assignment may be out of date or incomplete.
        group.next_epoch(decision);
        for member in group.members.values() {
            member.write_all(decision);
        }
        group.write_assignment_epoch(decision);
        Ok(group)
    }

    fn from_classic(decision: &Decision<'_>, classic: &Classic) -> Result<Consumer, &'static str> {
        let epoch = classic.generation.max(1);
        let mut converted = Vec::new();
        let mut taken = BTreeSet::new();
        for (member_id, old) in classic.members().iter() {
            // Members in their first rebalance own nothing, and join again.
            if old.is_new && old.assignment.is_empty() {
                continue;
            }

            let (metadata, owned) =
                embedded::subscription(decision.cluster, old).ok_or(MALFORMED)?;
            let (target, has_own_data) =
                embedded::read_assignment(decision.cluster, &old.assignment).ok_or(MALFORMED)?;
            if has_own_data || !target.iter().all(|partition| taken.insert(*partition)) {
                return Err("an unsupported custom assignor is in use");
            }

            let mut member = Member::new(member_id);
            member.current.epoch = epoch;
            member.current.previous_epoch = epoch;
            member.current.assigned = target.iter().map(|partition| (*partition, epoch)).collect();
            member.metadata = normalized(metadata);
            member.target = target;
            converted.push((member, owned));
        }

        // A cooperative consumer may still read what the last assignment took from it (KIP-429).
        let mut members = BTreeMap::new();
        for (mut member, owned) in converted {
            for partition in owned {
                if taken.insert(partition) {
                    member.current.revoking.insert(partition, epoch);
                    member.current.state = State::Unrevoked;
                }
            }
            members.insert(member.id.clone(), member);
        }

        Ok(Consumer {
            epoch,
            assignment_epoch: epoch,
            members,
            ..Consumer::default()
        })
    }

    /// The record of the group as a classic one, if it should become one now.
    pub(crate) fn to_classic(&self, decision: &Decision<'_>) -> Option<GroupMetadataValue> {
        let is_due = self.index.classic_members == self.members.len()
            && self.members.len() <= decision.settings.max_size
            && decision.config().consumer.allows_downgrade
            && self.is_stable();
        if !is_due {
            return None;
        }

        let leader = self.members.values().next()?;
        let common = leader
            .protocols()
            .iter()
            .find(|protocol| self.is_common(&protocol.name))?;

        let mut members = Vec::new();
        for member in self.members.values() {
            let metadata = &member.metadata;
            let classic = metadata.classic_member_metadata.as_ref()?;
            let protocol = member
                .protocols()
                .iter()
                .find(|protocol| protocol.name == common.name)?;
            members.push(MemberMetadata {
                member_id: member.id.clone(),
                group_instance_id: metadata.instance_id.clone(),
                client_id: metadata.client_id.clone(),
                client_host: metadata.client_host.clone(),
                rebalance_timeout: metadata.rebalance_timeout_ms,
                session_timeout: classic.session_timeout_ms,
                subscription: protocol.metadata.clone(),
                assignment: embedded::assignment(decision.cluster, member),
                ..MemberMetadata::default()
            });
        }

        Some(GroupMetadataValue {
            protocol_type: Str::from(CONSUMER),
            generation: self.epoch,
            protocol: Some(common.name.clone()),
            leader: Some(leader.id.clone()),
            current_state_timestamp: decision.now.wall.get(),
            members,
            ..GroupMetadataValue::default()
        })
    }
}
