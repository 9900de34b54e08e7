//! Converts a classic group with members into a consumer group, and back. Members keep their
//! partitions.

use std::collections::BTreeSet;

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

        // the classic assignment may be out of date or incomplete
        group.next_epoch(decision);
        group
            .members
            .values()
            .for_each(|member| member.write_all(decision));
        group.write_assignment_epoch(decision);
        Ok(group)
    }

    fn from_classic(decision: &Decision<'_>, classic: &Classic) -> Result<Consumer, &'static str> {
        let epoch = classic.generation.max(1);
        let mut members = Vec::new();
        let mut taken = BTreeSet::new();

        // members in their first rebalance own nothing, and join again
        for (member_id, old) in classic
            .members()
            .iter()
            .filter(|(_, old)| !old.is_new || !old.assignment.is_empty())
        {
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
            members.push((member, owned));
        }

        let members = members.into_iter().map(|(mut member, owned)| {
            // a cooperative consumer may still read what the last assignment took from it (KIP-429)
            for partition in owned
                .into_iter()
                .filter(|partition| taken.insert(*partition))
            {
                member.current.revoking.insert(partition, epoch);
                member.current.state = State::Unrevoked;
            }

            (member.id.clone(), member)
        });

        Ok(Consumer {
            epoch,
            assignment_epoch: epoch,
            members: members.collect(),
            ..Consumer::default()
        })
    }

    /// The record of the group as a classic one, if it should become one now.
    pub(crate) fn to_classic(&self, decision: &Decision<'_>) -> Option<GroupMetadataValue> {
        let is_due = self.index.classic_members == self.members.len()
            && self.members.len() <= decision.settings.max_size
            && decision.config().consumer.allows_downgrade
            && self.is_stable();
        let leader = self.members.values().next().filter(|_| is_due)?;
        let protocol = &leader
            .protocols()
            .iter()
            .find(|protocol| self.is_common(&protocol.name))?
            .name;

        let members = self.members.values().map(|member| {
            let metadata = &member.metadata;
            Some(MemberMetadata {
                member_id: member.id.clone(),
                group_instance_id: metadata.instance_id.clone(),
                client_id: metadata.client_id.clone(),
                client_host: metadata.client_host.clone(),
                rebalance_timeout: metadata.rebalance_timeout_ms,
                session_timeout: metadata
                    .classic_member_metadata
                    .as_ref()?
                    .session_timeout_ms,
                subscription: member
                    .protocols()
                    .iter()
                    .find(|own| own.name == *protocol)?
                    .metadata
                    .clone(),
                assignment: embedded::assignment(decision.cluster, member),
                ..MemberMetadata::default()
            })
        });

        Some(GroupMetadataValue {
            protocol_type: Str::from(CONSUMER),
            generation: self.epoch,
            protocol: Some(protocol.clone()),
            leader: Some(leader.id.clone()),
            current_state_timestamp: decision.now.wall.get(),
            members: members.collect::<Option<_>>()?,
            ..GroupMetadataValue::default()
        })
    }
}
