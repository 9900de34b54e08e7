//! What the fetcher of a follower does after it has passed on an answer.

use crate::partition::writer::Unavailable;

/// What to do after an answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum NextStep {
    /// Fetch again: the answer was used, or does not fit the current state.
    Fetch,
    /// Fetch again after a delay.
    BackOff,
    /// Ask the leader for the start and the end of its log.
    FindLogBounds,
    /// Continue the log after a segment in the object store.
    StartFromTier,
}

impl From<Unavailable> for NextStep {
    fn from(unavailable: Unavailable) -> NextStep {
        match unavailable {
            Unavailable::Closed | Unavailable::RoleChanged => NextStep::Fetch,
            Unavailable::DirectoryFailed | Unavailable::Stopped => NextStep::BackOff,
        }
    }
}
