//! Streams groups (KIP-1071). Members send the topology of their application, and the coordinator
//! assigns its *tasks*: one for each subtopology and partition.
//!
//! Each change of members, topics or settings raises the group epoch. The assignor then computes a
//! *target* for that epoch, and each member moves towards its target with its own heartbeats.

mod assignor;
mod describe;
mod heartbeat;
mod layout;
mod member;
mod racks;
mod records;
mod state;
mod topology;
mod validate;

use std::collections::{BTreeMap, BTreeSet};

use milena_machine::EventKind;
use milena_types::{ErrorCode, Instant};
use milena_wire::Str;
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;

use crate::classic::{NEVER, Subscriptions, millis};
use crate::decision::Decision;
use crate::flat_map::FlatMap;
use crate::member_view::{MemberView, Protocol};
use crate::membership::{CommitKind, GroupType, Membership};
use crate::recorded::Recorded;
use crate::text::NamedMember;
use layout::Layout;
use member::{Current, Member, Role, Session, Task};
use state::StreamsState;
pub(crate) use validate::validate;

/// The member epoch of a request to join.
pub(crate) const JOIN: i32 = 0;
/// The member epoch of a static member that has left and may come back.
const AWAY: i32 = -2;
/// The first version of OffsetCommit with member epochs.
const MEMBER_EPOCHS_SINCE: i16 = 9;

/// Why a request is refused: Kafka's code, and a sentence.
pub(crate) type Refusal = (ErrorCode, String);

/// A streams group. All but `hard` is soft state.
#[derive(Clone, Debug)]
pub(crate) struct Streams {
    hard: Recorded<StreamsState>,
    /// Each member has one, once the group is active.
    sessions: BTreeMap<Str, Session>,
    /// The topology on the topics of the cluster. It is never computed while the log is loaded, so
    /// that it does not depend on which of the two a broker has read first.
    layout: Option<Layout>,
    /// No target is computed earlier.
    assign_at: Instant,
    /// The member that asked all others to stop.
    shutdown_by: Option<Str>,
    /// Changes with the tasks of members that serve interactive queries.
    endpoints_epoch: i32,
    next_check: Instant,
}

impl Default for Streams {
    fn default() -> Streams {
        Streams {
            hard: Recorded::default(),
            sessions: BTreeMap::new(),
            layout: None,
            assign_at: Instant(0),
            shutdown_by: None,
            endpoints_epoch: 0,
            next_check: NEVER,
        }
    }
}

impl Streams {
    /// What the records of the group add up to.
    pub(crate) fn hard_state(&self) -> &StreamsState {
        &self.hard
    }

    /// Removes a member, so that its tasks go to others.
    fn remove(
        &mut self,
        decision: &mut Decision<'_>,
        member_id: &Str,
        kind: EventKind,
        reason: &str,
    ) {
        let profile = &self.hard.members[member_id].profile;
        let member = NamedMember {
            id: member_id,
            client_id: &profile.client_id,
            host: &profile.client_host,
        };
        decision.record(kind, format_args!("{member} {reason}"));

        self.delete_member(decision, member_id);
        self.raise_epoch(decision, self.hard.metadata.clone());

        if self.hard.members.is_empty() {
            self.shutdown_by = None;
            self.write_target_epoch(decision);
        }
    }

    fn member(&self, member_id: &Str) -> Result<&Member, ErrorCode> {
        self.hard
            .members
            .get(member_id)
            .ok_or(ErrorCode::UnknownMemberId)
    }

    /// What a member has been told.
    fn told(&self, member_id: &Str) -> Current {
        self.sessions[member_id].told(&self.hard.members[member_id])
    }

    /// Whether the topics of the topology were found to be in order.
    fn is_ready(&self) -> bool {
        self.hard
            .topology
            .as_ref()
            .is_some_and(|topology| topology.epoch() == self.hard.metadata.validated_topology_epoch)
    }

    fn is_stable(&self) -> bool {
        self.hard
            .members
            .values()
            .all(|member| member.current.is_reconciled(self.hard.target_epoch))
    }

    /// The task that reads a partition.
    fn task_of(&self, topic: &Str, partition: i32) -> Option<Task> {
        let subtopology = self.hard.topology.as_ref()?.readers.get(topic)?;
        Some(Task {
            subtopology: subtopology.clone(),
            partition,
        })
    }
}

impl Membership for Streams {
    fn group_type(&self) -> GroupType {
        GroupType::Streams
    }

