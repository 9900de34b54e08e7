//! A member of a streams group, and the steps in which it reaches its target.

use std::collections::BTreeMap;

use milena_probe::expensive;
use milena_types::Instant;
use milena_wire::Str;
use milena_wire::messages::streams_group_member_metadata_value::StreamsGroupMemberMetadataValue;

use crate::classic::{NEVER, millis};

/// The work on one partition of the source topics of a subtopology.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Task {
    pub subtopology: Str,
    pub partition: i32,
}

/// What a member does with a task.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Role {
    /// Processes its records.
    Active,
    /// Keeps a copy of its state.
    Standby,
    /// Builds up its state in order to take it over. No assignor gives this role yet.
    Warmup,
}

/// The roles in the order in which Kafka's messages list their tasks.
const ROLES: [Role; 3] = [Role::Active, Role::Standby, Role::Warmup];

/// Tasks with their roles.
pub(super) type Tasks = BTreeMap<Task, Role>;

/// How a member has a task.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Held {
    pub role: Role,
    /// The member epoch in which an active task was assigned.
    pub since: i32,
}

/// What a member has been told.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(super) struct Current {
    pub epoch: i32,
    /// The epoch before its last step, which the member still has if that reply was lost.
    pub previous_epoch: i32,
    pub assigned: BTreeMap<Task, Held>,
    /// The tasks that the member must give up before it gets others. An active one may already be
    /// assigned as a standby.
    pub revoking: BTreeMap<Task, Held>,
    /// Whether other members still have tasks of this member's target.
    pub is_waiting: bool,
}

impl Current {
    pub(super) fn is_reconciled(&self, target_epoch: i32) -> bool {
        self.epoch == target_epoch && self.revoking.is_empty() && !self.is_waiting
    }

    /// All tasks that the member may be working on.
    pub(super) fn held(&self) -> impl Iterator<Item = (&Task, &Held)> {
        self.assigned.iter().chain(&self.revoking)
    }

    /// How the member has `task`. One that is becoming a standby is still active.
    pub(super) fn get(&self, task: &Task) -> Option<&Held> {
        self.revoking.get(task).or_else(|| self.assigned.get(task))
    }

    /// The tasks that the member is told to have.
    pub(super) fn tasks(&self) -> Tasks {
        let assigned = self.assigned.iter();
        assigned
            .map(|(task, held)| (task.clone(), held.role))
            .collect()
    }

    /// The next step towards `target`. `owned` is what the member reports to have, if it reports
    /// that. `is_free` tells whether the other members have released a task for a role.
    pub(super) fn step(
        &self,
        target_epoch: i32,
        target: &Tasks,
        owned: Option<&Tasks>,
        is_free: impl Fn(&Task, Role) -> bool,
    ) -> Current {
        if self.may_own_revoked(owned) {
            return self.clone();
        }

        expensive!(
            self.epoch <= target_epoch,
            "G3: the epoch of a member never falls"
        );

        let mut next = Current {
            epoch: self.epoch,
            previous_epoch: self.epoch,
            ..Current::default()
        };

        // A task that only changes its role stays with the member. A client would otherwise close
        // the task, and lose the state that it has in memory.
        for (task, &held) in &self.assigned {
            let kept_role = match target.get(task) {
                Some(Role::Active) => Some(held.role),
                other => other.copied(),
            };
            if let Some(role) = kept_role {
                next.assigned.insert(task.clone(), Held { role, ..held });
            }

            let must_stop = held.role == Role::Active && kept_role != Some(Role::Active);
            if must_stop || kept_role.is_none() {
                next.revoking.insert(task.clone(), held);
            }
        }

        if next.may_own_revoked(owned) {
            // The epoch rises with each release, so that late commits for the released tasks are
            // refused.
            let has_released = !self.revoking.is_empty();
            let raised = self.epoch.saturating_add(i32::from(has_released));
            next.epoch = raised.min(target_epoch);
            return next;
        }

        next.revoking.clear();
        next.epoch = target_epoch;

        for (task, &role) in target {
            if next.is_assigned(task, role) {
                continue;
            }

            // A task that the member has just given up is free from its next heartbeat on.
            if is_free(task, role) && !self.revoking.contains_key(task) {
                let held = Held {
                    role,
                    since: target_epoch,
                };
                next.assigned.insert(task.clone(), held);
            } else {
                next.is_waiting = true;
            }
        }

        expensive!(
            next.assigned
                .iter()
                .all(|(task, held)| held.role != Role::Active
                    || target.get(task) == Some(&Role::Active)),
            "a member in the target's epoch runs only tasks of its target"
        );
        expensive!(
            next.is_waiting || next.tasks() == *target,
            "a member that waits for nothing has its whole target"
        );

        next
    }

