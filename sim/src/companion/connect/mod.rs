//! Three Connect workers on a cluster with the faults of `control_plane`. The workers are killed,
//! paused and cut off too, while a user changes, pauses and restarts the connectors. `plugins` has
//! those, and `user` the checks.

mod plugins;
mod user;

use std::time::Duration;

use milena_client::HostPort;
use milena_config::{Endpoint, ServerConfig, parse_properties};
use milena_connect::{Worker, WorkerConfig};
use milena_http::Server;
use milena_world::{Node, RunResult, Salt, World, run, start};

use super::{Counts, disturb, until_brokers_serve};
use crate::cluster::MetadataReader;
use crate::control_plane::faults::inject_faults;
use crate::control_plane::nodes::{Nodes, PORT, Shape};
use plugins::{TALLY_HOST, TALLY_PORT, Tally};
use user::User;

/// The time limit of a run in virtual time.
pub const LIMIT: Duration = Duration::from_secs(1200);
const WORKERS: [&str; 3] = ["worker1", "worker2", "worker3"];
const HTTP_PORT: u16 = 8083;
/// Some clusters have only two brokers.
const BROKER_SETTINGS: &str = "\
    min.insync.replicas=2\n\
    log.roll.ms=10000\n\
    log.cleaner.backoff.ms=5000\n\
    log.cleaner.min.cleanable.ratio=0.01\n\
    group.min.session.timeout.ms=1000\n\
    group.initial.rebalance.delay.ms=0\n\
    offsets.topic.num.partitions=2\n\
    transaction.state.log.num.partitions=2\n\
    offsets.topic.replication.factor=2\n\
    transaction.state.log.replication.factor=2\n";
/// Sessions are shorter than many faults, so that old owners of tasks come back.
const WORKER_SETTINGS: &str = "\
    session.timeout.ms=2000\n\
    heartbeat.interval.ms=500\n\
    rebalance.timeout.ms=10000\n\
    offset.storage.partitions=2\n\
    status.storage.partitions=1\n\
    key.converter=StringConverter\n\
    value.converter=LongConverter\n";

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

    let brokers: Vec<HostPort> = nodes
        .brokers()
        .into_iter()
        .map(|host| HostPort { host, port: PORT })
        .collect();
    let workers = WORKERS.map(|name| boot_worker(&world, name, &brokers));

    let machine = world.node(TALLY_HOST);
    machine.boot_idle();
    let runtime = machine.runtime().expect("it was booted");
    let tally = Tally::new(&runtime);
    let user = User::new(&world, &runtime, brokers, &tally);

    machine.spawn("tally", async move {
        let endpoint = Endpoint {
            host: String::new(),
            port: TALLY_PORT,
        };
        let http = ServerConfig::default().http;
        let _server = Server::start(&runtime, &endpoint, &http, tally)
            .await
            .expect("the port is free");
        std::future::pending::<()>().await
    });

    until_brokers_serve(&nodes).await;
    let random = world.random(Salt::Faults);
    let until = world.now() + random.span(Duration::from_secs(20), Duration::from_secs(60));

    let mut tasks = vec![machine.spawn("user", user.clone().work(until))];
    for worker in &workers {
        let faults = disturb(nodes.clone(), worker.clone(), until, 15_000);
        tasks.push(machine.spawn("faults", faults));
    }

    let mut faults = 0;
    while world.now() < until {
        world.sleep(Duration::from_secs(10)).await;
        faults += inject_faults(&nodes, Duration::from_secs(4)).await;
    }

    nodes.heal();
    for task in tasks {
        task.join().await;
    }

    until_brokers_serve(&nodes).await;
    machine
        .spawn("final check", user.clone().check())
        .join()
        .await;

    let mut counts = user.counts();
    counts.insert("broker faults", faults);
    counts.insert("worker starts", workers.iter().map(Node::incarnation).sum());
    counts
}

fn boot_worker(world: &World, name: &str, brokers: &[HostPort]) -> Node {
    let text = format!(
        "{WORKER_SETTINGS}listeners=http://:{HTTP_PORT}\nrest.advertised.host.name={name}\n\
         config.storage.replication.factor={0}\noffset.storage.replication.factor={0}\n\
         status.storage.replication.factor={0}",
        brokers.len()
    );
    let settings = parse_properties(&text, name).expect("valid properties");
    let mut config = WorkerConfig::new(settings).expect("valid settings");
    config.bootstrap = brokers.to_vec();

    let node = world.node(name);
    let world = world.clone();
    node.boot(start(move |runtime| {
        let world = world.clone();
        let config = config.clone();
        async move {
            let worker = Worker::start(&runtime, config, plugins::all()).await;
            if let Err(error) = &worker {
                world.fail("connect-live", error);
            }
            std::future::pending().await
        }
    }));

    node
}
