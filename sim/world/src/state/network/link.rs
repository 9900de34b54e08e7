//! One direction between two nodes: how long a segment takes and whether it arrives. TCP hides
//! loss, so loss is a delay, and a blocked link delays everything until it is repaired.

use std::time::Duration;

use super::Net;
use crate::entropy::{Ratio, Salt};
use crate::executor::{nanos, now_ns};
use crate::fact::LinkState;
use crate::state::State;

/// The first retransmission timeout; it doubles.
const RETRANSMIT_NS: u64 = 200_000_000;
/// A segment is lost at most this often in a row.
const LOSSES_MAX: u32 = 6;

/// How one direction between two nodes behaves.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Link {
    /// Nothing passes. Senders retransmit, and give up after a long time.
    pub blocked: bool,
    /// Larger writes do not pass and hold up their connection, as with a wrong MTU.
    pub segment_bytes_max: Option<usize>,
    /// The latency of a segment in nanoseconds, least and most. It is drawn for each segment, so
    /// connections may overtake each other, but each keeps its own order.
    pub latency_ns: (u64, u64),
    /// How often a segment is lost and retransmitted.
    pub loss: Ratio,
    /// Bytes per second; `None` for no limit.
    pub bandwidth: Option<u64>,
    /// Nothing arrives before this moment of virtual time, but nothing is lost.
    pub clogged_until: Duration,
    /// When the last segment has left, if the bandwidth is limited.
    busy_until_ns: u64,
}

impl Default for Link {
    fn default() -> Link {
        Link {
            blocked: false,
            segment_bytes_max: None,
            latency_ns: (100_000, 2_000_000),
            loss: Ratio::ZERO,
            bandwidth: None,
            clogged_until: Duration::ZERO,
            busy_until_ns: 0,
        }
    }
}

impl Link {
    /// What its users notice of it now.
    pub(crate) fn state(&self) -> LinkState {
        let is_slow = self.latency_ns.1 > Link::default().latency_ns.1
            || self.loss != Ratio::ZERO
            || self.bandwidth.is_some()
            || nanos(self.clogged_until) > now_ns();

        if self.blocked {
            LinkState::Blocked
        } else if self.segment_bytes_max.is_some() {
            LinkState::DropsLargePackets
        } else if is_slow {
            LinkState::Slow
        } else {
            LinkState::Sound
        }
    }
}

/// Within one machine.
const LOOPBACK_NS: (u64, u64) = (5_000, 50_000);

impl Net {
    pub(crate) fn link(&self, from: usize, to: usize) -> Link {
        match self.links.get(&(from, to)) {
            Some(link) => link.clone(),
            None if from == to => Link {
                latency_ns: LOOPBACK_NS,
                ..Link::default()
            },
            None => Link::default(),
        }
    }
}

impl State {
    /// When `len` bytes that leave `from` now arrive at `to`; `None` if the link is blocked.
    pub(crate) fn arrival(&mut self, from: usize, to: usize, len: usize) -> Option<u64> {
        let mut link = self.net.link(from, to);
        if link.blocked || link.segment_bytes_max.is_some_and(|max| len > max) {
            return None;
        }

        let mut leaves_ns = now_ns();
        if let Some(rate) = link.bandwidth {
            let takes_ns = len as u128 * 1_000_000_000 / u128::from(rate.max(1));
            let takes_ns = u64::try_from(takes_ns).unwrap_or(u64::MAX);
            leaves_ns = leaves_ns.max(link.busy_until_ns).saturating_add(takes_ns);
            link.busy_until_ns = leaves_ns;
        }

        let mut under_way_ns = self.draw_delay_ns(Salt::Network, from, link.latency_ns);
        for lost in 0..LOSSES_MAX {
            if !self.draw_chance(Salt::Network, from, link.loss) {
                break;
            }
            self.net.stats.lost_segments += 1;
            under_way_ns = under_way_ns.saturating_add(RETRANSMIT_NS << lost);
        }

        let clogged_ns = nanos(link.clogged_until);
        if link.bandwidth.is_some() {
            self.net.links.insert((from, to), link);
        }

        Some(leaves_ns.saturating_add(under_way_ns).max(clogged_ns))
    }

    /// When delayed data arrives after a link was repaired: at the sender's next retransmission.
    pub(crate) fn retransmission(&mut self, from: usize, to: usize) -> Option<u64> {
        let backing_off = self.draw_between(Salt::Network, from, (0, RETRANSMIT_NS * 8));
        Some(self.arrival(from, to, 0)?.saturating_add(backing_off))
    }
}
