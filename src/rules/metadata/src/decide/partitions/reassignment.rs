//! The replicas of a partition during a reassignment (KIP-455): its start, completion and
//! cancellation. A reassignment must never complete while fewer replicas are in sync than
//! acknowledgements promise.

use milena_probe::expensive;
use milena_types::{DirectoryId, NodeId};

use super::assignment::directory_on;
use crate::image::{Image, Partition};

/// The replicas of a partition, and those that a reassignment adds and removes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Assignment {
    /// The replicas with their directories, preferred leader first. Those to remove come last.
    pub replicas: Vec<(NodeId, DirectoryId)>,
    /// The replicas that must catch up before others are removed.
    pub adding: Vec<NodeId>,
    /// The replicas to remove.
    pub removing: Vec<NodeId>,
}

impl Assignment {
    /// The current assignment.
    pub(crate) fn of(partition: &Partition) -> Assignment {
        let directories = partition.directories.iter().copied();
        Assignment {
            replicas: partition
                .replicas
                .iter()
                .copied()
                .zip(directories)
                .collect(),
            adding: partition.adding.clone(),
            removing: partition.removing.clone(),
        }
    }

    /// A reassignment of `partition` to `target`. Replicas in `dropped` are removed at once. A
    /// repeated call returns the same result.
    pub(crate) fn towards(
        image: &Image,
        partition: &Partition,
        target: &[NodeId],
        dropped: &[NodeId],
    ) -> Assignment {
        let mut removing = partition.replicas.clone();
        removing.retain(|replica| !target.contains(replica) && !dropped.contains(replica));
        removing.sort_unstable();

        let mut adding = target.to_vec();
        adding.retain(|replica| {
            !partition.replicas.contains(replica) || partition.adding.contains(replica)
        });
        adding.sort_unstable();

        let mut replicas = Vec::new();
        for &replica in target.iter().chain(&removing) {
            let directory = partition
                .directory_of(replica)
                .unwrap_or_else(|| directory_on(image, replica));
            replicas.push((replica, directory));
        }

        expensive!(
            replicas
                .iter()
                .any(|(replica, _)| !adding.contains(replica)),
            "a replica with the records stays until the reassignment completes: {partition:?}"
        );

        Assignment {
            replicas,
            adding,
            removing,
        }
    }

    /// The assignment before the current reassignment.
    pub(crate) fn before(partition: &Partition) -> Assignment {
        let now = Assignment::of(partition);
        now.without(&partition.adding)
    }

    /// The ids of all replicas.
    pub(crate) fn replica_ids(&self) -> Vec<NodeId> {
        self.replicas.iter().map(|(replica, _)| *replica).collect()
    }

    /// The assignment without `removed` and without a reassignment.
    fn without(self, removed: &[NodeId]) -> Assignment {
        let remaining = self
            .replicas
            .into_iter()
            .filter(|(replica, _)| !removed.contains(replica));
        Assignment {
            replicas: remaining.collect(),
            adding: Vec::new(),
            removing: Vec::new(),
        }
    }

    /// The assignment and the ISR after completion. `None` if there is no reassignment or if it
    /// cannot complete with `isr`.
    ///
    /// All added replicas must be in sync; if the number of replicas shrinks, all remaining ones,
    /// as in Kafka. In addition, at least `min.insync.replicas` of the remaining ones must be in
    /// sync. Kafka does not require that: it may remove replicas although the acknowledged records
    /// are then on fewer disks than promised.
    pub(crate) fn completed(
        &self,
        isr: &[NodeId],
        min_insync: usize,
    ) -> Option<(Assignment, Vec<NodeId>)> {
        if self.adding.is_empty() && self.removing.is_empty() {
            return None;
        }

        let target = self.clone().without(&self.removing);
        let replica_ids = target.replica_ids();
        let isr: Vec<NodeId> = isr
            .iter()
            .copied()
            .filter(|replica| replica_ids.contains(replica))
            .collect();

        let min_isr = min_insync.min(replica_ids.len()).max(1);
        let is_smaller = self.adding.len() < self.removing.len();
        let are_in_sync =
            |replicas: &[NodeId]| replicas.iter().all(|replica| isr.contains(replica));
        let is_complete = isr.len() >= min_isr
            && are_in_sync(&self.adding)
            && (!is_smaller || are_in_sync(&replica_ids));
        is_complete.then_some((target, isr))
    }
}

