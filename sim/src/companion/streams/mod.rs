//! Instances of a Streams application on a cluster with the faults of `control_plane`. The
//! instances are killed, lose power or their disk, are paused and cut off. Their memory is so small
//! that the state goes to the disk, and their changelogs are compacted. `application` has the
//! topology and the checks of its output.

mod application;

use std::time::Duration;

use milena_client::{Client, ClientConfig, HostPort};
use milena_runtime::{Runtime, Shared};
use milena_streams::{Guarantee, Streams, StreamsConfig};
use milena_world::{Node, RunResult, Salt, World, run, start};

use super::{Counts, until_brokers_serve};
use crate::cluster::MetadataReader;
use crate::control_plane::faults::inject_faults;
use crate::control_plane::nodes::{Nodes, PORT, Shape};
use application::User;

/// The time limit of a run in virtual time.
pub const LIMIT: Duration = Duration::from_secs(900);
const INSTANCES: [&str; 3] = ["streams1", "streams2", "streams3"];
/// Short sessions let faults move tasks, and few partitions keep a run cheap.
const BROKER_SETTINGS: &str = "min.insync.replicas=2\ndefault.replication.factor=3\n\
    offsets.topic.replication.factor=3\noffsets.topic.num.partitions=1\n\
    transaction.state.log.replication.factor=3\ntransaction.state.log.min.isr=2\n\
    transaction.state.log.num.partitions=1\n\
    transaction.abort.timed.out.transaction.cleanup.interval.ms=1000\n\
    group.streams.min.session.timeout.ms=3000\ngroup.streams.session.timeout.ms=3000\n\
    group.streams.min.heartbeat.interval.ms=1000\ngroup.streams.heartbeat.interval.ms=1000\n\
    group.streams.initial.rebalance.delay.ms=0\nlog.roll.ms=5000\nlog.cleaner.backoff.ms=2000\n\
    log.cleaner.min.cleanable.ratio=0.01\n";

/// Runs `seed`.
pub fn execute(seed: u64) -> RunResult<Counts> {
    run(seed, LIMIT, run_phases)
}

/// Runs `work` with a client of a cluster without faults.
pub async fn on_calm_cluster<F: Future<Output = ()> + Send + 'static>(
    world: World,
    work: impl FnOnce(Client) -> F,
) {
    let (nodes, machine) = start_cluster(&world).await;
    machine
        .run(|runtime| work(client(&nodes, &runtime)))
        .await
        .expect("nothing kills the machine");
}

/// The phases of a run. Public, so that a test can run it twice.
pub async fn run_phases(world: World) -> Counts {
    let (nodes, machine) = start_cluster(&world).await;
    let runtime = machine.runtime().expect("it was booted");
    let config = draw_config(&world);
    let counts = runtime.shared(Counts::new());
    let user = User {
        world: world.clone(),
        client: client(&nodes, &runtime),
        guarantee: config.guarantee,
    };
    machine
        .spawn("topics", user.clone().create_topics())
        .join()
        .await;

    let instances = INSTANCES.map(|name| Instance {
        nodes: nodes.clone(),
        node: world.node(name),
        config: config.clone(),
        counts: counts.clone(),
    });
    instances.iter().for_each(Instance::boot_with_new_disk);

    let random = world.random(Salt::Faults);
    let until = world.now() + random.span(Duration::from_secs(8), Duration::from_secs(20));
    let mut tasks = vec![machine.spawn("input", user.clone().send_until(until))];
    for instance in &instances {
        tasks.push(machine.spawn("faults", instance.clone().disturb(until)));
    }

    let mut faults = 0;
    while world.now() < until {
        // calm times between faults let the instances commit
        world
            .sleep(random.span(Duration::from_secs(2), Duration::from_secs(8)))
            .await;

        let time_left = until.saturating_sub(world.now());
        faults += inject_faults(&nodes, time_left.min(Duration::from_secs(3))).await;
    }

    nodes.heal();

    // some sites delay every few writes by half a second, and a transaction that is always late
    // never commits
    world.stop_buggify();
    for task in tasks {
        task.join().await;
    }

    until_brokers_serve(&nodes).await;

    // one more record for each key shows the state: from a disk, and from what compaction has left
    instances[0].node.power_loss();
    instances[0].node.restart();
    instances[1].node.kill();
    instances[1].boot_with_new_disk();

    let records = machine
        .run(|_| user.send_last_and_check())
        .await
        .expect("nothing kills the machine");

    let starts = instances
        .iter()
        .map(|instance| instance.node.incarnation())
        .sum();
    let mut counts = counts.with_now(|counts| counts.clone());
    counts.extend([
        ("records", records),
        ("broker faults", faults),
        ("starts", starts),
    ]);
    counts
}

