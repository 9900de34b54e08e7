//! Writes Kafka's records of a streams group.

use std::collections::BTreeMap;

use milena_wire::Str;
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

use super::Streams;
use super::member::{Current, Held, Task, Tasks, to_lists};
use super::state::{STABLE, UNRELEASED_TASKS, UNREVOKED_TASKS};
use super::topology::Topology;
use crate::decision::Decision;

impl Streams {
    fn write(&mut self, decision: &mut Decision<'_>, record: GroupRecord) {
        if self.changes_endpoints(&record) {
            self.endpoints_epoch = self.endpoints_epoch.wrapping_add(1);
        }
        self.hard.write(decision, record);
    }

    /// Whether `record` changes the endpoint of a member, or the tasks behind one.
    fn changes_endpoints(&self, record: &GroupRecord) -> bool {
        let endpoint_of = |member_id: &Str| {
            let member = self.hard.members.get(member_id)?;
            member.profile.user_endpoint.as_ref()
        };

        match record {
            GroupRecord::StreamsGroupMemberMetadata(key, profile) => {
                let next = profile
                    .as_ref()
                    .and_then(|profile| profile.user_endpoint.as_ref());
                endpoint_of(&key.member_id) != next
            }
            GroupRecord::StreamsGroupCurrentMemberAssignment(key, _) => {
                endpoint_of(&key.member_id).is_some()
            }
            _ => false,
        }
    }

    /// Begins the next group epoch, with the topics and settings in `metadata`.
    pub(super) fn raise_epoch(
        &mut self,
        decision: &mut Decision<'_>,
        mut metadata: StreamsGroupMetadataValue,
    ) {
        // The target is ahead only if the record of its group epoch is damaged.
        let newest = self.hard.metadata.epoch.max(self.hard.target_epoch);
        metadata.epoch = newest.saturating_add(1);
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
        self.layout = None;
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
            assignment_epoch: self.hard.metadata.epoch,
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

        let told = current.assigned.clone().into_iter();
        let (demoted, assigned): (BTreeMap<Task, Held>, _) =
            told.partition(|(task, _)| current.revoking.contains_key(task));

        let state = if !current.revoking.is_empty() {
            UNREVOKED_TASKS
        } else if current.is_waiting {
            UNRELEASED_TASKS
        } else {
            STABLE
        };
        let [active_tasks, standby_tasks, warmup_tasks] = held_lists(&assigned);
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

        if let Some(session) = self.sessions.get_mut(member_id) {
            session.demoted = demoted;
            session.await_revocation(&self.hard.members[member_id], decision.time());
        }
    }

    pub(super) fn delete_member(&mut self, decision: &mut Decision<'_>, member_id: &Str) {
        for tombstone in member_tombstones(decision.group_id, member_id) {
            self.write(decision, tombstone);
        }
        self.sessions.remove(member_id);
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
