//! Tests of the connection limits: per listener, per node, per address, and per second.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use milena_rpc::{
    Call, ConnectionLimits, ConnectionQuotas, Limits, Reply, Request, Server, Service, serve,
};
use milena_runtime::{BoxFuture, Connection};
use milena_wire::ApiKey;
use milena_world::{Side, SteppedWorld};

/// The ports of a node's two listeners.
const CLIENTS: u16 = 9092;
const OTHERS: u16 = 9093;

struct Silent;

impl Service for Silent {
    fn supports(&self, _: ApiKey) -> Option<RangeInclusive<i16>> {
        None
    }

    fn call<'a>(&'a self, _: Request) -> BoxFuture<'a, Call> {
        Box::pin(async { Call::ready(Reply::Nothing) })
    }
}

struct Node {
    world: SteppedWorld,
    servers: [Server; 2],
}

impl Node {
    fn new(quotas: ConnectionLimits, clients: Limits, others: Limits) -> Node {
        let world = SteppedWorld::new();
        for name in ["second", "third"] {
            world.world().node(name).boot_idle();
        }

        let quotas = ConnectionQuotas::new(&world.runtime(), quotas);
        let server = |port, limits: Limits| {
            let runtime = world.runtime();
            let listener = world
                .run(runtime.network.listen("", port))
                .expect("it is free");
            let limits = Limits {
                quotas: Some(quotas.clone()),
                ..limits
            };

            serve(
                &world.runtime(),
                "PLAINTEXT",
                listener,
                Arc::new(Silent),
                limits,
            )
        };
        let servers = [server(CLIENTS, clients), server(OTHERS, others)];
        Node { world, servers }
    }

    /// The connections that each listener serves. Those that wait are not among them.
    fn served(&self) -> [usize; 2] {
        self.world.settle();
        self.servers.each_ref().map(Server::connections)
    }

    /// Opens a connection, which stays open as long as the first half of the pair exists.
    fn connect(&self, port: u16) -> (Connection, Side) {
        self.connect_from(1, port)
    }

    /// Connects from the address 10.0.0.`machine`. The server has the first.
    fn connect_from(&self, machine: usize, port: u16) -> (Connection, Side) {
        let runtime = self.world.world().nodes()[machine - 1]
            .runtime()
            .expect("it is up");
        let ours = self
            .world
            .run(runtime.network.connect("node", port))
            .expect("it listens");
        self.world.settle();
        (ours, self.world.sides(port).pop().expect("just connected"))
    }
}

fn is_open((_, side): &(Connection, Side)) -> bool {
    !side.is_closed_by_server()
}

#[test]
fn listeners_share_the_limit_of_their_node() {
    let limits = ConnectionLimits {
        max: 3,
        ..Default::default()
    };
    let node = Node::new(limits, Limits::default(), Limits::default());
    let mut open = vec![
        node.connect(CLIENTS),
        node.connect(CLIENTS),
        node.connect(OTHERS),
    ];
    let waiting = node.connect(CLIENTS);
    node.world.advance(Duration::from_secs(60));
    assert!(open.iter().all(is_open) && is_open(&waiting));
    assert_eq!(node.served(), [2, 1]);

    open.pop();
    assert_eq!(node.served(), [3, 0]);
}

#[test]
fn a_protected_listener_ignores_the_limit_of_the_node() {
    let limits = ConnectionLimits {
        max: 2,
        ..Default::default()
    };
    let others = Limits {
        is_protected: true,
        max_connections: 3,
        ..Limits::default()
    };
    let node = Node::new(limits, Limits::default(), others);
    let clients = [node.connect(CLIENTS), node.connect(CLIENTS)];
    let brokers = [
        node.connect(OTHERS),
        node.connect(OTHERS),
        node.connect(OTHERS),
    ];
    assert!(brokers.iter().all(is_open));
    assert!(
        !clients.iter().any(is_open),
        "idle clients are disconnected when brokers connect"
    );
    let _waiting = [node.connect(CLIENTS), node.connect(OTHERS)];
    assert_eq!(
        node.served(),
        [0, 3],
        "a protected listener still has its own limit"
    );
    assert!(brokers.iter().all(is_open));
}

#[test]
fn a_listener_has_its_own_limit() {
    let clients = Limits {
        max_connections: 1,
        ..Limits::default()
    };
    let node = Node::new(ConnectionLimits::default(), clients, Limits::default());
    let open = [
        node.connect(CLIENTS),
        node.connect(OTHERS),
        node.connect(OTHERS),
    ];
    let waiting = node.connect(CLIENTS);
    assert!(is_open(&waiting) && open.iter().all(is_open));
    assert_eq!(node.served(), [1, 2]);
}

#[test]
fn the_limit_per_address_covers_all_listeners() {
    let overrides: BTreeMap<IpAddr, usize> = [("10.0.0.3".parse().expect("an address"), 1)].into();
    let limits = ConnectionLimits {
        max: 4,
        max_per_address: 2,
        overrides,
        ..Default::default()
    };
    let node = Node::new(limits, Limits::default(), Limits::default());
    let mut first = vec![node.connect_from(1, CLIENTS), node.connect_from(1, OTHERS)];
    node.world.advance(Duration::from_secs(60));
    assert!(!is_open(&node.connect_from(1, CLIENTS)));

    let other = node.connect_from(2, CLIENTS);
    let special = node.connect_from(3, CLIENTS);
    assert!(is_open(&other) && is_open(&special));
    assert!(
        !is_open(&node.connect_from(3, OTHERS)),
        "it has a limit of its own"
    );
    assert!(
        first.iter().all(is_open),
        "an address that has enough takes no place of others"
    );
    first.pop();
    assert!(is_open(&node.connect_from(1, OTHERS)));
}

#[test]
fn new_connections_above_the_rate_are_delayed() {
    let limits = ConnectionLimits {
        rate: Some(1),
        max_per_address: 12,
        ..Default::default()
    };
    let others = Limits {
        is_protected: true,
        ..Limits::default()
    };
    let node = Node::new(limits, Limits::default(), others);
    let at_once: Vec<_> = (0..11).map(|_| node.connect(CLIENTS)).collect();
    let late = (node.connect(CLIENTS), node.connect(CLIENTS));
    assert!(at_once.iter().all(is_open));
    assert!(is_open(&late.1), "the server has not handled it yet");
    node.world.advance(Duration::from_secs(1));
    assert!(is_open(&late.0) && is_open(&late.1));
    node.world.advance(Duration::from_secs(1));
    assert!(
        is_open(&late.0) && !is_open(&late.1),
        "the limit is reached when it is handled a second later"
    );
}
