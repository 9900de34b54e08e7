//! A share group (KIP-932): several members may read one partition, so nothing is revoked, and a
//! member has its target as soon as it asks.
//!
//! The group has no committed offsets. What it has consumed of a partition is its *share state*,
//! which share coordinators keep in `__share_group_state`. The group knows only which partitions
//! have such a state, and assigns no others.

mod administration;
mod assignor;
mod describe;
mod heartbeat;
mod record;
mod state;
mod state_change;
mod state_partitions;
mod target;

use std::collections::BTreeMap;

use milena_machine::EventKind;
use milena_types::{ErrorCode, Instant};
use milena_wire::Str;
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;

use crate::classic::{NEVER, Subscriptions};
use crate::decision::Decision;
use crate::member_view::{MemberView, Protocol};
use crate::membership::{CommitKind, GroupType, Membership};
use crate::recorded::Recorded;
pub(crate) use administration::{refused_alteration, refused_deletion, refused_group_deletion};
pub(crate) use heartbeat::{check_form, check_group_id};
use state::ShareState;
use state_change::Running;
pub use state_change::{StateAction, StateChange, StateReport};

/// A share group. All but `hard` is soft state.
#[derive(Clone, Debug)]
pub(crate) struct Share {
    hard: Recorded<ShareState>,
    /// When the session of each member ends, once the group is active.
    sessions: BTreeMap<Str, Instant>,
    next_check: Instant,
    /// The version of the metadata that the group has looked at last.
    seen_version: Option<i64>,
    /// Whether subscribed partitions had no share state at that time.
    lacks_state: bool,
    /// The change of share state that the shell carries out. There is one at a time.
    running: Option<Running>,
    /// No share state is initialized before, because an earlier change has failed.
    paused_until: Instant,
}

impl Default for Share {
    fn default() -> Share {
        Share {
            hard: Recorded::default(),
            sessions: BTreeMap::new(),
            next_check: NEVER,
            seen_version: None,
            lacks_state: false,
            running: None,
            paused_until: Instant(0),
        }
    }
}

impl Share {
    /// What the records of the group add up to.
    pub(crate) fn hard_state(&self) -> &ShareState {
        &self.hard
    }

    /// Whether share coordinators may have state of the group, which must go before the group does.
    pub(crate) fn has_share_state(&self) -> bool {
        self.running.is_some() || !self.hard.partitions.is_empty()
    }

    fn renew(&mut self, member_id: &Str, until: Instant) {
        self.sessions.insert(member_id.clone(), until);
        self.next_check = self.next_check.min(until);
    }
}

impl Membership for Share {
    fn group_type(&self) -> GroupType {
        GroupType::Share
    }

    fn state(&self) -> &'static str {
        if self.has_members() {
            "Stable"
        } else {
            "Empty"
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
                protocol: Protocol::Share,
                ..MemberView::default()
            };
            views.insert(id.clone(), view);
        }
        views
    }

    fn epoch(&self) -> i32 {
        self.hard.epoch
    }

    fn load(&mut self, record: &GroupRecord) {
        self.hard.load(record);
    }

    fn activate(&mut self, decision: &mut Decision<'_>) {
        let session = decision.config().share.session_timeout;
        let member_ids: Vec<Str> = self.hard.members.keys().cloned().collect();
        for member_id in member_ids {
            self.renew(&member_id, decision.time().after(session));
        }

        if !self.hard.partitions.deleting.is_empty() {
            self.wait_for_late_deletions(decision);
        }
    }

    fn remove_all_members(&mut self, decision: &mut Decision<'_>, reason: &str) {
        let member_ids: Vec<Str> = self.hard.members.keys().cloned().collect();
        if !member_ids.is_empty() {
            self.remove_members(decision, &member_ids, EventKind::MemberRemoved, reason);
        }
    }

    fn next_check(&self) -> Instant {
        self.next_check
    }

    fn expire(&mut self, decision: &mut Decision<'_>) {
        let mut silent = Vec::new();
        for (member_id, until) in &self.sessions {
            if *until <= decision.time() {
                silent.push(member_id.clone());
            }
        }
        if !silent.is_empty() {
            let reason = "sent no heartbeat in time";
            self.remove_members(decision, &silent, EventKind::MemberRemoved, reason);
        }

        self.next_check = self.sessions.values().copied().min().unwrap_or(NEVER);
    }

    fn check_commit(&self, _: &OffsetCommitRequest, _: CommitKind) -> Result<(), ErrorCode> {
        Err(ErrorCode::GroupIdNotFound)
    }

    fn check_fetch(&self, _: &Str, _: i32) -> Result<(), ErrorCode> {
        Err(ErrorCode::GroupIdNotFound)
    }

    fn subscriptions(&self) -> Subscriptions {
        Subscriptions::Unknown
    }

    fn tombstones(&self, group_id: &Str) -> Vec<GroupRecord> {
        let mut all = Vec::new();
        for member_id in self.hard.members.keys() {
            all.extend(record::member_tombstones(group_id, member_id));
        }
        all.extend(record::group_tombstones(group_id));
        all
    }

    fn check(&self) -> Result<(), String> {
        let members = &self.hard.members;
        let is_ahead = |member: &state::Member| member.current.epoch > self.hard.assignment_epoch;

        let problem = if !self.sessions.keys().eq(members.keys()) {
            "members and sessions differ"
        } else if self.sessions.values().any(|until| *until < self.next_check) {
            "a deadline would be missed"
        } else if members.values().any(is_ahead) {
            "G3: a member is ahead of the assignment"
        } else {
            return Ok(());
        };
        Err(format!("{problem}: {self:?}"))
    }
}
