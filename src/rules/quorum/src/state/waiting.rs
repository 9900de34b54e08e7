//! Requests of other replicas that are not answered yet, and what each of them waits for.

use milena_types::{Instant, Offset};

use crate::{ChangeVotersRequest, ElectionState, LogEnd, ReplicaKey, Response, Voters};

/// An answer that waits until an election state is durable.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Held {
    pub(crate) needs: ElectionState,
    pub(crate) token: u64,
    pub(crate) response: Response,
}

/// A fetch that waits for new records or a higher high watermark.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Parked {
    pub(crate) token: u64,
    pub(crate) replica: ReplicaKey,
    pub(crate) log: LogEnd,
    pub(crate) high_watermark: Option<Offset>,
    pub(crate) until: Instant,
}

/// A change of the voter set whose record was handed to the shell.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct VoterChange {
    /// The request to answer; `None` once it is answered.
    pub(crate) token: Option<u64>,
    /// The new voter set.
    pub(crate) next: Voters,
    /// The offset of its record, once appended.
    pub(crate) at: Option<Offset>,
    /// When the request is answered with a timeout. The change may still be committed later.
    pub(crate) until: Instant,
    /// Whether the request is answered when the record is appended, before it is committed.
    pub(crate) answers_at_once: bool,
    /// Whether every voter must have the record before the request is answered, instead of a
    /// majority.
    pub(crate) needs_all_voters: bool,
}

impl VoterChange {
    /// `next` takes effect when its record is appended. Request `token` is answered with a timeout
    /// at `until`, or before the commit when `answers_at_once` is set.
    pub(crate) fn new(
        token: u64,
        next: Voters,
        until: Instant,
        answers_at_once: bool,
    ) -> VoterChange {
        VoterChange {
            token: Some(token),
            next,
            at: None,
            until,
            answers_at_once,
            needs_all_voters: false,
        }
    }
}

/// A removal that waits for fetches of the remaining voters.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Removal {
    pub(crate) token: u64,
    pub(crate) request: ChangeVotersRequest,
    /// When the request arrived.
    pub(crate) since: Instant,
    /// When the request is answered with a timeout. Nothing was changed in that case.
    pub(crate) until: Instant,
}
