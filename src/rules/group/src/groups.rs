//! The groups of one partition of `__consumer_offsets`, and when each of them has something to do.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use milena_machine::{Decide, Now, Outcome, SharedLimit};
use milena_probe::{expensive, reachable};
use milena_types::{ErrorCode, Instant, Offset, ProducerId};
use milena_wire::Str;

use crate::classic::NEVER;
use crate::decision::{Decision, GroupsOutcome, Job, Token};
use crate::group::Group;
use crate::group::offsets::EXPIRED_RECORDS_MAX;
use crate::unreplicated::Unreplicated;
use crate::{Cluster, FixedCluster, Record, Reply, Request, Settings};

/// The most groups whose deadlines, or whose offsets, are checked at once. Requests are served in
/// between.
const CHECKED_GROUPS_MAX: usize = 1000;

/// The default of [`Groups::set_bytes_max`]: about 60,000 groups with ids of usual length.
const GROUP_BYTES_MAX: usize = 32 * 1024 * 1024;

/// About the memory of an empty group without its id.
const EMPTY_GROUP_BYTES: usize = 512;

/// The pause between two parts of a check.
const PAUSE: Duration = Duration::from_nanos(1);

/// A partition of a group whose offset a transaction changes.
type TransactionalOffset = (Str, Str, i32);

/// The groups of one partition of `__consumer_offsets`.
///
/// The shell applies all records of the log in order, then calls [`Groups::activate`] once, and
/// then sends requests.
#[derive(Clone, Debug)]
pub struct Groups {
    pub(crate) settings: Settings,
    pub(crate) cluster: Arc<dyn Cluster>,
    /// Stands in for the cluster between decisions.
    empty_cluster: Arc<dyn Cluster>,
    /// Whether the log is loaded.
    pub(crate) is_active: bool,
    /// Whether damaged records were left out while it was loaded.
    has_gap: bool,
    pub(crate) groups: BTreeMap<Str, Box<Group>>,
    /// The memory that the groups would take if they were empty, by their creators.
    pub(crate) group_bytes: SharedLimit<Str>,
    /// The user whose request is being decided; empty if there is none.
    pub(crate) user: Str,
    /// The groups in the order in which their deadlines must be checked.
    deadlines: BTreeSet<(Instant, Str)>,
    /// The offsets that each open transaction changes.
    pub(crate) transactions: BTreeMap<ProducerId, BTreeSet<TransactionalOffset>>,
    pub(crate) unreplicated: Unreplicated,
    /// When offsets must be checked for expiry.
    expiry_at: Instant,
    /// The group at which the current check of offsets goes on.
    expiry_cursor: Option<Str>,
    /// Nothing is due before, so that requests are served.
    paused_until: Instant,
    /// The rebalances since [`Groups::take_rebalances`] was called last.
    rebalances: u64,
}

impl Groups {
    /// No groups.
    pub fn new(settings: Settings) -> Groups {
        let empty_cluster: Arc<dyn Cluster> = Arc::new(FixedCluster::default());
        Groups {
            settings,
            cluster: empty_cluster.clone(),
            empty_cluster,
            is_active: false,
            has_gap: false,
            groups: BTreeMap::new(),
            group_bytes: SharedLimit::new(GROUP_BYTES_MAX),
            user: Str::new(),
            deadlines: BTreeSet::new(),
            transactions: BTreeMap::new(),
            unreplicated: Unreplicated::default(),
            expiry_at: NEVER,
            expiry_cursor: None,
            paused_until: Instant(0),
            rebalances: 0,
        }
    }

    /// Sets the metadata for the following decisions. `None` releases them, so that an idle
    /// coordinator does not keep old metadata in memory.
    pub fn set_cluster(&mut self, cluster: Option<Arc<dyn Cluster>>) {
        self.cluster = cluster.unwrap_or_else(|| self.empty_cluster.clone());
    }

    /// Sets the budget for the groups that requests create. A log with more groups is loaded whole.
    pub fn set_bytes_max(&mut self, bytes_max: usize) {
        self.group_bytes.set_limit(bytes_max);
    }

    /// Notes that the shell leaves out damaged records of the log that it loads.
    pub fn note_gap(&mut self) {
        self.has_gap = true;
    }

    /// Begins to serve requests. All members get a full session, since their heartbeats went to
    /// another broker.
    pub fn activate(&mut self, now: Now) -> GroupsOutcome {
        let mut outcome = Outcome::nothing();
        self.expiry_at = now
            .monotonic
            .after(self.settings.offsets_retention_check_interval);
        self.is_active = true;

        let mut too_large = Vec::new();
        for group in self.groups.values_mut() {
            group.classic.activate(now.monotonic);
            if let Some(typed) = &mut group.typed {
                typed.activate(&mut Decision {
                    group_id: &group.id,
                    settings: &self.settings,
                    cluster: &*self.cluster,
                    now,
                    outcome: &mut outcome,
                });
            }

            list_deadline(&mut self.deadlines, group);
            if group.classic.members().len() > self.settings.max_size {
                too_large.push(group.id.clone());
            }
        }

        for group_id in too_large {
            reachable!("group: a loaded group has more members than the limit");
            self.with_group(&group_id, now, &mut outcome, |group, decision| {
                group.classic.shrink(decision)
            });
        }

        if self.has_gap {
            self.remove_members_in_doubt(now, &mut outcome);
        }
        outcome
    }

