//! Converts a classic group with members into a consumer group, and back. Members keep their
//! partitions.

use std::collections::BTreeSet;

use milena_config::ConsumerGroupConfig;
use milena_probe::sometimes;
use milena_wire::Str;
use milena_wire::messages::group_metadata_value::{GroupMetadataValue, MemberMetadata};

use super::member::{Current, Member, State, fit_into_decision, normalized};
use super::{Consumer, embedded, record};
use crate::classic::{CONSUMER, Classic, NEVER};
use crate::cluster::metadata_hash;
use crate::decision::Decision;
use crate::membership::Membership;

const MALFORMED: &str = "the embedded consumer protocol is malformed";
const CUSTOM_ASSIGNOR: &str = "an unsupported custom assignor is in use. Please refer to the \
    documentation or switch to a default assignor before re-attempting the upgrade";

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

        let epoch = classic.generation.max(1);
        let members = Consumer::convert_members(decision, classic, epoch)?;
        let bytes = members.iter().map(Member::bytes).sum();
        let fits = fit_into_decision(decision.group_id, members.len(), bytes);
        if members.len() > config.max_size || !fits {
            return Err("the group size exceeds the consumer group maximum size");
        }

        sometimes!("a classic group with members became a consumer group");
        decision.note(format_args!(
            "is a consumer group now, with {} classic members",
            members.len()
        ));
        std::mem::take(classic).hand_over(decision);
        decision.write_classic(None);

        let topics: BTreeSet<&Str> = members
            .iter()
            .flat_map(|member| &member.metadata.subscribed_topic_names)
            .collect();
        let hash = metadata_hash(decision.cluster, topics.into_iter());
        let group_id = decision.group_id;

        let mut group = Consumer::default();
        let group_epoch = record::group_epoch(group_id, epoch, hash);
        group.hard.write(decision, group_epoch);
        for member in members {
            group.write_member(decision, member);
        }
        let assignment_epoch = record::assignment_epoch(group_id, epoch, 0);
        group.hard.write(decision, assignment_epoch);

        group.activate(decision);
        Ok(group)
    }

    /// The members of `classic` as those of a consumer group in `epoch`, in the order of their ids.
    fn convert_members(
        decision: &Decision<'_>,
        classic: &Classic,
        epoch: i32,
    ) -> Result<Vec<Member>, &'static str> {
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
                return Err(CUSTOM_ASSIGNOR);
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
        let mut members = Vec::new();
        for (mut member, owned) in converted {
            for partition in owned {
                if taken.insert(partition) {
                    member.current.revoking.insert(partition, epoch);
                    member.current.state = State::Unrevoked;
                }
            }
            members.push(*member);
        }

        Ok(members)
    }

    /// The record of the group as a classic one, if it should become one now.
    pub(crate) fn to_classic(&self, decision: &Decision<'_>) -> Option<GroupMetadataValue> {
        // A classic group has one generation. A member in another epoch could not commit any more,
        // and the record has no place for the partitions that it is revoking.
        let generation = self.hard.assignment_epoch;
        let is_ready =
            |current: &Current| current.epoch == generation && current.revoking.is_empty();

        let is_due = self.hard.index.classic_members == self.hard.members.len()
            && self.hard.members.len() <= decision.settings.max_size
            && decision.config().consumer.allows_downgrade
            && self
                .hard
                .members
                .values()
                .all(|member| is_ready(&member.current));
        if !is_due {
            return None;
        }

        let first = self.hard.members.values().next()?;
        let common = first
            .protocols()
            .iter()
            .find(|protocol| self.is_common(&protocol.name))?;

        let mut members = Vec::new();
        for member in self.hard.members.values() {
            // JoinGroup has told each member its own first protocol. A client fails if SyncGroup
            // then names another.
            let may_sync = self.deadlines.get(&member.id)?.action_until != NEVER;
            if may_sync && member.protocols().first()?.name != common.name {
                return None;
            }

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
            generation,
            protocol: Some(common.name.clone()),
            leader: None,
            current_state_timestamp: decision.now.wall.get(),
            members,
            ..GroupMetadataValue::default()
        })
    }
}
