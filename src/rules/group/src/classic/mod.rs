//! A group of the classic protocol: the clients join, one of them assigns the partitions, and the
//! others receive their parts through the coordinator.
//!
//! The log contains the members of the last generation with an assignment. While the group
//! rebalances, its members in memory are soft state: after a failover, the group is in that last
//! generation again.

mod check;
mod expire;
mod heartbeat;
mod join;
mod leave;
mod member;
mod migration;
mod rebalance;
mod record;
mod static_member;
mod sync;

use std::time::Duration;

use bytes::Bytes;
use milena_machine::EventKind;
use milena_probe::{always, verify};
use milena_types::{ErrorCode, Instant, Timestamp};
use milena_wire::Str;
use milena_wire::messages::join_group_request::JoinGroupRequest;
use milena_wire::messages::join_group_response::JoinGroupResponse;
use milena_wire::messages::sync_group_response::SyncGroupResponse;

use crate::Reply;
use crate::decision::Decision;
use crate::flat_map::FlatMap;
use crate::subscription::subscribed_topics;
pub(crate) use join::{Join, MEMBER_ID_REQUIRED_SINCE};
pub(crate) use leave::left_result;
pub(crate) use member::{Member, NEVER, Protocol, millis};

/// The protocol type of consumers. Only of them does the coordinator know how to read the metadata.
pub(crate) const CONSUMER: &str = "consumer";

/// Where a group is in its rebalance.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Phase {
    /// No members.
    Empty,
    /// Waits until all members have joined, at most until the given time.
    Preparing {
        until: Instant,
        /// In the first rebalance of an empty group: how much longer it may wait if more members
        /// join.
        extension: Option<Duration>,
    },
    /// The members know the new generation, and wait for the leader's assignment.
    Completing { until: Instant },
    /// The members have an assignment. Those that do not ask for it in time are removed.
    Stable { sync_until: Instant },
}

/// A classic group.
#[derive(Clone, Debug)]
pub(crate) struct Classic {
    pub generation: i32,
    pub phase: Phase,
    /// When the group entered the state in its last record.
    pub since: Timestamp,
    /// `consumer`, `connect`, or what the clients call it. `None`: only offsets were committed.
    pub protocol_type: Option<Str>,
    /// The selected protocol.
    pub protocol: Option<Str>,
    /// A former consumer group has members, but no leader until its first rebalance.
    pub leader: Option<Str>,
    members: FlatMap<Str, Box<Member>>,
    /// The member id of each static member, by instance id.
    static_members: FlatMap<Str, Str>,
    /// Ids that were given to clients, which must join with them until the given time (KIP-394).
    pending: FlatMap<Str, Instant>,
    /// Whether a member has joined during an initial delay, since one was last extended.
    has_new_member: bool,
    /// Whether a static member of this generation was replaced before it asked for its assignment.
    has_unsynced_predecessor: bool,
    /// The topics of the members when this generation began or was loaded.
    subscriptions: Subscriptions,
    /// How many members support each protocol.
    supporters: FlatMap<Str, usize>,
    /// How many members have a waiting join request.
    joining: usize,
    /// [`Member::bytes`] of all members.
    bytes: usize,
    /// Whether the log contains a record of the group.
    pub is_recorded: bool,
    /// No deadline of the group is earlier. It may be later, so that heartbeats need not change the
    /// index of deadlines.
    pub next_check: Instant,
}

impl Default for Classic {
    fn default() -> Self {
        Classic {
            generation: 0,
            phase: Phase::Empty,
            since: Timestamp::NONE,
            protocol_type: None,
            protocol: None,
            leader: None,
            members: FlatMap::default(),
            static_members: FlatMap::default(),
            pending: FlatMap::default(),
            has_new_member: false,
            has_unsynced_predecessor: false,
            subscriptions: Subscriptions::Unknown,
            supporters: FlatMap::default(),
            joining: 0,
            bytes: 0,
            is_recorded: false,
            next_check: NEVER,
        }
    }
}

