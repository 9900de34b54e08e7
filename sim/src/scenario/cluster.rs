//! What a scenario knows by name: the nodes of its [`Cluster`], clients, producers, applications,
//! and records without a result yet.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_broker::Broker;
use milena_client::{Client, ClientConfig, HostPort, Producer, ProducerConfig};
use milena_config::{ConfigError, Origin, ServerConfig, Setting, Settings, parse_properties};
use milena_types::{LeaderEpoch, NodeId, Offset, PartitionIndex, TopicName, TopicPartition};
use milena_world::{DiskControl, Node, World};

use super::history::SharedHistory;
use super::orders::Application;
use super::premises;
use super::records::{Pending, Records};
use super::words::Command;
use crate::cluster::Cluster;
use crate::oracle::Judge;
use crate::plan::PORT;
use crate::run::start_judged;

/// The time limit of each command.
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);
/// How often a command checks whether it is done.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// A failed expectation. The scenario goes on and fails at the end.
#[derive(Clone, Debug)]
pub(super) struct Failed(pub String);

/// The output of a command.
pub(super) type Output = Result<String, Failed>;

/// The cluster with its clients.
pub(super) struct ScenarioCluster {
    pub world: World,
    /// All nodes, also those that a later command starts.
    pub nodes: Cluster,
    commands: Vec<Command>,
    /// The partitions that must keep their records.
    judged: BTreeMap<TopicPartition, Records>,
    /// The nodes that were started.
    pub servers: BTreeMap<String, Server>,
    clients: BTreeMap<String, Client>,
    producers: BTreeMap<(String, String), (Producer, ProducerConfig)>,
    pub applications: BTreeMap<String, Application>,
    /// The value of `controller.quorum.voters` for nodes that join.
    pub voters: String,
    records: u64,
    /// Records without a result, by their names in the scenario.
    pub pending: BTreeMap<String, Pending>,
    pub history: SharedHistory,
}

/// A node of the cluster.
#[derive(Clone)]
pub(super) struct Server {
    pub member: Cluster,
    pub properties: String,
    /// Whether it was told to stop since its last start.
    pub is_stopping: bool,
}

/// A partition according to the broker.
pub(super) struct PartitionState {
    pub log_start: Offset,
    pub log_end: Offset,
    pub high_watermark: Offset,
    pub last_stable: Offset,
    pub leader_epoch: LeaderEpoch,
}

impl ScenarioCluster {
    /// A judged cluster for `commands`. None of its nodes runs yet.
    pub fn new(world: &World, commands: &[Command]) -> ScenarioCluster {
        let plan = premises::plan(commands);
        let nodes = Cluster::scripted(world, &plan, premises::hosts(commands));
        let judge = Judge::new(world, &plan, None, &Arc::default());
        judge.suspend(premises::LEFT_TO_AUTHOR);
        nodes.excuses.assume(plan.damage());
        for topic in commands.iter().filter_map(premises::endangered_topic) {
            judge.allow_loss(topic);
        }
        start_judged(&nodes, judge);

        ScenarioCluster {
            world: world.clone(),
            nodes,
            commands: commands.to_vec(),
            judged: BTreeMap::new(),
            servers: BTreeMap::new(),
            clients: BTreeMap::new(),
            producers: BTreeMap::new(),
            applications: BTreeMap::new(),
            voters: String::new(),
            records: 0,
            pending: BTreeMap::new(),
            history: SharedHistory::default(),
        }
    }

    /// The node called `name`.
    pub fn server(&self, name: &str) -> Result<&Server, Failed> {
        self.servers.get(name).ok_or_else(|| {
            Failed(format!(
                "no node is called `{name}`; `start {name}` creates it"
            ))
        })
    }