/// Returns the cluster, and a machine for its users.
async fn start_cluster(world: &World) -> (Nodes, Node) {
    let shape = Shape::draw(world, 3).combined().with(BROKER_SETTINGS);
    let nodes = Nodes::new(world, shape, &MetadataReader::default());
    nodes.supervise();
    let machine = world.node("users");
    machine.boot_idle();
    until_brokers_serve(&nodes).await;
    (nodes, machine)
}

fn client(nodes: &Nodes, runtime: &Runtime) -> Client {
    let brokers = nodes
        .brokers()
        .into_iter()
        .map(|host| HostPort { host, port: PORT })
        .collect();

    let config = ClientConfig {
        request_timeout: Duration::from_secs(4),
        connect_timeout: Duration::from_secs(2),
        api_timeout: Duration::from_secs(8),
        ..ClientConfig::default()
    };
    Client::new(runtime, brokers, config)
}

fn draw_config(world: &World) -> StreamsConfig {
    let random = world.random(Salt::Config);
    let mut config = StreamsConfig::default();
    let millis = |low, high| Duration::from_millis(random.between(low, high));
    config.guarantee = if random.below(5) == 0 {
        Guarantee::AtLeastOnce
    } else {
        Guarantee::ExactlyOnce
    };
    config.threads = *random.pick(&[1, 1, 1, 2]);
    config.memory_bytes = config.threads * *random.pick(&[16 << 10, 16 << 10, 64 << 10]);
    config.cache_bytes = *random.pick(&[0, 1 << 20]);
    config.standby_replicas = (random.below(2) == 0).then_some(1);
    config.commit_interval = Some(millis(100, 1500));
    config.transaction_timeout = millis(2000, 6000);
    config.save_interval = millis(500, 8000);
    config.purge_interval = millis(1000, 8000);
    config.cleanup_delay = millis(0, 20_000);
    config
}

#[derive(Clone)]
struct Instance {
    nodes: Nodes,
    node: Node,
    config: StreamsConfig,
    counts: Shared<Counts>,
}

impl Instance {
    fn boot_with_new_disk(&self) {
        let mut instance = self.clone();
        instance.config.state_dir = format!("state{}", self.node.incarnation());
        self.node
            .boot(start(move |runtime| instance.clone().run(runtime)));
    }

    async fn run(self, runtime: Runtime) {
        let client = client(&self.nodes, &runtime);
        let streams = loop {
            match Streams::start(&client, application::topology(), self.config.clone()).await {
                Ok(streams) => break streams,
                // the brokers cannot be reached, or do not know the topics yet
                Err(
                    milena_streams::StreamsError::Client(_)
                    | milena_streams::StreamsError::Topics(_),
                ) => {
                    runtime.sleep(Duration::from_millis(500)).await;
                }
                Err(error) => return self.nodes.world.fail("streams-live", error),
            }
        };

        let mut before = [0; 4];
        while runtime
            .timeout(Duration::from_secs(1), streams.until_stopped())
            .await
            .is_err()
        {
            let metrics = streams.metrics();
            let on_disk = metrics.stores.values().any(|store| store.disk_bytes > 0);
            let now = [
                metrics.commits,
                metrics.aborts,
                metrics.restored,
                before[3] + u64::from(on_disk),
            ];

            let names = [
                "commits",
                "aborts",
                "restored",
                "seconds with state on disk",
            ];
            for (index, name) in names.into_iter().enumerate() {
                self.counts.with_now(|counts| {
                    *counts.entry(name).or_default() += now[index] - before[index]
                });
            }

            before = now;
        }

        self.nodes.world.fail(
            "streams-live",
            format!("an instance has stopped: {:?}", streams.close().await),
        );
    }

    /// One fault after the other. Each is repaired before the next.
    async fn disturb(self, until: Duration) {
        let world = &self.nodes.world;
        let random = self.nodes.world.random(Salt::Faults);
        let node = &self.node;
        let some_time = |ms| Duration::from_millis(random.below(ms));

        loop {
            world
                .sleep_until(until.min(world.now() + some_time(10_000)))
                .await;
            if world.now() >= until {
                return;
            }

            let broker = world.node(&random.pick(&self.nodes.brokers()).clone());
            match random.below(10) {
                way @ 0..5 => {
                    if way < 3 {
                        node.kill()
                    } else {
                        node.power_loss()
                    }

                    world
                        .sleep(some_time(if way == 0 { 5000 } else { 500 }))
                        .await;

                    if way == 4 {
                        self.boot_with_new_disk()
                    } else {
                        node.restart()
                    }
                }
                5 | 6 => {
                    node.pause();
                    world.sleep(some_time(7000)).await;
                    node.resume();
                }
                7 => _ = world.reset_connections(node, &broker),
                way => {
                    let (from, to) = if way == 8 {
                        (node, &broker)
                    } else {
                        (&broker, node)
                    };
                    world.link(from, to, |link| link.blocked = true);
                    world.sleep(some_time(7000)).await;
                    world.link(from, to, |link| link.blocked = false);
                }
            }
        }
    }
}
