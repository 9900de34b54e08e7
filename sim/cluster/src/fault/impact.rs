//! How a fault may delay clients.

use std::time::Duration;

use crate::plan::{DataLoss, Fault, Machine};

/// The longest time until a sender retransmits what a blocked link held back, with some round
/// trips.
pub const RETRANSMISSION: Duration = Duration::from_secs(2);
/// The longest time for a segment that is lost again and again.
const LOSSES: Duration = Duration::from_secs(13);

/// How a fault may delay clients.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Impact {
    /// Not at all, since it strikes a service or the object store.
    Nothing,
    /// Not at all, or by taking a node or a link out, which is seen when it happens. It may be too
    /// short to be seen; then it delays everything by at most this time.
    Brief(Duration),
    /// A wall clock jumps, so that transactions may time out later.
    Clock,
    /// This client machine is affected while the fault lasts and for so long afterwards; `None`:
    /// forever.
    Client(i64, Option<Duration>),
    /// The node is slow but not gone, and acks=all waits for it: while the fault lasts and for so
    /// long afterwards.
    Slow(Duration),
    /// A disk of the node may fail at any time from now on, and stays out of service.
    Disk,
    /// From now on there is no bound, for example because an operator may have to act.
    Unbounded,
}

/// The longest time that data is under way on a link with this latency and loss.
pub(super) fn transit_time(latency: Duration, loss_percent: u32) -> Duration {
    if loss_percent > 0 {
        latency + LOSSES
    } else {
        latency
    }
}

impl Fault {
    /// How it may delay clients.
    pub fn impact(&self) -> Impact {
        match self.machine() {
            Machine::Instance(..) => Impact::Nothing,
            Machine::Client(index) => Impact::Client(index.into(), Some(RETRANSMISSION)),
            Machine::Node(_) if self.data_loss() >= DataLoss::Corruption => Impact::Unbounded,
            Machine::Node(_) => (self.definition().impact)(&self.args),
        }
    }
}
