//! The hard state of a streams group, and how each record changes it.

use std::collections::{BTreeMap, BTreeSet};

use milena_probe::Digest;
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::streams_group_current_member_assignment_value::{
    StreamsGroupCurrentMemberAssignmentValue as CurrentValue, TaskIds as CurrentIds,
};
use milena_wire::messages::streams_group_member_metadata_value::StreamsGroupMemberMetadataValue as Profile;
use milena_wire::messages::streams_group_metadata_value::StreamsGroupMetadataValue;
use milena_wire::{Message, Str, decode, encode};

use super::member::{Current, Held, Member, Role, Task, from_lists};
use super::topology::Topology;
use crate::recorded::HardState;

/// The epoch of a new group and of its empty target. Members get it while the first assignment is
/// delayed.
const FIRST_EPOCH: i32 = 1;

/// Kafka's states of a member.
pub(super) const STABLE: i8 = 1;
pub(super) const UNREVOKED_TASKS: i8 = 2;
pub(super) const UNRELEASED_TASKS: i8 = 3;

/// What the records of a streams group add up to.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct StreamsState {
    /// The group epoch, and the topics and settings that it stands for.
    pub(super) metadata: StreamsGroupMetadataValue,
    pub(super) topology: Option<Topology>,
    pub(super) members: BTreeMap<Str, Member>,
    /// The group epoch for which the members' targets were computed.
    pub(super) target_epoch: i32,
    /// The members that have each task in any role, also those that are giving it up.
    pub(super) holders: BTreeMap<Task, BTreeSet<Str>>,
    /// The member id of each static member.
    pub(super) instances: BTreeMap<Str, Str>,
}

impl Default for StreamsState {
    fn default() -> StreamsState {
        StreamsState {
            metadata: StreamsGroupMetadataValue {
                epoch: FIRST_EPOCH,
                ..Default::default()
            },
            topology: None,
            members: BTreeMap::new(),
            target_epoch: FIRST_EPOCH,
            holders: BTreeMap::new(),
            instances: BTreeMap::new(),
        }
    }
}

impl HardState for StreamsState {
    fn apply(&mut self, record: &GroupRecord) {
        match record {
            GroupRecord::StreamsGroupMetadata(_, Some(value)) => {
                self.metadata = StreamsGroupMetadataValue {
                    epoch: value.epoch.max(FIRST_EPOCH),
                    ..detached(value)
                };
            }
            GroupRecord::StreamsGroupTopology(_, value) => {
                self.topology = value.as_ref().map(|value| Topology::new(detached(value)));
            }
            GroupRecord::StreamsGroupTargetAssignmentMetadata(_, value) => {
                self.target_epoch = value
                    .as_ref()
                    .map_or(FIRST_EPOCH, |value| value.assignment_epoch);
            }
            GroupRecord::StreamsGroupMemberMetadata(key, value) => {
                self.set_profile(&key.member_id.detached(), value.as_ref());
            }
            GroupRecord::StreamsGroupTargetAssignmentMember(key, Some(value)) => {
                let lists = [
                    &value.active_tasks[..],
                    &value.standby_tasks,
                    &value.warmup_tasks,
                ];
                let member = self.members.entry(key.member_id.detached()).or_default();
                member.target = from_lists(lists, |ids| (&ids.subtopology_id, &ids.partitions));
            }
            GroupRecord::StreamsGroupTargetAssignmentMember(key, None) => {
                if let Some(member) = self.members.get_mut(&key.member_id) {
                    member.target.clear();
                }
            }
            GroupRecord::StreamsGroupCurrentMemberAssignment(key, value) => {
                let member_id = key.member_id.detached();
                if value.is_some() {
                    self.members.entry(member_id.clone()).or_default();
                }

                let current = value.as_ref().map(read_current).unwrap_or_default();
                self.set_current(&member_id, current);
            }
            _ => {}
        }
    }

