//! `milena dev`: a cluster of several nodes in one process, for trying one out. It uses real files
//! and connections, but a crash stops all nodes. In production, each node needs its own process and
//! machine.

use clap::Args;
use milena_config::{Endpoint, Origin, ServerConfig, Setting, parse_set};
use milena_host::{Host, UsageReader};
use milena_log::names::META_PROPERTIES;
use milena_node::{Format, Formatting, InitialController, Node};
use milena_runtime::sync::{mpsc, oneshot};
use milena_runtime::{Lane, Runtime, select};
use milena_services::supervisor::Companions;
use milena_services::{monitor, usual_ports};
use milena_terminal::{Problem, logging, output};
use milena_types::{NodeId, Uuid};

/// The distance between a node's client port and its controller port.
const CONTROLLERS_FROM: u16 = 1_000;

/// The maximum number of nodes.
const NODES_MAX: u16 = 9;
/// The file with the port of the first node, next to the nodes' directories.
const PORT_FILE: &str = "port";
/// The modules that warn when another node does not answer. When all nodes stop, that is expected.
const WARN_OF_OTHER_NODES: [&str; 5] = [
    "milena_broker::lifecycle",
    "milena_broker::replication::fetcher",
    "milena_controller::channel",
    "milena_metalog::rpc_port",
    "milena_rpc::server",
];

/// Runs a cluster of several nodes in this process, for trying one out.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena dev           three nodes, on ports 9092 to 9094, data under ./dev, console on port 8080
  milena dev --all     with Schema Registry, Connect and SQL
  milena dev --nodes 5 --data /tmp/five --port 19092
  milena dev --set num.partitions=6

Ports, all on 127.0.0.1:
  9092 to 9094      clients: one for each node, from --port on
  10092 to 10094    controllers: each node's client port plus 1000
  8080              console
  8081, 8083, 8088  Schema Registry, Connect and SQL, with --all")]
pub struct Dev {
    /// Start the console, the Schema Registry, Connect and SQL, on 127.0.0.1 at ports 8080, 8081,
    /// 8083 and 8088, unless http.listeners gives them other addresses
    #[arg(long)]
    all: bool,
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
enum NodeEvent {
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

    let (sender, mut events) = mpsc::channel(16);
    let mut stops = Vec::new();
    for config in configs {
        let (stop, stopped) = oneshot::channel();
        stops.push(stop);

        let node_runtime = runtime.clone();
        let usage = host.usage_reader();
        let sender = sender.clone();
        runtime.spawn(Lane::Control, "dev-node", async move {
            let ended = run_node(&node_runtime, usage, config, stopped, &sender).await;
            // this fails only while the process is ending
            let _ = sender.send(NodeEvent::Ended(ended)).await;
        });
    }

    let mut started = 0;
    let mut result = Ok(());
    while result.is_ok() {
        select! {
            event = events.recv() => match event.expect("this function has a sender") {
                NodeEvent::Started => started += 1,
                NodeEvent::Ended(ended) => {
                    result = ended.and(Err("a node stopped unexpectedly".to_owned()));
                }
            },
            _ = signals.next() => break,
        }

        if started == dev.nodes {
            started = 0;
            dev.greet();
        }
    }

    output::line("stopping; a second signal stops at once");
    // After an error, one node has ended already.
    let mut left = if result.is_ok() {
        stops.len()
    } else {
        stops.len() - 1
    };

    // nodes need each other to move their leaderships, so stop all at the same time
    logging::omit_warnings(&WARN_OF_OTHER_NODES);
    for stop in stops {
        // this fails if the node has already stopped
        let _ = stop.send(());
    }