    /// The ids of the nodes with these names.
    pub fn ids<'n>(&self, names: impl Iterator<Item = &'n str>) -> Result<Vec<NodeId>, Failed> {
        names
            .map(|name| Ok(self.server(name)?.member.node_id()))
            .collect()
    }

    /// The node that leads `tp` in the newest epoch. One that is cut off may still lead in an older
    /// one.
    pub async fn leader(&self, tp: &TopicPartition) -> Option<&Server> {
        let mut leaders = Vec::new();
        for server in self.servers.values() {
            let state = server.partition_state(tp).await;
            leaders.extend(state.map(|state| (state.leader_epoch, server)));
        }
        let newest = leaders.into_iter().max_by_key(|(epoch, _)| *epoch);
        newest.map(|(_, server)| server)
    }

    /// Whether a node, a client or an application is called `name`.
    pub fn has_machine(&self, name: &str) -> bool {
        self.servers.contains_key(name) || self.clients.contains_key(name)
    }

    /// The machine of the node or application `name`.
    pub fn process(&self, name: &str) -> Result<Node, Failed> {
        if self.applications.contains_key(name) {
            return Ok(self.world.node(name));
        }
        Ok(self.server(name)?.member.node.clone())
    }

    /// Kills the application `name`, so that its name is free again. False if there is none.
    pub fn kill_application(&mut self, name: &str) -> bool {
        if !self.applications.contains_key(name) {
            return false;
        }

        self.world.node(name).kill();
        self.applications.remove(name);
        self.clients.remove(name);
        self.producers.retain(|(client, _), _| client != name);
        true
    }

    /// The disk with the number `disk=` of `command`; the first by default.
    pub fn disk_of_command(&self, command: &Command) -> Result<DiskControl, Failed> {
        let server = self.server(command.word(0))?;
        let index = command.get("disk", 0);
        server.member.disks().nth(index).ok_or_else(|| {
            Failed(format!(
                "there is no disk={index}: log.dirs of {} has fewer",
                command.word(0)
            ))
        })
    }

    /// The node that was started first.
    pub fn first(&self) -> Result<&Server, Failed> {
        self.servers
            .values()
            .min_by_key(|server| server.member.node_id())
            .ok_or_else(|| Failed("there is no node yet; `start n1` creates one".to_owned()))
    }

    /// The machine of client `name`, which runs from its first use on.
    pub fn client_node(&self, name: &str) -> Node {
        let node = self.world.node(name);
        if !node.is_up() && !self.servers.contains_key(name) {
            node.boot_idle();
        }
        node
    }

    /// The client `name`.
    pub fn client(&mut self, name: &str) -> Client {
        let node = self.client_node(name);
        if let Some(client) = self.clients.get(name) {
            return client.clone();
        }

        let bootstrap = self
            .servers
            .keys()
            .map(|host| HostPort {
                host: host.clone(),
                port: PORT,
            })
            .collect();
        let config = ClientConfig {
            client_id: name.to_owned(),
            request_timeout: Duration::from_secs(5),
            connect_timeout: Duration::from_secs(2),
            api_timeout: Duration::from_secs(20),
            allow_auto_create_topics: false,
            ..ClientConfig::default()
        };
        let runtime = node.runtime().expect("clients never go down");
        let client = Client::new(&runtime, bootstrap, config);

        self.clients.insert(name.to_owned(), client.clone());
        client
    }

    /// The producer `name` of client `client` with its settings, which stay those of its first use.
    pub fn producer(
        &mut self,
        client: &str,
        name: &str,
        config: ProducerConfig,
    ) -> (Producer, ProducerConfig) {
        let key = (client.to_owned(), name.to_owned());
        let client = self.client(client);
        self.producers
            .entry(key)
            .or_insert_with(|| (Producer::new(&client, config.clone()), config))
            .clone()
    }

    /// A name for the next record.
    pub fn next_record(&mut self) -> String {
        self.records += 1;
        format!("r{}", self.records)
    }

    /// Takes a record that was sent with acks=all. It must stay, unless a command allows its loss.
    pub fn expect_kept(&mut self, tp: &TopicPartition, value: &str, outcome: &Pending) {
        let allows_loss = |command| premises::may_remove_records(command, tp.topic.as_str());
        if self.commands.iter().any(allows_loss) {
            return;
        }

        let entry = self.judged.entry(tp.clone());
        let records = entry.or_insert_with(|| Records::new(self.nodes.plan()));
        records.add(value, outcome.clone());
    }

    /// Fails the run if a record is lost that must stay.
    pub fn check_records(&mut self) {
        for (partition, records) in &mut self.judged {
            records.check(&self.nodes, partition);
        }
    }

    /// Waits until `done`; false if that takes longer than `patience`.
    pub async fn until(&self, patience: Duration, done: impl Fn() -> bool) -> bool {
        let deadline = self.world.now() + patience;
        while !done() {
            if self.world.now() >= deadline {
                return false;
            }
            self.world.sleep(POLL_INTERVAL).await;
        }
        true
    }

    /// Starts `member`. With `cluster_id` its disks are formatted first. An error says what
    /// is wrong with its properties.
    pub fn boot(
        &mut self,
        member: Cluster,
        properties: String,
        cluster_id: Option<String>,
    ) -> Result<(), Failed> {
        let settings = parse_properties(&properties, "the scenario")
            .map_err(|error| Failed(error.to_string()))?;

        // Nobody sees a node's warnings here, so keys are checked as strictly as after `--set`.
        let typed = settings.iter().cloned().map(|setting| Setting {
            origin: Origin::CommandLine,
            ..setting
        });
        if let Err(ConfigError::UnknownKey {
            key, suggestion, ..
        }) = Settings::from(typed)
        {
            return Err(Failed(format!(
                "unknown key `{key}`; did you mean `{suggestion}`?"
            )));
        }

        let (config, _) = ServerConfig::new(settings).map_err(|error| Failed(error.to_string()))?;

        member.start_with(config, cluster_id);
        let server = Server {
            member,
            properties,
            is_stopping: false,
        };
        self.servers.insert(server.member.node.name(), server);
        Ok(())
    }
}

