//! Decides how a partition changes: its ISR, ELR and leader (KIP-966), and its replicas when a
//! reassignment completes (KIP-455). All leader elections happen here.

use std::collections::BTreeSet;

use milena_probe::{always, expensive, sometimes};
use milena_types::{DirectoryId, NodeId, PartitionIndex, TopicId};
use milena_wire::messages::partition_change_record::PartitionChangeRecord;

use super::reassignment::Assignment;
use crate::apply::{NO_LEADER_CHANGE, changed};
use crate::image::{LeaderRecovery, Partition, ids};

/// The inputs for the change of a partition.
pub(crate) struct Change<'a> {
    /// The topic.
    pub topic: TopicId,
    /// The partition's index.
    pub index: PartitionIndex,
    /// The current state.
    pub partition: &'a Partition,
    /// The new replicas, and those of a reassignment.
    pub assignment: Assignment,
    /// The new ISR, before any election.
    pub isr: Vec<NodeId>,
    /// A replica that may have lost unsynced records, and so may lack committed ones.
    pub unclean_shutdown: Option<NodeId>,
    /// Whether a replica can lead: its broker is active and its directory online.
    pub acceptable: &'a dyn Fn(NodeId) -> bool,
    /// `min.insync.replicas`. A value above the number of replicas counts as that number.
    pub min_insync_replicas: usize,
    /// Whether the ELR is in use. The ISR may then become empty.
    pub remember_eligible: bool,
    /// Which replicas may be elected.
    pub election: Election,
    /// The new recovery state of the leader, unless an election decides it.
    pub leader_recovery: LeaderRecovery,
}

/// Which replicas may be elected.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Election {
    /// Replicas with all committed records. The current leader stays if it can.
    Online,
    /// Like `Online`, but the preferred leader comes before the current one.
    Preferred,
    /// Like `Online`. If no such replica can lead, one that may lack records, but not one that is
    /// being added: it may have none.
    Unclean,
    /// Like `Unclean`, and as a last resort a replica that is being added. Requested by an
    /// operator.
    Forced,
}

impl Election {
    /// The election that a topic's configuration allows.
    pub(crate) fn configured(unclean_allowed: bool) -> Election {
        if unclean_allowed {
            Election::Unclean
        } else {
            Election::Online
        }
    }
}

/// The result of an election.
enum Elected {
    None,
    /// A replica with all committed records.
    Clean(NodeId),
    /// A replica that may lack committed records.
    Unclean(NodeId),
}

/// Adds the changes of replicas and directories to `record`.
fn reassign(before: &Partition, assignment: Assignment, record: &mut PartitionChangeRecord) {
    let replica_ids = assignment.replica_ids();
    let directories: Vec<DirectoryId> = assignment
        .replicas
        .iter()
        .map(|(_, directory)| *directory)
        .collect();
    let is_moved = replica_ids != before.replicas;
    if is_moved || directories != before.directories {
        record.directories = Some(directories);
    }
    if is_moved {
        record.replicas = Some(ids(&replica_ids));
    }
    if assignment.adding != before.adding {
        record.adding_replicas = Some(ids(&assignment.adding));
    }
    if assignment.removing != before.removing {
        record.removing_replicas = Some(ids(&assignment.removing));
    }
}