#[cfg(test)]
mod tests {
    use milena_types::{LeaderEpoch, PartitionEpoch};

    use super::*;
    use crate::image::{LeaderRecovery, directory};

    fn nodes(ids: &[i32]) -> Vec<NodeId> {
        ids.iter().copied().map(NodeId).collect()
    }

    fn partition(replicas: &[i32]) -> Partition {
        Partition {
            replicas: nodes(replicas),
            directories: vec![directory::MIGRATING; replicas.len()],
            isr: nodes(replicas),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            removing: Vec::new(),
            adding: Vec::new(),
            leader: Some(NodeId(replicas[0])),
            leader_recovery: LeaderRecovery::Recovered,
            leader_epoch: LeaderEpoch(0),
            partition_epoch: PartitionEpoch(0),
        }
    }

    /// Replicas and ISR after a reassignment from `from` to `to` completed with `isr`.
    fn complete(
        from: &[i32],
        to: &[i32],
        isr: &[i32],
        min: usize,
    ) -> Option<(Vec<NodeId>, Vec<NodeId>)> {
        let under_way = Assignment::towards(&Image::new(), &partition(from), &nodes(to), &[]);
        let (done, isr) = under_way.completed(&nodes(isr), min)?;
        assert_eq!((done.adding.len(), done.removing.len()), (0, 0));
        Some((done.replica_ids(), isr))
    }

    #[test]
    fn old_replicas_stay_until_the_new_ones_are_in_sync() {
        let under_way =
            Assignment::towards(&Image::new(), &partition(&[3, 1, 2]), &nodes(&[4, 1]), &[]);
        assert_eq!(under_way.replica_ids(), nodes(&[4, 1, 2, 3]));
        assert_eq!(
            (&under_way.adding, &under_way.removing),
            (&nodes(&[4]), &nodes(&[2, 3]))
        );
        assert_eq!(complete(&[1, 2], &[1, 3], &[1, 2], 1), None);
        assert_eq!(
            complete(&[1, 2], &[1, 3], &[1, 2, 3], 1),
            Some((nodes(&[1, 3]), nodes(&[1, 3])))
        );
    }

    #[test]
    fn fewer_replicas_must_all_be_in_sync() {
        // otherwise an ISR of two could shrink to one
        assert_eq!(
            complete(&[0, 1, 2, 3, 4], &[2, 3, 4, 5], &[0, 1, 5], 1),
            None
        );

        let all = [0, 2, 3, 4, 5];
        assert_eq!(
            complete(&[0, 1, 2, 3, 4], &[2, 3, 4, 5], &all, 1),
            Some((nodes(&[2, 3, 4, 5]), nodes(&[2, 3, 4, 5])))
        );
    }

    #[test]
    fn enough_remaining_replicas_must_be_in_sync() {
        // 1 is offline, so the records that 2 and 3 acknowledged would be only on 3
        assert_eq!(complete(&[1, 2], &[1, 3], &[2, 3], 2), None);
        assert_eq!(
            complete(&[1, 2], &[1, 3], &[2, 3], 1),
            Some((nodes(&[1, 3]), nodes(&[3])))
        );

        // a minimum above the number of replicas counts as that number
        assert_eq!(
            complete(&[1], &[2], &[1, 2], 3),
            Some((nodes(&[2]), nodes(&[2])))
        );
    }

    #[test]
    fn a_cancelled_reassignment_restores_the_directories() {
        let mut under_way = partition(&[4, 1, 2]);
        under_way.adding = nodes(&[4]);
        under_way.removing = nodes(&[2]);
        under_way.directories[1] = directory::UNASSIGNED;

        let before = Assignment::before(&under_way);
        assert_eq!(
            before.replicas,
            [
                (NodeId(1), directory::UNASSIGNED),
                (NodeId(2), directory::MIGRATING)
            ]
        );

        assert!(before.adding.is_empty() && before.removing.is_empty());
    }
}
