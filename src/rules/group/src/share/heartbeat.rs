//! ShareGroupHeartbeat: a member joins, receives partitions or leaves. Fields that it omits stay as
//! they are.

use std::collections::BTreeSet;

use milena_config::ShareGroupConfig;
use milena_machine::EventKind;
use milena_probe::{reachable, sometimes};
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::share_group_heartbeat_request::ShareGroupHeartbeatRequest;
use milena_wire::messages::share_group_heartbeat_response::{
    Assignment, ShareGroupHeartbeatResponse, TopicPartitions,
};

use super::state::{Current, Member, Metadata, metadata_bytes, normalized};
use super::{Share, record};
use crate::Caller;
use crate::cluster::metadata_hash;
use crate::consumer::{ID_BYTES_MAX, Partition, Refusal, WAITING_INTERVAL, by_topic, count};
use crate::decision::Decision;
use crate::text::NamedMember;

/// The member epoch of a member that joins.
const JOIN: i32 = 0;

/// The member epoch of a member that leaves.
const LEAVE: i32 = -1;

/// The longest member id: a UUID with its hyphens.
const MEMBER_ID_BYTES_MAX: usize = 36;

/// The limit for the total size of a group's members, so that the records of any decision fit into
/// one batch.
const MEMBERS_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The size of a member's record, without the group id and the member's strings.
const MEMBER_BYTES: usize = 128;

/// Checks what can be checked without the group.
pub(crate) fn check_form(request: &ShareGroupHeartbeatRequest) -> Result<(), Refusal> {
    check_id("MemberId", &request.member_id, MEMBER_ID_BYTES_MAX)?;
    check_id("GroupId", &request.group_id, ID_BYTES_MAX)?;
    if let Some(rack_id) = &request.rack_id {
        check_id("RackId", rack_id, ID_BYTES_MAX)?;
    }

    let topics = request.subscribed_topic_names.as_ref();
    let problem = match request.member_epoch {
        JOIN if topics.is_none_or(Vec::is_empty) => {
            "SubscribedTopicNames must be set in first request."
        }
        LEAVE.. => return Ok(()),
        _ => "MemberEpoch is invalid.",
    };
    Err((ErrorCode::InvalidRequest, problem.to_owned()))
}

/// Checks the group id of an administrator's request.
pub(crate) fn check_group_id(group_id: &Str) -> Result<(), Refusal> {
    check_id("GroupId", group_id, ID_BYTES_MAX)
        .map_err(|(_, message)| (ErrorCode::InvalidGroupId, message))
}

fn check_id(field: &str, id: &Str, bytes_max: usize) -> Result<(), Refusal> {
    let message = if id.trim().is_empty() {
        format!("{field} can't be empty.")
    } else if id.len() > bytes_max {
        format!("{field} is longer than {bytes_max} bytes.")
    } else {
        return Ok(());
    };
    Err((ErrorCode::InvalidRequest, message))
}

