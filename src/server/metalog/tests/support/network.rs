//! A network in memory between the nodes of a test: node `n` listens on port 9000 + `n`. The connections of
//! an isolated node break, and new ones are refused.

#[allow(dead_code, reason = "the tests use only a part of it")]
#[path = "../../../../net/rpc/tests/support/pipe.rs"]
pub mod pipe;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::task::{Poll, Waker};

use milena_runtime::{BoxFuture, Connection, Listener, Network, io};
use milena_types::NodeId;
use pipe::{Side, connection_pair};

/// The port of node 0.
const FIRST_PORT: u16 = 9000;

#[derive(Default)]
struct Port {
    waiting: VecDeque<Connection>,
    waker: Option<Waker>,
}

#[derive(Default)]
struct State {
    isolated: BTreeSet<NodeId>,
    ports: BTreeMap<u16, Port>,
    connections: Vec<(NodeId, NodeId, Side)>,
}

/// The network. Clones share it.
#[derive(Clone, Default)]
pub struct TestNetwork(Arc<Mutex<State>>);

/// The network as seen by one node.
pub struct NodeNetwork {
    pub own: NodeId,
    pub network: TestNetwork,
}

struct Listening {
    network: TestNetwork,
    port: u16,
}

pub fn port_of(node: NodeId) -> u16 {
    FIRST_PORT + u16::try_from(node.get()).expect("a test has few nodes")
}

pub fn node_at(port: u16) -> NodeId {
    NodeId(i32::from(port - FIRST_PORT))
}

impl TestNetwork {
    /// Isolates exactly these nodes.
    pub fn isolate(&self, nodes: impl IntoIterator<Item = NodeId>) {
        let mut state = self.0.lock().unwrap();
        state.isolated = nodes.into_iter().collect();
        let isolated = state.isolated.clone();
        for (from, to, side) in &state.connections {
            if isolated.contains(from) || isolated.contains(to) {
                side.reset();
            }
        }
    }

    pub fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        let state = self.0.lock().unwrap();
        state.isolated.contains(&from) || state.isolated.contains(&to)
    }

    /// How many connections to `node` were opened.
    pub fn connections_to(&self, node: NodeId) -> usize {
        self.0.lock().unwrap().connections.iter().filter(|(_, to, _)| *to == node).count()
    }

    /// How many connections were opened.
    pub fn connections(&self) -> usize {
        self.0.lock().unwrap().connections.len()
    }
}

impl Network for NodeNetwork {
    fn listen<'a>(&'a self, _: &'a str, port: u16) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            self.network.0.lock().unwrap().ports.insert(port, Port::default());
            Ok(Box::new(Listening { network: self.network.clone(), port }) as Box<dyn Listener>)
        })
    }

    fn connect<'a>(&'a self, _: &'a str, port: u16) -> BoxFuture<'a, io::Result<Connection>> {
        Box::pin(async move {
            let to = node_at(port);
            if self.network.is_cut(self.own, to) {
                return Err(io::ErrorKind::ConnectionRefused.into());
            }
            let mut state = self.network.0.lock().unwrap();
            let (ours, theirs, side) = connection_pair(port);
            let listening = state.ports.get_mut(&port).ok_or(io::ErrorKind::ConnectionRefused)?;
            listening.waiting.push_back(theirs);
            if let Some(waker) = listening.waker.take() {
                waker.wake();
            }
            state.connections.push((self.own, to, side));
            Ok(ours)
        })
    }
}

impl Listener for Listening {
    fn local_addr(&self) -> SocketAddr {
        ([127, 0, 0, 1], self.port).into()
    }

    fn accept<'a>(&'a mut self) -> BoxFuture<'a, io::Result<Connection>> {
        Box::pin(std::future::poll_fn(|cx| {
            let mut state = self.network.0.lock().unwrap();
            let port = state.ports.get_mut(&self.port).expect("the port is open");
            if let Some(connection) = port.waiting.pop_front() {
                return Poll::Ready(Ok(connection));
            }
            port.waker = Some(cx.waker().clone());
            Poll::Pending
        }))
    }
}
