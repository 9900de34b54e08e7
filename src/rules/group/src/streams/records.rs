//! Kafka's records of a streams group. The hard state changes only by applying them, also in a
//! decision.

use std::collections::BTreeMap;

use milena_wire::group_record::GroupRecord;
use milena_wire::messages::streams_group_current_member_assignment_key::StreamsGroupCurrentMemberAssignmentKey as CurrentKey;
use milena_wire::messages::streams_group_current_member_assignment_value::{
    StreamsGroupCurrentMemberAssignmentValue as CurrentValue, TaskIds as CurrentIds,
};
use milena_wire::messages::streams_group_member_metadata_key::StreamsGroupMemberMetadataKey as ProfileKey;
use milena_wire::messages::streams_group_member_metadata_value::StreamsGroupMemberMetadataValue as Profile;
use milena_wire::messages::streams_group_metadata_key::StreamsGroupMetadataKey as GroupKey;
use milena_wire::messages::streams_group_metadata_value::StreamsGroupMetadataValue;
use milena_wire::messages::streams_group_target_assignment_member_key::StreamsGroupTargetAssignmentMemberKey as TargetKey;
use milena_wire::messages::streams_group_target_assignment_member_value::{
    StreamsGroupTargetAssignmentMemberValue as TargetValue, TaskIds as TargetIds,
};
use milena_wire::messages::streams_group_target_assignment_metadata_key::StreamsGroupTargetAssignmentMetadataKey as EpochKey;
use milena_wire::messages::streams_group_target_assignment_metadata_value::StreamsGroupTargetAssignmentMetadataValue as EpochValue;
use milena_wire::messages::streams_group_topology_key::StreamsGroupTopologyKey as TopologyKey;
use milena_wire::{Message, Str, decode, encode};

use super::member::{Current, Held, Member, Task, Tasks, from_lists, to_lists};
use super::topology::Topology;
use super::{FIRST_EPOCH, Streams};
use crate::decision::Decision;

/// Kafka's states of a member.
const STABLE: i8 = 1;
const UNREVOKED_TASKS: i8 = 2;
const UNRELEASED_TASKS: i8 = 3;

