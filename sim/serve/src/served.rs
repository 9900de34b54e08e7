//! The served cluster as its routes, faults and scenarios see it: its start, its history and its
//! repair.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::Write;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, UNIX_EPOCH};

use milena_client::{Client, ClientConfig, HostPort, NewTopic};
use milena_http::Service;
use milena_runtime::{Task, sync};
use milena_types::NodeId;
use milena_world::{EPOCH_MS, World};

use super::{AllAddresses, Extras, Pacer, ServeOptions, aim, registry};
use crate::cluster::Cluster;
use crate::judge::Peer;
use crate::misses::Misses;
use crate::plan::{PORT, Plan};

/// How many notes the history keeps.
const NOTES_MAX: usize = 10_000;
/// How long the nodes may take to serve and to be in sync, at the start and after a repair.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(60);
/// The time between two looks at the nodes.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The time between two looks at the size of the disks.
const DISK_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// From how much use of a disk on the history warns.
const NEARLY_FULL_PERCENT: u64 = 80;

/// A served cluster. Clones share their state.
#[derive(Clone)]
pub(super) struct Served {
    pub cluster: Cluster,
    pub aim: Arc<aim::State>,
    pub addresses: Arc<AllAddresses>,
    pub registry: Arc<sync::Mutex<Option<Arc<dyn Service>>>>,
    /// The number of copies of the program under test, if there is one.
    pub copies: Option<u16>,
    started_at: Duration,
    /// By how much a wall clock must have jumped to show the real date.
    real_jump_ms: i64,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
pub(super) struct State {
    history: VecDeque<Note>,
    /// The tasks of the faults that are not over, by a serial number.
    faults: BTreeMap<u64, Task>,
    /// The task that draws faults.
    pub drawing: Option<Task>,
    /// The nodes with a disk that may be out of service until they restart.
    pub need_restart: BTreeSet<NodeId>,
    pub misses: Misses,
    pub registry_port: registry::RegistryPort,
    /// The two ends of each open connection of a client, by a serial number.
    pub connections: BTreeMap<u64, (Peer, NodeId)>,
    /// How often clients have connected to each node.
    pub connects: BTreeMap<NodeId, u64>,
    /// How often each copy of the program under test was started.
    pub starts: BTreeMap<u16, u32>,
}

/// A line of the history.
#[derive(Clone, Debug)]
pub(super) struct Note {
    /// The time of the world.
    pub at: Duration,
    /// The node that it is about.
    pub node: Option<NodeId>,
    /// The partition of an election or a truncation.
    pub partition: Option<String>,
    pub text: String,
}

impl Served {
    /// Starts the nodes and creates the topics. Real time counts from its end on.
    pub async fn start(
        world: &World,
        options: &ServeOptions,
        extras: &Extras,
        addresses: &AllAddresses,
        pacer: &Pacer,
    ) -> Result<Served, String> {
        let mut properties = Vec::new();
        for index in 0..options.nodes {
            properties.push(options.properties(index, extras, addresses)?);
        }

        let mut served = Served {
            cluster: Cluster::served(world, &options.plan(), properties, options.disk_bytes),
            aim: Arc::default(),
            addresses: Arc::new(addresses.clone()),
            registry: Arc::default(),
            copies: extras.copies,
            started_at: Duration::ZERO,
            real_jump_ms: 0,
            state: Arc::default(),
        };
        if let Some(watch) = extras.watch {
            watch(&served.cluster);
        }
        served.cluster.supervise();
        served.until_healthy().await?;
        served.create_topics(options).await?;
        if extras.registry_port.is_some() && !extras.defers_registry {
            registry::service(&served).await?;
        }
        served.until_healthy().await?;

        // Brokers compare the timestamps of records with their own clocks.
        let real_date = pacer.begin().duration_since(UNIX_EPOCH).unwrap_or_default();
        served.started_at = world.now();
        served.real_jump_ms =
            real_date.as_millis() as i64 - EPOCH_MS - served.started_at.as_millis() as i64;
        served.set_clocks();

        let cluster = &served.cluster;
        cluster.spawn("watch-nodes", served.clone().watch_nodes());
        cluster.spawn(
            "watch-disks",
            served.clone().watch_disks(options.disk_bytes),
        );
        Ok(served)
    }

