//! Applies partition records. Each change raises the partition epoch by one (C10). Each leader
//! record raises the leader epoch, even if the leader stays the same.

use milena_probe::{always, expensive, verify};
use milena_types::{LeaderEpoch, NodeId, PartitionEpoch, PartitionIndex, TopicId};
use milena_wire::messages::partition_change_record::PartitionChangeRecord;
use milena_wire::messages::partition_record::PartitionRecord;

use crate::image::{Image, LeaderRecovery, Partition, directory};

/// The value of `leader` in a change record that keeps leader and leader epoch.
pub(crate) const NO_LEADER_CHANGE: i32 = -2;

pub(crate) fn nodes(ids: &[i32]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

fn leader(id: i32) -> Option<NodeId> {
    (id >= 0).then_some(NodeId(id))
}

fn recovery(state: i8) -> LeaderRecovery {
    LeaderRecovery::from_code(state).expect("the controller logs only known leader recovery states")
}

fn is_distinct(members: &[NodeId]) -> bool {
    (1..members.len()).all(|index| !members[..index].contains(&members[index]))
}

/// Checks L12 for one partition.
fn assert_valid(partition: &Partition) {
    let within = |members: &[NodeId]| {
        members
            .iter()
            .all(|member| partition.replicas.contains(member))
    };
    verify!(
        within(&partition.isr),
        "L12: ISR outside the replicas: {partition:?}"
    );
    verify!(
        within(&partition.elr),
        "L12: ELR outside the replicas: {partition:?}"
    );
    always!(
        partition.directories.len() == partition.replicas.len(),
        "one directory per replica: {partition:?}"
    );

    let in_sync = partition
        .leader
        .is_none_or(|leader| partition.isr.contains(&leader));
    verify!(in_sync, "L12: the leader is not in the ISR: {partition:?}");

    expensive!(
        is_distinct(&partition.replicas) && is_distinct(&partition.isr),
        "no broker counts twice towards min.insync.replicas: {partition:?}"
    );
    expensive!(
        within(&partition.adding) && within(&partition.removing),
        "a reassignment adds and removes only replicas: {partition:?}"
    );
    expensive!(
        partition
            .adding
            .iter()
            .all(|replica| !partition.removing.contains(replica)),
        "a replica is both added and removed: {partition:?}"
    );
}

impl Image {
    pub(super) fn apply_partition(&mut self, record: &PartitionRecord) {
        let replicas = nodes(&record.replicas);
        let directories = if record.directories.is_empty() {
            vec![directory::MIGRATING; replicas.len()]
        } else {
            record.directories.clone()
        };

        let partition = Partition {
            directories,
            isr: nodes(&record.isr),
            elr: record
                .eligible_leader_replicas
                .as_deref()
                .map(nodes)
                .unwrap_or_default(),
            last_known_elr: record
                .last_known_elr
                .as_deref()
                .map(nodes)
                .unwrap_or_default(),
            removing: nodes(&record.removing_replicas),
            adding: nodes(&record.adding_replicas),
            leader: leader(record.leader),
            leader_recovery: recovery(record.leader_recovery_state),
            leader_epoch: LeaderEpoch(record.leader_epoch),
            partition_epoch: PartitionEpoch(record.partition_epoch),
            replicas,
        };
        assert_valid(&partition);

        let index = PartitionIndex(record.partition_id);
        let topic = self
            .topics
            .get_mut(&record.topic_id)
            .expect("the topic of a partition exists");

        if let Some(before) = topic.partitions.get(&index) {
            verify!(
                partition.partition_epoch >= before.partition_epoch,
                "C10: {record:?} after {before:?}"
            );
            verify!(
                partition.leader_epoch >= before.leader_epoch,
                "{record:?} after {before:?}"
            );
        }

        topic.partitions.insert(index, partition);
        self.note_reassignment(record.topic_id, index);
    }

    pub(super) fn apply_partition_change(&mut self, record: &PartitionChangeRecord) {
        let index = PartitionIndex(record.partition_id);
        let topic = self
            .topics
            .get_mut(&record.topic_id)
            .expect("the topic of a partition exists");
        let partition = topic
            .partitions
            .get_mut(&index)
            .expect("a changed partition exists");
        change(partition, record);
        assert_valid(partition);
        self.note_reassignment(record.topic_id, index);
    }

    /// Brings `reassigning` up to date for one partition.
    fn note_reassignment(&mut self, id: TopicId, index: PartitionIndex) {
        let topic = &self.topics[&id];
        let key = (topic.name.clone(), index);
        if topic.partitions[&index].is_reassigning() {
            self.reassigning.insert(key, ());
        } else {
            self.reassigning.remove(&key);
        }
    }
}

/// Applies `record` to `partition`.
fn change(partition: &mut Partition, record: &PartitionChangeRecord) {
    let set = |members: &mut Vec<NodeId>, new: &Option<Vec<i32>>| {
        if let Some(new) = new {
            *members = nodes(new);
        }
    };

    if let Some(replicas) = &record.replicas {
        let replicas = nodes(replicas);
        if record.directories.is_none() {
            // The replicas that stay keep their directories.
            partition.directories = replicas
                .iter()
                .map(|replica| {
                    partition
                        .directory_of(*replica)
                        .unwrap_or(directory::UNASSIGNED)
                })
                .collect();
        }

        partition.replicas = replicas;
    }

    if let Some(directories) = &record.directories {
        partition.directories = directories.clone();
    }

    set(&mut partition.isr, &record.isr);
    set(&mut partition.elr, &record.eligible_leader_replicas);
    set(&mut partition.last_known_elr, &record.last_known_elr);
    set(&mut partition.removing, &record.removing_replicas);
    set(&mut partition.adding, &record.adding_replicas);

    if record.leader != NO_LEADER_CHANGE {
        partition.leader = leader(record.leader);
        partition.leader_epoch = partition.leader_epoch.next();
    }

    if record.leader_recovery_state >= 0 {
        partition.leader_recovery = recovery(record.leader_recovery_state);
    }

    partition.partition_epoch = partition.partition_epoch.next();
}

/// A copy of `partition` after `record`.
pub(crate) fn changed(partition: &Partition, record: &PartitionChangeRecord) -> Partition {
    let mut after = partition.clone();
    change(&mut after, record);
    after
}
