//! The nodes and their supervisor, which restarts every node that is down, as systemd would. No
//! node may end by itself, since no fault here is a reason for it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use milena_broker::Broker;
use milena_config::{Endpoint, ServerConfig, parse_properties};
use milena_node::{Format, Formatting, InitialController};
use milena_runtime::sync::Notify;
use milena_runtime::{Runtime, select};
use milena_types::{NodeId, Offset, Uuid};
use milena_world::{Node, Salt, World, start};

use super::oracles::Oracles;
use crate::cluster::{MetadataReader, Traffic};
use crate::plan::{CONTROLLER_PORT, small_journal};

/// The cluster's id.
const CLUSTER: &str = "milena-several-nodes-1";
/// The port of the client listener.
pub(crate) const PORT: u16 = 9092;
/// How often the supervisor checks the nodes.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The most brokers that are separate nodes.
const BROKERS: u16 = 2;

/// The roles and settings of the nodes.
#[derive(Clone, Debug)]
pub(crate) struct Shape {
    controllers: u16,
    /// Whether brokers are separate nodes.
    apart: bool,
    /// Whether the voters are configured on every node.
    configured: bool,
    /// The settings that were drawn, as lines of properties.
    knobs: String,
}

impl Shape {
    /// Draws the roles and settings for this number of controllers.
    pub(crate) fn draw(world: &World, controllers: u16) -> Shape {
        let random = world.random(Salt::Config);
        let heartbeat = random.between(100, 1_000);
        let session = heartbeat + random.between(500, 8_000);
        let knobs = format!(
            "broker.heartbeat.interval.ms={heartbeat}\nbroker.session.timeout.ms={session}\n\
             controller.quorum.fetch.timeout.ms={}\ncontroller.quorum.election.timeout.ms={}\n\
             controller.quorum.request.timeout.ms={}\nrequest.timeout.ms={}\n",
            random.between(800, 3_000),
            random.between(300, 1_500),
            random.between(500, 3_000),
            random.between(2_000, 15_000),
        );

        let apart = random.below(3) == 0;
        let configured = random.below(3) == 0;

        // most clusters take snapshots of the metadata and keep few of them
        let knobs = match random.below(4) {
            0 => knobs,
            _ => format!(
                "{knobs}metadata.log.max.record.bytes.between.snapshots={}\n\
                 metadata.max.retention.bytes={}\n\
                 metadata.log.max.snapshot.interval.ms={}\n\
                 internal.metadata.log.segment.bytes={}\n",
                random.between(500, 6_000),
                random.between(1, 20_000),
                random.between(0, 20_000),
                random.between(8_000, 40_000),
            ),
        };

        Shape {
            controllers,
            apart,
            configured,
            knobs,
        }
    }

    /// Adds lines to the properties of every node.
    pub(crate) fn with(self, properties: &str) -> Shape {
        Shape {
            knobs: self.knobs + properties,
            ..self
        }
    }

    /// Makes every node both a controller and a broker.
    pub(crate) fn combined(self) -> Shape {
        Shape {
            apart: false,
            ..self
        }
    }

    fn nodes(&self) -> u16 {
        self.controllers + if self.apart { BROKERS } else { 0 }
    }

    fn is_controller(&self, index: u16) -> bool {
        index < self.controllers
    }

    fn is_broker(&self, index: u16) -> bool {
        !self.apart || !self.is_controller(index)
    }

    fn properties(&self, index: u16) -> String {
        let mut roles = Vec::new();
        let mut listeners = Vec::new();
        let host = host(index);
        if self.is_broker(index) {
            roles.push("broker");
            listeners.push(format!("PLAINTEXT://{host}:{PORT}"));
        }

        if self.is_controller(index) {
            roles.push("controller");
            listeners.push(format!("CONTROLLER://{host}:{CONTROLLER_PORT}"));
        }

        let address = |index: u16| format!("{}:{CONTROLLER_PORT}", self::host(index));
        let quorum = if self.configured {
            let voters: Vec<String> = (0..self.controllers)
                .map(|index| format!("{}@{}", index + 1, address(index)))
                .collect();
            format!("controller.quorum.voters={}", voters.join(","))
        } else {
            let servers: Vec<String> = (0..self.controllers).map(address).collect();
            format!("controller.quorum.bootstrap.servers={}", servers.join(","))
        };

        format!(
            "process.roles={}\nnode.id={}\nlog.dirs=data\nlisteners={}\n{quorum}\n{}{}",
            roles.join(","),
            index + 1,
            listeners.join(","),
            small_journal(true),
            self.knobs
        )
    }

    fn format(&self, index: u16) -> Format {
        if self.configured || !self.is_controller(index) {
            Format::Configured
        } else {
            Format::InitialControllers((0..self.controllers).map(first_voter).collect())
        }
    }
}

