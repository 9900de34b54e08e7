//! How each kind of fault may delay clients.

use std::time::Duration;

use crate::plan::fault::{AIMED, STORE, TIER_STEP};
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

impl Fault {
    /// How it may delay clients.
    pub fn impact(&self) -> Impact {
        let span = |key| {
            self.args
                .get(key)
                .map_or(Duration::ZERO, Duration::from_micros)
        };
        let losses = if self.args.get("loss_percent").unwrap_or(0) > 0 {
            LOSSES
        } else {
            Duration::ZERO
        };
        let under_way =
            losses + span("latency_us") + span("delay_us") + span("by_us") + span("slow_us");
        let client = || self.args.number("client");
        let is_slow = || {
            self.args
                .get::<String>("harm")
                .is_ok_and(|harm| harm == "slow")
        };

        match self.machine() {
            Machine::Instance(..) => return Impact::Nothing,
            Machine::Client(index) => return Impact::Client(index.into(), Some(RETRANSMISSION)),
            Machine::Node(_) => {}
        }

        match self.kind.as_str() {
            "kill" | "power" | "stop" | "pause" | "absent" | "quorum-timing"
            | "late-isr-change" | "node-reset" | "short-reads" | "evict" | "clock-drift" => {
                Impact::Brief(Duration::ZERO)
            }
            STORE => Impact::Nothing,
            "side-file" | "roll" | "balance" | "lasting" | TIER_STEP => {
                Impact::Brief(Duration::ZERO)
            }
            kind if AIMED.contains(&kind) => Impact::Brief(Duration::ZERO),
            "node-cut" | "relay" => Impact::Brief(RETRANSMISSION),
            "clock-jump" => Impact::Clock,
            "outcast" => Impact::Client(client(), None),
            "hold" => Impact::Client(client(), Some(span("us"))),
            "cut" | "swizzle" | "reset" | "slow-network" => {
                Impact::Client(client(), Some(under_way + RETRANSMISSION))
            }
            _ if self.data_loss() >= DataLoss::Corruption => Impact::Unbounded,
            // the slow operation may come at any time
            "file-fault" if is_slow() => Impact::Unbounded,
            _ if self.needs_restart() => Impact::Disk,
            _ => Impact::Slow(under_way),
        }
    }
}
