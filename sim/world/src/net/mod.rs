//! The simulated network. `link.rs` decides when segments arrive, `stream.rs` implements a connection,
//! `lifecycle.rs` what kernels do when a process or machine dies, and `listen.rs` how connections begin. The order
//! of data is kept within a connection only.

mod lifecycle;
mod link;
mod listen;
mod stream;
mod tap;

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::task::Waker;
use std::time::Duration;

pub use link::Link;
use listen::Listening;
use stream::Conn;
pub use tap::Frame;

use crate::entropy::Ratio;
use crate::executor::nanos;
use crate::node::Node;
use crate::trace::digest;
use crate::world::{DRIVER, State, World};

/// The size of the window: bytes that were sent and not read yet. A writer waits when it is full.
pub const WINDOW: u32 = 64 << 10;
/// How many bytes one call of `poll_send_file` takes at most.
pub const SEND_FILE_CHUNK: usize = 16 << 10;
/// How long an unanswered connect is retried.
pub const CONNECT_TIMEOUT_NS: u64 = 20_000_000_000;
/// How long a sender retransmits without an acknowledgement.
pub const GIVE_UP_NS: u64 = 900_000_000_000;

/// How a node's kernel handles incoming connections.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeFaults {
    /// Nanoseconds from the handshake until `accept` sees a connection, least and most.
    pub accept_delay_ns: (u64, u64),
    /// How often `accept` fails for lack of file descriptors. The connection stays in the backlog.
    pub accept_error: Ratio,
    /// How often a connect is refused although there is a listener.
    pub refuse: Ratio,
    /// How many connections may wait for `accept`. Further ones are not answered.
    pub backlog: usize,
}

impl Default for NodeFaults {
    fn default() -> NodeFaults {
        NodeFaults { accept_delay_ns: (0, 0), accept_error: Ratio::ZERO, refuse: Ratio::ZERO, backlog: 128 }
    }
}

/// What happened in the network.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct NetStats {
    /// Connections established.
    pub connects: u64,
    /// Connects refused.
    pub refused: u64,
    /// Connects without an answer.
    pub connect_timeouts: u64,
    /// Accepts that failed.
    pub accept_errors: u64,
    /// Segments sent.
    pub segments: u64,
    /// Bytes sent.
    pub bytes: u64,
    /// Bytes sent from files.
    pub file_bytes: u64,
    /// Segments lost and sent again.
    pub lost_segments: u64,
    /// Connections that were delayed while others of their client were not.
    pub connections_held: u64,
    /// Segments delayed by a blocked link.
    pub held_segments: u64,
    /// How often a writer found the window full.
    pub window_full: u64,
    /// Ends that received a reset.
    pub resets: u64,
    /// Ends left half open by a power loss.
    pub half_open: u64,
    /// Senders that gave up.
    pub gave_up: u64,
    /// Changes of links.
    pub link_changes: u64,
}

#[derive(Default)]
pub(crate) struct Net {
    links: BTreeMap<(usize, usize), Link>,
    listening: BTreeMap<(usize, u16), Listening>,
    conns: BTreeMap<u64, Conn>,
    aliases: BTreeMap<String, usize>,
    next_port: u16,
    tap: tap::Tap,
    pub(crate) stats: NetStats,
}

impl Net {
    /// Removes everything and returns the wakers, to be dropped once the world is unlocked.
    pub(crate) fn end(&mut self) -> Vec<Waker> {
        let listening =
            std::mem::take(&mut self.listening).into_values().flat_map(|listening| listening.waiting);
        let conns = std::mem::take(&mut self.conns).into_values();
        listening.chain(conns.flat_map(|mut conn| conn.wakers())).chain(self.tap.reader.take()).collect()
    }

    /// A free port on `node`.
    fn free_port(&mut self, node: usize) -> u16 {
        loop {
            self.next_port = (self.next_port + 1) % 28_000;
            let port = 32_768 + self.next_port;
            if !self.listening.contains_key(&(node, port)) {
                return port;
            }
        }
    }
}

/// The address of `node`.
fn ip(node: usize) -> IpAddr {
    let [_, b, c, d] = u32::try_from(node).expect("nodes are few").to_be_bytes();
    Ipv4Addr::new(10, b, c, d).into()
}

impl State {
    /// The node that `host` names, as seen from `from`.
    fn resolve(&self, from: usize, host: &str) -> Option<usize> {
        if matches!(host, "localhost" | "127.0.0.1" | "::1") {
            return Some(from);
        }
        let named = self.nodes.iter().position(|node| &*node.name == host).filter(|index| *index != DRIVER);
        let by_address = || (DRIVER + 1..self.nodes.len()).find(|node| ip(*node).to_string() == host);
        named.or_else(|| self.net.aliases.get(host).copied()).or_else(by_address)
    }
}

impl World {
    /// Adds `host` as a name of `node`.
    pub fn alias(&self, host: &str, node: &Node) {
        let mut state = self.lock();
        state.net.aliases.insert(host.to_owned(), node.index());
        let numbers = [digest(host.as_bytes()), node.index() as u64];
        state.note(DRIVER, "alias", &numbers, || host.to_owned());
    }

    /// Delays one of the connections between `from` and `to`, selected by `which`: what `from` sends on it arrives
    /// at `until` or later. False if there is none.
    pub fn hold_connection(&self, from: &Node, to: &Node, which: u64, until: Duration) -> bool {
        self.lock().network_holds(from.index(), to.index(), which, nanos(until))
    }

    /// Resets every connection between `one` and `other`, and returns their number.
    pub fn reset_connections(&self, one: &Node, other: &Node) -> usize {
        let mut state = self.lock();
        let (count, woken) = state.network_resets(one.index(), other.index());
        drop(state);
        woken.into_iter().for_each(Waker::wake);
        count
    }
}
