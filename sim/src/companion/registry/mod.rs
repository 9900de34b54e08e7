//! Two instances of the Schema Registry on a cluster with the faults of `control_plane`. The
//! instances are killed, paused and cut off too, and their topic is compacted. Clients use HTTP;
//! `history` has the checks.

mod clients;
mod history;

use std::time::Duration;

use milena_client::HostPort;
use milena_config::{Endpoint, ServerConfig};
use milena_http::Server;
use milena_registry::Registry;
use milena_world::{Node, RunResult, Salt, World, run, start};

use super::{Counts, disturb, until_brokers_serve};
use crate::cluster::MetadataReader;
use crate::control_plane::faults::inject_faults;
use crate::control_plane::nodes::{Nodes, PORT, Shape};
use clients::User;
use history::History;

/// The time limit of a run in virtual time.
pub const LIMIT: Duration = Duration::from_secs(900);
const INSTANCES: [&str; 2] = ["registry1", "registry2"];
const HTTP_PORT: u16 = 8081;
const USERS: u64 = 4;
/// Small fetches make a load take several steps.
const BROKER_SETTINGS: &str = "min.insync.replicas=2\nfetch.max.bytes=2048\nlog.roll.ms=3000\n\
    log.cleaner.backoff.ms=1000\nlog.cleaner.min.cleanable.ratio=0.01\n";

/// Runs `seed`.
pub fn execute(seed: u64) -> RunResult<Counts> {
    run(seed, LIMIT, run_phases)
}

/// The phases of a run. Public, so that a test can run it twice.
pub async fn run_phases(world: World) -> Counts {
    let nodes = Nodes::new(
        &world,
        Shape::draw(&world, 3).with(BROKER_SETTINGS),
        &MetadataReader::default(),
    );
    nodes.supervise();

    let instances = INSTANCES.map(|name| boot_instance(&nodes, name));
    let machine = world.node("users");
    machine.boot_idle();
    let runtime = machine.runtime().expect("it was booted");
    let history = runtime.shared(History::new(&world));
    let user = User {
        world: world.clone(),
        runtime,
        history: history.clone(),
    };
    until_brokers_serve(&nodes).await;

    let span = world
        .random(Salt::Faults)
        .span(Duration::from_secs(10), Duration::from_secs(40));
    let until = world.now() + span;
    let mut tasks: Vec<_> = (0..USERS)
        .map(|number| machine.spawn("user", user.clone().work(number, until)))
        .collect();
    for instance in &instances {
        let faults = disturb(nodes.clone(), instance.clone(), until, 6000);
        tasks.push(machine.spawn("faults", faults));
    }

    // calm times between faults let the instances compete
    let mut faults = 0;
    while world.now() < until {
        world.sleep(Duration::from_secs(4)).await;
        faults += inject_faults(&nodes, Duration::from_secs(5)).await;
    }

    nodes.heal();
    for task in tasks {
        task.join().await;
    }

    until_brokers_serve(&nodes).await;

    // one instance has followed the topic, and the other reads what compaction has left
    instances[0].kill();
    instances[0].restart();
    machine
        .spawn("final check", user.check_instances())
        .join()
        .await;

    let mut counts = history.with_now(|history| history.counts.clone());
    counts.insert("broker faults", faults);
    counts.insert(
        "registry starts",
        instances.iter().map(Node::incarnation).sum(),
    );
    counts
}

fn boot_instance(nodes: &Nodes, name: &str) -> Node {
    let world = nodes.world.clone();
    let node = nodes.world.node(name);
    let brokers: Vec<HostPort> = nodes
        .brokers()
        .into_iter()
        .map(|host| HostPort { host, port: PORT })
        .collect();

    node.boot(start(move |runtime| {
        let world = world.clone();
        let brokers = brokers.clone();
        async move {
            let mut config = ServerConfig::default();
            config.registry.replication_factor = Some(brokers.len() as i16);
            let registry = Registry::start(&runtime, brokers, &config.registry);

            let endpoint = Endpoint {
                host: String::new(),
                port: HTTP_PORT,
            };
            let _server = Server::start(&runtime, &endpoint, &config.http, registry.clone())
                .await
                .expect("the port is free");

            if let Err(error) = registry.load().await {
                world.fail("registry-live", error);
            }

            std::future::pending().await
        }
    }));

    node
}
