//! Runs the services of `http.listeners` and the backup in child processes, so that a panic in one
//! cannot end the broker.
//!
//! A child gets its settings on standard input, where other users cannot see passwords. It ends
//! when that pipe closes, which also happens if the parent is killed.

#![allow(
    clippy::disallowed_methods,
    reason = "the command line starts processes and threads"
)]

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use milena_access::open_address;
use milena_backup::Archive;
use milena_config::{Endpoint, HttpConfig, ServerConfig};
use milena_machine::exponential_backoff;
use milena_node::Node;
use milena_node::services::{self, ServiceListeners};
use milena_runtime::Runtime;
use milena_runtime::sync::oneshot;
use milena_terminal::Problem;
use milena_types::{Instant, Timestamp};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use crate::backup::{BackupConfig, CheckpointAge};
use crate::child::is_key;
use crate::child_metrics::ChildMetrics;
use crate::node_login;
#[cfg(feature = "connect")]
use crate::own_secrets::NodeSecrets;

const LOGGER: &str = "milena::services::supervisor";

const POLL_INTERVAL: Duration = Duration::from_millis(200);
const BACKOFF_MIN: Duration = Duration::from_millis(200);
const BACKOFF_MAX: Duration = Duration::from_secs(30);
/// How long children may take to commit their work and leave their groups.
const STOP_TIMEOUT: Duration = Duration::from_secs(8);
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The command of the only service without an address.
const BACKUP: &str = "backup-server";

/// A service of a node.
struct Service {
    /// Its command, which takes `--child` and `--bootstrap`. Its own keys start with
    /// `milena.COMMAND.`, without `-server`.
    command: &'static str,
    /// What messages call it.
    title: &'static str,
    addresses: fn(&HttpConfig) -> &[Endpoint],
    /// Finds wrong settings before the node starts. It fails if this build lacks the service.
    check: fn(&ServerConfig) -> Result<(), Problem>,
}

impl Service {
    /// Its name in `http.listeners`.
    fn name(&self) -> &'static str {
        self.command.trim_end_matches("-server")
    }
}

/// A service calls only those before it.
const SERVICES: &[Service] = &[
    Service {
        command: "registry",
        title: "the registry",
        addresses: |http| &http.registry,
        #[cfg(feature = "registry")]
        check: |_| Ok(()),
        #[cfg(not(feature = "registry"))]
        check: |_| Err(milena_terminal::missing_feature("registry")),
    },
    Service {
        command: "connect",
        title: "the Connect worker",
        addresses: |http| &http.connect,
        #[cfg(feature = "connect")]
        check: |node| {
            crate::connect::of_node(&node.settings, services::is_protected(node)).map(drop)
        },
        #[cfg(not(feature = "connect"))]
        check: |_| Err(milena_terminal::missing_feature("connect")),
    },
    Service {
        command: "sql-server",
        title: "the SQL server",
        addresses: |http| &http.sql,
        #[cfg(feature = "sql")]
        check: |node| crate::sql_server::of_node(&node.settings, None).map(drop),
        #[cfg(not(feature = "sql"))]
        check: |_| Err(milena_terminal::missing_feature("sql")),
    },
    Service {
        command: "rest-server",
        title: "the REST proxy",
        addresses: |http| &http.rest,
        #[cfg(feature = "rest")]
        check: |_| Ok(()),
        #[cfg(not(feature = "rest"))]
        check: |_| Err(milena_terminal::missing_feature("rest")),
    },
    Service {
        command: "console",
        title: "the console",
        addresses: |http| &http.console,
        #[cfg(feature = "console")]
        check: |_| Ok(()),
        #[cfg(not(feature = "console"))]
        check: |_| Err(milena_terminal::missing_feature("console")),
    },
    Service {
        command: BACKUP,
        title: "the backup",
        addresses: |_| &[],
        check: |_| Ok(()),
    },
];

/// The children of a node. Dropping this kills them, which loses nothing: all their state is in
/// topics.
#[derive(Default)]
pub struct Companions {
    binary: PathBuf,
    /// The listener for the children: brokers can reach its advertised addresses.
    listener: String,
    all: Vec<Companion>,
    /// Set if the children must log in.
    secured: Option<ServerConfig>,
    listeners: Option<ServiceListeners>,
    /// Set if there is a Connect worker.
    #[cfg(feature = "connect")]
    secrets: Option<NodeSecrets>,
}

