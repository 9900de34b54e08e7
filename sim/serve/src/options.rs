//! What a user chooses about a served cluster, and the plan and properties that follow from it.

use std::net::IpAddr;

use milena_config::{ServerConfig, Setting, Settings, parse_properties};

use super::{Addresses, FOREVER};
use crate::plan::{CONTROLLER_PORT, PORT, Plan};
use crate::plan_file::NODES_MAX;

/// The simulated port of the listener for real clients. It advertises the real address.
pub(super) const OUTSIDE_PORT: u16 = 9095;
/// The most log directories of a node.
const DISKS_MAX: u16 = 4;
/// The partitions of each internal topic. Kafka's 50 would only make its creation slow.
const COORDINATOR_PARTITIONS: u16 = 3;

/// Defaults that let tests use short timeouts, and spare them waiting.
const QUICK: &str = "\
group.initial.rebalance.delay.ms=0
group.streams.initial.rebalance.delay.ms=0
group.min.session.timeout.ms=100
transaction.abort.timed.out.transaction.cleanup.interval.ms=1000
";

/// The keys that make the nodes a cluster. A user cannot set them.
const RESERVED: [&str; 12] = [
    "advertised.listeners",
    "broker.id",
    "controller.listener.names",
    "controller.quorum.bootstrap.servers",
    "controller.quorum.voters",
    "http.listeners",
    "inter.broker.listener.name",
    "listener.security.protocol.map",
    "listeners",
    "log.dirs",
    "node.id",
    "process.roles",
];

/// The cluster to serve.
#[derive(Clone, Debug)]
pub struct ServeOptions {
    /// The number of nodes, each a broker and a controller.
    pub nodes: u16,
    /// The number of log directories of each.
    pub disks: u16,
    /// The most bytes on each of these disks, which are in memory.
    pub disk_bytes: u64,
    /// The seed of the world, and of drawn faults.
    pub seed: u64,
    /// The address at which all ports listen.
    pub bind: IpAddr,
    /// The host at which clients are told to find the nodes.
    pub advertised_host: String,
    /// The port of the first node; the others follow it. With 0 the system chooses all of them.
    pub port: u16,
    /// The port of the HTTP API. With 0 the system chooses it.
    pub api_port: u16,
    /// The topics that exist from the start.
    pub topics: Vec<TopicOption>,
    /// Settings of all nodes.
    pub settings: Vec<Setting>,
    /// Whether faults are drawn from the start.
    pub draws_faults: bool,
}

/// A topic that exists from the start.
#[derive(Clone, Debug)]
pub struct TopicOption {
    /// Its name.
    pub name: String,
    /// The number of its partitions.
    pub partitions: u16,
}

impl ServeOptions {
    /// Refuses invalid options, and warns of settings without an effect.
    pub(super) fn check(&self) -> Result<(), String> {
        if !(1..=NODES_MAX).contains(&self.nodes) {
            return Err(format!("--nodes must be from 1 to {NODES_MAX}"));
        }
        if !(1..=DISKS_MAX).contains(&self.disks) {
            return Err(format!("--disks must be from 1 to {DISKS_MAX}"));
        }
        if self.port.checked_add(self.nodes - 1).is_none() {
            return Err("--port leaves no room for the ports of the other nodes".to_owned());
        }

        for Setting { key, value, .. } in &self.settings {
            if RESERVED.contains(&key.as_str()) {
                return Err(format!("--set: the simulator sets `{key}` itself"));
            }
            if value.contains(['\n', '\r']) {
                return Err(format!("--set: the value of `{key}` has a line break"));
            }
        }

        let (_, warnings) =
            Settings::from(self.settings.clone()).map_err(|error| error.to_string())?;
        for warning in warnings {
            eprintln!("warning: {warning}");
        }
        Ok(())
    }

    pub(super) fn plan(&self) -> Plan {
        Plan {
            seed: self.seed,
            safety_ms: FOREVER.as_millis() as u64,
            nodes: self.nodes,
            disks: self.disks,
            ..Plan::default()
        }
        .with_journal()
    }

    /// The properties of node `index` beyond those of the plan. Fails if they do not fit together.
    pub(super) fn properties(&self, index: u16, addresses: &Addresses) -> Result<String, String> {
        let plan = self.plan();
        let host = Plan::node_name(index);
        let advertised = &addresses.nodes[usize::from(index)];
        let replicas = plan.replicas();
        let min_isr = plan.min_insync_replicas();

        let mut text = format!(
            "listeners=PLAINTEXT://{host}:{PORT},CONTROLLER://{host}:{CONTROLLER_PORT},\
             OUTSIDE://{host}:{OUTSIDE_PORT}\n\
             advertised.listeners=PLAINTEXT://{host}:{PORT},OUTSIDE://{advertised}\n\
             listener.security.protocol.map=\
             PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OUTSIDE:PLAINTEXT\n\
             offsets.topic.num.partitions={COORDINATOR_PARTITIONS}\n\
             offsets.topic.replication.factor={replicas}\n\
             transaction.state.log.num.partitions={COORDINATOR_PARTITIONS}\n\
             transaction.state.log.replication.factor={replicas}\n\
             transaction.state.log.min.isr={min_isr}\n\
             share.coordinator.state.topic.num.partitions={COORDINATOR_PARTITIONS}\n\
             share.coordinator.state.topic.replication.factor={replicas}\n\
             share.coordinator.state.topic.min.isr={min_isr}\n\
             {QUICK}"
        );
        for Setting { key, value, .. } in &self.settings {
            text.push_str(&format!("{key}={}\n", value.replace('\\', "\\\\")));
        }

        // The user's settings come once more as they were given, so that an error names `--set`.
        let all = plan.properties(index, 0) + &text;
        let parsed = parse_properties(&all, "the simulator's settings");
        let mut settings = parsed.map_err(|error| error.to_string())?;
        settings.extend(self.settings.clone());
        ServerConfig::new(settings).map_err(|error| error.to_string())?;

        Ok(text)
    }
}
