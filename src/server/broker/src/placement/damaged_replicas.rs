//! When a damaged replica steps back: it reports that its log does not open, so that another broker
//! leads, once the others can do without it. Kafka fails fetches of damaged records for as long as
//! the log exists. The last copy of a record must never be given up.

use milena_metadata::{Partition as Registration, directory, online_directory};
use milena_types::{DirectoryId, NodeId};

use crate::log_directories::LogDirectories;
use crate::partition::Partition;
use crate::partition::condition::Repair;
use crate::placement::log_placement::{OTHER_COPIES_MIN, ReplicaMetadata};
use crate::snapshot::Snapshot;

/// Whether the other replicas can do without the one on `node`. Usually as many others must be in
/// sync as `min.insync.replicas` says, and at least two. If it `blocks_others`, any other
/// replica that can lead is enough: followers and consumers can only gain without the damaged leader.
/// `can_lead` tells whether a replica could become leader now.
fn can_step_back(
    registration: &Registration,
    node: NodeId,
    min_insync_replicas: usize,
    blocks_others: bool,
    can_lead: impl Fn(NodeId) -> bool,
) -> bool {
    let others = |replicas: &[NodeId]| {
        replicas
            .iter()
            .filter(|replica| **replica != node && can_lead(**replica))
            .count()
    };
    let in_sync = others(&registration.isr);

    // The controller would not elect an unconfirmed replica, but this one again, and so on for ever.
    let successors = others(&registration.elr) - others(&registration.unconfirmed());
    in_sync >= min_insync_replicas.max(OTHER_COPIES_MIN)
        || (blocks_others && in_sync + successors > 0)
}

/// Whether `partition` on this `node` steps back.
pub(crate) fn steps_back(
    node: NodeId,
    partition: &Partition,
    registration: &Registration,
    snapshot: &Snapshot,
) -> bool {
    // Without another replica, the report would be of no use.
    if partition.is_stopped() {
        return registration.replicas.len() > 1;
    }

    let condition = partition.condition();
    if condition.completeness.has_lost_records() {
        return true;
    }
    if !partition.is_damaged() {
        return false;
    }

    // A leader that cannot read gives way to any other replica, as with a failed directory in Kafka.
    let is_in_the_way =
        condition.repair == Repair::BlocksFollowers || partition.keeps_failing_reads();
    let blocks_others = is_in_the_way && registration.leader == Some(node);
    let settings = snapshot.settings.get(&partition.id.topic_id);
    let min_insync_replicas = settings
        .and_then(|settings| usize::try_from(settings.min_insync_replicas).ok())
        .unwrap_or(1);
    let can_lead = |replica| {
        snapshot.active.contains_key(&replica)
            && online_directory(&snapshot.image, registration, replica)
    };
    can_step_back(
        registration,
        node,
        min_insync_replicas,
        blocks_others,
        can_lead,
    )
}

/// The directory id that a replica reports when it steps back. `in_metadata` is the id in the
/// metadata.
///
/// If the metadata already has the report of an earlier damaged log, the replica reports another
/// id. A report that changes nothing would not come back as a new metadata record, and the log must
/// be deleted only by metadata that is newer than the damage.
pub(crate) fn report(
    node: NodeId,
    directories: &LogDirectories,
    partition: &Partition,
    registration: &Registration,
    in_metadata: DirectoryId,
) -> DirectoryId {
    let withheld = directory::withheld(partition.directory_id());
    let reported = partition.condition().reported_directory;
    let is_reported_already = in_metadata == withheld
        && partition.is_damaged()
        && can_be_deleted(node, directories, registration);
    choose_report(withheld, reported, is_reported_already)
}

/// `reported` is the last report about this log. `is_reported_already` tells whether the metadata
/// has `withheld`, from any log.
fn choose_report(
    withheld: DirectoryId,
    reported: Option<DirectoryId>,
    is_reported_already: bool,
) -> DirectoryId {
    match reported {
        Some(reported) if reported == withheld || reported == directory::LOST => reported,
        // there was no report yet, or only that the replica serves, which may never arrive
        _ if is_reported_already => directory::LOST,
        _ => withheld,
    }
}