    /// The time of the world at which clients could first use the cluster.
    pub fn started_at(&self) -> Duration {
        self.started_at
    }

    /// The time since then.
    pub fn elapsed(&self) -> Duration {
        self.cluster.world.now().saturating_sub(self.started_at)
    }

    /// The newest process of a copy.
    pub fn peer(&self, copy: u16) -> Peer {
        let start = self.lock().starts.get(&copy).copied().unwrap_or(0);
        Peer { copy, start }
    }

    /// The addresses of the nodes inside the world.
    pub fn bootstrap(&self) -> Vec<HostPort> {
        // A node that is frozen or without power would let the client wait for its timeout.
        let mut members: Vec<Cluster> = self.cluster.members().collect();
        members.sort_by_key(|member| !member.is_up() || member.node.is_silent());

        let bootstrap = members.iter().map(|member| HostPort {
            host: member.node.name(),
            port: PORT,
        });
        bootstrap.collect()
    }

    /// A new client on a machine without faults. Rules and reports do not see its requests.
    pub fn client(&self) -> Client {
        let config = ClientConfig {
            client_id: "milena-sim".to_owned(),
            connect_timeout: Duration::from_secs(1),
            request_timeout: Duration::from_secs(5),
            api_timeout: Duration::from_secs(20),
            allow_auto_create_topics: false,
            ..ClientConfig::default()
        };
        let runtime = self.cluster.spare_runtime();
        self.cluster.open_client(&runtime, self.bootstrap(), config)
    }

    /// Adds a line to the history. Except in a test, it is also printed.
    pub fn note(&self, text: impl Into<String>) {
        self.note_of(None, text.into());
    }

    /// As [`Served::note`], about `node`.
    pub fn note_of(&self, node: Option<NodeId>, text: String) {
        self.note_in(None, node, text);
    }

    /// As [`Served::note_of`], about `partition`.
    pub fn note_in(&self, partition: Option<String>, node: Option<NodeId>, text: String) {
        if self.copies.is_none() {
            // A closed standard error must not end the cluster.
            let seconds = self.elapsed().as_secs_f64();
            let _ = writeln!(std::io::stderr(), "{seconds:9.3}s  {text}");
        }

        let at = self.cluster.world.now();
        let history = &mut self.lock().history;
        if history.len() == NOTES_MAX {
            history.pop_front();
        }
        history.push_back(Note {
            at,
            node,
            partition,
            text,
        });
    }

    /// The latest notes, oldest first.
    pub fn history(&self) -> Vec<Note> {
        self.lock().history.iter().cloned().collect()
    }

    /// Starts a task that a repair aborts.
    pub fn spawn_fault(&self, fault: impl Future<Output = ()> + Send + 'static) {
        let number = self.cluster.world.serial();
        let served = self.clone();
        let task = self.spawn(async move {
            fault.await;
            served.lock().faults.remove(&number);
        });
        self.lock().faults.insert(number, task);
    }

    /// Starts a task on a machine without faults.
    pub fn spawn(&self, future: impl Future<Output = ()> + Send + 'static) -> Task {
        let runtime = self.cluster.spare_runtime();
        runtime.spawn(milena_runtime::Lane::Data, "fault", future)
    }

    /// Ends all faults, and waits until the cluster has recovered.
    pub async fn heal(&self) -> Result<(), String> {
        self.close_misses();
        self.note("heal");
        let faults = std::mem::take(&mut self.lock().faults);
        faults.values().for_each(Task::abort);
        self.cluster.repair();
        self.set_clocks();

        let need_restart = std::mem::take(&mut self.lock().need_restart);
        for member in self.cluster.members() {
            if need_restart.contains(&member.node_id()) {
                member.kill(Duration::ZERO);
            }
        }

        self.until_healthy().await
    }

