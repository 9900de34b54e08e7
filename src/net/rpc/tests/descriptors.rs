//! Tests of a listener whose connections have used up their file descriptors.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use milena_rpc::{
    Call, ConnectionDescriptors, DescriptorShare, DescriptorUse, Limits, Reply, Request, Server,
    Service, serve,
};
use milena_runtime::{BoxFuture, Connection};
use milena_wire::ApiKey;
use milena_world::{Side, SteppedWorld};

const PORT: u16 = 9092;
const SHARE: DescriptorShare = DescriptorShare {
    process: 10,
    clients: 2,
    spare: 2,
};

struct Silent;

impl Service for Silent {
    fn supports(&self, _: ApiKey) -> Option<RangeInclusive<i16>> {
        Some(0..=0)
    }

    fn call<'a>(&'a self, _: Request) -> BoxFuture<'a, Call> {
        Box::pin(async { Call::ready(Reply::Nothing) })
    }
}

struct Node {
    world: SteppedWorld,
    descriptors: ConnectionDescriptors,
    _server: Server,
}

/// A connection, which its client keeps open as long as this exists.
struct Open {
    _client: Connection,
    server: Side,
}

impl Node {
    fn new(is_for_brokers: bool) -> Node {
        let world = SteppedWorld::new();
        let runtime = world.runtime();
        let descriptors = ConnectionDescriptors::new(&runtime, Arc::new(|| SHARE));
        let limits = Limits {
            descriptors: Some(descriptors.clone()),
            is_for_brokers,
            ..Limits::default()
        };

        let listener = world.run(runtime.network.listen("", PORT)).unwrap();
        let server = serve(&runtime, "PLAINTEXT", listener, Arc::new(Silent), limits);
        Node {
            world,
            descriptors,
            _server: server,
        }
    }

    fn connect(&self) -> Open {
        let runtime = self.world.runtime();
        let client = self.world.run(runtime.network.connect("node", PORT));
        Open {
            _client: client.unwrap(),
            server: self.world.sides(PORT).pop().unwrap(),
        }
    }

    /// Connects, and sends ApiVersions with `client_id`.
    fn connect_as(&self, client_id: &str) -> Open {
        let mut request = vec![0, 18, 0, 0, 0, 0, 0, 1, 0, client_id.len() as u8];
        request.extend(client_id.as_bytes());

        let open = self.connect();
        open.server.push(&(request.len() as u32).to_be_bytes());
        open.server.push(&request);
        self.world.settle();
        open
    }
}

impl Open {
    fn is_open(&self) -> bool {
        !self.server.is_closed_by_server()
    }
}

#[test]
fn new_clients_are_turned_away_and_idle_ones_are_kept() {
    let node = Node::new(false);
    let mut clients = vec![node.connect(), node.connect()];
    node.world.advance(Duration::from_secs(60));
    assert!(!node.connect().is_open());
    assert!(clients.iter().all(Open::is_open));

    clients.pop();
    node.world.settle();
    assert!(node.connect().is_open());
    assert_eq!(node.descriptors.used().refused, 1);
}

#[test]
fn on_their_listener_brokers_get_past_clients_and_silent_connections() {
    let node = Node::new(true);
    let clients = [node.connect(), node.connect()];
    assert!(!node.connect_as("producer-1").is_open());
    assert!(!node.connect_as("broker-watch-1").is_open());

    let silent = [node.connect(), node.connect()];
    let broker = node.connect_as("broker-2-fetcher");
    assert!(broker.is_open());
    assert!(!silent[0].is_open() && silent[1].is_open());

    node.world.advance(Duration::from_secs(3));
    assert!(broker.is_open() && !silent[1].is_open());
    assert!(clients.iter().all(Open::is_open));

    let used = DescriptorUse {
        clients: 2,
        spare: 1,
        refused: 4,
    };
    assert_eq!(node.descriptors.used(), used);
}