impl Classic {
    /// Kafka's name of the state.
    pub(crate) fn state(&self) -> &'static str {
        match self.phase {
            Phase::Empty => "Empty",
            Phase::Preparing { .. } => "PreparingRebalance",
            Phase::Completing { .. } => "CompletingRebalance",
            Phase::Stable { .. } => "Stable",
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.phase == Phase::Empty
    }

    /// Whether nothing would be lost without the group.
    pub(crate) fn is_unused(&self) -> bool {
        self.is_empty() && !self.is_recorded
    }

    pub(crate) fn members(&self) -> &FlatMap<Str, Box<Member>> {
        &self.members
    }

    pub(crate) fn is_consumer(&self) -> bool {
        self.protocol_type
            .as_ref()
            .is_some_and(|protocol_type| *protocol_type == CONSUMER)
    }

    /// The topics that the current generation consumes.
    pub(crate) fn subscriptions(&self) -> Subscriptions {
        if !self.is_consumer() || self.is_empty() {
            return Subscriptions::Known(FlatMap::default());
        }
        self.subscriptions.clone()
    }

    /// The topics that the members name now.
    fn read_subscriptions(&self) -> Subscriptions {
        if !self.is_consumer() {
            return Subscriptions::Unknown;
        }

        let mut topics = FlatMap::default();
        let protocol = self.protocol.clone().unwrap_or_default();
        for member in self.members.values() {
            let Some(subscribed) = member.metadata(&protocol).and_then(subscribed_topics) else {
                return Subscriptions::Unknown;
            };
            for topic in subscribed {
                topics.insert(topic, ());
            }
        }

        Subscriptions::Known(topics)
    }

    /// Checks that a request comes from a member, and from the current one of several with the same
    /// instance id.
    pub(crate) fn check_member(
        &self,
        member_id: &Str,
        instance_id: Option<&Str>,
    ) -> Result<(), ErrorCode> {
        if let Some(instance_id) = instance_id {
            match self.static_members.get(instance_id) {
                None => return Err(ErrorCode::UnknownMemberId),
                Some(current) if current != member_id => return Err(ErrorCode::FencedInstanceId),
                Some(_) => {}
            }
        }

        if self.members.contains(member_id) {
            Ok(())
        } else {
            Err(ErrorCode::UnknownMemberId)
        }
    }

    /// Requires a check of the deadlines at `deadline`, or earlier.
    fn check_at(&mut self, deadline: Instant) {
        self.next_check = self.next_check.min(deadline);
    }

    /// Begins the session of a member again.
    pub(crate) fn renew_session(&mut self, member_id: &Str, now: Instant) {
        if let Some(member) = self.members.get_mut(member_id) {
            member.deadline = now.after(member.session());
            let deadline = member.deadline;
            self.check_at(deadline);
        }
    }

    /// Adds a member that is not in the group.
    fn insert_member(&mut self, member_id: Str, member: Box<Member>) {
        always!(!self.members.contains(&member_id));

        self.count(&member);
        if let Some(instance_id) = &member.instance_id {
            self.static_members
                .insert(instance_id.clone(), member_id.clone());
        }

        self.joining += usize::from(member.join.is_some());
        self.check_at(member.deadline);
        self.members.insert(member_id, member);
    }

    /// Removes a member. Its requests must be answered, and the leader may be gone.
    fn take_member(&mut self, member_id: &Str) -> Option<Box<Member>> {
        let member = self.members.remove(member_id)?;
        self.uncount(&member);

        if let Some(instance_id) = &member.instance_id
            && self.static_members.get(instance_id) == Some(member_id)
        {
            self.static_members.remove(instance_id);
        }

        self.joining -= usize::from(member.join.is_some());
        Some(member)
    }

    /// Removes all members.
    fn take_all_members(&mut self) -> FlatMap<Str, Box<Member>> {
        self.static_members = FlatMap::default();
        self.supporters = FlatMap::default();
        self.joining = 0;
        self.bytes = 0;
        std::mem::take(&mut self.members)
    }