impl Streams {
    pub(super) fn apply(&mut self, record: &GroupRecord) {
        match record {
            GroupRecord::StreamsGroupMetadata(_, Some(value)) => {
                self.metadata = StreamsGroupMetadataValue {
                    epoch: value.epoch.max(FIRST_EPOCH),
                    ..detached(value)
                };
            }
            GroupRecord::StreamsGroupTopology(_, value) => {
                self.topology = value.as_ref().map(|value| Topology::new(detached(value)));
                self.layout = None;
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

        let member: &mut Member = self.members.entry(member_id.clone()).or_default();
        if member.profile.user_endpoint != profile.user_endpoint {
            self.endpoints_epoch = self.endpoints_epoch.wrapping_add(1);
        }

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

        if member.profile.user_endpoint.is_some() {
            self.endpoints_epoch = self.endpoints_epoch.wrapping_add(1);
        }

        member.current = current;
    }

    fn write(&mut self, decision: &mut Decision<'_>, record: GroupRecord) {
        self.apply(&record);
        decision.write(record);
    }

    /// Begins the next group epoch, with the topics and settings in `metadata`.
    pub(super) fn raise_epoch(
        &mut self,
        decision: &mut Decision<'_>,
        mut metadata: StreamsGroupMetadataValue,
    ) {
        metadata.epoch = self.metadata.epoch.saturating_add(1);
        let key = GroupKey {
            group_id: decision.group_id.clone(),
        };
        self.write(
            decision,
            GroupRecord::StreamsGroupMetadata(key, Some(metadata)),
        );
    }

    pub(super) fn write_topology(&mut self, decision: &mut Decision<'_>, topology: Topology) {
        let key = TopologyKey {
            group_id: decision.group_id.clone(),
        };
        self.write(
            decision,
            GroupRecord::StreamsGroupTopology(key, Some(topology.value)),
        );
    }

    pub(super) fn write_profile(
        &mut self,
        decision: &mut Decision<'_>,
        member_id: &Str,
        profile: Profile,
    ) {
        let key = ProfileKey {
            group_id: decision.group_id.clone(),
            member_id: member_id.clone(),
        };
        self.write(
            decision,
            GroupRecord::StreamsGroupMemberMetadata(key, Some(profile)),
        );
    }

    pub(super) fn write_target(
        &mut self,
        decision: &mut Decision<'_>,
        member_id: &Str,
        target: &Tasks,
    ) {
        let key = TargetKey {
            group_id: decision.group_id.clone(),
            member_id: member_id.clone(),
        };
        let ids = |subtopology_id, partitions| TargetIds {
            subtopology_id,
            partitions,
            ..Default::default()
        };
        let [active_tasks, standby_tasks, warmup_tasks] = to_lists(target, ids);
        let value = TargetValue {
            active_tasks,
            standby_tasks,
            warmup_tasks,
            ..Default::default()
        };
        self.write(
            decision,
            GroupRecord::StreamsGroupTargetAssignmentMember(key, Some(value)),
        );
    }

    /// Records that the targets are those of the current group epoch.
    pub(super) fn write_target_epoch(&mut self, decision: &mut Decision<'_>) {
        let key = EpochKey {
            group_id: decision.group_id.clone(),
        };
        let value = EpochValue {
            assignment_epoch: self.metadata.epoch,
            assignment_timestamp: decision.now.wall.get(),
            ..Default::default()
        };
        self.write(
            decision,
            GroupRecord::StreamsGroupTargetAssignmentMetadata(key, Some(value)),
        );
    }

    pub(super) fn write_current(
        &mut self,
        decision: &mut Decision<'_>,
        member_id: &Str,
        current: &Current,
    ) {
        let key = CurrentKey {
            group_id: decision.group_id.clone(),
            member_id: member_id.clone(),
        };

        let state = if !current.revoking.is_empty() {
            UNREVOKED_TASKS
        } else if current.is_waiting {
            UNRELEASED_TASKS
        } else {
            STABLE
        };
        let [active_tasks, standby_tasks, warmup_tasks] = held_lists(&current.assigned);
        let [active, standby, warmup] = held_lists(&current.revoking);
        let value = CurrentValue {
            member_epoch: current.epoch,
            previous_member_epoch: current.previous_epoch,
            state,
            active_tasks,
            standby_tasks,
            warmup_tasks,
            active_tasks_pending_revocation: active,
            standby_tasks_pending_revocation: standby,
            warmup_tasks_pending_revocation: warmup,
            ..Default::default()
        };

        self.write(
            decision,
            GroupRecord::StreamsGroupCurrentMemberAssignment(key, Some(value)),
        );
    }

    pub(super) fn delete_member(&mut self, decision: &mut Decision<'_>, member_id: &Str) {
        for tombstone in member_tombstones(decision.group_id, member_id) {
            self.write(decision, tombstone);
        }
    }
}

/// The records that delete a member, in the order that Kafka's coordinator insists on.
pub(super) fn member_tombstones(group_id: &Str, member_id: &Str) -> [GroupRecord; 3] {
    let current = CurrentKey {
        group_id: group_id.clone(),
        member_id: member_id.clone(),
    };
    let target = TargetKey {
        group_id: group_id.clone(),
        member_id: member_id.clone(),
    };
    let profile = ProfileKey {
        group_id: group_id.clone(),
        member_id: member_id.clone(),
    };
    [
        GroupRecord::StreamsGroupCurrentMemberAssignment(current, None),
        GroupRecord::StreamsGroupTargetAssignmentMember(target, None),
        GroupRecord::StreamsGroupMemberMetadata(profile, None),
    ]
}

/// The records that delete a group without members.
pub(super) fn group_tombstones(group_id: &Str) -> [GroupRecord; 3] {
    let epoch = EpochKey {
        group_id: group_id.clone(),
    };
    let topology = TopologyKey {
        group_id: group_id.clone(),
    };
    let group = GroupKey {
        group_id: group_id.clone(),
    };
    [
        GroupRecord::StreamsGroupTargetAssignmentMetadata(epoch, None),
        GroupRecord::StreamsGroupTopology(topology, None),
        GroupRecord::StreamsGroupMetadata(group, None),
    ]
}

/// The active, standby and warm-up tasks as a record lists them. Only active ones have epochs.
fn held_lists(held: &BTreeMap<Task, Held>) -> [Vec<CurrentIds>; 3] {
    let tasks = held
        .iter()
        .map(|(task, held)| (task.clone(), held.role))
        .collect();
    let ids = |subtopology_id, partitions| CurrentIds {
        subtopology_id,
        partitions,
        ..Default::default()
    };

    let mut lists = to_lists(&tasks, ids);
    for active in &mut lists[0] {
        let mut epochs = Vec::new();
        for &partition in &active.partitions {
            let task = Task {
                subtopology: active.subtopology_id.clone(),
                partition,
            };
            epochs.push(held[&task].since);
        }
        active.assignment_epochs = Some(epochs);
    }

    lists
}

/// The reverse of [`held_lists`]. Older records have no epochs of tasks, so that of the member
/// stands in.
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

    Current {
        epoch: value.member_epoch,
        previous_epoch: value.previous_member_epoch,
        assigned: read_held(assigned, value.member_epoch),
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