struct Companion {
    service: &'static Service,
    /// What [`crate::child::attach_to_parent`] reads.
    message: Value,
    process: Option<Child>,
    /// When it was started, or may be started again.
    start: Instant,
    /// How often in a row it has ended soon after its start.
    failures: u32,
    /// Whether it was asked to stop, so that it starts with its current `message`.
    is_restarting: bool,
    /// Whether its standard output goes to this process, and not to the user.
    is_output_piped: bool,
    metrics: ChildMetrics,
}

impl Companions {
    /// Fails if the settings of a service are wrong, or if one of its addresses cannot be bound.
    pub async fn of(runtime: &Runtime, config: &ServerConfig) -> Result<Companions, Problem> {
        let mut companions = Companions::default();
        for service in SERVICES {
            let addresses = (service.addresses)(&config.http);
            let mut checkpoint_age = None;
            if service.command == BACKUP {
                checkpoint_age = check_backup(runtime, config)
                    .map_err(|error| format!("milena.backup.config: {error}"))?;
            }
            if addresses.is_empty() && checkpoint_age.is_none() {
                continue;
            }
            if !config.roles.broker {
                let title = service.title;
                tracing::warn!(
                    target: LOGGER,
                    "{title} in http.listeners is ignored, since this node is not a broker"
                );
                continue;
            }

            (service.check)(config).map_err(|error| format!("{}: {error}", service.title))?;

            let open = open_address(&config.http, services::is_protected(config), addresses);
            if let Some(address) = open
                && !config.security.allows_open_listeners
            {
                return Err(format!(
                    "{} at {address} would be open to every client, and \
                     milena.allow.open.listeners is false: set milena.http.users",
                    service.title
                ));
            }

            for address in addresses {
                let bind = || runtime.network.listen(&address.host, address.port);
                if bind().await.is_err() {
                    // the child of a node that was just killed may still be ending
                    runtime.sleep(Duration::from_secs(1)).await;
                    bind()
                        .await
                        .map_err(|error| format!("http.listeners: {error}"))?;
                }
            }

            let mut settings = Vec::new();
            for (key, value, _) in config.settings.iter() {
                if is_key(service.command, key) {
                    settings.push(json!([key, value]));
                }
            }
            // The SQL server keeps its state beside the log directories.
            if service.command == "sql-server" {
                settings.push(json!(["log.dirs", config.log_dirs.join(",")]));
            }
            // The console and the REST proxy guard the topics of other services.
            let is_proxy = service.command == "rest-server";
            if is_proxy {
                let topic = config.registry.topic.as_str();
                settings.push(json!(["milena.registry.topic", topic]));
            }
            if (is_proxy || (service.command == "console" && !config.http.connect.is_empty()))
                && let Some(file) = &config.http.connect_config
            {
                settings.push(json!(["milena.connect.config", file]));
            }

            companions.all.push(Companion {
                service,
                message: json!({ "settings": settings }),
                process: None,
                start: runtime.clock.now(),
                failures: 0,
                is_restarting: false,
                is_output_piped: false,
                metrics: ChildMetrics {
                    service: service.name(),
                    checkpoint_age,
                    ..ChildMetrics::default()
                },
            });

            companions.binary = std::env::current_exe()
                .map_err(|error| format!("cannot find this program: {error}"))?;
            companions.listener = config.inter_broker_listener_name.clone();
            companions.secured = services::is_secured(config).then(|| config.clone());
        }

        if !companions.all.is_empty()
            && let Some(tls) = &config.http.tls
        {
            milena_tls::TlsAcceptor::load(runtime, tls.clone())
                .await
                .map_err(|error| format!("milena.http.ssl: {error}"))?;
        }

        #[cfg(feature = "connect")]
        if config.roles.broker && !config.http.connect.is_empty() {
            companions.secrets = Some(NodeSecrets::of(config)?);
        }

        Ok(companions)
    }

    /// Whether the node has no other child than the console.
    pub fn has_console_at_most(&self) -> bool {
        let mut all = self.all.iter();
        all.all(|companion| companion.service.command == "console")
    }

    /// The state of each child.
    pub(crate) fn metrics(&self) -> Vec<ChildMetrics> {
        let all = self.all.iter();
        all.map(|companion| companion.metrics.clone()).collect()
    }

    /// Keeps connectors away from `path` too.
    #[cfg(feature = "connect")]
    pub fn protect(&mut self, path: &str) {
        if let Some(secrets) = &mut self.secrets {
            secrets.add_path(path);
        }
    }

