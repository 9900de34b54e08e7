//! How many produces of one connection may wait for their replies at the same time. Pure.
//!
//! Produces overlap so that they share a sync. But a produce that times out is still written, and
//! its client sends it again. If the retries overlapped too, they could keep the disks so busy that
//! they all time out again, long after the cause has gone. So after a timeout the produces run one
//! at a time, as they always do in Kafka, and each reply without a timeout allows one more.

use milena_types::ErrorCode;

use crate::Reply;

pub(crate) struct ProduceWindow(usize);

impl ProduceWindow {
    /// The window of a connection without a timeout so far.
    pub(crate) const OPEN: ProduceWindow = ProduceWindow(usize::MAX);

    /// Whether a produce may start while so many requests are `unanswered`.
    pub(crate) fn has_room(&self, unanswered: usize) -> bool {
        unanswered < self.0
    }

    /// Notes the reply to a produce.
    pub(crate) fn answered(&mut self, reply: &Reply) {
        let timed_out = ErrorCode::RequestTimedOut.code();
        self.0 = match reply {
            Reply::Send(response) if response.errors.contains(&timed_out) => 1,
            _ => self.0.saturating_add(1),
        };
    }
}
