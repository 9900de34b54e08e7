//! An unattached replica knows its epoch but no leader that it could follow. It may have voted.

use milena_types::Instant;

use crate::ElectionState;

/// An unattached replica.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Unattached {
    /// The epoch, the vote if one was granted, and the leader if only its id is known.
    pub(crate) election: ElectionState,
    /// When it starts a pre-vote; `None` for observers.
    pub(crate) deadline: Option<Instant>,
}