    /// A classic group has all its members in one record, but the other types write only what
    /// changes. After a gap, a partition could have two owners, or none for ever.
    fn remove_members_in_doubt(&mut self, now: Now, outcome: &mut GroupsOutcome) {
        let with_type = self.groups.values().filter(|group| group.typed.is_some());
        let group_ids: Vec<Str> = with_type.map(|group| group.id.clone()).collect();

        for group_id in group_ids {
            self.with_group(&group_id, now, outcome, |group, decision| {
                if let Some(typed) = &mut group.typed {
                    typed.remove_all_members(decision, "must join again, since the log is damaged");
                }
            });
        }
    }

    /// Whether deciding `request` changes nothing but the records of its outcome, so that the
    /// outcome can be dropped if its records cannot be written.
    pub fn only_writes(request: &Request) -> bool {
        match request {
            Request::FromUser { request, .. } => Groups::only_writes(request),
            // A commit also creates its group or renews its member's session, but so would the
            // refused request.
            Request::OffsetCommit { .. }
            | Request::TransactionalCommit { .. }
            | Request::EndTransaction { .. }
            | Request::OffsetFetch { .. }
            | Request::OffsetDelete(_)
            | Request::DescribeGroup { .. }
            | Request::DescribeConsumer(_)
            | Request::StreamsDescribe(_)
            | Request::ListGroups(_)
            | Request::DescribeShare(_)
            | Request::SharePartitions(_)
            | Request::DeleteGroup(_) => true,
            Request::JoinGroup { .. }
            | Request::SyncGroup(_)
            | Request::StreamsHeartbeat { .. }
            | Request::ConsumerHeartbeat { .. }
            | Request::ShareHeartbeat { .. }
            | Request::AlterShareOffsets(_)
            | Request::DeleteShareOffsets(_)
            | Request::DeleteShareGroup(_)
            | Request::ShareStateChanged(_)
            | Request::TopicsDeleted(_)
            | Request::Heartbeat(_)
            | Request::LeaveGroup { .. } => false,
        }
    }

    /// The number of new generations and group epochs since the last call.
    pub fn take_rebalances(&mut self) -> u64 {
        std::mem::take(&mut self.rebalances)
    }

