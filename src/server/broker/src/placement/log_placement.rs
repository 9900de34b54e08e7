//! In which log directory the log of a partition is, judged by where it was found and by the
//! metadata. Pure. An old copy or an empty log must never be taken for the current one, unless
//! other brokers have everything that is committed.

use milena_metadata::{Partition as Registration, directory};
use milena_probe::sometimes;
use milena_types::{DirectoryId, NodeId};

/// The number of other complete replicas without which a damaged log is not deleted. With only one,
/// that one could be damaged too.
pub(crate) const OTHER_COPIES_MIN: usize = 2;

/// The directory ids in the metadata for a replica that does not serve.
pub(crate) const NOT_SERVING: [DirectoryId; 2] = [directory::LOST, directory::EMPTIED];

/// What the metadata says about the replica on this node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReplicaMetadata {
    /// Its log directory (KIP-858).
    pub assigned: Option<DirectoryId>,
    /// Whether the partition was created or moved to this node while it was running. Then no log
    /// directory has it yet.
    pub is_new: bool,
    /// Whether other brokers have replicas.
    pub has_other_replicas: bool,
    /// Whether it can become leader: it is in the ISR or the ELR.
    pub is_eligible: bool,
    /// Whether the partition waits for it as its last leader, because the ISR and the ELR are
    /// empty.
    pub is_last_resort: bool,
    /// Whether another broker leads and this replica is neither in the ISR nor in the ELR. Then no
    /// committed record depends on this log.
    pub is_out_of_sync: bool,
    /// Whether the log can be deleted: the replica is out of sync, it was reported as not serving,
    /// so that it cannot join the ISR before the next report, and enough other replicas are
    /// complete.
    pub can_be_deleted: bool,
}

impl ReplicaMetadata {
    /// What `registration` says about the replica on `node`. `resolve` is
    /// [`LogDirectories::resolve`].
    ///
    /// [`LogDirectories::resolve`]: crate::log_directories::LogDirectories::resolve
    pub(crate) fn of(
        registration: &Registration,
        node: NodeId,
        is_new: bool,
        resolve: impl Fn(DirectoryId) -> DirectoryId,
    ) -> ReplicaMetadata {
        let reported = registration.directory_of(node);
        let assigned = reported.map(resolve);
        // `resolve` changes only the id of a replica that was reported as withheld.
        let is_not_serving =
            assigned != reported || reported.is_some_and(|id| NOT_SERVING.contains(&id));

        let is_led_elsewhere = registration.leader.is_some_and(|leader| leader != node);
        let is_eligible = registration.isr.contains(&node) || registration.elr.contains(&node);
        let is_out_of_sync = is_led_elsewhere && !is_eligible;

        ReplicaMetadata {
            assigned,
            is_new,
            has_other_replicas: registration.replicas.len() > 1,
            is_eligible,
            is_last_resort: registration.isr.is_empty()
                && registration.elr.is_empty()
                && registration.last_leader() == Some(node),
            is_out_of_sync,
            can_be_deleted: is_out_of_sync
                && is_not_serving
                && registration.isr.len() >= OTHER_COPIES_MIN,
        }
    }

    /// Whether other replicas would truncate their logs if this one had lost its own unnoticed.
    pub(crate) fn could_lead_others(&self) -> bool {
        self.has_other_replicas && (self.is_eligible || self.is_last_resort)
    }
}

/// Why an operator must decide which log is the current one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum PlacementError {
    /// Two log directories have the log.
    TwoCopies(DirectoryId, DirectoryId),
    /// This directory has the log, but the metadata names one that is offline.
    MaybeOutdated(DirectoryId),
    /// No working directory has the log, and one is offline.
    MaybeOffline,
}

/// Decides which of the directories that were `found` to have the log is used; `None` creates a new
/// log. `online` are the working directories, and `is_any_offline` tells whether there are others.
pub(crate) fn place(
    found: &[DirectoryId],
    replica: ReplicaMetadata,
    online: &[DirectoryId],
    is_any_offline: bool,
) -> Result<Option<DirectoryId>, PlacementError> {
    let named = replica.assigned.filter(|id| !id.is_reserved());
    let is_named_offline = is_any_offline && named.is_some_and(|id| !online.contains(&id));

    match found {
        [] if replica.is_new || replica.is_out_of_sync || !is_any_offline => Ok(None),
        [] => {
            sometimes!(
                "a partition was not created again, since it may be in an offline log directory"
            );
            Err(PlacementError::MaybeOffline)
        }
        [only] if is_named_offline && !replica.is_out_of_sync => {
            Err(PlacementError::MaybeOutdated(*only))
        }
        [only] => Ok(Some(*only)),
        // a log that was created while the old one was offline is named in the metadata only after
        // it has caught up with a leader
        [first, second, ..] => match named {
            Some(named) if replica.has_other_replicas && found.contains(&named) => Ok(Some(named)),
            _ if replica.is_out_of_sync => Ok(Some(*first)),
            _ => Err(PlacementError::TwoCopies(*first, *second)),
        },
    }
}

