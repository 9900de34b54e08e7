//! The partitions of copies that this broker leads.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_broker::{Expected, Partition, Refused, Snapshot};
use milena_mirror_rules::protocol::Update;
use milena_mirror_rules::{CopyError, Gate, Origin, PartitionState, Phase, Position};
use milena_types::{LeaderEpoch, NodeId, Offset, TopicIdPartition};

/// A mirrored partition that this broker leads, as one snapshot of the metadata describes it.
#[derive(Clone)]
pub(crate) struct LeaderPartition {
    pub partition: Arc<Partition>,
    pub epoch: LeaderEpoch,
    pub gate: Gate,
    pub origin: Arc<Origin>,
    pub state: PartitionState,
    /// `delete.retention.ms`, if the topic is compacted.
    pub tombstone_ms: Option<i64>,
    /// `milena.deletion.protection`.
    pub is_protected: bool,
}

/// The partitions of the mirror `name` that `node` leads, with open logs and readable state, in any phase or
/// in `only` one.
pub(crate) fn led_by(
    node: NodeId,
    snapshot: &Snapshot,
    name: &str,
    only: Option<Phase>,
) -> BTreeMap<TopicIdPartition, LeaderPartition> {
    let mut all = BTreeMap::new();
    let Some(mirror) = snapshot.image.mirror(name) else {
        return all;
    };

    for (topic, origin) in snapshot.image.copies(name) {
        let phase = origin.phase(mirror.phase);
        if only.is_some_and(|only| only != phase) {
            continue;
        }

        let origin = Arc::new(origin.clone());
        for (index, registered) in &topic.partitions {
            if registered.leader == Some(node)
                && let Ok((partition, settings)) = snapshot.partition_of(topic, index.get())
                && let Ok(state) = snapshot.image.copy_state(topic.id, *index)
            {
                let is_compacted = settings.cleanup_policy.compact;
                let leader = LeaderPartition {
                    partition,
                    epoch: registered.leader_epoch,
                    gate: Gate::of(phase, &state),
                    origin: origin.clone(),
                    state,
                    tombstone_ms: is_compacted.then_some(settings.delete_retention_ms),
                    is_protected: settings.is_protected,
                };
                all.insert(leader.partition.id, leader);
            }
        }
    }
    all
}

impl LeaderPartition {
    pub fn is_same(&self, other: &LeaderPartition) -> bool {
        Arc::ptr_eq(&self.partition, &other.partition)
            && self.epoch == other.epoch
            && self.state == other.state
            && self.tombstone_ms == other.tombstone_ms
            && self.is_protected == other.is_protected
    }

    pub fn position(&self) -> Result<Position, CopyError> {
        self.partition
            .copy_position(self.epoch, self.gate)
            .map_err(not_written)
    }

    pub fn ending_at(&self, end: Offset) -> Expected {
        Expected {
            epoch: self.epoch,
            gate: self.gate,
            end,
        }
    }

    pub fn update(&self, after: PartitionState) -> Update {
        Update {
            topic_id: self.partition.id.topic_id.to_string(),
            partition: self.partition.id.partition.get(),
            leader_epoch: self.epoch.get(),
            before: self.state.clone(),
            after,
        }
    }
}

pub(crate) fn not_written(refused: Refused) -> CopyError {
    let reason = refused
        .message()
        .map_or_else(|| refused.code.to_string(), |text| text.to_string());
    CopyError::Unavailable(format!("cannot write the copy: {reason}"))
}
