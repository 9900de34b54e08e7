//! The simulated cluster: its nodes, the supervisor that restarts them, and access to their state
//! for oracles. The supervisor restarts a node whenever it is down, as systemd would, and must not
//! help it in any other way. It does the same for the instances of services. Each value of `Cluster`
//! acts on one machine.

mod bucket;
mod by_hand;
pub(crate) mod client_traffic;
mod coordinator_audit;
mod durable_record;
mod hindrances;
mod inspect;
pub mod journal;
mod journal_checks;
mod knowledge;
pub mod log_files;
mod login;
mod metadata_reader;
mod node_calls;
mod partition_changes;
mod recovery_points;
mod scripted;
mod served;
mod services;
mod site;
mod tier_audit;
mod timeline;
mod topic_history;
mod traffic;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use milena_broker::Broker;
use milena_config::{Endpoint, ServerConfig, parse_properties};
use milena_log::meta_properties::MetaProperties;
use milena_log::names::META_PROPERTIES;
use milena_metalog::MetaLog;
use milena_node::{Format, Formatting, InitialController};
use milena_probe::audit;
use milena_runtime::sync::Notify;
use milena_runtime::{Runtime, select};
use milena_types::{DirectoryId, ErrorCode, LeaderEpoch, NodeId, Offset, Uuid};
use milena_world::{DiskControl, Node, World, start};

use crate::excuses::{Circumstance, CurrentExcuses, Excuses, GaveUp};
use crate::facts::ClusterFact;
use crate::observation::{Observation, Observer, OfMetadata, Payload};
use crate::plan::{CONTROLLER_PORT, Machine, Plan, PlanPartition};
use client_traffic::ClientTraffic;
pub use coordinator_audit::CoordinatorAudit;
use durable_record::check_durable;
pub use hindrances::Hindered;
use log_files::{log_end, report_stopped_epochs};
pub use metadata_reader::{MetadataPart, MetadataReader};
pub(crate) use node_calls::Aim;
pub use node_calls::{CallResult, NodeCall, NodeCalls};
use recovery_points::durable_end;
pub(crate) use recovery_points::{durable_claims, records_below};
pub use tier_audit::TierAudit;
pub(crate) use traffic::{Traffic, VOTE};

/// The cluster id with several nodes. A single node draws its own.
const CLUSTER: &str = "milena-several-nodes-2";
/// The reason recorded for a node that was told to stop.
const STOPPED: &str = "stopped";
/// The metadata log's directory.
const METADATA: &str = "__cluster_metadata-0/";
/// The file that marks a clean stop.
pub(crate) const CLEAN_SHUTDOWN: &str = ".kafka_cleanshutdown";
/// How often the supervisor checks the nodes.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// The latency of each segment to and from a client that is slow forever.
const CRAWL_NS: (u64, u64) = (1_000_000_000, 5_000_000_000);
/// The bandwidth of such a client, in bytes per second.
const CRAWL_BYTES_PER_SECOND: u64 = 200;
/// How long a node that ended by itself stays down.
const RESTART: Duration = Duration::from_millis(100);
/// How many reasons for the end of each node a message shows.
const END_REASONS_SHOWN: usize = 3;

/// The text of the properties with which a node starts. `audit!` shows it in an `Option`, which is
/// empty if a script gives the settings.
pub struct Properties(pub String);

/// The nodes and client machines. Clones share their state.
#[derive(Clone)]
pub struct Cluster {
    /// The world.
    pub world: World,
    /// The machine that this value acts on. It is the first node, except for lists such as
    /// [`Cluster::members`], and for faults that name another machine.
    pub node: Node,
    /// Its place in `machines`, which for a node is its number.
    index: u16,
    /// All machines of the plan.
    machines: Arc<[Machine]>,
    /// Whether a scenario drives it.
    is_scripted: bool,
    /// The host names of the nodes.
    hosts: Arc<[String]>,
    /// The cluster id, if this is a [site](Cluster::at_site).
    site_id: Option<Arc<str>>,
    /// A machine without faults, for the supervisor and for tasks that inject faults.
    control: Node,
    plan: Arc<Plan>,
    /// Whether the clients are outside the simulation.
    is_served: bool,
    /// The size of a disk without faults. The disks of a plan have no limit.
    disk_capacity: Option<u64>,
    /// The directories of partitions that may move to another node.
    moved: Arc<BTreeSet<String>>,
    /// Compares what the nodes read from the metadata log.
    metadata_reader: MetadataReader,
    /// What the nodes send to controllers.
    pub(crate) traffic: Traffic,
    /// What clients send to the nodes.
    pub client_traffic: ClientTraffic,
    /// What has struck the cluster, and what that allows.
    pub excuses: CurrentExcuses,
    /// What the nodes send to each other.
    pub node_calls: NodeCalls,
    /// The disk that a fault with this clone acts on.
    disk_index: u16,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    members: BTreeMap<u16, NodeState>,
    judge: Option<Arc<dyn Observer>>,
    /// How often each action was done.
    done: BTreeMap<&'static str, u64>,
    /// The last state of each partition that was reported.
    standings: BTreeMap<PlanPartition, Observation>,
    /// Something other than the records of topics was corrupted.
    more_than_records: bool,
    /// All faults were repaired. Faults that still run must not cause new ones.
    healed: bool,
    /// Client machines that stay broken forever, and how.
    broken_clients: BTreeMap<u16, String>,
    hindrances: Vec<(Hindered, Duration)>,
    /// Until when a fault holds a task.
    held_until: Duration,
}