fn host(index: u16) -> String {
    format!("n{}", index + 1)
}

fn first_voter(index: u16) -> InitialController {
    InitialController {
        id: NodeId(i32::from(index) + 1),
        endpoint: Endpoint {
            host: host(index),
            port: CONTROLLER_PORT,
        },
        directory: Uuid::from_entropy(u64::from(index) + 1, 0x5eed),
    }
}

/// All nodes. Clones share their state.
#[derive(Clone)]
pub(crate) struct Nodes {
    /// The world.
    pub(crate) world: World,
    shape: Arc<Shape>,
    metadata_reader: MetadataReader,
    oracles: Oracles,
    /// The machine of the supervisor, which has no faults.
    lab: Node,
    state: Arc<Mutex<Vec<State>>>,
}

#[derive(Clone, Default)]
struct State {
    /// The node is not restarted before this time.
    down_until: Duration,
    /// The incarnation of the process that serves now, and the signal that stops it.
    serves: Option<(u64, Arc<Notify>)>,
    last_end: Option<String>,
    /// The end of the committed metadata when the last process started.
    committed_at_start: Offset,
    broker: Weak<Broker>,
}

impl State {
    /// The end of the metadata that the broker shows; zero if it does not run.
    fn shown(&self) -> Offset {
        self.broker.upgrade().map_or(Offset::ZERO, |broker| {
            broker.snapshot_now().image.next_offset()
        })
    }
}

