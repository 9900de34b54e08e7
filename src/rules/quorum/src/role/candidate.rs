//! A candidate has raised the epoch and voted for itself. Its own vote counts once it is durable.

use milena_types::{Instant, LeaderEpoch};

use super::tally::Tally;
use crate::{ElectionState, ReplicaKey};

/// A candidate.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Candidate {
    /// The epoch of the election.
    pub(crate) epoch: LeaderEpoch,
    /// The votes so far.
    pub(crate) tally: Tally,
    /// When the election times out; `None` for a sole voter.
    pub(crate) deadline: Option<Instant>,
}

impl Candidate {
    pub(crate) fn election(&self, local: ReplicaKey) -> ElectionState {
        ElectionState {
            epoch: self.epoch,
            leader: None,
            voted: Some(local),
        }
    }
}