    /// Tells the Connect worker what to keep from connectors. The dynamic configuration can name
    /// other key stores at any time. A running worker then starts again, which also closes a store
    /// that a task has open.
    #[cfg(feature = "connect")]
    fn tell_own_secrets(&mut self, node: &Node) {
        let worker = self
            .all
            .iter_mut()
            .find(|companion| companion.service.command == "connect");
        let (Some(worker), Some(secrets)) = (worker, &mut self.secrets) else {
            return;
        };

        let own_secrets = json!(secrets.current(node));
        if worker.message["own_secrets"] == own_secrets {
            return;
        }

        worker.message["own_secrets"] = own_secrets;
        if let Some(child) = &worker.process {
            tracing::info!(
                target: LOGGER,
                "the Connect worker starts again, to keep connectors away from a new store"
            );
            worker.is_restarting = true;
            let _ = kill_process(Pid::from_child(child), Signal::TERM);
        }
    }

    /// Lets the children log in to `node`, if it is secured.
    pub async fn admit(&mut self, runtime: &Runtime, node: &Node) -> Result<(), Problem> {
        let Some(config) = &self.secured else {
            return Ok(());
        };

        let listeners = ServiceListeners::open(runtime, node, config).await;
        let listeners = listeners
            .map_err(|error| format!("the services of http.listeners cannot log in: {error}"))?;
        let advertised = node
            .advertised(&self.listener)
            .map(ToString::to_string)
            .unwrap_or_default();

        let caller = services::new_secret(runtime);
        for companion in &mut self.all {
            let name = companion.service.name();
            companion.message["node"] =
                node_login::to_json(config, &listeners, &advertised, name, &caller);
        }

        self.listeners = Some(listeners);
        Ok(())
    }

    /// Starts the children on loopback, and returns the URL of each by its name once all serve.
    ///
    /// Each child binds port 0 itself, since another process could take a port that was chosen for
    /// it. So they start one after the other, and each is told where the earlier ones listen.
    pub(crate) async fn start_on_free_ports(
        &mut self,
        runtime: &Runtime,
        node: &Node,
    ) -> Result<BTreeMap<&'static str, String>, Problem> {
        let broker = self.broker_address(node);
        #[cfg(feature = "connect")]
        self.tell_own_secrets(node);

        let mut urls = BTreeMap::new();
        let mut earlier = String::new();
        for companion in &mut self.all {
            let name = companion.service.name();
            let title = companion.service.title;
            if companion.service.command == BACKUP {
                continue;
            }

            companion.is_output_piped = true;
            companion.set_listeners(&format!("{earlier}{name}://127.0.0.1:0"));
            companion
                .keep_running(&self.binary, broker, runtime.clock.now())
                .map_err(|error| format!("{title}: {error}"))?;

            let line = companion.first_line().await;
            let url = line.strip_prefix(&format!("milena: {name} at "));
            let url = url.ok_or_else(|| format!("{title} has ended before it served"))?;
            urls.insert(name, url.to_owned());

            // After a crash, the child comes back at the address that its users know.
            let (_, address) = url.split_once("://").expect("a child prints a URL");
            earlier += &format!("{name}://{address}");
            companion.set_listeners(&earlier);
            earlier += ",";
        }
        Ok(urls)
    }

    /// Where the children reach `node`.
    fn broker_address(&self, node: &Node) -> SocketAddr {
        let listener = node
            .broker_listeners()
            .find(|(name, _)| *name == self.listener);
        let mut address = listener.map_or(node.address(), |(_, address)| address);
        if address.ip().is_unspecified() {
            address.set_ip(Ipv4Addr::LOCALHOST.into());
        }
        address
    }

    /// Keeps the children running. It never returns.
    pub async fn supervise(&mut self, runtime: &Runtime, node: &Node) {
        while !self.all.is_empty() {
            let address = self.broker_address(node);

            #[cfg(feature = "connect")]
            self.tell_own_secrets(node);

            for companion in &mut self.all {
                let now = runtime.clock.now();
                if let Err(reason) = companion.keep_running(&self.binary, address, now) {
                    companion.ended(&reason, now, runtime.clock.wall());
                }
            }

            runtime.sleep(POLL_INTERVAL).await;
        }

        std::future::pending().await
    }

    /// Asks the children to stop, and kills those that take too long. They still need the broker
    /// for that.
    pub async fn stop(mut self, runtime: &Runtime) {
        let until = runtime.clock.now().after(STOP_TIMEOUT);
        let mut children: Vec<&mut Child> = self
            .all
            .iter_mut()
            .filter_map(|companion| companion.process.as_mut())
            .collect();
        for child in &children {
            let _ = kill_process(Pid::from_child(child), Signal::TERM);
        }

        let is_running = |child: &mut &mut Child| matches!(child.try_wait(), Ok(None));
        while runtime.clock.now() < until && children.iter_mut().any(is_running) {
            runtime.sleep(STOP_POLL_INTERVAL).await;
        }

        self.all.clear();
        if let Some(listeners) = self.listeners {
            listeners.stop().await;
        }
    }
}

