//! What a user chooses about a served cluster, and the plan and properties that follow from it.

use std::net::IpAddr;
use std::str::FromStr;

use milena_config::{ServerConfig, Setting, Settings, parse_properties};

use super::{AllAddresses, FOREVER};
use crate::plan::{CONTROLLER_PORT, OUTSIDE_PORT, PORT, Plan};
use crate::plan_file::NODES_MAX;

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

/// What a cluster can have besides its nodes.
#[derive(Clone, Default, Debug)]
#[non_exhaustive]
pub struct Extras {
    /// The port of a Schema Registry. With 0 the system chooses it.
    pub registry_port: Option<u16>,
    /// Whether the registry starts only at its first request. Until then it has no topic.
    pub defers_registry: bool,
    /// The user as whom clients must log in, with SASL/PLAIN.
    pub login: Option<Login>,
    /// It is called with the cluster before the nodes start.
    pub watch: Option<fn(&milena_sim_cluster::cluster::Cluster)>,
    /// The number of copies of a program under test. Each gets an entrance: a listener on each node.
    /// One more entrance is for the user's scripts.
    pub(super) copies: Option<u16>,
}

/// `USER:PASSWORD`.
#[derive(Clone, Debug)]
pub struct Login {
    user: String,
    password: String,
}

impl FromStr for Login {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Login, Self::Err> {
        let (user, password) = text.split_once(':').unwrap_or_default();
        if user.is_empty() || password.is_empty() {
            return Err("expected USER:PASSWORD");
        }

        // Both become part of a JAAS text.
        if !user
            .chars()
            .all(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter))
        {
            return Err("the user may have letters, digits, `-` and `_`");
        }
        if password.contains(|letter: char| letter.is_control() || "\"\\".contains(letter)) {
            return Err("the password may have no `\"`, backslash or control character");
        }
        Ok(Login {
            user: user.to_owned(),
            password: password.to_owned(),
        })
    }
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
    pub(super) fn properties(
        &self,
        index: u16,
        extras: &Extras,
        addresses: &AllAddresses,
    ) -> Result<String, String> {
        let plan = self.plan();
        let replicas = plan.replicas();
        let min_isr = plan.min_insync_replicas();

        let mut text = listeners(index, extras, addresses);
        text += &format!(
            "offsets.topic.num.partitions={COORDINATOR_PARTITIONS}\n\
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

/// The properties for the listeners of node `index`.
fn listeners(index: u16, extras: &Extras, addresses: &AllAddresses) -> String {
    let host = Plan::node_name(index);
    let mut advertised = format!("PLAINTEXT://{host}:{PORT}");
    let mut bound = format!("{advertised},CONTROLLER://{host}:{CONTROLLER_PORT}");
    let mut protocols = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT".to_owned();
    let mut logins = String::new();

    for (entrance, nodes) in (0..).zip(&addresses.entrances) {
        let name = match entrance {
            0 => "OUTSIDE".to_owned(),
            _ => format!("OUTSIDE{entrance}"),
        };
        bound += &format!(",{name}://{host}:{}", OUTSIDE_PORT + entrance);
        advertised += &format!(",{name}://{}", nodes[usize::from(index)]);

        let Some(Login { user, password }) = &extras.login else {
            protocols += &format!(",{name}:PLAINTEXT");
            continue;
        };
        let prefix = format!("listener.name.{}", name.to_lowercase());
        protocols += &format!(",{name}:SASL_PLAINTEXT");
        logins += &format!(
            "{prefix}.sasl.enabled.mechanisms=PLAIN\n\
             {prefix}.plain.sasl.jaas.config=\
             org.apache.kafka.common.security.plain.PlainLoginModule required \
             user_{user}=\"{password}\";\n"
        );
    }

    format!(
        "listeners={bound}\nadvertised.listeners={advertised}\n\
         listener.security.protocol.map={protocols}\n{logins}"
    )
}