    while left > 0 {
        select! {
            event = events.recv() => if let Some(NodeEvent::Ended(ended)) = event {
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
async fn run_node(
    runtime: &Runtime,
    usage: UsageReader,
    config: ServerConfig,
    mut stopped: oneshot::Receiver<()>,
    events: &mpsc::Sender<NodeEvent>,
) -> Result<(), Problem> {
    let id = config.node_id;
    logging::audit_to(config.security.audit_log.as_deref())?;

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

    let monitor = monitor::start(runtime, usage, &config, &companions).await?;
    let node = select! {
        started = Node::start_monitored(runtime, config, monitor, logging::loggers()) => {
            started.map_err(|error| format!("node {id}: {error}"))?
        }
        _ = &mut stopped => return Ok(()),
    };
    companions.admit(runtime, &node).await?;

    let _ = events.send(NodeEvent::Started).await;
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
        let controllers: Vec<String> = (1..=self.nodes)
            .map(|node| self.controller(node).to_string())
            .collect();
        let clients = self.client_port(number);
        let controller = self.controller(number);
        let replication_factor = self.nodes.min(3);
        let min_isr = self.nodes.div_ceil(2).min(2);

        let setting = |key: &str, value: String| Setting {
            key: key.to_owned(),
            value,
            origin: Origin::CommandLine,
        };
        let fixed = [
            setting("process.roles", "broker,controller".to_owned()),
            setting("node.id", number.to_string()),
            setting(
                "listeners",
                format!("PLAINTEXT://127.0.0.1:{clients},CONTROLLER://{controller}"),
            ),
            setting("controller.quorum.bootstrap.servers", controllers.join(",")),
            setting("log.dirs", self.directory(number)),
        ];
        let defaults = [
            setting("default.replication.factor", replication_factor.to_string()),
            setting(
                "offsets.topic.replication.factor",
                replication_factor.to_string(),
            ),
            setting("min.insync.replicas", min_isr.to_string()),
            setting(
                "transaction.state.log.replication.factor",
                replication_factor.to_string(),
            ),
            setting("transaction.state.log.min.isr", min_isr.to_string()),
        ];

        let mut given = Vec::new();
        for text in &self.settings {
            given.push(parse_set(text).map_err(|error| format!("{text:?}: {error}"))?);
        }
        for Setting { key, .. } in &given {
            if fixed.iter().any(|setting| setting.key == *key) {
                return Err(format!("--set {key}: milena dev sets this for each node"));
            }
        }

        let mut settings: Vec<Setting> = fixed.into_iter().chain(defaults).chain(given).collect();
        // The first node runs the companions.
        if self.all && number == 1 {
            usual_ports::add_all(&mut settings);
        } else if number == 1 {
            usual_ports::add_console(&mut settings);
        }

        let (mut config, warnings) =
            ServerConfig::new(settings).map_err(|error| error.to_string())?;
        if number == 1 {
            for warning in &warnings {
                tracing::warn!("{warning}");
            }
        }

        // Each node has its own metrics, on the ports that follow the given one.
        for endpoint in &mut config.http.metrics {
            if endpoint.port != 0 {
                let port = endpoint.port.checked_add(number - 1);
                endpoint.port = port.ok_or("http.listeners: the port of metrics:// is too high")?;
            }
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
            return self.check_same_cluster(&known, *nodes, read_port(&port_file));
        }

        let id = || Uuid::from_entropy(runtime.entropy.next_u64(), runtime.entropy.next_u64());
        let cluster_id = id().to_string();

        let controllers: Vec<InitialController> = (1..=self.nodes)
            .map(|number| InitialController {
                id: NodeId(i32::from(number)),
                endpoint: self.controller(number),
                directory: id(),
            })
            .collect();

        for config in configs {
            let format = Format::InitialControllers(controllers.clone());
            milena_node::format(
                runtime,
                config,
                Formatting::of_the_rest(&cluster_id, format),
            )
            .await
            .map_err(|error| error.to_string())?;
        }

        write_port(&port_file, self.port)
    }

    /// `known`: the numbers of the existing nodes. `nodes`: the largest of them.
    fn check_same_cluster(
        &self,
        known: &[u16],
        nodes: u16,
        port: Option<u16>,
    ) -> Result<(), Problem> {
        let data = &self.data;
        let begin_anew = "use another --data for a new cluster";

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

        if let Some(port) = port
            && port != self.port
        {
            return Err(format!(
                "{data} has a cluster on port {port}: use --port {port}, or {begin_anew}"
            ));
        }
        Ok(())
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

        if !self.all
            && let Some(hint) = usual_ports::hint()
        {
            output::line(format_args!("\n{hint}"));
        }
        output::flush();
    }
}

#[allow(
    clippy::disallowed_methods,
    reason = "the command line reads its own file before any node runs"
)]
fn read_port(file: &str) -> Option<u16> {
    std::fs::read_to_string(file).ok()?.trim().parse().ok()
}

#[allow(
    clippy::disallowed_methods,
    reason = "the command line writes its own file before any node runs"
)]
fn write_port(file: &str, port: u16) -> Result<(), Problem> {
    std::fs::write(file, format!("{port}\n")).map_err(|error| format!("{file}: {error}"))
}