    /// Waits until all nodes serve and all replicas are in sync.
    pub async fn until_healthy(&self) -> Result<(), String> {
        let world = &self.cluster.world;
        let deadline = world.now() + RECOVERY_TIMEOUT;
        loop {
            let Some(problem) = self.problem().await else {
                return Ok(());
            };
            if world.now() >= deadline {
                return Err(match self.cluster.last_failure() {
                    Some(reason) => format!("{problem}: {reason}"),
                    None => problem,
                });
            }
            world.sleep(POLL_INTERVAL).await;
        }
    }

    pub fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Something that is not healthy, as a sentence.
    async fn problem(&self) -> Option<String> {
        for member in self.cluster.members() {
            if let Some(problem) = member.unserved_replica() {
                return Some(problem);
            }

            let metadata = self.cluster.metadata();
            if !metadata.with_image(|image| image.is_active(member.node_id())) {
                return Some(format!("{} is fenced", member.node.name()));
            }
        }

        let leaderless = self.cluster.metadata().with_image(|image| {
            let topic = image.topics().find(|topic| {
                let mut partitions = topic.partitions.values();
                partitions.any(|partition| partition.leader.is_none())
            })?;
            Some(format!("a partition of {} has no leader", topic.name))
        });
        if leaderless.is_some() {
            return leaderless;
        }

        let is_current = self.cluster.has_applied_all_metadata().await;
        (!is_current).then(|| "a node has old metadata".to_owned())
    }

    async fn create_topics(&self, options: &ServeOptions) -> Result<(), String> {
        let mut topics = Vec::new();
        for topic in &options.topics {
            topics.push(NewTopic::new(&topic.name, topic.partitions.into(), -1));
        }
        if topics.is_empty() {
            return Ok(());
        }

        let created = self.client().create_topics(&topics).await;
        for topic in created.map_err(|error| format!("--topic: {error}"))? {
            if let Err(error) = topic.result {
                return Err(format!("--topic {}: {error}", topic.name));
            }
        }
        Ok(())
    }

    /// Lets the wall clock of each node show the real date.
    fn set_clocks(&self) {
        for Cluster { node, .. } in self.cluster.members() {
            node.jump_wall(self.real_jump_ms - node.jumped_ms());
        }
    }

    /// Notes each node that goes down or serves again.
    async fn watch_nodes(self) {
        let members: Vec<Cluster> = self.cluster.members().collect();
        let process = |member: &Cluster| member.is_up().then(|| member.node.incarnation());
        let mut last_seen: Vec<Option<u64>> = members.iter().map(process).collect();

        loop {
            self.cluster.world.sleep(POLL_INTERVAL).await;
            for (member, last_seen) in members.iter().zip(&mut last_seen) {
                let now = process(member);
                let before = std::mem::replace(last_seen, now);
                if now == before {
                    continue;
                }

                let id = Some(member.node_id());
                let name = member.node.name();
                if before.is_some() {
                    self.note_of(id, format!("{name} is down"));
                }
                if now.is_some() {
                    self.note_of(id, format!("{name} serves"));
                }
            }
        }
    }

    /// Notes each disk that is nearly full. Its clients see only errors and timeouts.
    async fn watch_disks(self, capacity: u64) {
        let mut disks = Vec::new();
        for (index, member) in (0..).zip(self.cluster.members()) {
            for disk in member.disks() {
                disks.push((index, disk, false));
            }
        }

        loop {
            self.cluster.world.sleep(DISK_POLL_INTERVAL).await;
            for (index, disk, was_full) in &mut disks {
                let is_full = disk.used() >= capacity / 100 * NEARLY_FULL_PERCENT;
                if is_full && !*was_full {
                    let name = Plan::node_name(*index);
                    self.note(format!(
                        "a disk of {name} is nearly full; --disk-mib sets its size"
                    ));
                }
                *was_full = is_full;
            }
        }
    }
}
