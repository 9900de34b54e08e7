//! The registration of a partition: its replicas, ISR and leader. Every change raises the partition
//! epoch by one.

use milena_types::{DirectoryId, LeaderEpoch, NodeId, PartitionEpoch};

/// Reserved directory ids (KIP-858).
pub mod directory {
    use milena_types::DirectoryId;

    /// The directory is unknown: the record is older than KIP-858.
    pub const MIGRATING: DirectoryId = DirectoryId::ZERO;
    /// The broker has not chosen a directory yet.
    pub const UNASSIGNED: DirectoryId = reserved(1);
    /// The directory of the replica is offline.
    pub const LOST: DirectoryId = reserved(2);
    /// The log of the replica was missing and was created again, so the replica may lack committed
    /// records. This id is specific to Milena; Apache Kafka treats it as an offline directory.
    pub const EMPTIED: DirectoryId = reserved(3);

    /// The id that a broker reports for a replica in the directory `id` whose log cannot be opened.
    /// No directory has this id, so the replica cannot lead. It is unique for each directory, so
    /// the controller recognizes the replica when its log opens again. Applied twice, the function
    /// returns `id`.
    pub fn withheld(id: DirectoryId) -> DirectoryId {
        let mut bytes = id.0;
        bytes[0] ^= 0xff;
        milena_types::Uuid(bytes)
    }

    const fn reserved(number: u8) -> DirectoryId {
        let mut bytes = [0; 16];
        bytes[15] = number;
        milena_types::Uuid(bytes)
    }
}

/// Whether the leader's log may lack committed records.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum LeaderRecovery {
    /// The leader was elected from the in-sync replicas, or it has recovered.
    #[default]
    Recovered,
    /// The leader was elected uncleanly and has not recovered yet (KIP-704).
    Recovering,
}

impl LeaderRecovery {
    /// Kafka's number for the state.
    pub fn code(self) -> i8 {
        match self {
            LeaderRecovery::Recovered => 0,
            LeaderRecovery::Recovering => 1,
        }
    }

    /// The state for Kafka's number; `None` for an unknown number.
    pub fn from_code(code: i8) -> Option<LeaderRecovery> {
        match code {
            0 => Some(LeaderRecovery::Recovered),
            1 => Some(LeaderRecovery::Recovering),
            _ => None,
        }
    }
}

/// A partition's registration.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Partition {
    /// The replicas, preferred leader first.
    pub replicas: Vec<NodeId>,
    /// The log directory of each replica, in the order of `replicas`.
    pub directories: Vec<DirectoryId>,
    /// The in-sync replicas.
    pub isr: Vec<NodeId>,
    /// The eligible leader replicas: they left the ISR with all committed records, and may lead
    /// (KIP-966).
    pub elr: Vec<NodeId>,
    /// The [last leader](Partition::last_leader), which is all that Apache Kafka stores here, and
    /// then the [unconfirmed](Partition::unconfirmed) replicas.
    pub last_known_elr: Vec<NodeId>,
    /// The replicas that a reassignment removes.
    pub removing: Vec<NodeId>,
    /// The replicas that a reassignment adds.
    pub adding: Vec<NodeId>,
    /// The leader; `None` if no replica can lead.
    pub leader: Option<NodeId>,
    /// Whether the leader may lack committed records.
    pub leader_recovery: LeaderRecovery,
    /// Counts the leader changes.
    pub leader_epoch: LeaderEpoch,
    /// Counts all changes.
    pub partition_epoch: PartitionEpoch,
}

impl Partition {
    /// Whether a reassignment is under way (KIP-455).
    pub fn is_reassigning(&self) -> bool {
        !self.adding.is_empty() || !self.removing.is_empty()
    }

    /// For a partition without a leader: the best candidate when ISR and ELR are empty.
    pub fn last_leader(&self) -> Option<NodeId> {
        let last = self.last_known_elr.first().copied();
        last.filter(|_| self.leader.is_none())
    }

    /// The members of the ELR that have started without proof of a clean shutdown. They synced all
    /// that they acknowledged, but an older copy of a volume looks the same as a crash. So they
    /// lead only after a comparison with another member (decision 0015).
    pub fn unconfirmed(&self) -> Vec<NodeId> {
        let listed = self.last_known_elr.iter().skip(1).copied();
        listed
            .filter(|replica| self.elr.contains(replica))
            .collect()
    }

    /// Whether all replicas have lost their logs and were created again.
    pub fn is_emptied(&self) -> bool {
        self.directories
            .iter()
            .all(|directory| *directory == directory::EMPTIED)
    }

    /// The log directory of a replica; `None` if the broker is not a replica.
    pub fn directory_of(&self, replica: NodeId) -> Option<DirectoryId> {
        let index = self
            .replicas
            .iter()
            .position(|candidate| *candidate == replica)?;
        self.directories.get(index).copied()
    }
}