/// Checks the settings of the node's backup, and returns its metric. `None` if it runs no backup.
fn check_backup(
    runtime: &Runtime,
    config: &ServerConfig,
) -> Result<Option<CheckpointAge>, Problem> {
    let Some(backup) = BackupConfig::of_node(&config.settings)? else {
        return Ok(None);
    };
    if !config.roles.broker {
        return Err("only a broker can run a backup".to_owned());
    }
    Archive::open(runtime, &backup.location)?;
    Ok(Some(CheckpointAge::new(runtime, &backup.location.url)))
}

impl Companion {
    /// Fails with the reason why the child has ended or cannot start.
    fn keep_running(&mut self, binary: &Path, broker: SocketAddr, now: Instant) -> io::Result<()> {
        if let Some(child) = &mut self.process {
            return match child.try_wait()? {
                Some(status) => Err(io::Error::other(status.to_string())),
                None => Ok(()),
            };
        }
        if now < self.start {
            return Ok(());
        }

        self.start = now;
        let mut command = Command::new(binary);
        command.args([
            self.service.command,
            "--child",
            "--bootstrap",
            &broker.to_string(),
        ]);
        command.stdin(Stdio::piped());
        if self.is_output_piped || self.metrics.checkpoint_age.is_some() {
            command.stdout(Stdio::piped());
        }
        // The child gets its own process group, so that Ctrl-C reaches only the parent.
        command.process_group(0);

        let child = self.process.insert(command.spawn()?);
        self.metrics.up.set(1);

        if let Some(age) = self.metrics.checkpoint_age.clone() {
            let output = BufReader::new(child.stdout.take().expect("it is piped"));
            let lines = output.lines().map_while(Result::ok);
            std::thread::spawn(move || lines.for_each(|line| age.note(&line)));
        }

        let stdin = child.stdin.as_mut().expect("it is piped");
        writeln!(stdin, "{}", self.message)
    }

    /// Changes `http.listeners` for the child's next start.
    fn set_listeners(&mut self, listeners: &str) {
        let settings = self.message["settings"]
            .as_array_mut()
            .expect("it is a list");
        settings.retain(|setting| setting[0] != "http.listeners");
        settings.push(json!(["http.listeners", listeners]));
    }

    /// The first line that the child prints. It is empty if the child ends without one.
    async fn first_line(&mut self) -> String {
        let child = self.process.as_mut().expect("it was started");
        let output = child.stdout.take().expect("it is piped");

        let (sender, line) = oneshot::channel();
        std::thread::spawn(move || {
            if let Some(Ok(line)) = BufReader::new(output).lines().next() {
                let _ = sender.send(line);
            }
        });
        line.await.unwrap_or_default()
    }

    fn ended(&mut self, reason: &io::Error, now: Instant, wall: Timestamp) {
        self.kill();
        if std::mem::take(&mut self.is_restarting) {
            return;
        }

        self.metrics.restarts.inc();
        self.metrics.last_failure.set(wall.get() / 1000);
        if now.since(self.start) > BACKOFF_MAX {
            self.failures = 0;
        }

        let backoff = exponential_backoff(BACKOFF_MIN, BACKOFF_MAX, self.failures);
        tracing::error!(
            target: LOGGER,
            "{} ended ({reason}); it starts again in {backoff:?}",
            self.service.title
        );
        self.start = now.after(backoff);
        self.failures = self.failures.saturating_add(1);
    }

    fn kill(&mut self) {
        self.metrics.up.set(0);
        if let Some(mut child) = self.process.take() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

impl Drop for Companion {
    fn drop(&mut self) {
        self.kill();
    }
}