    fn add_to(&self, digest: &mut Digest, group: &Str) {
        let epochs = (self.metadata.epoch, self.target_epoch);
        digest.set(format_args!("the epochs of group {group}"), epochs);

        for (id, member) in &self.members {
            let name = format!("member {id} of group {group}");
            let epochs = (member.current.previous_epoch, member.current.epoch);
            digest.set(format_args!("the epochs of {name}"), epochs);

            let target = member.target.iter().map(|(task, role)| (task, *role));
            digest.set(format_args!("the target of {name}"), numbered(target));
            let held = member.current.held().map(|(task, held)| (task, held.role));
            digest.set(format_args!("the assignment of {name}"), numbered(held));
        }
    }
}

impl StreamsState {
    /// Sets the profile of a member, or removes the member. Keeps the index of static members up to
    /// date.
    fn set_profile(&mut self, member_id: &Str, profile: Option<&Profile>) {
        if let Some(member) = self.members.get(member_id)
            && let Some(instance) = &member.profile.instance_id
            && self.instances.get(instance) == Some(member_id)
        {
            self.instances.remove(instance);
        }

        let Some(profile) = profile.map(detached) else {
            self.set_current(member_id, Current::default());
            self.members.remove(member_id);
            return;
        };

        if let Some(instance) = &profile.instance_id {
            self.instances.insert(instance.clone(), member_id.clone());
        }

        let member = self.members.entry(member_id.clone()).or_default();
        member.profile = profile;
    }

    fn set_current(&mut self, member_id: &Str, current: Current) {
        let Some(member) = self.members.get_mut(member_id) else {
            return;
        };

        for (task, _) in member.current.held() {
            let Some(holders) = self.holders.get_mut(task) else {
                continue;
            };
            if holders.remove(member_id) && holders.is_empty() {
                self.holders.remove(task);
            }
        }

        for (task, _) in current.held() {
            self.holders
                .entry(task.clone())
                .or_default()
                .insert(member_id.clone());
        }

        member.current = current;
    }
}

/// Tasks for a digest: the subtopology, the partition and the number of the role.
fn numbered<'a>(tasks: impl Iterator<Item = (&'a Task, Role)>) -> BTreeSet<(&'a Str, i32, usize)> {
    tasks
        .map(|(task, role)| (&task.subtopology, task.partition, role as usize))
        .collect()
}

/// The active, standby and warm-up tasks in a record. Older records have no epochs of tasks, so
/// that of the member stands in.
fn read_held(lists: [&[CurrentIds]; 3], member_epoch: i32) -> BTreeMap<Task, Held> {
    let mut all = BTreeMap::new();
    for (task, role) in from_lists(lists, |ids| (&ids.subtopology_id, &ids.partitions)) {
        all.insert(
            task,
            Held {
                role,
                since: member_epoch,
            },
        );
    }

    let [active, _, _] = lists;
    for ids in active {
        let epochs = ids.assignment_epochs.iter().flatten();
        for (&partition, &since) in ids.partitions.iter().zip(epochs) {
            let task = Task {
                subtopology: ids.subtopology_id.clone(),
                partition,
            };
            all.entry(task).and_modify(|held| held.since = since);
        }
    }

    all
}

fn read_current(value: &CurrentValue) -> Current {
    let assigned = [
        &value.active_tasks[..],
        &value.standby_tasks,
        &value.warmup_tasks,
    ];
    let revoking = [
        &value.active_tasks_pending_revocation[..],
        &value.standby_tasks_pending_revocation,
        &value.warmup_tasks_pending_revocation,
    ];
    let revoking = read_held(revoking, value.member_epoch);

    // Kafka's records have a task that is becoming a standby in both lists. It is still active.
    let mut assigned = read_held(assigned, value.member_epoch);
    assigned.retain(|task, _| !revoking.contains_key(task));

    Current {
        epoch: value.member_epoch,
        previous_epoch: value.previous_member_epoch,
        assigned,
        is_waiting: value.state != STABLE && revoking.is_empty(),
        revoking,
    }
}

/// A copy whose strings do not keep the buffer of a request or of the log alive.
fn detached<M: Message + Clone>(value: &M) -> M {
    encode(value, 0)
        .ok()
        .and_then(|bytes| decode(bytes, 0).ok())
        .unwrap_or_else(|| value.clone())
}