    pub(super) fn is_assigned(&self, task: &Task, role: Role) -> bool {
        self.assigned
            .get(task)
            .is_some_and(|held| held.role == role)
    }

    /// Whether a member that reports `owned` may still have something that it must give up.
    fn may_own_revoked(&self, owned: Option<&Tasks>) -> bool {
        let Some(owned) = owned else {
            return !self.revoking.is_empty();
        };
        owned.iter().any(|(task, role)| {
            self.revoking
                .get(task)
                .is_some_and(|held| held.role == *role)
        })
    }
}

/// What the log says about a member: one thread of an application's process.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Member {
    pub profile: StreamsGroupMemberMetadataValue,
    pub current: Current,
    pub target: Tasks,
}

impl Default for Member {
    fn default() -> Member {
        Member {
            profile: StreamsGroupMemberMetadataValue {
                instance_id: None,
                rack_id: None,
                user_endpoint: None,
                ..Default::default()
            },
            current: Current::default(),
            target: Tasks::new(),
        }
    }
}

/// The soft state of a member.
#[derive(Clone, Debug)]
pub(super) struct Session {
    /// How far the member has read the changelogs of the tasks whose state it has.
    pub offsets: BTreeMap<Task, i64>,
    /// The ends of those changelogs.
    pub end_offsets: BTreeMap<Task, i64>,
    /// The active tasks that the member was told to keep as standbys. The log has them only as
    /// revoked: a coordinator of an earlier release would take an assigned standby for released,
    /// and give the task to a second member.
    pub demoted: BTreeMap<Task, Held>,
    pub ends: Instant,
    /// When the member must have given up its tasks, if it has to give up any.
    pub revocation_ends: Instant,
}

impl Default for Session {
    fn default() -> Session {
        Session {
            offsets: BTreeMap::new(),
            end_offsets: BTreeMap::new(),
            demoted: BTreeMap::new(),
            ends: NEVER,
            revocation_ends: NEVER,
        }
    }
}

impl Session {
    /// What `member` has been told, with its demoted tasks.
    pub(super) fn told(&self, member: &Member) -> Current {
        let mut told = member.current.clone();
        told.assigned.extend(self.demoted.clone());
        told
    }

    /// Finds the tasks that an earlier coordinator has demoted, by the standbys in `tasks`.
    pub(super) fn recall_demoted(&mut self, member: &Member, tasks: &Tasks) {
        for (task, &held) in &member.current.revoking {
            if held.role == Role::Active && tasks.get(task) == Some(&Role::Standby) {
                let role = Role::Standby;
                self.demoted.insert(task.clone(), Held { role, ..held });
            }
        }
    }

    /// When the member is removed unless it acts.
    pub(super) fn deadline(&self) -> Instant {
        self.ends.min(self.revocation_ends)
    }

    /// Gives `member` its rebalance timeout from `now` on, if it must give up tasks.
    pub(super) fn await_revocation(&mut self, member: &Member, now: Instant) {
        self.revocation_ends = if member.current.revoking.is_empty() {
            NEVER
        } else {
            now.after(millis(member.profile.rebalance_timeout_ms))
        };
    }
}

/// The active, standby and warm-up tasks as Kafka's messages list them. `entry` makes the entry of
/// a subtopology with its partitions.
pub(super) fn to_lists<T>(tasks: &Tasks, entry: impl Fn(Str, Vec<i32>) -> T) -> [Vec<T>; 3] {
    ROLES.map(|role| {
        let mut subtopologies: BTreeMap<&Str, Vec<i32>> = BTreeMap::new();
        for (task, task_role) in tasks {
            if *task_role == role {
                subtopologies
                    .entry(&task.subtopology)
                    .or_default()
                    .push(task.partition);
            }
        }

        subtopologies
            .into_iter()
            .map(|(subtopology, partitions)| entry(subtopology.clone(), partitions))
            .collect()
    })
}

/// The reverse of [`to_lists`]. A task in several lists gets the role of the first.
pub(super) fn from_lists<T>(lists: [&[T]; 3], entry: impl Fn(&T) -> (&Str, &Vec<i32>)) -> Tasks {
    let mut tasks = Tasks::new();
    for (list, role) in lists.into_iter().zip(ROLES) {
        for (subtopology, partitions) in list.iter().map(&entry) {
            let subtopology = subtopology.detached();
            for &partition in partitions {
                let task = Task {
                    subtopology: subtopology.clone(),
                    partition,
                };
                tasks.entry(task).or_insert(role);
            }
        }
    }

    tasks
}