impl Nodes {
    pub(crate) fn new(world: &World, shape: Shape, metadata_reader: &MetadataReader) -> Nodes {
        let lab = world.node("lab");
        lab.boot_idle();
        let states = vec![State::default(); usize::from(shape.nodes())];
        world.note("shape", format!("{shape:?}"));

        Nodes {
            world: world.clone(),
            shape: Arc::new(shape),
            metadata_reader: metadata_reader.clone(),
            oracles: Oracles::new(),
            lab,
            state: Arc::new(Mutex::new(states)),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Vec<State>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs a task that is not affected by faults.
    pub(super) fn later(&self, future: impl Future<Output = ()> + Send + 'static) {
        drop(self.lab.spawn("weather", future));
    }

    /// The number of nodes.
    pub(super) fn count(&self) -> u16 {
        self.shape.nodes()
    }

    /// The node `index`.
    pub(super) fn node(&self, index: u16) -> Node {
        self.world.node(&host(index))
    }

    /// All nodes except `index`.
    pub(super) fn others(&self, index: u16) -> impl Iterator<Item = Node> {
        (0..self.count())
            .filter(move |other| *other != index)
            .map(|other| self.node(other))
    }

    /// The hosts of the brokers.
    pub(crate) fn brokers(&self) -> Vec<String> {
        (0..self.count())
            .filter(|index| self.shape.is_broker(*index))
            .map(host)
            .collect()
    }

    fn state_of(&self, name: &str) -> State {
        let index = (0..self.count())
            .position(|index| host(index) == name)
            .expect("the host of a node");
        self.lock()[index].clone()
    }

    /// Whether the node at `host` does not serve, and has started or will start within a second.
    pub(crate) fn is_starting(&self, host: &str) -> bool {
        let state = self.state_of(host);
        state.serves.is_none() && state.down_until <= self.world.now() + Duration::from_secs(1)
    }

    /// The end of the metadata by which the broker at `host` must decide from now on: what it
    /// shows, and at least what was committed before it started.
    pub(crate) fn known_by(&self, host: &str) -> Offset {
        let state = self.state_of(host);
        state.shown().max(state.committed_at_start)
    }

    /// The end of the newest metadata that any node has read.
    pub(crate) fn known_by_any(&self) -> Offset {
        let state = self.lock().clone();
        state
            .iter()
            .map(State::shown)
            .fold(self.metadata_reader.end(), Offset::max)
    }

    /// Keeps all nodes running from now on.
    pub(crate) fn supervise(&self) {
        let oracles = self.oracles.clone();
        let world = self.world.clone();
        Traffic::default().watch(&self.world, &self.lab, move |_, seen| {
            oracles.observe(&world, seen)
        });

        let nodes = self.clone();
        drop(self.lab.spawn("supervisor", async move {
            loop {
                for index in 0..nodes.count() {
                    let due = nodes.lock()[usize::from(index)].down_until;
                    if !nodes.node(index).is_up() && nodes.world.now() >= due {
                        nodes.boot(index);
                    }
                }
                nodes.world.sleep(POLL_INTERVAL).await;
            }
        }));
    }

    fn boot(&self, index: u16) {
        self.lock()[usize::from(index)].serves = None;
        self.lock()[usize::from(index)].committed_at_start = self.metadata_reader.end();

        let settings =
            parse_properties(&self.shape.properties(index), "shape").expect("they are properties");
        let (config, _) = ServerConfig::new(settings).expect("a node takes them");

        let nodes = self.clone();
        self.node(index).boot(start(move |runtime| {
            let nodes = nodes.clone();
            let config = config.clone();
            async move { nodes.run(index, runtime, config).await }
        }));
    }

    async fn run(self, index: u16, runtime: Runtime, config: ServerConfig) {
        let incarnation = self.node(index).incarnation();

        // an operator formats once, and again if a crash interrupted it
        let formatting = Formatting::of_the_rest(CLUSTER, self.shape.format(index));
        if let Err(error) = milena_node::format(&runtime, &config, formatting).await {
            return self.ended_by_itself(index, format!("format: {error}"));
        }

        let node = match milena_node::Node::start(&runtime, config).await {
            Ok(node) => node,
            Err(error) => return self.ended_by_itself(index, format!("start: {error}")),
        };

        let oracles = self.oracles.clone();
        let world = self.world.clone();
        let report = move |seen: &_| oracles.observe(&world, seen);
        self.metadata_reader.follow(
            &self.world,
            &runtime,
            node.metalog(),
            (host(index), incarnation),
            report,
        );

        self.lock()[usize::from(index)].broker =
            node.broker().map(Arc::downgrade).unwrap_or_default();
        let stop = Arc::new(Notify::new());
        self.lock()[usize::from(index)].serves = Some((incarnation, stop.clone()));
        self.world
            .note("serves", format!("{} {incarnation}", host(index)));

        let reason = select! {
            reason = node.failed() => Some(reason),
            () = stop.notified() => None,
        };
        self.lock()[usize::from(index)].serves = None;

        match reason {
            Some(reason) => self.ended_by_itself(index, format!("failed: {reason}")),
            None => match node.stop().await {
                Ok(()) => self.lock()[usize::from(index)].last_end = Some("stopped".to_owned()),
                Err(problem) => self.ended_by_itself(index, format!("stop: {problem}")),
            },
        }
    }

    fn ended_by_itself(&self, index: u16, reason: String) {
        self.world.fail(
            "node-ended",
            format!("{} ended by itself: {reason}", host(index)),
        );
    }

    fn set_down(&self, index: u16, down: Duration) {
        let mut state = self.lock();
        let state = &mut state[usize::from(index)];
        state.serves = None;
        state.down_until = self.world.now() + down;
    }

    /// Kills a node. It is restarted after `down`.
    pub(super) fn kill(&self, index: u16, down: Duration) {
        self.set_down(index, down);
        self.node(index).kill();
    }

    /// Cuts the power of a node. It is back after `down`.
    pub(super) fn power_loss(&self, index: u16, down: Duration) {
        self.set_down(index, down);
        self.node(index).power_loss();
    }

    /// Stops a node cleanly if it serves. It is restarted after `down`.
    pub(super) fn stop(&self, index: u16, down: Duration) {
        let mut state = self.lock();
        let state = &mut state[usize::from(index)];
        if let Some((_, stop)) = &state.serves {
            state.down_until = self.world.now() + down;
            stop.notify_one();
        }
    }

    /// Repairs all faults.
    pub(crate) fn heal(&self) {
        self.world.heal_all();
        for index in 0..self.count() {
            self.node(index).resume();
            self.node(index).set_drift(0);
            self.lock()[usize::from(index)].down_until = Duration::ZERO;
        }
    }

    fn all_serve(&self) -> bool {
        let state = self.lock().clone();
        (0..self.count()).zip(&state).all(|(index, state)| {
            let node = self.node(index);
            let serves = state.serves.as_ref();
            node.is_up()
                && serves.is_some_and(|(incarnation, _)| *incarnation == node.incarnation())
        })
    }

    /// Waits until all nodes serve.
    pub(crate) async fn until_all_serve(&self, patience: Duration) -> bool {
        let until = self.world.now() + patience;
        while !self.all_serve() {
            if self.world.now() >= until {
                return false;
            }
            self.world.sleep(POLL_INTERVAL).await;
        }
        true
    }

    /// The nodes that do not serve, and why each ended last.
    pub(crate) fn last_end(&self) -> String {
        let states = self.lock().clone();
        let mut lines = Vec::new();
        for (index, state) in (0..self.count()).zip(&states) {
            if state.serves.is_none() {
                let last_end = state.last_end.as_deref().unwrap_or("none");
                lines.push(format!("{} (last end: {last_end})", host(index)));
            }
        }
        lines.join(", ")
    }
}
