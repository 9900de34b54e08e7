//! The members of a consumer group: how they are found, added, changed and removed.

use std::collections::BTreeMap;

use milena_machine::EventKind;
use milena_probe::reachable;
use milena_types::ErrorCode;
use milena_wire::Str;

use super::member::{Current, Member, Metadata, blank, bytes, fit_into_decision, normalized};
use super::state::FIRST_EPOCH;
use super::{Consumer, Refusal, record};
use crate::cluster::metadata_hash;
use crate::decision::Decision;
use crate::text::NamedMember;

impl Consumer {
    pub(super) fn static_member(&self, instance_id: Option<&Str>) -> Option<&Member> {
        let member_ids = self.hard.index.instances.get(instance_id?)?;
        let member_id = member_ids.keys().next()?;
        self.hard.members.get(member_id).map(Box::as_ref)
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

        let Some(member) = self.hard.members.get(member_id) else {
            let message = format!("Member {member_id} is not a member of group {group_id}.");
            return Err((ErrorCode::UnknownMemberId, message));
        };
        Ok(member)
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
        let known = match self.hard.members.get(member_id) {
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
        let is_full =
            known.is_none() && self.hard.members.len() >= decision.config().consumer.max_size;
        let all_bytes = self.hard.index.bytes + added;
        let fits =
            added == 0 || fit_into_decision(decision.group_id, self.hard.members.len(), all_bytes);
        if is_full || !fits {
            let message = format!(
                "The consumer group has reached its maximum capacity of {} members.",
                self.hard.members.len()
            );
            return Err((ErrorCode::GroupMaxSizeReached, message));
        }

        let nothing = normalized(blank());
        let before = known.map_or(&nothing, |known| &known.metadata);
        let is_changed = before.subscribed_topic_names != metadata.subscribed_topic_names
            || before.subscribed_topic_regex != metadata.subscribed_topic_regex
            || self.changes_assignor(&decision.config().consumer, before, &metadata);

        let member = NamedMember {
            id: member_id,
            client_id: &metadata.client_id,
            host: &metadata.client_host,
        };
        if known.is_none() && is_changed {
            decision.record(EventKind::RebalanceCause, format_args!("{member} joined"));
        } else if is_changed {
            let what = format_args!("{member} changed its subscription");
            decision.record(EventKind::RebalanceCause, what);
        } else if known.is_some_and(|known| known.id != *member_id) {
            decision.note(format_args!("{member} replaced its static predecessor"));
        }

        let Some(predecessor) = known.filter(|known| known.id != *member_id) else {
            let record = record::member_metadata(decision.group_id, member_id, Some(metadata));
            self.hard.write(decision, record);

            // A new group needs the record of its epoch, even if its member subscribes to nothing.
            if !is_changed && self.hard.epoch == FIRST_EPOCH {
                let hash = self.hard.metadata_hash;
                let record = record::group_epoch(decision.group_id, FIRST_EPOCH, hash);
                self.hard.write(decision, record);
            }
            return Ok(is_changed);
        };

        // The records of the predecessor move to the new member id.
        reachable!("group: a static member took over the partitions of its predecessor");
        let successor = Member {
            id: member_id.clone(),
            metadata,
            target: predecessor.target.clone(),
            current: Current {
                epoch: 0,
                previous_epoch: 0,
                ..predecessor.current.clone()
            },
        };
        let predecessor_id = predecessor.id.clone();
        self.delete_member(decision, &predecessor_id);
        self.write_member(decision, successor);
        Ok(is_changed)
    }

    /// Writes all records of a member.
    pub(super) fn write_member(&mut self, decision: &mut Decision<'_>, member: Member) {
        let group_id = decision.group_id;
        for record in [
            record::member_metadata(group_id, &member.id, Some(member.metadata)),
            record::target(group_id, &member.id, Some(&member.target)),
            record::current(group_id, &member.id, Some(&member.current)),
        ] {
            self.hard.write(decision, record);
        }
    }

    fn delete_member(&mut self, decision: &mut Decision<'_>, member_id: &Str) {
        for tombstone in record::member_tombstones(decision.group_id, member_id) {
            self.hard.write(decision, tombstone);
        }
        self.deadlines.remove(member_id);
    }

    /// Removes members, each with a reason for operators. Their partitions are free at once.
    pub(super) fn remove_members(
        &mut self,
        decision: &mut Decision<'_>,
        kind: EventKind,
        reasons: &BTreeMap<Str, &str>,
    ) {
        if reasons.is_empty() {
            return;
        }

        // The epoch comes first, since a failover may keep only the first records of a timeout. It
        // stands for the subscriptions of the members that stay.
        let mut staying = self.hard.index.subscribed.clone();
        for member_id in reasons.keys() {
            staying.count(&self.hard.members[member_id], -1);
        }
        self.patterns
            .follow(decision, &mut self.hard, staying.patterns);
        let topics = self.hard.topics_with_matched(&staying.topics);
        let hash = metadata_hash(decision.cluster, topics.into_iter());
        self.write_next_epoch(decision, hash);

        for (member_id, reason) in reasons {
            let metadata = &self.hard.members[member_id].metadata;
            let member = NamedMember {
                id: member_id,
                client_id: &metadata.client_id,
                host: &metadata.client_host,
            };
            decision.record(kind, format_args!("{member} {reason}"));
            self.delete_member(decision, member_id);
        }

        if self.hard.members.is_empty() {
            // No heartbeat would compute the empty assignment (KAFKA-20442).
            let record = record::assignment_epoch(decision.group_id, self.hard.epoch, 0);
            self.hard.write(decision, record);
        }
    }
}