impl Share {
    /// Answers a valid request. An error changes nothing.
    pub(crate) fn heartbeat(
        &mut self,
        decision: &mut Decision<'_>,
        caller: &Caller,
        request: &ShareGroupHeartbeatRequest,
    ) -> Result<ShareGroupHeartbeatResponse, Refusal> {
        let member_id = request.member_id.detached();
        if request.member_epoch != JOIN {
            self.check_sender(request)?;
        }

        if request.member_epoch == LEAVE {
            let leaving = std::slice::from_ref(&member_id);
            self.remove_members(decision, leaving, EventKind::RebalanceCause, "left");
            return Ok(ShareGroupHeartbeatResponse {
                member_id: Some(member_id),
                member_epoch: LEAVE,
                ..Default::default()
            });
        }

        let config = &decision.config().share;
        let is_changed = match new_metadata(self.hard.members.get(&member_id), caller, request) {
            Some(metadata) => self.put_member(decision, config, &member_id, metadata)?,
            None => false,
        };
        let has_missed_epoch = request.member_epoch != self.hard.members[&member_id].current.epoch;

        let group_epoch = self.hard.epoch;
        self.update_target(decision, config, is_changed);
        let is_new_epoch = self.hard.epoch != group_epoch;
        let has_news = self.reconcile(decision, &member_id, is_new_epoch);
        self.renew(&member_id, decision.time().after(config.session_timeout));

        let is_waiting = self.lacks_state || self.hard.assignment_epoch < self.hard.epoch;
        let interval = if is_waiting {
            config.heartbeat_interval.min(WAITING_INTERVAL)
        } else {
            config.heartbeat_interval
        };

        // A client sends its subscription again after an error. It may have missed a response, so
        // it gets its assignment again.
        let current = &self.hard.members[&member_id].current;
        let is_full = request.subscribed_topic_names.is_some();
        let needs_assignment = is_full || has_news || has_missed_epoch;

        Ok(ShareGroupHeartbeatResponse {
            member_id: Some(member_id),
            member_epoch: current.epoch,
            heartbeat_interval_ms: i32::try_from(interval.as_millis()).unwrap_or(i32::MAX),
            assignment: needs_assignment.then(|| assignment(&current.assigned)),
            ..Default::default()
        })
    }

    /// Checks the id and the epoch of a member that does not join.
    fn check_sender(&self, request: &ShareGroupHeartbeatRequest) -> Result<(), Refusal> {
        let Some(member) = self.hard.members.get(&request.member_id) else {
            let message = format!(
                "Member {} is not a member of group {}.",
                request.member_id, request.group_id
            );
            return Err((ErrorCode::UnknownMemberId, message));
        };

        let epoch = request.member_epoch;
        if epoch == LEAVE || epoch == member.current.epoch {
            return Ok(());
        }
        if epoch == member.current.previous_epoch {
            sometimes!("a member of a share group had missed its new epoch");
            return Ok(());
        }

        reachable!("group: a member of a share group was fenced");
        let message = format!(
            "The member has epoch {}, not {epoch}. It must give up its partitions and join again.",
            member.current.epoch
        );
        Err((ErrorCode::FencedMemberEpoch, message))
    }

    /// Adds a member or changes its metadata. Returns whether the group needs a new target
    /// assignment. An error changes nothing.
    fn put_member(
        &mut self,
        decision: &mut Decision<'_>,
        config: &ShareGroupConfig,
        member_id: &Str,
        metadata: Metadata,
    ) -> Result<bool, Refusal> {
        let group_id = decision.group_id;
        let members = &self.hard.members;
        let before = members.get(member_id).map(|known| &known.metadata);
        if before == Some(&metadata) {
            return Ok(false);
        }

        if before.is_none() && members.len() >= config.max_size {
            let message = format!(
                "The share group has reached its maximum capacity of {} members.",
                config.max_size
            );
            return Err((ErrorCode::GroupMaxSizeReached, message));
        }

        let member_count = members.len() + usize::from(before.is_none());
        let of_others = self.hard.metadata_bytes - before.map_or(0, metadata_bytes);
        let bytes =
            member_count * (MEMBER_BYTES + group_id.len()) + of_others + metadata_bytes(&metadata);
        if bytes > MEMBERS_BYTES_MAX {
            let message = format!(
                "The ids and subscriptions of all members of a share group can have \
                 {MEMBERS_BYTES_MAX} bytes."
            );
            return Err((ErrorCode::GroupMaxSizeReached, message));
        }

        let is_changed = before
            .is_none_or(|before| before.subscribed_topic_names != metadata.subscribed_topic_names);
        let member = named(member_id, &metadata);
        if before.is_none() {
            decision.record(EventKind::RebalanceCause, format_args!("{member} joined"));
        } else if is_changed {
            let what = format_args!("{member} changed its subscription");
            decision.record(EventKind::RebalanceCause, what);
        }

        let record = record::member_metadata(group_id, member_id, Some(metadata));
        self.hard.write(decision, record);
        Ok(is_changed)
    }