impl Change<'_> {
    /// The record of the change; `None` if nothing changes.
    pub(crate) fn decide(&self) -> Option<PartitionChangeRecord> {
        self.decide_with(self.partition.unconfirmed())
    }

    /// As [`Change::decide`], with a new value of [`Partition::unconfirmed`].
    pub(crate) fn decide_with(
        &self,
        mut unconfirmed: Vec<NodeId>,
    ) -> Option<PartitionChangeRecord> {
        let before = self.partition;
        let mut record = PartitionChangeRecord {
            partition_id: self.index.get(),
            topic_id: self.topic,
            ..Default::default()
        };

        // A reassignment completes only if the partition keeps a replica that can lead. One on a
        // new disk can catch up, but cannot lead.
        let completed = self
            .assignment
            .completed(&self.isr, self.min_insync_replicas);
        let completed =
            completed.filter(|(_, isr)| isr.iter().any(|replica| (self.acceptable)(*replica)));
        sometimes!("a reassignment was completed", completed.is_some());
        let (assignment, mut isr) =
            completed.unwrap_or_else(|| (self.assignment.clone(), self.isr.clone()));
        let replica_ids = assignment.replica_ids();
        let mut elr = self.eligible(&isr, &replica_ids);

        // No replica is known to be better than the only eligible one.
        if isr.is_empty() && elr.len() == 1 {
            unconfirmed.clear();
        }

        match self.elect(&isr, &elr, &unconfirmed, &assignment) {
            Elected::Clean(leader) if Some(leader) != before.leader => {
                record.leader = leader.get();
                if elr.contains(&leader) {
                    sometimes!("a leader was elected from the eligible replicas");
                    isr = vec![leader];
                    // min.insync.replicas may be lower than when the replicas left. Then the leader
                    // can commit alone, and no other replica stays eligible.
                    if isr.len() >= self.min_insync_replicas.min(replica_ids.len()) {
                        elr.clear();
                    } else {
                        elr.retain(|replica| *replica != leader);
                    }
                }
            }
            Elected::Unclean(leader) if Some(leader) != before.leader => {
                sometimes!("a leader was elected uncleanly");
                record.leader = leader.get();
                record.isr = Some(vec![leader.get()]);
                elr.clear();
                if before.leader_recovery == LeaderRecovery::Recovered {
                    record.leader_recovery_state = LeaderRecovery::Recovering.code();
                }
            }
            Elected::None if before.leader.is_some() => record.leader = NodeId::NONE.get(),
            Elected::Clean(_) | Elected::Unclean(_) | Elected::None => {}
        }

        if !self.remember_eligible {
            elr.clear();
        }
        if elr != before.elr {
            record.eligible_leader_replicas = Some(ids(&elr));
        }

        // Without the ELR, the ISR keeps its last members instead of becoming empty.
        let is_isr_allowed = !isr.is_empty() || self.remember_eligible;
        if record.isr.is_none() && isr != before.isr && is_isr_allowed {
            record.isr = Some(ids(&isr));
        }

        if self.leader_recovery != before.leader_recovery && record.leader_recovery_state < 0 {
            record.leader_recovery_state = self.leader_recovery.code();
        }

        // Removing replicas begins a new leader epoch, so that they cannot be taken for followers.
        let removes_replicas = before
            .replicas
            .iter()
            .any(|replica| !replica_ids.contains(replica));
        if removes_replicas && record.leader == NO_LEADER_CHANGE {
            record.leader = before.leader.unwrap_or(NodeId::NONE).get();
        }

        unconfirmed.retain(|replica| elr.contains(replica));
        self.set_last_known_elr(&unconfirmed, &mut record);
        reassign(before, assignment, &mut record);

        let unchanged = PartitionChangeRecord {
            partition_id: record.partition_id,
            topic_id: record.topic_id,
            ..Default::default()
        };
        if record == unchanged {
            return None;
        }

        self.check_record(&record);
        Some(record)
    }

    /// The new ELR: the replicas that left an ISR that is now smaller than `min.insync.replicas`.
    /// Nothing is committed in that state, so they have all committed records.
    fn eligible(&self, isr: &[NodeId], replica_ids: &[NodeId]) -> Vec<NodeId> {
        if !self.remember_eligible {
            return self.partition.elr.clone();
        }
        if isr.len() >= self.min_insync_replicas.min(replica_ids.len()) {
            return Vec::new();
        }

        let mut eligible = BTreeSet::new();
        for &replica in self.partition.elr.iter().chain(&self.partition.isr) {
            let is_out_of_sync = replica_ids.contains(&replica) && !isr.contains(&replica);
            if is_out_of_sync && Some(replica) != self.unclean_shutdown {
                eligible.insert(replica);
            }
        }
        eligible.into_iter().collect()
    }

    /// Elects the preferred leader if requested, otherwise the current leader if it can stay,
    /// otherwise the first replica that can lead.
    fn elect(
        &self,
        isr: &[NodeId],
        elr: &[NodeId],
        unconfirmed: &[NodeId],
        assignment: &Assignment,
    ) -> Elected {
        let replica_ids = &assignment.replica_ids();
        let preferred = match self.election {
            Election::Preferred => replica_ids.first(),
            Election::Online | Election::Unclean | Election::Forced => None,
        };
        let current = self.partition.leader.as_ref();

        // The ELR counts only when the ISR is empty.
        let complete = if isr.is_empty() { elr } else { isr };
        let candidates = preferred
            .into_iter()
            .chain(current)
            .chain(replica_ids)
            .filter(|replica| complete.contains(replica) && (self.acceptable)(**replica));
        let is_confirmed =
            |replica: &&NodeId| isr.contains(replica) || !unconfirmed.contains(replica);
        if let Some(&confirmed) = candidates.clone().find(is_confirmed) {
            return Elected::Clean(confirmed);
        }

        // An election that may lose records does not wait for a comparison. The last leader comes
        // first, since it probably has the most records.
        let was_follower = |replica: &&NodeId| Some(**replica) != self.partition.last_leader();
        if matches!(self.election, Election::Unclean | Election::Forced)
            && let Some(&eligible) = candidates.min_by_key(was_follower)
        {
            return Elected::Unclean(eligible);
        }

        // Without any replica that is known to be complete, the last leader probably has the most
        // records.
        if self.remember_eligible
            && isr.is_empty()
            && elr.is_empty()
            && let Some(last) = self.partition.last_leader()
            && replica_ids.contains(&last)
            && (self.acceptable)(last)
        {
            return Elected::Unclean(last);
        }

        let mut able = replica_ids
            .iter()
            .copied()
            .filter(|replica| (self.acceptable)(*replica));
        let not_being_added = able
            .clone()
            .find(|replica| !assignment.adding.contains(replica));
        let leader = match self.election {
            Election::Unclean => not_being_added,
            Election::Forced => not_being_added.or_else(|| able.next()),
            Election::Online | Election::Preferred => None,
        };
        leader.map_or(Elected::None, Elected::Unclean)
    }

    /// Stores the leader in the last known ELR when the partition loses it, and clears that when
    /// the partition gets one. The `unconfirmed` replicas follow it.
    fn set_last_known_elr(&self, unconfirmed: &[NodeId], record: &mut PartitionChangeRecord) {
        if !self.remember_eligible {
            return;
        }

        let before = self.partition;
        let leader = match record.leader {
            NO_LEADER_CHANGE => before.leader,
            id => (id >= 0).then_some(NodeId(id)),
        };

        let mut last_known = Vec::new();
        if leader.is_none() || !unconfirmed.is_empty() {
            let last_leader = leader.or(before.leader).or(before.last_leader());
            last_known.extend(last_leader.or(unconfirmed.first().copied()));
            last_known.extend(unconfirmed);
        }
        if last_known != before.last_known_elr {
            record.last_known_elr = Some(ids(&last_known));
        }
    }

    /// Asserts the invariants of the partition after `record`.
    fn check_record(&self, record: &PartitionChangeRecord) {
        let after = changed(self.partition, record);
        let fenced = after
            .leader
            .is_some_and(|leader| !(self.acceptable)(leader));
        always!(
            !fenced || record.leader == NO_LEADER_CHANGE,
            "elected a replica that cannot lead: {record:?}"
        );

        let in_sync = after
            .leader
            .is_none_or(|leader| after.isr.contains(&leader));
        always!(in_sync, "L12: {after:?} from {record:?}");
        let disjoint = after.elr.iter().all(|replica| !after.isr.contains(replica));
        always!(disjoint, "L12: {after:?} from {record:?}");

        let before = self.partition;
        let was_complete =
            |replica: &NodeId| before.isr.contains(replica) || before.elr.contains(replica);
        expensive!(
            after.elr.iter().all(was_complete),
            "KIP-966: only a replica with all committed records becomes eligible: {record:?}"
        );
        expensive!(
            after.leader.is_none_or(|leader| was_complete(&leader)
                || self.isr.contains(&leader)
                || after.isr == [leader]),
            "a leader that may lack records is alone in the ISR: {after:?} from {before:?}"
        );
        expensive!(
            after.leader_epoch > before.leader_epoch
                || before
                    .replicas
                    .iter()
                    .all(|replica| after.replicas.contains(replica)),
            "a new leader epoch fences the replicas that were removed: {record:?}"
        );

        if let Some(unclean) = self.unclean_shutdown {
            always!(
                after.leader != Some(unclean),
                "elected a replica after its unclean shutdown: {after:?}"
            );

            let is_eligible = after.elr.contains(&unclean) || after.isr.contains(&unclean);
            always!(
                !is_eligible || !self.remember_eligible,
                "KIP-966: {after:?}"
            );
        }
    }
}