    fn state(&self) -> &'static str {
        if self.hard.members.is_empty() {
            "Empty"
        } else if !self.is_ready() {
            "NotReady"
        } else if self.hard.target_epoch < self.hard.metadata.epoch {
            "Assigning"
        } else if self.is_stable() {
            "Stable"
        } else {
            "Reconciling"
        }
    }

    fn has_members(&self) -> bool {
        !self.hard.members.is_empty()
    }

    fn member_count(&self) -> usize {
        self.hard.members.len()
    }

    fn member_views(&self) -> BTreeMap<Str, MemberView> {
        let mut views = BTreeMap::new();
        for (id, member) in &self.hard.members {
            let view = MemberView {
                epoch: member.current.epoch,
                previous_epoch: member.current.previous_epoch,
                protocol: Protocol::Streams,
                instance_id: member.profile.instance_id.clone(),
                rebalance_timeout: millis(member.profile.rebalance_timeout_ms),
                is_revoking: !member.current.revoking.is_empty(),
                ..MemberView::default()
            };
            views.insert(id.clone(), view);
        }
        views
    }

    fn epoch(&self) -> i32 {
        self.hard.metadata.epoch
    }

    fn load(&mut self, record: &GroupRecord) {
        self.hard.load(record);
    }

    fn activate(&mut self, decision: &mut Decision<'_>) {
        let now = decision.time();
        let session_ends = now.after(decision.config().streams.session_timeout);
        for (member_id, member) in &self.hard.members {
            let session = self.sessions.entry(member_id.clone()).or_default();
            session.ends = session_ends;
            session.recall_demoted(member, &member.target);
            session.await_revocation(member, now);
            self.next_check = self.next_check.min(session.deadline());
        }

        // Members must not mistake an epoch of this coordinator for one of the last.
        self.endpoints_epoch = decision.now.wall.get() as i32 & i32::MAX;
    }

    fn remove_all_members(&mut self, decision: &mut Decision<'_>, reason: &str) {
        if self.hard.target_epoch > self.hard.metadata.epoch {
            self.raise_epoch(decision, self.hard.metadata.clone());
        }

        let member_ids: Vec<Str> = self.hard.members.keys().cloned().collect();
        for member_id in member_ids {
            self.remove(decision, &member_id, EventKind::MemberRemoved, reason);
        }
    }

    fn next_check(&self) -> Instant {
        self.next_check
    }

    fn expire(&mut self, decision: &mut Decision<'_>) {
        let now = decision.time();
        let mut late: Vec<(Str, &str)> = Vec::new();
        for (member_id, session) in &self.sessions {
            if session.deadline() > now {
                continue;
            }

            let reason = if session.ends <= now {
                "sent no heartbeat in time"
            } else {
                "did not give up its tasks within its rebalance timeout"
            };
            late.push((member_id.clone(), reason));
        }

        for (member_id, reason) in late {
            self.remove(decision, &member_id, EventKind::MemberRemoved, reason);
        }

        self.next_check = self
            .sessions
            .values()
            .map(Session::deadline)
            .min()
            .unwrap_or(NEVER);
    }

    fn check_commit(
        &self,
        request: &OffsetCommitRequest,
        kind: CommitKind,
    ) -> Result<(), ErrorCode> {
        let current = &self.member(&request.member_id)?.current;
        if matches!(kind, CommitKind::Plain { version } if version < MEMBER_EPOCHS_SINCE) {
            return Err(ErrorCode::UnsupportedVersion);
        }

        let epoch = request.generation_id_or_member_epoch;
        if epoch > current.epoch {
            return Err(ErrorCode::StaleMemberEpoch);
        }
        if epoch == current.epoch {
            return Ok(());
        }

        // A commit may cross a heartbeat that raises the epoch. It is good for tasks that the
        // member has had ever since (KIP-1251).
        for topic in &request.topics {
            for partition in &topic.partitions {
                let task = self.task_of(&topic.name, partition.partition_index);
                let held = task.and_then(|task| current.get(&task));
                let has_kept =
                    held.is_some_and(|held| held.role == Role::Active && held.since <= epoch);
                if !has_kept {
                    return Err(ErrorCode::StaleMemberEpoch);
                }
            }
        }
        Ok(())
    }

    fn check_fetch(&self, member_id: &Str, epoch: i32) -> Result<(), ErrorCode> {
        if self.member(member_id)?.current.epoch == epoch {
            Ok(())
        } else {
            Err(ErrorCode::StaleMemberEpoch)
        }
    }

    fn subscriptions(&self) -> Subscriptions {
        let mut topics = FlatMap::default();
        if self.has_members()
            && let Some(topology) = &self.hard.topology
        {
            for name in topology.readers.keys() {
                topics.insert(name.clone(), ());
            }
        }
        Subscriptions::Known(topics)
    }

    fn tombstones(&self, group_id: &Str) -> Vec<GroupRecord> {
        let members = self
            .hard
            .members
            .keys()
            .flat_map(|id| records::member_tombstones(group_id, id));
        members.chain(records::group_tombstones(group_id)).collect()
    }

    fn check(&self) -> Result<(), String> {
        if !self.sessions.keys().eq(self.hard.members.keys()) {
            return Err(format!("members and sessions differ: {self:?}"));
        }

        let mut active = BTreeSet::new();
        let mut targeted = BTreeSet::new();
        let mut holders: BTreeMap<Task, BTreeSet<Str>> = BTreeMap::new();
        for (id, member) in &self.hard.members {
            if member.current.epoch > self.hard.target_epoch
                || self.sessions[id].deadline() < self.next_check
            {
                return Err(format!(
                    "the epoch or the deadline of {id} does not fit its group: {self:?}"
                ));
            }

            for (task, held) in member.current.held() {
                holders.entry(task.clone()).or_default().insert(id.clone());
                if held.role == Role::Active && !active.insert(task) {
                    return Err(format!("{task:?} is active twice: {self:?}"));
                }
            }

            for (task, role) in &member.target {
                if *role == Role::Active && !targeted.insert(task) {
                    return Err(format!("the target of {id} overlaps another: {self:?}"));
                }
            }

            let assigned = member
                .current
                .assigned
                .iter()
                .map(|(task, held)| (task, &held.role));
            if member.current.is_reconciled(self.hard.target_epoch) && !assigned.eq(&member.target)
            {
                return Err(format!("{id} is stable without its target: {self:?}"));
            }
        }

        if holders == self.hard.holders && self.hard.target_epoch <= self.hard.metadata.epoch {
            Ok(())
        } else {
            Err(format!(
                "the index of tasks or the epoch of the target is wrong: {self:?}"
            ))
        }
    }
}
