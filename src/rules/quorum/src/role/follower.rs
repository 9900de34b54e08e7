//! A follower fetches the log from its leader. A voter starts a pre-vote when its fetches fail for
//! too long.

use std::time::Duration;

use milena_probe::always;
use milena_types::{Instant, NodeId};

use crate::{ElectionState, Endpoint, SnapshotId};

/// After this many refusals in a row the follower assumes that its leader has ended: 160 ms with
/// Kafka's retry backoff.
pub(crate) const MAX_REFUSALS: u32 = 8;

/// A follower.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Follower {
    /// The epoch and its leader, and the vote if one was granted.
    pub(crate) election: ElectionState,
    /// The leader's endpoints; never empty.
    pub(crate) endpoints: Vec<Endpoint>,
    /// When this replica starts a pre-vote; `None` before the shell is ready.
    pub(crate) fetch_deadline: Option<Instant>,
    /// When the leader counts as lost, so that this replica would grant a pre-vote to another
    /// voter. Its own pre-vote starts somewhat later, at `fetch_deadline`. `None` until the first
    /// fetch from this leader: before that, this replica cannot know whether the leader is alive,
    /// and would grant a pre-vote (KIP-996).
    lost_at: Option<Instant>,
    /// How many connections in a row the leader's host has refused.
    refusals: u32,
    /// When it next checks its own entry in the voter set.
    pub(crate) update_deadline: Option<Instant>,
    /// Whether this leader has accepted this replica's current endpoints.
    pub(crate) has_updated: bool,
    /// The snapshot being fetched.
    pub(crate) snapshot: Option<Partial>,
    /// The last snapshot that the leader named and then could not serve.
    pub(crate) missing_snapshot: Option<SnapshotId>,
}

/// A partly fetched snapshot.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Partial {
    pub(crate) id: SnapshotId,
    pub(crate) position: u64,
}

impl Follower {
    pub(crate) fn new(
        election: ElectionState,
        endpoints: Vec<Endpoint>,
        fetch_deadline: Option<Instant>,
    ) -> Follower {
        always!(election.leader.is_some(), "a follower knows its leader");
        always!(
            !endpoints.is_empty(),
            "a follower knows its leader's endpoints"
        );

        Follower {
            election,
            endpoints,
            fetch_deadline,
            lost_at: None,
            refusals: 0,
            // The first check comes after the same timeout.
            update_deadline: fetch_deadline,
            has_updated: false,
            snapshot: None,
            missing_snapshot: None,
        }
    }

    pub(crate) fn leader(&self) -> NodeId {
        self.election.leader.expect("a follower knows its leader")
    }

    /// The leader answered. It counts as lost after `timeout`, and this replica starts a pre-vote
    /// `election_delay` later.
    pub(crate) fn fetched(&mut self, now: Instant, timeout: Duration, election_delay: Duration) {
        self.lost_at = Some(now.after(timeout));
        self.fetch_deadline = Some(now.after(timeout + election_delay));
    }

    /// The leader's host refused a connection. Returns whether the leader now counts as lost. A
    /// leader that never answered does not: its address may be wrong.
    pub(crate) fn refused(&mut self) -> bool {
        self.refusals = self.refusals.saturating_add(1);
        self.lost_at.is_some() && self.refusals == MAX_REFUSALS
    }

    /// A request ended in another way than by a refused connection.
    pub(crate) fn not_refused(&mut self) {
        self.refusals = 0;
    }

    /// Whether this replica hears from its leader, and so rejects pre-votes (KIP-996).
    pub(crate) fn has_live_leader(&self, now: Instant) -> bool {
        self.lost_at.is_some_and(|lost_at| now < lost_at) && self.refusals < MAX_REFUSALS
    }
}