    /// Gives the member its target assignment, without topics that were deleted or that it no
    /// longer subscribes to. Returns whether its partitions have changed.
    fn reconcile(
        &mut self,
        decision: &mut Decision<'_>,
        member_id: &Str,
        is_new_epoch: bool,
    ) -> bool {
        let member = &self.hard.members[member_id];
        let epoch = self.hard.assignment_epoch;
        let is_behind = member.current.epoch != epoch;
        if !is_behind && !is_new_epoch {
            return false;
        }

        let subscribed = &member.metadata.subscribed_topic_names;
        let mut assigned = member.target.clone();
        assigned.retain(|(topic_id, _)| {
            let topic = self.hard.partitions.initialized.get(topic_id);
            topic.is_some_and(|topic| subscribed.binary_search(&topic.name).is_ok())
        });

        let next = Current {
            epoch,
            previous_epoch: if is_behind {
                member.current.epoch
            } else {
                member.current.previous_epoch
            },
            assigned,
        };
        if next == member.current {
            return false;
        }

        let has_other_partitions = next.assigned != member.current.assigned;
        let record = record::current(decision.group_id, member_id, Some(&next));
        self.hard.write(decision, record);
        has_other_partitions
    }

    /// Removes members, with a reason for operators.
    pub(super) fn remove_members(
        &mut self,
        decision: &mut Decision<'_>,
        member_ids: &[Str],
        kind: EventKind,
        reason: &str,
    ) {
        // Write the new group epoch before the tombstones. When sessions time out, a failover may
        // keep only the first of these records, and no member may be removed without a new epoch.
        // The epoch's metadata hash must already cover only the topics of the members that stay.
        let mut staying = self.hard.subscribed.clone();
        for member_id in member_ids {
            let topics = &self.hard.members[member_id].metadata.subscribed_topic_names;
            count(&mut staying, topics.iter().cloned(), -1);
        }
        let hash = metadata_hash(decision.cluster, staying.keys());
        self.next_epoch(decision, hash);

        for member_id in member_ids {
            let member = named(member_id, &self.hard.members[member_id].metadata);
            decision.record(kind, format_args!("{member} {reason}"));
            for tombstone in record::member_tombstones(decision.group_id, member_id) {
                self.hard.write(decision, tombstone);
            }
            self.sessions.remove(member_id);
        }

        self.settle_if_empty(decision);
    }
}

/// The metadata of a member after `request`. `None` if the request has neither a subscription nor a
/// rack, like most heartbeats.
fn new_metadata(
    known: Option<&Member>,
    caller: &Caller,
    request: &ShareGroupHeartbeatRequest,
) -> Option<Metadata> {
    if request.subscribed_topic_names.is_none() && request.rack_id.is_none() {
        return None;
    }

    let before = known.map(|known| &known.metadata);
    let rack_id = request.rack_id.as_ref();
    let topics = request.subscribed_topic_names.as_ref();
    Some(normalized(&Metadata {
        rack_id: rack_id.or_else(|| before?.rack_id.as_ref()).cloned(),
        client_id: caller.client_id.clone(),
        client_host: caller.client_host.clone(),
        subscribed_topic_names: topics
            .or(before.map(|before| &before.subscribed_topic_names))
            .cloned()
            .unwrap_or_default(),
        ..Metadata::default()
    }))
}

fn named<'a>(id: &'a str, metadata: &'a Metadata) -> NamedMember<'a> {
    NamedMember {
        id,
        client_id: &metadata.client_id,
        host: &metadata.client_host,
    }
}

fn assignment(partitions: &BTreeSet<Partition>) -> Assignment {
    let topic_partitions = by_topic(partitions.iter().copied())
        .map(|(topic_id, partitions)| TopicPartitions {
            topic_id,
            partitions,
            ..Default::default()
        })
        .collect();
    Assignment {
        topic_partitions,
        ..Default::default()
    }
}
