//! The records that the quorum itself writes into the log, always in control batches.

use milena_types::NodeId;
use milena_wire::messages::k_raft_version_record::KRaftVersionRecord;
use milena_wire::messages::leader_change_message::{self, LeaderChangeMessage};
use milena_wire::messages::voters_record::VotersRecord;

use crate::{Voters, VotersOrigin};

/// A control record of the quorum.
#[derive(Clone, PartialEq, Debug)]
pub enum ControlRecord {
    /// The first record of each epoch.
    LeaderChange(LeaderChangeMessage),
    /// The `kraft.version` in force from here on.
    KRaftVersion(KRaftVersionRecord),
    /// The voter set in force from here on.
    Voters(VotersRecord),
}

/// The first batch of a new leader: LeaderChange, and also the voter set when only the bootstrap
/// checkpoint holds it, so that replication carries it to every replica (KIP-853).
pub(crate) fn epoch_start(
    leader: NodeId,
    granting: impl Iterator<Item = NodeId>,
    voters: &Voters,
) -> Vec<ControlRecord> {
    // Kafka's leaders write version 0 here, also under kraft.version 1.
    let voter = |id: NodeId| leader_change_message::Voter {
        voter_id: id.get(),
        ..leader_change_message::Voter::default()
    };
    let voter_ids = voters.set.iter().map(|member| member.key.id);
    let mut records = vec![ControlRecord::LeaderChange(LeaderChangeMessage {
        version: 0,
        leader_id: leader.get(),
        voters: voter_ids.map(voter).collect(),
        granting_voters: granting.map(voter).collect(),
        ..LeaderChangeMessage::default()
    })];

    if voters.origin == VotersOrigin::Bootstrap && voters.kraft_version >= 1 {
        records.push(ControlRecord::KRaftVersion(KRaftVersionRecord {
            version: 0,
            k_raft_version: voters.kraft_version,
            ..KRaftVersionRecord::default()
        }));
        records.push(ControlRecord::Voters(voters.set.to_wire()));
    }

    records
}
