//! Stops brokers whose variables would have joined them through ZooKeeper.
//!
//! Such a broker names no controller, so it becomes a cluster of its own. That is right for one
//! broker. Several would each take a part of the records, and look healthy.
//!
//! The variables of one broker often do not tell whether there are others. But the Compose file
//! still starts its ZooKeeper, so each broker leaves its name there, and looks for other names. A
//! broker keeps nothing else in ZooKeeper, and runs without it.

mod note;
mod session;

use std::collections::BTreeMap;
use std::time::Duration;

use milena_config::{Endpoint, ServerConfig};
use milena_runtime::{Runtime, io};
use milena_terminal::input::sources;
use milena_terminal::{Problem, output};
use milena_types::Instant;

pub use note::check_cure;
use session::Session;

const LOGGER: &str = "milena::services::zookeeper";

const VARIABLES: [&str; 2] = ["KAFKA_ZOOKEEPER_CONNECT", "KAFKA_CFG_ZOOKEEPER_CONNECT"];

const INTERVAL: Duration = Duration::from_secs(1);
/// Kafka's `zookeeper.connection.timeout.ms`.
const START_MAX: Duration = Duration::from_secs(18);

/// More than twice the session of a broker of Kafka, which this node may just have replaced.
const KAFKA_SESSION_MAX: Duration = Duration::from_secs(40);

/// With one of these above 1, a single broker of Kafka is of no use.
const COUNTS_OF_BROKERS: [&str; 3] = [
    "offsets.topic.replication.factor",
    "default.replication.factor",
    "min.insync.replicas",
];

/// A name in ZooKeeper that is not this process's.
struct Entry {
    name: String,
    id: String,
    /// For this long it may be left over from this node's predecessor.
    doubt: Duration,
}

/// Looks out for other brokers.
pub struct Lookout {
    runtime: Runtime,
    config: ServerConfig,
    /// The variable that sets `zookeeper.connect`.
    variable: String,
    /// The first is asked.
    servers: Vec<Endpoint>,
    session: Option<Session>,
    /// How the names of this cluster's brokers begin. A node id and a random number follow.
    prefix: String,
    own_name: String,
    /// Where the brokers of Apache Kafka register.
    kafka_path: String,
    /// The other names, and since when each is there.
    others: BTreeMap<String, Instant>,
}

impl Lookout {
    /// `None` unless a variable names a ZooKeeper, and nothing names a controller.
    pub fn new(runtime: &Runtime, config: &ServerConfig) -> Option<Lookout> {
        let (variable, value) = sources::variables()
            .into_iter()
            .find(|(name, value)| VARIABLES.contains(&name.as_str()) && !value.trim().is_empty())?;
        if !config.quorum.servers().is_empty() {
            return None;
        }

        // Clusters that share a ZooKeeper differ in the path after its address.
        let (list, path) = value.split_once('/').unwrap_or((&value, ""));
        let prefix = format!("milena-broker:{}:", path.replace('/', "|"));
        let servers = list.split(',').map(str::trim).map(|server| {
            Endpoint::parse(server).unwrap_or_else(|_| Endpoint {
                host: server.to_owned(),
                port: 2181,
            })
        });

        Some(Lookout {
            runtime: runtime.clone(),
            config: config.clone(),
            variable,
            servers: servers.collect(),
            session: None,
            own_name: format!(
                "{prefix}{}:{:x}",
                config.node_id,
                runtime.entropy.next_u64()
            ),
            prefix,
            kafka_path: format!("/{}/brokers/ids", path.trim()).replace("//", "/"),
            others: BTreeMap::new(),
        })
    }

    /// Fails if other brokers are known, or if the settings of a new node suggest some. A node with
    /// data is not stopped on a suspicion.
    pub async fn before_start(&mut self) -> Result<(), Problem> {
        // The look comes first, so that the others also see a broker that stops here.
        let seen = self.look().await.unwrap_or_default();
        if let Some(evidence) = seen.or_else(|| note::read(&self.config)) {
            return Err(self.refuse(&evidence));
        }
        if !sources::is_formatted(&self.config.metadata_log_dir) {
            self.check_new_node().await?;
        }

        let variable = &self.variable;
        tracing::warn!(target: LOGGER, "{variable} joins no cluster: this node is one of its own");
        Ok(())
    }

    /// Returns when another broker has appeared, with the reason to stop.
    pub async fn until_other_broker(&mut self) -> Problem {
        loop {
            if let Ok(Some(evidence)) = self.look().await {
                return self.refuse(&evidence);
            }
            self.runtime.sleep(INTERVAL).await;
        }
    }