    /// Decides about a group. `None` if it does not exist.
    pub(crate) fn with_group<R>(
        &mut self,
        group_id: &Str,
        now: Now,
        outcome: &mut GroupsOutcome,
        decide: impl FnOnce(&mut Group, &mut Decision<'_>) -> R,
    ) -> Option<R> {
        let group = self.groups.get_mut(group_id)?;
        let id = group.id.clone();
        let mut decision = Decision {
            group_id: &id,
            settings: &self.settings,
            cluster: &*self.cluster,
            now,
            outcome,
        };
        let epoch_before = group.epoch();
        let result = decide(group, &mut decision);
        self.rebalances += u64::from(group.epoch() > epoch_before);

        expensive!(group.check().is_ok(), "{:?}", group.check());
        list_deadline(&mut self.deadlines, group);
        self.forget_if_unused(group_id);
        Some(result)
    }

    /// Checks the invariants of all groups and of the indexes. Returns the first contradiction.
    /// Takes time in proportion to the whole state, so it is for tests and the simulator.
    pub fn check(&self) -> Result<(), String> {
        for group in self.groups.values() {
            group.check()?;
            let entry = (group.listed_at, group.id.clone());
            let has_entry = group.listed_at == NEVER || self.deadlines.contains(&entry);
            let is_listed = has_entry && group.listed_at <= group.next_check();
            if !is_listed || group.is_unused() {
                return Err(format!("listed at {:?}: {group:?}", group.listed_at));
            }
        }

        let listed = self
            .groups
            .values()
            .filter(|group| group.listed_at != NEVER)
            .count();
        let pending: BTreeSet<_> = self
            .groups
            .values()
            .flat_map(|group| group.pending_offsets())
            .collect();

        let open = self.transactions.iter();
        let open = open.flat_map(|(producer, offsets)| {
            offsets.iter().map(|offset| (*producer, offset.clone()))
        });
        if listed == self.deadlines.len() && open.eq(pending) {
            Ok(())
        } else {
            Err(format!("{:?} and {:?}", self.deadlines, self.transactions))
        }
    }

    /// Checks that the group exists, or that there is room for it.
    pub(crate) fn check_room(&self, group_id: &Str) -> Result<(), ErrorCode> {
        let has_room = empty_bytes(group_id) <= self.group_bytes.room(&self.user);
        if has_room || self.groups.contains_key(group_id) {
            Ok(())
        } else {
            Err(ErrorCode::GroupMaxSizeReached)
        }
    }

    /// Creates the group of a new member if it does not exist. The error has a message for the
    /// client.
    pub(crate) fn create_for_member(&mut self, group_id: &Str) -> Result<(), (ErrorCode, String)> {
        self.check_room(group_id)
            .map_err(|code| (code, "The coordinator has too many groups.".to_owned()))?;
        self.group_mut(group_id);
        Ok(())
    }

    /// The group, which is created if it does not exist.
    pub(crate) fn group_mut(&mut self, group_id: &Str) -> &mut Group {
        if !self.groups.contains_key(group_id) {
            let group_id = group_id.detached();
            self.group_bytes.take(&self.user, empty_bytes(&group_id));
            let group = Group {
                creator: self.user.clone(),
                ..Group::new(group_id.clone())
            };
            self.groups.insert(group_id, Box::new(group));
        }

        self.groups
            .get_mut(group_id)
            .expect("the group was created")
    }

    /// Removes a group of which nothing is left.
    pub(crate) fn forget_if_unused(&mut self, group_id: &Str) {
        let is_unused = self
            .groups
            .get(group_id)
            .is_some_and(|group| group.is_unused());
        if is_unused && let Some(group) = self.groups.remove(group_id) {
            self.group_bytes
                .release(&group.creator, empty_bytes(&group.id));
            self.deadlines.remove(&(group.listed_at, group.id));
        }
    }

    /// Checks the groups whose deadlines are over.
    fn expire_groups(&mut self, now: Now, outcome: &mut GroupsOutcome) {
        for _ in 0..CHECKED_GROUPS_MAX {
            let Some((deadline, group_id)) = self.deadlines.first() else {
                return;
            };
            if *deadline > now.monotonic {
                return;
            }

            let group_id = group_id.clone();
            self.with_group(&group_id, now, outcome, |group, decision| {
                group.expire(decision)
            });
        }

        self.paused_until = now.monotonic.after(PAUSE);
    }

    /// Deletes the expired offsets of some groups.
    fn expire_offsets(&mut self, now: Now, outcome: &mut GroupsOutcome) {
        let start = self.expiry_cursor.take().unwrap_or_default();
        for (checked, (_, group)) in self.groups.range(start..).enumerate() {
            let mut decision = Decision {
                group_id: &group.id,
                settings: &self.settings,
                cluster: &*self.cluster,
                now,
                outcome,
            };
            group.delete_expired(&mut decision);
            if checked == CHECKED_GROUPS_MAX || outcome.records.len() >= EXPIRED_RECORDS_MAX {
                // The group may have further expired offsets.
                self.expiry_cursor = Some(group.id.clone());
                self.paused_until = now.monotonic.after(PAUSE);
                return;
            }
        }

        self.expiry_at = now
            .monotonic
            .after(self.settings.offsets_retention_check_interval);
    }
}

fn empty_bytes(group_id: &Str) -> usize {
    EMPTY_GROUP_BYTES + group_id.len()
}

/// Corrects the entry of `group` in the index of deadlines.
fn list_deadline(deadlines: &mut BTreeSet<(Instant, Str)>, group: &mut Group) {
    let deadline = group.next_check();
    if deadline == group.listed_at {
        return;
    }

    deadlines.remove(&(group.listed_at, group.id.clone()));
    if deadline != NEVER {
        deadlines.insert((deadline, group.id.clone()));
    }
    group.listed_at = deadline;
}

impl Decide for Groups {
    type Request = Request;
    type Reply = Reply;
    type Record = Record;
    type Token = Token;
    type Job = Job;

    fn decide(&mut self, token: Token, request: Request, now: Now) -> GroupsOutcome {
        let mut outcome = Outcome::nothing();
        self.answer(token, request, now, &mut outcome);
        outcome
    }

    fn expire(&mut self, now: Now) -> GroupsOutcome {
        let mut outcome = Outcome::nothing();
        self.expire_groups(now, &mut outcome);
        // The records of both checks may be about the same group, so they are separate decisions.
        if self.expiry_at <= now.monotonic && outcome.records.is_empty() {
            self.expire_offsets(now, &mut outcome);
        }
        outcome
    }

    fn apply(&mut self, record: &Record, offset: Offset) {
        self.apply_record(record, offset);
    }

    fn next_deadline(&self) -> Option<Instant> {
        let next = match self.deadlines.first() {
            Some((deadline, _)) => self.expiry_at.min(*deadline),
            None => self.expiry_at,
        };
        if next == NEVER {
            return None;
        }
        Some(next.max(self.paused_until))
    }
}