#[cfg(test)]
mod tests {
    use milena_metadata::LeaderRecovery;
    use milena_types::{LeaderEpoch, PartitionEpoch, Uuid};

    use super::*;

    const A: DirectoryId = Uuid([0xa0; 16]);
    const B: DirectoryId = Uuid([0xb0; 16]);
    const C: DirectoryId = Uuid([0xc0; 16]);

    fn only_replica(assigned: DirectoryId) -> ReplicaMetadata {
        ReplicaMetadata {
            assigned: Some(assigned),
            is_new: false,
            has_other_replicas: false,
            is_eligible: false,
            is_last_resort: false,
            is_out_of_sync: false,
            can_be_deleted: false,
        }
    }

    fn replicated(assigned: DirectoryId) -> ReplicaMetadata {
        ReplicaMetadata {
            has_other_replicas: true,
            ..only_replica(assigned)
        }
    }

    fn out_of_sync(assigned: DirectoryId) -> ReplicaMetadata {
        ReplicaMetadata {
            is_out_of_sync: true,
            ..replicated(assigned)
        }
    }

    #[test]
    fn a_log_that_was_found_once_is_used() {
        assert_eq!(place(&[A], only_replica(A), &[A, B], false), Ok(Some(A)));
        // an operator moved it from another directory, which is online or was removed from the
        // configuration
        assert_eq!(place(&[A], only_replica(B), &[A, B], false), Ok(Some(A)));
        assert_eq!(place(&[A], only_replica(C), &[A, B], false), Ok(Some(A)));
        assert_eq!(place(&[A], only_replica(B), &[A, B], true), Ok(Some(A)));
    }

    #[test]
    fn a_log_is_not_used_if_the_current_one_may_be_offline() {
        assert_eq!(
            place(&[A], only_replica(C), &[A, B], true),
            Err(PlacementError::MaybeOutdated(A))
        );
        assert_eq!(place(&[A], out_of_sync(C), &[A, B], true), Ok(Some(A)));

        // no directory was reported yet
        assert_eq!(
            place(&[A], only_replica(Uuid::ZERO), &[A, B], true),
            Ok(Some(A))
        );
    }

    #[test]
    fn one_of_two_copies_is_used_only_if_there_are_other_replicas() {
        for assigned in [A, B, C] {
            let placed = place(&[A, B], only_replica(assigned), &[A, B], false);
            assert_eq!(placed, Err(PlacementError::TwoCopies(A, B)));
        }

        assert_eq!(place(&[A, B], replicated(B), &[A, B], false), Ok(Some(B)));
        assert_eq!(
            place(&[A, B], replicated(C), &[A, B], false),
            Err(PlacementError::TwoCopies(A, B))
        );
        assert_eq!(place(&[A, B], out_of_sync(B), &[A, B], false), Ok(Some(B)));
        assert_eq!(place(&[A, B], out_of_sync(C), &[A, B], false), Ok(Some(A)));
    }

    #[test]
    fn no_new_log_is_created_if_the_current_one_may_be_offline() {
        for assigned in [A, C, Uuid::ZERO] {
            assert_eq!(
                place(&[], only_replica(assigned), &[A, B], true),
                Err(PlacementError::MaybeOffline)
            );
            assert_eq!(place(&[], only_replica(assigned), &[A, B], false), Ok(None));
            assert_eq!(place(&[], out_of_sync(assigned), &[A, B], true), Ok(None));

            let new = ReplicaMetadata {
                is_new: true,
                ..only_replica(assigned)
            };
            assert_eq!(place(&[], new, &[A, B], true), Ok(None));
        }
    }

    #[test]
    fn a_replica_in_the_elr_waits_for_its_offline_directory() {
        let placed = |elr: &[NodeId], found: &[DirectoryId]| {
            let registration = Registration {
                replicas: vec![NodeId(1), NodeId(2)],
                directories: vec![A, C],
                isr: vec![NodeId(1)],
                elr: elr.to_vec(),
                last_known_elr: Vec::new(),
                removing: Vec::new(),
                adding: Vec::new(),
                leader: Some(NodeId(1)),
                leader_recovery: LeaderRecovery::Recovered,
                leader_epoch: LeaderEpoch(1),
                partition_epoch: PartitionEpoch(1),
            };

            place(
                found,
                ReplicaMetadata::of(&registration, NodeId(2), false, |id| id),
                &[B],
                true,
            )
        };
        assert_eq!(placed(&[NodeId(2)], &[]), Err(PlacementError::MaybeOffline));
        assert_eq!(
            placed(&[NodeId(2)], &[B]),
            Err(PlacementError::MaybeOutdated(B))
        );
        assert_eq!(
            (placed(&[], &[]), placed(&[], &[B])),
            (Ok(None), Ok(Some(B)))
        );
    }
}
