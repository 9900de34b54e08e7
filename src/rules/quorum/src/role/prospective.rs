//! A prospective candidate runs a pre-vote before it raises the epoch (KIP-996). It keeps its epoch
//! and vote, and persists nothing.

use milena_probe::always;
use milena_types::Instant;

use super::tally::Tally;
use crate::{ElectionState, Endpoint, ReplicaKey, VoterSet};

/// A prospective candidate.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Prospective {
    /// The unchanged epoch, vote and leader.
    pub(crate) election: ElectionState,
    /// The leader's endpoints, to follow it again if the pre-vote fails.
    pub(crate) endpoints: Vec<Endpoint>,
    /// The pre-votes so far.
    pub(crate) tally: Tally,
    /// When the pre-vote times out; `None` for a sole voter.
    pub(crate) deadline: Option<Instant>,
}

impl Prospective {
    /// Starts a pre-vote. A voter grants its own.
    pub(crate) fn new(
        election: ElectionState,
        endpoints: Vec<Endpoint>,
        local: ReplicaKey,
        voters: &VoterSet,
        deadline: Option<Instant>,
    ) -> Prospective {
        always!(
            election.leader.is_some() || endpoints.is_empty(),
            "endpoints without a leader"
        );

        let mut tally = Tally::default();
        if voters.contains(local) {
            tally.grant(local.id, voters);
        }

        Prospective {
            election,
            endpoints,
            tally,
            deadline,
        }
    }
}