    /// Takes the timeouts and protocols of a member that joins again.
    fn update_member(&mut self, member_id: &Str, request: &JoinGroupRequest) {
        if let Some(mut member) = self.take_member(member_id) {
            member.take_request(request);
            self.insert_member(member_id.detached(), member);
        }
    }

    /// Adds the protocols and the size of a member to the sums of the group.
    fn count(&mut self, member: &Member) {
        self.bytes += member.bytes();
        for protocol in &member.protocols {
            *self.supporters.get_or_default(&protocol.name, Str::clone) += 1;
        }
    }

    fn uncount(&mut self, member: &Member) {
        self.bytes -= member.bytes();
        for protocol in &member.protocols {
            if let Some(count) = self.supporters.get_mut(&protocol.name) {
                *count -= 1;
                if *count == 0 {
                    self.supporters.remove(&protocol.name);
                }
            }
        }
    }

    /// Removes a member that has left or failed, and refuses its requests. Another one becomes the
    /// leader if necessary. Returns whether it was a member.
    fn remove_member(
        &mut self,
        decision: &mut Decision<'_>,
        member_id: &Str,
        code: ErrorCode,
    ) -> bool {
        let Some(member) = self.take_member(member_id) else {
            return false;
        };

        refuse(decision, &member, &Str::new(), code);
        if self.leader.as_ref() == Some(member_id) {
            self.leader = self.members.keys().next().cloned();
        }
        true
    }

    /// Removes a member that has missed a deadline, and tells operators which one it was.
    fn remove_late(&mut self, decision: &mut Decision<'_>, member_id: &Str, reason: &str) {
        if let Some(member) = self.members.get(member_id) {
            let member = member.named(member_id);
            decision.record(EventKind::MemberRemoved, format_args!("{member} {reason}"));
        }
        self.remove_member(decision, member_id, ErrorCode::UnknownMemberId);
    }

    /// Lets a request of a member wait for the other members.
    fn wait_for_members(&mut self, decision: &mut Decision<'_>, member_id: &Str, token: u64) {
        let Some(member) = self.members.get_mut(member_id) else {
            return;
        };

        match member.join.replace(token) {
            // The client has sent the request again, and does not wait for the first answer.
            Some(earlier) => decision.reply(
                earlier,
                join_error(member_id, ErrorCode::RebalanceInProgress),
            ),
            None => self.joining += 1,
        }
    }

    fn has_all_joined(&self) -> bool {
        verify!(
            self.joining <= self.members.len(),
            "only members wait for a join"
        );
        self.members.len() == self.joining && self.pending.is_empty()
    }
}

/// The topics that the members of a group consume.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Subscriptions {
    Known(FlatMap<Str, ()>),
    /// Members have metadata that cannot be read, or no generation has begun.
    Unknown,
}

impl Subscriptions {
    /// Whether members consume `topic`, or may do so.
    pub(crate) fn contains(&self, topic: &Str) -> bool {
        match self {
            Subscriptions::Known(topics) => topics.contains(topic),
            Subscriptions::Unknown => true,
        }
    }
}

/// Refuses the waiting requests of `member`.
fn refuse(decision: &mut Decision<'_>, member: &Member, member_id: &Str, code: ErrorCode) {
    if let Some(token) = member.join {
        decision.reply(token, join_error(member_id, code));
    }
    if let Some(token) = member.sync {
        decision.reply(token, sync_error(code));
    }
}

/// A refused JoinGroup request.
pub(crate) fn join_error(member_id: &Str, code: ErrorCode) -> Reply {
    Reply::JoinGroup(JoinGroupResponse {
        error_code: code as i16,
        member_id: member_id.clone(),
        ..JoinGroupResponse::default()
    })
}

/// A refused SyncGroup request.
pub(crate) fn sync_error(code: ErrorCode) -> Reply {
    Reply::SyncGroup(SyncGroupResponse {
        error_code: code as i16,
        assignment: Bytes::new(),
        ..SyncGroupResponse::default()
    })
}