/// The state of a node, or of an instance of a service.
#[derive(Default)]
struct NodeState {
    /// What an instance runs.
    program: Option<services::Program>,
    /// The node is not restarted before this time.
    down_until: Duration,
    starts: u64,
    /// The end of the committed metadata when it last started.
    committed_at_start: Offset,
    running: Option<RunningNode>,
    /// Why the node ended or failed to start, newest last.
    end_reasons: Vec<String>,
    /// The logs whose folders an operator has moved to another disk.
    moved_folders: Vec<PlanPartition>,
    /// The node stays down until it is called back.
    is_away: bool,
    /// The node stays down until it is started by hand.
    is_kept_down: bool,
    /// Lines that override the properties of the plan.
    added_properties: String,
    /// The repair leaves the node as it is.
    is_sick: bool,
    /// The node has a new disk, which is formatted before the next start.
    has_new_disk: bool,
    /// When it last got a new disk.
    new_disk_at: Option<Duration>,
    /// When a fault last removed the journal's marker of each log, by the name of its folder.
    markers_removed_at: BTreeMap<String, Duration>,
    /// If it got an old copy of a disk: the partitions whose logs were confirmed since.
    confirmed_since_restore: Option<BTreeSet<PlanPartition>>,
    /// The log directory of each partition when the node was last seen.
    served_from: BTreeMap<PlanPartition, DirectoryId>,
    /// The recovery points on each disk when they were last checked.
    claims: BTreeMap<u16, BTreeMap<String, Offset>>,
    /// The runs that its journals named when it last started.
    inherited_runs: Vec<u64>,
    /// The directory of its metadata log when it last started.
    metadata_dir: Option<String>,
    /// Its log directories, if a script has named them.
    log_dirs: Vec<String>,
    /// The cluster id with which a script has it formatted.
    scripted_cluster_id: Option<String>,
}

/// Handles into a running node.
#[derive(Clone)]
struct RunningNode {
    incarnation: u64,
    /// Empty for a separate controller.
    broker: Weak<Broker>,
    metalog: MetaLog,
    stop: Arc<Notify>,
    is_stopping: bool,
}

/// The id of the log directory on `disk`.
fn directory_id(disk: &DiskControl) -> Option<DirectoryId> {
    let properties = disk.contents(META_PROPERTIES)?;
    MetaProperties::decode(&String::from_utf8_lossy(&properties))
        .ok()
        .map(|properties| properties.directory_id)
}

impl Cluster {
    /// A cluster that is not started yet. Its client machines run.
    pub fn new(world: &World, plan: &Plan) -> Cluster {
        Cluster::on_hosts(world, plan, plan.host_names(), "lab")
    }

