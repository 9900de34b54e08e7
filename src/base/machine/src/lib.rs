//! The interfaces of the state machines ("cores") in Milena.
//!
//! A core does no I/O, reads no clock and uses no randomness except what the caller passes. A
//! [`Decide`] core answers a request with records for the log. A [`React`] core answers an event
//! with actions for its shell. This crate knows no protocol.

mod backoff;
mod budget;
mod note;
mod random;
mod shared_limit;
mod shared_map;

use milena_types::{Instant, Timestamp};

pub use backoff::exponential_backoff;
pub use budget::Budget;
pub use note::{EventKind, Note, Subject};
pub use rand::Rng;
pub use random::{Choose, SplitMix64, mix_bits};
pub use shared_limit::SharedLimit;
pub use shared_map::{Entries, SharedMap};

/// The current time, from both clocks of a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Now {
    /// For deadlines and timeouts. Never goes back while the node runs.
    pub monotonic: Instant,
    /// For timestamps. May jump in either direction.
    pub wall: Timestamp,
}

/// A state machine that records every change: decide, write records, apply them, append them to the
/// log, and send the reply once they are committed.
///
/// Only `apply` changes *hard* state. It never fails and makes no decisions, so replaying the log
/// rebuilds the state. `decide` may change only *soft* state such as deadlines, heartbeats and
/// waiting requests. Soft state is lost at a failover, and the new leader rebuilds it.
///
/// There is one exception. An active coordinator changes KIP-848 and Streams groups in `decide`,
/// and `apply` changes them only during a replay.
pub trait Decide {
    /// A request.
    type Request;
    /// The reply to a request.
    type Reply;
    /// A record for the log.
    type Record;
    /// Identifies a request that is answered later. The shell chooses it.
    type Token;
    /// Work for the shell that is not in the log and may be lost.
    type Job;

    /// Handles `request` at `now`. The shell applies and logs `Outcome::records` at once, and sends
    /// `Outcome::replies` when the log is committed up to there.
    fn decide(
        &mut self,
        token: Self::Token,
        request: Self::Request,
        now: Now,
    ) -> Outcome<Self::Record, Self::Token, Self::Reply, Self::Job>;

    /// Does what is due at `now`. Called at `next_deadline`.
    fn expire(&mut self, now: Now) -> Outcome<Self::Record, Self::Token, Self::Reply, Self::Job>;

    /// Changes the hard state according to `record`, which is at `offset` in the log.
    fn apply(&mut self, record: &Self::Record, offset: milena_types::Offset);

    /// When `expire` must be called next.
    fn next_deadline(&self) -> Option<Instant>;
}

/// The result of a [`Decide`] core.
#[derive(Debug, PartialEq, Eq)]
pub struct Outcome<Record, Token, Reply, Job> {
    /// Records to apply at once, in order, and to append to the log as one atomic batch.
    pub records: Vec<Record>,
    /// Replies to send once everything up to and including `records` is committed. They may answer
    /// earlier requests that were waiting.
    pub replies: Vec<(Token, Reply)>,
    /// Work outside the log.
    pub jobs: Vec<Job>,
}

impl<Record, Token, Reply, Job> Outcome<Record, Token, Reply, Job> {
    /// An empty outcome.
    pub fn nothing() -> Self {
        Outcome {
            records: Vec::new(),
            replies: Vec::new(),
            jobs: Vec::new(),
        }
    }

    /// One reply without records.
    pub fn reply(token: Token, reply: Reply) -> Self {
        Outcome {
            replies: vec![(token, reply)],
            ..Self::nothing()
        }
    }
}

/// A state machine that turns events into actions.
pub trait React {
    /// An event.
    type Event;
    /// An action for the shell. Actions are executed in order.
    type Action;

    /// Handles `event` at `now` and appends the resulting actions to `actions`.
    fn on_event(&mut self, event: Self::Event, now: Now, actions: &mut Vec<Self::Action>);

    /// When the core needs its timer event next.
    fn next_deadline(&self) -> Option<Instant>;
}
