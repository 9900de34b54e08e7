//! `milena dev`: a cluster of several nodes in one process, for trying one out. It uses real files
//! and connections, but a crash stops all nodes. In production, each node needs its own process and
//! machine.

use clap::Args;
use milena_config::{Endpoint, Origin, ServerConfig, Setting, parse_set};
use milena_host::Host;
use milena_log::names::META_PROPERTIES;
use milena_node::{Format, Formatting, InitialController, Node};
use milena_runtime::sync::{mpsc, oneshot};
use milena_runtime::{Lane, Runtime, select};
use milena_types::{NodeId, Uuid};

use crate::services::supervisor::Companions;
use crate::{Problem, output};

/// The distance between a node's client port and its controller port.
const CONTROLLERS_FROM: u16 = 1_000;

/// The maximum number of nodes.
const NODES_MAX: u16 = 9;
/// The file with the port of the first node, next to the nodes' directories.
const PORT_FILE: &str = "port";

/// Runs a cluster of several nodes in this process, for trying one out.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena dev                                               three nodes, on ports 9092 to 9094, data under ./dev
  milena dev --nodes 5 --data /tmp/five --port 19092
  milena dev --set num.partitions=6")]
pub struct Dev {
    /// The number of nodes; each is broker and controller
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=9))]
    nodes: u16,
    /// The directory for their data, with one subdirectory per node; created if it does not exist
    #[arg(long, value_name = "DIR", default_value = "./dev")]
    data: String,
    /// The client port of the first node; the others use the following ports
    #[arg(long, default_value_t = 9092, value_parser = clap::value_parser!(u16).range(1..=64_000))]
    port: u16,
    /// A setting for all nodes, as in server.properties; may be given several times
    #[arg(long = "set", value_name = "KEY=VALUE")]
    settings: Vec<String>,
}

/// A message from a node's task.
enum Told {
    Started,
    Ended(Result<(), Problem>),
}

/// Runs until SIGINT or SIGTERM, or until a node fails.
pub async fn run(host: &Host, dev: Dev) -> Result<(), Problem> {
    let runtime = host.runtime();
    let configs = (1..=dev.nodes)
        .map(|number| dev.config(number))
        .collect::<Result<Vec<_>, Problem>>()?;
    dev.format(&runtime, &configs).await?;

    let mut signals = host
        .shutdown_signal()
        .map_err(|error| format!("cannot wait for signals: {error}"))?;

    let (tell, mut told) = mpsc::channel(16);
    let mut stops = Vec::new();
    for config in configs {
        let (stop, stopped) = oneshot::channel();
        stops.push(stop);

        let runtime = runtime.clone();
        let tell = tell.clone();
        runtime
            .clone()
            .spawn(Lane::Control, "dev-node", async move {
                let ended = live(&runtime, config, stopped, &tell).await;
                // this fails only while the process is ending
                let _ = tell.send(Told::Ended(ended)).await;
            });
    }

    let mut started = 0;
    let mut result = Ok(());
    while result.is_ok() {
        select! {
            one = told.recv() => match one.expect("this function has a sender") {
                Told::Started => started += 1,
                Told::Ended(ended) => result = ended.and(Err("a node stopped unexpectedly".to_owned())),
            },
            _ = signals.next() => break,
        }

        if started == dev.nodes {
            started = 0;
            dev.greet();
        }
    }

    output::line("stopping; a second signal stops at once");
    let mut left = if result.is_ok() {
        stops.len()
    } else {
        stops.len() - 1
    };

    // nodes need each other to move their leaderships, so stop all at the same time
    for stop in stops {
        // this fails if the node has already stopped
        let _ = stop.send(());
    }

    while left > 0 {
        select! {
            one = told.recv() => if let Some(Told::Ended(ended)) = one {
                left -= 1;
                result = result.and(ended);
            },
            _ = signals.next() => return Err("stopped at once; the next start recovers".to_owned()),
        }
    }

    output::line("stopped");
    result
}

/// Runs one node until it should stop or fails.
async fn live(
    runtime: &Runtime,
    config: ServerConfig,
    mut stopped: oneshot::Receiver<()>,
    tell: &mpsc::Sender<Told>,
) -> Result<(), Problem> {
    let id = config.node_id;
    crate::logging::audit_to(config.security.audit_log.as_deref())?;

    // all nodes have the same `http.listeners`
    let mut companions = if id == NodeId(1) {
        Companions::of(runtime, &config).await?
    } else {
        Companions::default()
    };

    // the directories of the other nodes are beside this one
    #[cfg(feature = "connect")]
    if let Some((data, _)) = config.log_dirs[0].rsplit_once('/') {
        for number in 1..=NODES_MAX {
            companions.protect(&format!("{data}/{number}"));
        }
    }

    let node = select! {
        started = Node::start(runtime, config) => started.map_err(|error| format!("node {id}: {error}"))?,
        _ = &mut stopped => return Ok(()),
    };
    companions.admit(runtime, &node).await?;

    let _ = tell.send(Told::Started).await;
    select! {
        reason = node.failed() => return Err(format!("node {id} failed: {reason}")),
        () = companions.supervise(runtime, &node) => {}
        _ = &mut stopped => {}
    }
    companions.stop(runtime).await;
    node.stop()
        .await
        .map_err(|reason| format!("node {id} was not stopped cleanly: {reason}"))
}

impl Dev {
    fn directory(&self, number: u16) -> String {
        format!("{}/{number}", self.data.trim_end_matches('/'))
    }

    fn client_port(&self, number: u16) -> u16 {
        self.port + number - 1
    }

    fn controller(&self, number: u16) -> Endpoint {
        Endpoint {
            host: "127.0.0.1".to_owned(),
            port: self.client_port(number) + CONTROLLERS_FROM,
        }
    }