impl Server {
    /// Why it has ended since its last start, without the step in which it did.
    pub fn end_reason(&self) -> Option<String> {
        let text = self.member.end_reason()?;
        match text.split_once(": ") {
            Some((_step, reason)) => Some(reason.to_owned()),
            None => Some(text),
        }
    }

    pub fn serves(&self) -> bool {
        self.broker().is_some()
    }

    /// Fails with a text for the output of a command, unless this node believes that it leads `tp`.
    pub async fn partition_state(&self, tp: &TopicPartition) -> Result<PartitionState, String> {
        let broker = self.broker().ok_or("the node does not serve")?;
        let snapshot = broker.snapshot().await;
        let found = snapshot.by_name(tp.topic.as_str(), tp.partition.get());
        let (partition, _) = found.map_err(|code| code.name())?;
        let readable = partition.readable(LeaderEpoch(-1)).await;
        let readable = readable.map_err(|code| code.name())?;

        Ok(PartitionState {
            log_start: readable.view.log_start_offset.offset(),
            log_end: readable.view.log_end_offset.offset(),
            high_watermark: readable.high_watermark.offset(),
            last_stable: readable.last_stable_offset().offset(),
            leader_epoch: readable.leader_epoch,
        })
    }

    pub fn broker(&self) -> Option<Arc<Broker>> {
        self.member.broker().filter(|_| !self.is_stopping)
    }
}

/// Parses a partition such as `quotes-0`.
pub(super) fn partition(text: &str) -> Option<TopicPartition> {
    let (topic, number) = text.rsplit_once('-')?;
    let index = number.parse().ok().filter(|index| *index >= 0)?;
    Some(TopicPartition {
        topic: TopicName::new(topic).ok()?,
        partition: PartitionIndex(index),
    })
}