    async fn check_new_node(&mut self) -> Result<(), Problem> {
        for key in COUNTS_OF_BROKERS {
            let value = self.config.settings.get(key).unwrap_or_default();
            if value.trim().parse().is_ok_and(|count: i32| count > 1) {
                return Err(self.refuse(&format!("{key}={value} asks for several brokers")));
            }
        }

        // People count their brokers from 1, 101 or 1001. The second and the third start only if
        // ZooKeeper can tell them of the first. Any new node waits until names in doubt have gone.
        let id = self.config.node_id;
        if !matches!(id.get() % 100, 2 | 3) && self.others.is_empty() {
            return Ok(());
        }

        let deadline = self.runtime.clock.now().after(START_MAX);
        loop {
            match self.look().await {
                Ok(None) if self.others.is_empty() => return Ok(()),
                Ok(Some(evidence)) => return Err(self.refuse(&evidence)),
                Err(error) if self.runtime.clock.now() >= deadline => {
                    return Err(self.refuse(&format!(
                        "broker {id} seems to be one of several, and ZooKeeper cannot be asked ({error})"
                    )));
                }
                Ok(None) | Err(_) => self.runtime.sleep(INTERVAL).await,
            }
        }
    }

    /// The evidence of another broker, if ZooKeeper has any.
    async fn look(&mut self) -> io::Result<Option<String>> {
        let runtime = self.runtime.clone();
        let answer = runtime.timeout(2 * INTERVAL, self.ask()).await;
        let answer = answer.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
        if answer.is_err() {
            self.servers.rotate_left(1);
            // A server that restarts gives each old session its full time again.
            self.others.clear();
        }
        let entries = answer?;

        let now = runtime.clock.now();
        self.others
            .retain(|name, _| entries.iter().any(|entry| entry.name == *name));
        for Entry { name, id, doubt } in entries {
            if now.since(*self.others.entry(name).or_insert(now)) >= doubt {
                let evidence = format!("another broker, with the id {id}, uses the same ZooKeeper");
                if let Err(error) = note::write(&self.config, &evidence) {
                    tracing::warn!(target: LOGGER, "cannot note the other broker: {error}");
                }
                return Ok(Some(evidence));
            }
        }
        Ok(None)
    }

    /// The session is kept only after a complete exchange.
    async fn ask(&mut self) -> io::Result<Vec<Entry>> {
        let is_new_session = self.session.is_none();
        let mut session = match self.session.take() {
            Some(session) => session,
            None => Session::open(&self.runtime, &self.servers[0]).await?,
        };

        if is_new_session {
            // Of two brokers that start together, at least one then sees the other.
            session.announce(&self.own_name).await?;
        }
        let mut names = session.names("/").await?;
        if !names.contains(&self.own_name) {
            // It belonged to an earlier session of this process.
            session.announce(&self.own_name).await?;
        }
        names.retain(|name| *name != self.own_name);

        let mut entries = Vec::new();
        for name in names {
            let rest = name.strip_prefix(&self.prefix);
            let Some((id, _)) = rest.and_then(|rest| rest.split_once(':')) else {
                continue;
            };

            // Brokers without an id all have the same one. But such a name may also be from this
            // node's last start, and then it goes with its session.
            let id = id.to_owned();
            let is_own_id = id == self.config.node_id.to_string();
            let doubt = if is_own_id {
                2 * session.timeout
            } else {
                Duration::ZERO
            };
            entries.push(Entry { name, id, doubt });
        }
        for id in session.names(&self.kafka_path).await? {
            entries.push(Entry {
                name: id.clone(),
                id,
                doubt: KAFKA_SESSION_MAX,
            });
        }

        self.session = Some(session);
        Ok(entries)
    }

    /// Prints the cure, and returns the reason to stop.
    fn refuse(&self, evidence: &str) -> Problem {
        let variable = &self.variable;
        for line in cure(&self.config, variable).lines() {
            output::progress(line);
        }
        format!(
            "{evidence}, but Milena cannot form a cluster through ZooKeeper: write the lines above, \
             or remove {variable} if this broker is meant to be alone"
        )
    }
}

fn cure(config: &ServerConfig, variable: &str) -> String {
    let prefix = if variable.starts_with("KAFKA_CFG_") {
        "KAFKA_CFG_"
    } else {
        "KAFKA_"
    };
    let id = config.node_id;
    let listeners = Vec::from_iter(config.broker_listeners().map(ToString::to_string)).join(",");

    // Compose files often give their brokers 9093 and the ports after it.
    let mut text = format!(
        "A broker that has records still serves them without {variable}, so that you can copy them.\n\
         To form one cluster, start with empty volumes, and replace {variable} by these lines.\n\
         Each broker needs its own id. In the last line, list all with the names of their services.\
         \n  {prefix}NODE_ID: {id}\
         \n  {prefix}PROCESS_ROLES: broker,controller\
         \n  {prefix}LISTENERS: {listeners},CONTROLLER://:9089\
         \n  {prefix}CONTROLLER_LISTENER_NAMES: CONTROLLER\
         \n  {prefix}CONTROLLER_QUORUM_VOTERS: ID@SERVICE:9089,ID@SERVICE:9089\n"
    );
    if milena_node::services::is_secured(config) {
        text += &format!(
            "Also secure CONTROLLER in {prefix}LISTENER_SECURITY_PROTOCOL_MAP; it is open otherwise."
        );
    }
    text
}