    fn on_hosts(world: &World, plan: &Plan, hosts: Vec<String>, control: &str) -> Cluster {
        let shared_plan = Arc::new(plan.clone());
        let named = plan.machines().enumerate().map(|(index, machine)| {
            let given = hosts.get(index).cloned();
            (machine, given.unwrap_or_else(|| machine.to_string()))
        });
        let excuses = Excuses::on_hosts(shared_plan.clone(), named.collect());

        let cluster = Cluster {
            world: world.clone(),
            node: world.node(&hosts[0]),
            index: 0,
            machines: plan.machines().collect(),
            hosts: hosts.into(),
            site_id: None,
            is_scripted: false,
            control: world.node(control),
            plan: shared_plan,
            is_served: false,
            disk_capacity: None,
            moved: Arc::new(plan.moved()),
            metadata_reader: MetadataReader::default(),
            traffic: Traffic::default(),
            client_traffic: ClientTraffic::default(),
            excuses: CurrentExcuses::new(world, excuses),
            node_calls: NodeCalls::default(),
            disk_index: 0,
            state: Arc::default(),
        };
        cluster.control.boot_idle();
        for client in 0..plan.clients {
            // The clusters of a world share their clients.
            let machine = cluster.client(i64::from(client));
            if machine.incarnation() == 0 {
                machine.boot_idle();
            }
        }

        cluster
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads or changes the state of this node.
    fn member<T>(&self, act: impl FnOnce(&mut NodeState) -> T) -> T {
        act(self.lock().members.entry(self.index).or_default())
    }

    /// The cluster once for each broker.
    pub fn members(&self) -> impl Iterator<Item = Cluster> {
        (0..self.plan.nodes).map(|index| self.at(index))
    }

    /// The cluster once for each broker, and then for each separate controller.
    pub fn nodes(&self) -> impl Iterator<Item = Cluster> {
        (0..self.plan.node_count()).map(|index| self.at(index))
    }

    /// The cluster once for each node, and then for each instance of a service.
    pub fn supervised(&self) -> impl Iterator<Item = Cluster> {
        (0..)
            .zip(self.machines.iter())
            .filter(|(_, machine)| !matches!(machine, Machine::Client(_)))
            .map(|(index, _)| self.at(index))
    }

    /// The machine that this value acts on.
    pub fn machine(&self) -> Machine {
        self.machines[usize::from(self.index)]
    }

    fn is_node(&self) -> bool {
        matches!(self.machine(), Machine::Node(_))
    }

    /// The `node.id` of this node.
    pub fn node_id(&self) -> NodeId {
        NodeId(i32::from(self.index) + 1)
    }

    /// The cluster as seen from machine `index`.
    pub fn at(&self, index: u16) -> Cluster {
        Cluster {
            node: self.world.node(&self.host(index)),
            index,
            ..self.clone()
        }
    }

    /// The name of machine `index`.
    pub fn host(&self, index: u16) -> String {
        let index = usize::from(index);
        let given = self.hosts.get(index).cloned();
        given.unwrap_or_else(|| self.machines[index].to_string())
    }

    /// The machines of all brokers and controllers.
    pub fn node_machines(&self) -> Vec<Node> {
        self.nodes().map(|member| member.node).collect()
    }

    /// Reports observations of the nodes to `judge` from now on.
    pub fn set_judge(&self, judge: &(impl Observer + Clone + 'static)) {
        let judge: Arc<dyn Observer> = Arc::new(judge.clone());
        self.lock().judge = Some(judge.clone());
        self.watch_client_traffic(&judge);
        for member in self.members() {
            member.watch_recovery_points();
            if self.plan.has_journal() {
                member.watch_journals();
            }
        }

        if self.plan.nodes > 1 {
            self.traffic
                .watch(self, move |node, seen| judge.observe(node, seen));
        }
    }

    /// Checks the recovery points on each disk whenever its root directory was synced.
    fn watch_recovery_points(&self) {
        for index in 0..self.disk_count() {
            let cluster = self.clone();
            let disk = self.disk_at(index);
            self.spawn("watch-witness", async move {
                let mut settled = 0;
                loop {
                    settled = disk.root_synced(settled).await;
                    cluster.check_recovery_points(index, false);
                }
            });
        }
    }

    /// Counts an action for floors.
    pub fn did(&self, what: &'static str) {
        *self.lock().done.entry(what).or_default() += 1;
        self.observe(&Observation::Did { what });
    }

    /// How often [`Cluster::did`] has counted an action.
    pub fn times_done(&self, what: &str) -> u64 {
        self.lock().done.get(what).copied().unwrap_or(0)
    }

    /// Notes that an operator has moved the folder of `tp` to another disk of this node.
    pub(crate) fn note_moved_folder(&self, tp: PlanPartition) {
        self.member(|member| member.moved_folders.push(tp));
    }

    /// Reports an observation of this node to the judge.
    pub fn observe(&self, seen: &Observation) {
        if matches!(
            seen,
            Observation::Rotted { tp: None, .. } | Observation::Misdirected
        ) {
            // Damaged files of a service excuse nothing that the nodes do.
            if !self.is_node() {
                return;
            }
            self.lock().more_than_records = true;
        }

        let judge = self.lock().judge.clone();
        if let Some(judge) = judge {
            judge.observe(&self.node, seen);
        }
    }

    /// Whether only records of topics were corrupted.
    pub fn has_only_lost_records(&self) -> bool {
        !self.lock().more_than_records
    }

    /// Compares the recovery points on a disk with its batches: all of them, or only those that
    /// changed. The journal does not count, since only a sync of segments may raise them.
    fn check_recovery_points(&self, index: u16, all: bool) {
        let disk = self.disk_at(index);

        // if another disk has a copy of the log too, one of them is set aside and its recovery
        // point is removed later
        let others = (0..self.disk_count()).filter(|other| *other != index);
        let elsewhere = others.flat_map(|other| self.disk_at(other).durable_names(""));
        let gone = self.moved.iter().cloned().chain(elsewhere).collect();

        let claims = self.binding_claims(&disk, gone);
        let before = self
            .member(|member| member.claims.insert(index, claims.clone()))
            .unwrap_or_default();

        for (dir, claims) in claims {
            if all || before.get(&dir) != Some(&claims) {
                let durable = durable_end(&disk, &dir, self.may_have_holes(&dir));
                self.observe(&Observation::Witness {
                    dir: self.qualified(dir),
                    claims,
                    durable,
                });
            }
        }
    }

    /// If there is a mark of a clean stop on a disk, reports how far each log reaches.
    fn check_clean_stop(&self, disk: &DiskControl) {
        if disk.with_durable(CLEAN_SHUTDOWN, |_| ()).is_none() {
            return;
        }

        let mut claims = self.binding_claims(disk, (*self.moved).clone());
        for tp in self.plan.partitions() {
            claims.entry(tp.to_string()).or_default();
        }
        self.report_stopped_journal(disk, claims.keys());

        for (dir, claims) in claims {
            let durable = durable_end(disk, &dir, self.may_have_holes(&dir));
            self.observe(&Observation::CleanStop {
                dir: self.qualified(dir),
                claims,
                durable,
            });
        }
    }

    /// The name of `dir` of this node in messages.
    fn qualified(&self, dir: String) -> String {
        if self.plan.nodes == 1 {
            dir
        } else {
            format!("{}:{dir}", self.node.name())
        }
    }

    /// The plan of the run.
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// A client machine.
    pub fn client(&self, index: i64) -> Node {
        self.world
            .node(&Plan::client_name(self.client_index(index)))
    }

    /// Maps any number to the index of a client machine.
    fn client_index(&self, number: i64) -> u16 {
        u16::try_from(number.rem_euclid(i64::from(self.plan.clients))).expect("clients are few")
    }

    /// The disk that a fault acts on: the first, except for faults that name another.
    pub fn disk(&self) -> DiskControl {
        self.disk_at(self.disk_index)
    }

    fn disk_at(&self, index: u16) -> DiskControl {
        let named = self.member(|member| member.log_dirs.get(usize::from(index)).cloned());
        self.node
            .disk(&named.unwrap_or_else(|| Plan::disk_path(index)))
    }

    fn disk_count(&self) -> u16 {
        if self.is_scripted {
            return self.member(|member| member.log_dirs.len() as u16);
        }
        self.plan.disks_of(self.machine())
    }

    /// The disk with this node's metadata log.
    fn metadata_disk(&self) -> DiskControl {
        match self.member(|member| member.metadata_dir.clone()) {
            Some(dir) => self.node.disk(&dir),
            None => self.disk_at(0),
        }
    }

    /// All disks of this machine.
    pub fn disks(&self) -> impl Iterator<Item = DiskControl> {
        (0..self.disk_count()).map(|index| self.disk_at(index))
    }

    /// This node's disk with the log of `tp`, or the first disk if it has none. If two disks have
    /// one, for example because a disk was missing and the replica started again on another, it is
    /// the disk that the node serves from or last served from. If it never served the partition, it
    /// is the disk with the longer log.
    pub fn disk_of(&self, tp: PlanPartition) -> DiskControl {
        // A search is expensive, and with one disk there is no choice.
        if self.plan.disks == 1 {
            return self.disk_at(0);
        }

        let dir = tp.to_string();
        let mut found: Vec<DiskControl> = self
            .disks()
            .filter(|disk| disk.is_populated(&dir))
            .collect();
        if found.len() > 1 {
            let served = self.served_from(tp);
            found.sort_by_key(|disk| (directory_id(disk) == served, log_end(disk, tp)));
        }

        found.pop().unwrap_or_else(|| self.disk_at(0))
    }

    /// The log directory from which this node serves `tp`, or last served it.
    fn served_from(&self, tp: PlanPartition) -> Option<DirectoryId> {
        let found = self.broker().and_then(|broker| {
            broker
                .snapshot_now()
                .by_name(&tp.topic_name(), i32::from(tp.partition))
                .ok()
        });

        self.member(|member| {
            if let Some((partition, _)) = found {
                member.served_from.insert(tp, partition.directory_id());
            }
            member.served_from.get(&tp).copied()
        })
    }

    /// Whether this node has a log of `tp`.
    pub fn hosts(&self, tp: PlanPartition) -> bool {
        // a single node has every partition, even if its log is missing
        self.plan.nodes == 1 || self.disk_of(tp).is_populated(&tp.to_string())
    }

    /// Checks that the record of `payload` is at `offset` on the disks of at least
    /// `min.insync.replicas` nodes. A disk that was replaced or has lost the log's journal marker since
    /// the record was `sent` counts as well, because the record may have been committed before. One
    /// that is in the store need not be on any disk.
    pub fn is_on_enough_disks(
        &self,
        payload: Payload,
        offset: Offset,
        sent: Duration,
    ) -> Result<(), String> {
        let mut missing = Vec::new();
        for member in self.members() {
            let destroyed_at = member.member(|state| {
                let of_marker = state.markers_removed_at.get(&payload.tp.to_string());
                state.new_disk_at.max(of_marker.copied())
            });
            let was_destroyed = destroyed_at.is_some_and(|time| time >= sent);
            let durable = check_durable(
                &member.disk_of(payload.tp),
                &Vec::from_iter(member.disks()),
                payload,
                offset,
            );
            if let Err(problem) = durable
                && !was_destroyed
            {
                missing.push(problem);
            }
        }

        let copies = usize::from(self.plan.nodes) - missing.len();
        if copies >= usize::from(self.plan.min_insync_replicas())
            || self.is_stored(payload.tp, offset)
        {
            Ok(())
        } else {
            Err(missing.join("; "))
        }
    }

    /// The cluster as seen by a fault of disk `disk` of `machine`.
    pub fn at_disk(&self, machine: Machine, disk: u16) -> Cluster {
        let index = self.machines.iter().position(|known| *known == machine);
        let index = index.expect("faults name machines of their plan");
        Cluster {
            disk_index: disk,
            ..self.at(index as u16)
        }
    }

    /// The runtime of a machine without faults.
    pub fn spare_runtime(&self) -> Runtime {
        self.control.runtime().expect("it never goes down")
    }

    /// Starts a task that runs whatever happens to the nodes.
    pub fn spawn(&self, name: &'static str, future: impl Future<Output = ()> + Send + 'static) {
        drop(self.control.spawn(name, future));
    }

    /// Keeps all nodes and instances running from now on.
    pub fn supervise(&self) {
        if self.is_scripted {
            return;
        }

        let world = self.world.clone();
        let members = self.supervised().collect::<Vec<_>>();
        self.spawn("supervisor", async move {
            loop {
                for member in &members {
                    let may_start = member.member(|state| {
                        !state.is_away && !state.is_kept_down && world.now() >= state.down_until
                    });
                    if may_start && !member.node.is_up() {
                        member.boot();
                    }
                }

                world.sleep(POLL_INTERVAL).await;
            }
        });
    }

    /// Starts a process on this machine, which has none.
    pub fn boot(&self) {
        if !self.is_node() {
            return self.boot_instance();
        }

        let start = self.member(|member| member.starts);
        match self.config_at(start) {
            Ok(config) => self.start_node(config, Some(Properties(self.properties(start)))),
            Err(error) => self
                .world
                .fail("plan", format!("invalid node settings: {error}")),
        }
    }

    fn start_node(&self, config: ServerConfig, properties: Option<Properties>) {
        let committed = self.metadata_reader.end();
        self.member(|member| {
            member.committed_at_start = committed;
            member.metadata_dir = Some(config.metadata_log_dir.clone());
            member.running = None;
            member.starts += 1;
            // a node that ends immediately must not be restarted in a tight loop
            member.down_until = self.world.now() + RESTART;
        });
        self.note_inherited_runs();
        self.note_kept_records();

        let properties = Arc::new(properties);
        let cluster = self.clone();
        self.node.boot(start(move |runtime| {
            let cluster = cluster.clone();
            let config = config.clone();
            let properties = properties.clone();
            async move {
                audit!(&*properties, ());
                cluster.run_node(runtime, config).await;
            }
        }));
    }

    /// Notes how far the lazily synced logs of a single node have reached its disk. It may have lost
    /// the later records, and no others.
    fn note_kept_records(&self) {
        if self.plan.nodes > 1 || self.plan.disks != 1 || !self.plan.is_broker(self.machine()) {
            return;
        }

        for tp in self.plan.partitions() {
            if !self.plan.topics[usize::from(tp.topic)].is_durable() {
                let dir = tp.to_string();
                let end = durable_end(&self.disk_at(0), &dir, self.may_have_holes(&dir));
                self.excuses.note(Circumstance::Kept(dir, end));
            }
        }
    }

    fn config_at(&self, start: u64) -> Result<ServerConfig, String> {
        let properties = self.properties(start);
        let settings = parse_properties(&properties, "plan").expect("plans hold properties");
        let (config, _) = ServerConfig::new(settings).map_err(|error| error.to_string())?;
        Ok(config)
    }

    async fn run_node(self, runtime: Runtime, config: ServerConfig) {
        let incarnation = self.node.incarnation();
        if let Some(id) = self.cluster_to_format() {
            let formatting = Formatting::of_the_rest(&id, self.format());
            match milena_node::format(&runtime, &config, formatting).await {
                // a disk that could not be used is formatted before a later start
                Ok(done) => self.member(|member| member.has_new_disk &= !done.left_out.is_empty()),
                Err(error) => return self.ended(GaveUp::Starting, format!("format: {error}")),
            }
        }

        let node = match milena_node::Node::start(&runtime, config).await {
            Ok(node) => node,
            Err(error) => return self.ended(GaveUp::Starting, format!("start: {error}")),
        };
        let stop = Arc::new(Notify::new());
        let running = RunningNode {
            is_stopping: false,
            incarnation,
            broker: node.broker().map(Arc::downgrade).unwrap_or_default(),
            metalog: node.metalog().clone(),
            stop: stop.clone(),
        };

        // beyond the promises a single node may lose its metadata log, and write another one
        let has_one_log = || self.plan.nodes > 1 || self.excuses.now().is_within_promises();
        // That question and the reader run in the node's process, whose memory a lifetime counts.
        if !self.plan.is_lifetime() && has_one_log() {
            let cluster = self.clone();
            let process = (self.node.name(), incarnation);
            let report = move |seen: &Observation| {
                cluster.observe(seen);

                // A replica that joins the ISR too early catches up within milliseconds, so it is
                // judged at the moment when the metadata changes.
                if let Observation::Metadata { what, .. } = seen
                    && matches!(what, OfMetadata::State { .. })
                {
                    cluster.report_standings();
                }
            };
            self.metadata_reader
                .follow(&self.world, &runtime, &running.metalog, process, report);
        }

        self.member(|member| member.running = Some(running));
        let name = self.node.name();
        self.world
            .note("serves", format_args!("{name} {incarnation}"));
        let id = self.node_id().get();
        self.world.describe(|| ClusterFact::Serves {
            name: name.clone(),
            id,
        });

        let reason = select! {
            reason = node.failed() => Some(reason),
            () = stop.notified() => None,
        };
        let end = match reason {
            Some(reason) => format!("failed: {reason}"),
            None => self.stop_node(node).await,
        };
        self.ended(GaveUp::Running, end);
    }

    /// Where this node learns the first voters from.
    fn format(&self) -> Format {
        if !self.plan.dynamic_quorum || !self.plan.voters().contains(&self.index) {
            return Format::Configured;
        }

        let first_voter = |index: u16| InitialController {
            id: NodeId(i32::from(index) + 1),
            endpoint: Endpoint {
                host: self.host(index),
                port: CONTROLLER_PORT,
            },
            directory: Uuid::from_entropy(u64::from(index) + 1, 0x5eed),
        };
        Format::InitialControllers(self.plan.voters().map(first_voter).collect())
    }

    /// The cluster id, unless a single node draws its own.
    pub fn given_id(&self) -> Option<&str> {
        let usual = (self.plan.nodes > 1).then_some(CLUSTER);
        self.site_id.as_deref().or(usual)
    }

    /// The cluster id with which this node is formatted before it starts. That happens to new
    /// disks, and with several nodes until the node has run.
    fn cluster_to_format(&self) -> Option<String> {
        if self.is_scripted {
            return self.member(|member| member.scripted_cluster_id.clone());
        }

        // after the repair, disks that could not be formatted at first are formatted as well
        let is_unformatted = |disk: DiskControl| disk.contents(META_PROPERTIES).is_none();
        let has_new_disk = self.member(|member| member.has_new_disk)
            || (self.is_healed() && self.disks().any(is_unformatted));

        // A site may begin on disks that an operator has prepared.
        if self.is_site() && !self.disks().any(is_unformatted) {
            return None;
        }
        if let Some(id) = self.given_id() {
            // if the node has run, an empty directory may be a disk that is not mounted
            return (has_new_disk || !self.has_run()).then(|| id.to_owned());
        }

        // A single node has drawn its own cluster id.
        self.stored_cluster_id().filter(|_| has_new_disk)
    }

    /// The cluster id on the first disk of this node.
    pub fn stored_cluster_id(&self) -> Option<String> {
        let properties = self.disk_at(0).contents(META_PROPERTIES)?;
        let properties = String::from_utf8_lossy(&properties);
        properties
            .lines()
            .find_map(|line| line.strip_prefix("cluster.id="))
            .map(str::to_owned)
    }

    /// Whether the node's metadata log has durable records, so that it has run.
    pub(crate) fn has_run(&self) -> bool {
        let disk = self.disk_at(0);
        disk.files()
            .iter()
            .filter(|file| file.starts_with(METADATA) && file.ends_with(".log"))
            .any(|file| disk.with_durable(file, |content| !content.is_empty()) == Some(true))
    }

    /// Replaces the disk that the fault acts on by an empty one.
    pub fn replace_disk(&self) {
        self.disk().replace();
        self.limit_disk(&self.disk());

        let now = self.world.now();
        self.member(|member| {
            member.has_new_disk = true;
            member.new_disk_at = Some(now);
        });
    }

    /// Notes that a fault has removed the marker with which the log in `folder` finds its records in
    /// the journal.
    pub(crate) fn note_lost_marker(&self, folder: &str) {
        let now = self.world.now();
        self.member(|member| member.markers_removed_at.insert(folder.to_owned(), now));
    }

    /// The paths and contents of all files on the disk that the fault acts on.
    pub(crate) fn copy_disk(&self) -> Vec<(String, Vec<u8>)> {
        let disk = self.disk();
        let with_contents = |path: String| disk.contents(&path).map(|bytes| (path, bytes));
        disk.files().into_iter().filter_map(with_contents).collect()
    }

    /// Puts that disk back to `copy`, except for the metadata log: a voter that has forgotten its
    /// vote may vote twice.
    pub(crate) fn restore_disk(&self, copy: Vec<(String, Vec<u8>)>) {
        let is_metadata = |(path, _): &(String, Vec<u8>)| path.starts_with(METADATA);
        let current = self.copy_disk().into_iter().filter(is_metadata);
        let old = copy.into_iter().filter(|file| !is_metadata(file));

        let disk = self.disk();
        disk.replace();
        for (path, bytes) in current.chain(old) {
            disk.write_durable(&path, &bytes);
        }
        self.limit_disk(&disk);

        let now = self.world.now();
        self.member(|member| {
            member.new_disk_at = Some(now);
            member.confirmed_since_restore = Some(BTreeSet::new());
        });
    }

    /// Stops `node` cleanly and checks what it has left on its disks. Returns why it ended.
    async fn stop_node(&self, node: milena_node::Node) -> String {
        let Some(broker) = node.broker() else {
            return match node.stop().await {
                Ok(()) => STOPPED.to_owned(),
                Err(problem) => format!("stop: {problem}"),
            };
        };
        let snapshot = broker.snapshot().await;

        // a stop does not touch partitions that are out of service
        let mut served = Vec::new();
        for tp in self.plan.partitions() {
            let found = snapshot.by_name(&tp.topic_name(), i32::from(tp.partition));
            let Ok((partition, _)) = found else { continue };

            let readable = partition.readable(LeaderEpoch(-1)).await;
            if !matches!(readable, Err(ErrorCode::KafkaStorageError)) {
                self.member(|member| member.served_from.insert(tp, partition.directory_id()));
                served.push(tp);
            }
        }

        // A disk that this process has left out keeps the mark of an earlier one, and a fault may have
        // changed its files since.
        let excuses = self.excuses.now();
        let mut own_disks = Vec::new();
        for (index, disk) in (0..).zip(self.disks()) {
            let is_left_out = disk.contents(CLEAN_SHUTDOWN).is_some()
                && excuses.explains_left_out_directory(self.index, &Plan::disk_path(index));
            own_disks.extend((!is_left_out).then_some(disk));
        }

        match node.stop().await {
            Ok(()) => {
                // a log directory that failed during the stop has no mark of a clean stop
                served.retain(|tp| self.disk_of(*tp).contents(CLEAN_SHUTDOWN).is_some());
                report_stopped_epochs(self, &served);
                own_disks
                    .iter()
                    .for_each(|disk| self.check_clean_stop(disk));
                STOPPED.to_owned()
            }
            Err(problem) => format!("stop: {problem}"),
        }
    }

    /// Records why the node ended, and reports it unless a fault has struck its disks.
    fn ended(&self, step: GaveUp, reason: String) {
        self.world.note("ended", &reason);
        self.world.describe(|| ClusterFact::Ended {
            name: self.node.name(),
            failure: (reason != STOPPED).then(|| reason.clone()),
        });

        let process = self.node.incarnation();
        if reason != STOPPED && !self.excuses.now().explains_end(self.index, process, step) {
            // no client and no clock may end a node
            self.observe(&Observation::Stuck {
                what: format!("a node ended, and its disks were whole: {reason}"),
            });
        }

        self.member(|member| {
            member.running = None;
            member.end_reasons.push(reason);
        });
    }

    fn set_down(&self, down: Duration) {
        self.member(|member| {
            member.running = None;
            member.down_until = self.world.now() + down;
        });
    }

    /// Kills the node. It is restarted after `down`.
    pub fn kill(&self, down: Duration) {
        self.set_down(down);
        self.node.kill();
    }

    /// Cuts the power of the node. It is back after `down`.
    pub fn power_loss(&self, down: Duration) {
        self.set_down(down);
        self.node.power_loss();
        if self.plan.is_broker(self.machine()) {
            for index in 0..self.disk_count() {
                self.check_recovery_points(index, true);
            }
        }
    }

    /// Cuts the power of the node, which stays down until [`Cluster::power_on_all`].
    pub(crate) fn power_off(&self) {
        if self.is_healed() {
            return;
        }

        self.power_loss(Duration::ZERO);
        self.give_up();
    }

    /// Neither starts this node nor expects anything of it until [`Cluster::power_on_all`].
    pub(crate) fn give_up(&self) {
        self.member(|member| member.is_away = true);
        self.did("absent");
    }

    /// Gives this node up and keeps it from being repaired, until [`Cluster::power_on_all`].
    pub(crate) async fn stay_sick(&self) {
        self.give_up();
        self.member(|member| member.is_sick = true);
        while self.is_away() {
            self.world.sleep(POLL_INTERVAL).await;
        }

        self.member(|member| member.is_sick = false);
        self.heal_node();
    }

    /// Whether this node is given up.
    pub(crate) fn is_away(&self) -> bool {
        self.member(|member| member.is_away)
    }

    /// Whether every node has applied all committed metadata.
    pub async fn has_applied_all_metadata(&self) -> bool {
        let committed = self.nodes().filter_map(|member| member.quorum()?.1).max();
        for member in self.members() {
            let applied = member
                .snapshot()
                .await
                .map(|snapshot| snapshot.image.next_offset());
            if committed.is_none() || applied < committed {
                return false;
            }
        }

        true
    }

    /// The nodes that stay down.
    pub fn away(&self) -> BTreeSet<u16> {
        self.lock()
            .members
            .iter()
            .filter(|(index, _)| **index < self.plan.node_count())
            .filter(|(_, member)| member.is_away || member.is_kept_down)
            .map(|(index, _)| *index)
            .collect()
    }

    /// Lets all nodes start again that stay down.
    pub fn power_on_all(&self) {
        for member in self.lock().members.values_mut() {
            member.is_away = false;
        }
    }

    /// Stops the process cleanly if it runs, and restarts it after `down`. Returns whether it ran.
    pub fn stop(&self, down: Duration) -> bool {
        let is_up = self.node.is_up();
        self.member(|member| {
            let signal = match (&mut member.running, &member.program) {
                (Some(running), _) => {
                    running.is_stopping = true;
                    &running.stop
                }
                (None, Some(program)) if is_up => &program.stop,
                _ => return false,
            };

            signal.notify_one();
            member.down_until = self.world.now() + down;
            true
        })
    }

    /// Breaks a client machine forever, so that [`Cluster::heal`] does not repair it. `how` is
    /// `dead`, `dark` (without power), `mute`, `deaf` or `slow`. Client 0 is never broken, since it
    /// must make progress.
    pub fn break_forever(&self, index: i64, how: &str) {
        let client = self.client(index);
        let index = self.client_index(index);
        if index == 0 {
            return;
        }
        let previous = self.lock().broken_clients.insert(index, how.to_owned());
        if previous.is_some() {
            return;
        }

        match how {
            "dead" => client.kill(),
            "dark" => client.power_loss(),
            _ => self
                .members()
                .for_each(|member| member.cut_off(&client, how)),
        }

        self.observe(&Observation::Did { what: "outcast" });
    }

    /// Breaks the links between `client` and this node, if `how` is a fault of links.
    fn cut_off(&self, client: &Node, how: &str) {
        let node = &self.node;
        match how {
            "mute" => self.world.link(client, node, |link| link.blocked = true),
            "deaf" => self.world.link(node, client, |link| link.blocked = true),
            "slow" => {
                for (from, to) in [(client, node), (node, client)] {
                    self.world.link(from, to, |link| {
                        link.latency_ns = CRAWL_NS;
                        link.bandwidth = Some(CRAWL_BYTES_PER_SECOND);
                    });
                }
            }
            _ => {}
        }
    }

    /// Whether all faults were repaired. There are no new faults afterwards.
    pub fn is_healed(&self) -> bool {
        self.lock().healed
    }

    /// Whether client machine `index` is broken forever.
    pub fn is_broken_forever(&self, index: u16) -> bool {
        self.lock().broken_clients.contains_key(&index)
    }

    /// Repairs all faults except machines that are broken forever. The supervisor restarts the
    /// nodes.
    pub fn heal(&self) {
        self.lock().healed = true;
        self.world.heal_all();
        self.bucket().heal();
        self.keep_broken_clients();
        for member in self.supervised() {
            if !member.member(|state| state.is_sick) {
                member.heal_node();
            }
        }
        for client in 0..self.plan.clients {
            self.client(i64::from(client)).resume();
        }

        let faults = &self.plan.faults;
        if faults.iter().any(|fault| fault.kind == "clock-drift") {
            for node in self.world.nodes() {
                node.set_drift(0);
            }
        }
    }

    /// Breaks the links of machines that are broken forever again, after all links were repaired.
    pub(crate) fn keep_broken_clients(&self) {
        let broken_clients = self.lock().broken_clients.clone();
        for (index, how) in broken_clients {
            for member in self.members() {
                member.cut_off(&self.client(i64::from(index)), &how);
            }
        }
    }

    fn heal_node(&self) {
        self.node
            .set_accept(|kernel| *kernel = milena_world::NodeFaults::default());
        self.node.limit_descriptors(None);

        for disk in self.disks() {
            self.repair_disk(&disk);
        }

        self.node.resume();
        self.member(|member| member.down_until = Duration::ZERO);
    }

    /// Ends all faults of `disk`.
    pub fn repair_disk(&self, disk: &DiskControl) {
        disk.clear_faults();
        disk.set_capacity(self.disk_capacity);
        disk.set_profile(milena_world::DiskProfile::default());
        disk.unstall();
        disk.mount();
    }

    /// Why the first node that is down ended.
    pub fn last_failure(&self) -> Option<String> {
        let down = self.nodes().find(|member| member.running().is_none())?;
        down.end_reason()
    }

    /// Why this node has last ended by itself, or has failed to start.
    pub fn end_reason(&self) -> Option<String> {
        self.member(|member| member.end_reasons.last().cloned())
    }

    /// Whether any node has ended by itself, or has failed to start.
    pub fn has_failed_node(&self) -> bool {
        let state = self.lock();
        let mut reasons = state.members.values().flat_map(|node| &node.end_reasons);
        reasons.any(|reason| reason != STOPPED)
    }

    /// Why nodes ended, and why their starts failed.
    pub fn recent_failures(&self) -> String {
        let mut lines = Vec::new();
        for member in self.nodes() {
            let reasons = member.member(|state| {
                let from = state.end_reasons.len().saturating_sub(END_REASONS_SHOWN);
                state.end_reasons[from..].join("; ")
            });
            lines.push(format!("{}: {reasons}", member.node.name()));
        }
        lines.join(", ")
    }

    /// The handles into this node's process, unless that has ended since they were stored.
    fn running(&self) -> Option<RunningNode> {
        let running = self.member(|member| member.running.clone())?;
        let is_current = self.node.is_up() && self.node.incarnation() == running.incarnation;
        is_current.then_some(running)
    }

    /// The metadata log of this node, if it serves.
    pub fn metalog(&self) -> Option<MetaLog> {
        Some(self.running()?.metalog)
    }

    /// The broker of this node, if it serves.
    pub fn broker(&self) -> Option<Arc<Broker>> {
        self.running()?.broker.upgrade()
    }

    /// Whether all nodes serve except those that stay down.
    pub fn serves(&self) -> bool {
        let away = self.away();
        self.nodes()
            .filter(|member| !away.contains(&member.index))
            .all(|member| member.running().is_some())
    }

    /// Ends the time for which this node stays down.
    pub fn end_downtime(&self) {
        self.member(|member| member.down_until = self.world.now());
    }
}