    fn config(&self, number: u16) -> Result<ServerConfig, Problem> {
        let all: Vec<String> = (1..=self.nodes)
            .map(|one| self.controller(one).to_string())
            .collect();
        let clients = self.client_port(number);
        let controller = self.controller(number);
        let own = [
            ("process.roles", "broker,controller".to_owned()),
            ("node.id", number.to_string()),
            (
                "listeners",
                format!("PLAINTEXT://127.0.0.1:{clients},CONTROLLER://{controller}"),
            ),
            ("controller.quorum.bootstrap.servers", all.join(",")),
            ("log.dirs", self.directory(number)),
            ("default.replication.factor", self.nodes.min(3).to_string()),
            (
                "offsets.topic.replication.factor",
                self.nodes.min(3).to_string(),
            ),
            (
                "min.insync.replicas",
                self.nodes.div_ceil(2).min(2).to_string(),
            ),
            (
                "transaction.state.log.replication.factor",
                self.nodes.min(3).to_string(),
            ),
            (
                "transaction.state.log.min.isr",
                self.nodes.div_ceil(2).min(2).to_string(),
            ),
        ];

        let own = own.map(|(key, value)| Setting {
            key: key.to_owned(),
            value,
            origin: Origin::CommandLine,
        });
        let given = self
            .settings
            .iter()
            .map(|text| parse_set(text).map_err(|error| format!("{text:?}: {error}")));
        let given = given.collect::<Result<Vec<Setting>, Problem>>()?;
        let is_ours = |one: &&Setting| own[..5].iter().any(|ours| ours.key == one.key);
        if let Some(clash) = given.iter().find(is_ours) {
            return Err(format!(
                "--set {}: milena dev sets this for each node",
                clash.key
            ));
        }

        let (config, warnings) =
            ServerConfig::new(own.into_iter().chain(given)).map_err(|error| error.to_string())?;
        if number == 1 {
            warnings
                .iter()
                .for_each(|warning| tracing::warn!("{warning}"));
        }

        Ok(config)
    }

    /// Formats the directories at the first start. Later starts must use the same number of nodes
    /// and the same ports, because the controllers have stored them.
    async fn format(&self, runtime: &Runtime, configs: &[ServerConfig]) -> Result<(), Problem> {
        let mut known = Vec::new();
        for number in 1..=NODES_MAX {
            let entries = runtime
                .storage
                .peek(&self.directory(number))
                .await
                .map_err(|error| error.to_string())?;

            if entries
                .into_iter()
                .flatten()
                .any(|entry| entry.name == META_PROPERTIES)
            {
                known.push(number);
            }
        }

        let port_file = format!("{}/{PORT_FILE}", self.data.trim_end_matches('/'));
        if let Some(nodes) = known.last() {
            return self.is_the_same(&known, *nodes, port(&port_file));
        }

        let id = || Uuid::from_entropy(runtime.entropy.next_u64(), runtime.entropy.next_u64());
        let cluster_id = id().to_string();

        let first: Vec<InitialController> = (1..=self.nodes)
            .map(|one| InitialController {
                id: NodeId(i32::from(one)),
                endpoint: self.controller(one),
                directory: id(),
            })
            .collect();

        for config in configs {
            let how =
                Formatting::of_the_rest(&cluster_id, Format::InitialControllers(first.clone()));
            milena_node::format(runtime, config, how)
                .await
                .map_err(|error| error.to_string())?;
        }

        remember(&port_file, self.port)
    }

    /// `known`: the numbers of the existing nodes. `nodes`: the largest of them.
    fn is_the_same(&self, known: &[u16], nodes: u16, port: Option<u16>) -> Result<(), Problem> {
        let (data, begin_anew) = (&self.data, "use another --data for a new cluster");
        if let Some(missing) = (1..=nodes).find(|number| !known.contains(number)) {
            let directory = self.directory(missing);
            return Err(format!(
                "{directory} is missing, but the other nodes need it: restore it, or {begin_anew}"
            ));
        }

        if nodes != self.nodes {
            return Err(format!(
                "{data} has a cluster of {nodes} nodes: use --nodes {nodes}, or {begin_anew}"
            ));
        }

        match port.filter(|port| *port != self.port) {
            None => Ok(()),
            Some(port) => Err(format!(
                "{data} has a cluster on port {port}: use --port {port}, or {begin_anew}"
            )),
        }
    }

    fn greet(&self) {
        let addresses: Vec<String> = (1..=self.nodes)
            .map(|number| format!("127.0.0.1:{}", self.client_port(number)))
            .collect();
        output::line(format_args!(
            "milena: {} nodes, data in {}",
            self.nodes, self.data
        ));
        output::line(format_args!(
            "milena: listening on {}",
            addresses.join(", ")
        ));
        output::line("");
        output::line("try:");
        output::line(format_args!("  milena cluster status -b {}", addresses[0]));
        output::line(format_args!(
            "  echo hello | milena produce letters -b {}",
            addresses[0]
        ));
        output::line(format_args!(
            "  milena consume letters --from beginning -b {}",
            addresses[addresses.len() - 1]
        ));
        output::flush();
    }
}

#[allow(
    clippy::disallowed_methods,
    reason = "the command line reads its own file before any node runs"
)]
fn port(file: &str) -> Option<u16> {
    std::fs::read_to_string(file).ok()?.trim().parse().ok()
}

#[allow(
    clippy::disallowed_methods,
    reason = "the command line writes its own file before any node runs"
)]
fn remember(file: &str, port: u16) -> Result<(), Problem> {
    std::fs::write(file, format!("{port}\n")).map_err(|error| format!("{file}: {error}"))
}
