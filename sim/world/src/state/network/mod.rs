//! The state of the network and of the nodes' kernels. `link.rs` decides when segments arrive,
//! `connection.rs` holds what is under way, and `lifecycle.rs` says what kernels do when a process
//! or machine dies. The order of data is kept within a connection only.

pub(crate) mod connection;
mod lifecycle;
pub(crate) mod link;
mod tap;

use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, Ipv4Addr};
use std::task::Waker;

use connection::Conn;
use link::Link;
pub(crate) use tap::Tap;

use crate::entropy::Ratio;
use crate::state::{DRIVER, State};

/// The ports that a kernel assigns by itself: the first, and how many there are.
const EPHEMERAL_PORT_FIRST: u16 = 32_768;
const EPHEMERAL_PORTS: u16 = 28_000;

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
        NodeFaults {
            accept_delay_ns: (0, 0),
            accept_error: Ratio::ZERO,
            refuse: Ratio::ZERO,
            backlog: 128,
        }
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

/// A port in use by a listener.
pub(crate) struct Listening {
    /// Connections that are not accepted yet, with the time from which `accept` sees them.
    pub(crate) backlog: VecDeque<(u64, u64)>,
    pub(crate) waiting: Option<Waker>,
}

#[derive(Default)]
pub(crate) struct Net {
    pub(crate) links: BTreeMap<(usize, usize), Link>,
    pub(crate) listening: BTreeMap<(usize, u16), Listening>,
    pub(crate) conns: BTreeMap<u64, Conn>,
    pub(crate) aliases: BTreeMap<String, usize>,
    /// What the first node finds under the name of the second one, if that is wrong.
    pub(crate) wrong_names: BTreeMap<(usize, usize), Option<usize>>,
    /// In a stepped world, all connections that were ever made, by the port of their server.
    pub(crate) opened: BTreeMap<u16, Vec<u64>>,
    next_port: u16,
    pub(crate) taps: Vec<Tap>,
    pub(crate) stats: NetStats,
}

impl Net {
    /// Removes everything and returns the wakers, to be dropped once the world is unlocked.
    pub(crate) fn end(&mut self) -> Vec<Waker> {
        let mut wakers = Vec::new();
        for listening in std::mem::take(&mut self.listening).into_values() {
            wakers.extend(listening.waiting);
        }
        for mut conn in std::mem::take(&mut self.conns).into_values() {
            wakers.extend(conn.wakers());
        }
        wakers.extend(self.taps.iter_mut().filter_map(|tap| tap.reader.take()));
        wakers
    }

    /// A free port on `node`.
    pub(crate) fn free_port(&mut self, node: usize) -> u16 {
        loop {
            self.next_port = (self.next_port + 1) % EPHEMERAL_PORTS;
            let port = EPHEMERAL_PORT_FIRST + self.next_port;
            if !self.listening.contains_key(&(node, port)) {
                return port;
            }
        }
    }
}

/// The address of `node`.
pub(crate) fn ip(node: usize) -> IpAddr {
    let [_, b, c, d] = u32::try_from(node).expect("nodes are few").to_be_bytes();
    Ipv4Addr::new(10, b, c, d).into()
}

impl State {
    /// The node that `host` names, as seen from `from`.
    pub(crate) fn resolve(&self, from: usize, host: &str) -> Option<usize> {
        if matches!(host, "localhost" | "127.0.0.1" | "::1") {
            return Some(from);
        }

        let mut nodes = DRIVER + 1..self.nodes.len();
        if let Some(node) = nodes.clone().find(|node| &*self.nodes[*node].name == host) {
            let wrong = self.net.wrong_names.get(&(from, node));
            return wrong.copied().unwrap_or(Some(node));
        }
        if let Some(node) = self.net.aliases.get(host) {
            return Some(*node);
        }
        nodes.find(|node| ip(*node).to_string() == host)
    }
}