/// Whether the other replicas have everything that the one on this `node` may have.
pub(crate) fn can_be_deleted(
    node: NodeId,
    directories: &LogDirectories,
    registration: &Registration,
) -> bool {
    let is_new = false;
    let replica = ReplicaMetadata::of(registration, node, is_new, |id| directories.resolve(id));
    replica.can_be_deleted
}

#[cfg(test)]
mod tests {
    use milena_metadata::directory;
    use milena_types::{LeaderEpoch, PartitionEpoch, Uuid};

    use super::*;

    fn registration(isr: &[i32], elr: &[i32], leader: i32) -> Registration {
        let ids = |ids: &[i32]| ids.iter().copied().map(NodeId).collect::<Vec<_>>();
        Registration {
            replicas: ids(&[1, 2, 3]),
            directories: vec![Uuid::ONE; 3],
            isr: ids(isr),
            elr: ids(elr),
            last_known_elr: Vec::new(),
            removing: Vec::new(),
            adding: Vec::new(),
            leader: Some(NodeId(leader)),
            leader_recovery: Default::default(),
            leader_epoch: LeaderEpoch(1),
            partition_epoch: PartitionEpoch(1),
        }
    }

    #[test]
    fn a_replica_steps_back_if_enough_others_are_in_sync() {
        let steps_back = |isr: &[i32], min| {
            can_step_back(&registration(isr, &[], 1), NodeId(1), min, false, |_| true)
        };
        assert!(steps_back(&[1, 2, 3], 2) && steps_back(&[1, 2, 3], 1) && steps_back(&[2, 3], 2));
        assert!(!steps_back(&[1, 2], 2) && !steps_back(&[1], 1) && !steps_back(&[1, 2, 3], 3));
        assert!(
            !steps_back(&[1, 2], 1),
            "the only other one may be damaged too"
        );

        let without_three = can_step_back(
            &registration(&[1, 2, 3], &[], 1),
            NodeId(1),
            2,
            false,
            |id| id != NodeId(3),
        );
        assert!(!without_three, "one of them is offline already");
    }

    #[test]
    fn a_leader_that_blocks_others_steps_back_for_any_eligible_replica() {
        let steps_back = |isr: &[i32], elr: &[i32]| {
            can_step_back(&registration(isr, elr, 1), NodeId(1), 2, true, |id| {
                id != NodeId(3)
            })
        };
        assert!(steps_back(&[1, 2], &[]) && steps_back(&[1], &[2]));
        assert!(!steps_back(&[1], &[]) && !steps_back(&[1], &[3]));
    }

    #[test]
    fn a_leader_does_not_step_back_for_an_unconfirmed_replica() {
        let unconfirmed = Registration {
            last_known_elr: vec![NodeId(1), NodeId(2)],
            ..registration(&[1], &[2], 1)
        };
        assert!(!can_step_back(&unconfirmed, NodeId(1), 2, true, |_| true));
    }

    #[test]
    fn a_second_damaged_log_is_reported_with_another_id() {
        let here = Uuid::ONE;
        let withheld = directory::withheld(Uuid::ONE);
        let report =
            |reported, is_reported_already| choose_report(withheld, reported, is_reported_already);
        assert_eq!(report(None, false), withheld);
        assert_eq!(
            report(None, true),
            directory::LOST,
            "the same report would not change the metadata"
        );
        assert_eq!(
            report(Some(here), true),
            directory::LOST,
            "the report that it serves never arrived"
        );
        assert_eq!(
            report(Some(withheld), true),
            withheld,
            "this log reported it"
        );
        assert_eq!(report(Some(directory::LOST), false), directory::LOST);
    }

    #[test]
    fn a_log_that_may_be_needed_is_not_deleted() {
        let can_be_deleted = |isr: &[i32], elr: &[i32], leader, is_withheld: bool| {
            let resolve = |id| {
                if is_withheld {
                    directory::withheld(id)
                } else {
                    id
                }
            };
            ReplicaMetadata::of(&registration(isr, elr, leader), NodeId(1), false, resolve)
                .can_be_deleted
        };
        assert!(can_be_deleted(&[2, 3], &[], 2, true));
        assert!(
            !can_be_deleted(&[2, 3], &[], 2, false),
            "it may join the ISR at any time"
        );
        assert!(!can_be_deleted(&[1, 2, 3], &[], 2, true));
        assert!(!can_be_deleted(&[2], &[1], 2, true) && !can_be_deleted(&[2], &[], 2, true));
    }
}
