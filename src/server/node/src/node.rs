//! A node: prepares its directories, starts the metadata log, the controller and the broker, and
//! listens.
//!
//! The steps of the start, in an order in which bad input changes nothing on the disk:
//! 1. Serve metrics and health. Open the other ports, without accepting connections.
//! 2. Check and lock the log directories. Read the key stores and the other security settings.
//! 3. If there are other controllers, check that they belong to the same cluster. Then format new
//!    directories. Read the metadata log, and compare it with the leader's.
//! 4. Replay the journals, recover the metadata log, start the controller, and accept connections
//!    from controllers and brokers.
//! 5. Start the broker: register, report missing logs, and wait until the broker is unfenced.
//! 6. Accept connections from clients. Most logs are opened meanwhile.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use milena_broker::{
    Broker, BrokerConfig, BrokerService, ControllerDisk, ControllerPort, LogDirectories,
    LogDirectory,
};
use milena_config::{Endpoint, Listener, ServerConfig};
use milena_controller::ControllerService;
use milena_log::meta_properties::MetaProperties;
use milena_log::{LogError, RecoveryPoints};
use milena_metadata::{Loggers, NoLoggers};
use milena_metalog::MetaLog;
use milena_rpc::{
    ClientSecurity, ConnectionLimits, ConnectionQuotas, Limits, RequestMemory, Server, Service,
};
use milena_runtime::sync::oneshot;
use milena_runtime::{Lane, Runtime, select};
use milena_security::sasl::Credentials;

use crate::cluster_check;
use crate::controllers::{self, AnyController, OwnController};
use crate::data_directory::{self, DirectoryError, NodeDirectories, NodeDirectory};
use crate::descriptors::Descriptors;
use crate::dynamic_settings::{self, Listening, Serving};
use crate::error::StartError;
use crate::listeners::{self, Listeners};
use crate::mirrors::Mirrors;
use crate::monitor::{Monitor, Phase};
use crate::quorum::{self, Member};
use crate::security::{self, BrokerCredentials, NodeSecurity};
use crate::service_principals::with_service_principals;

/// How long the controller may take for the controlled shutdown of the broker.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);
/// The minimum interval between writes of the recovery points.
const CHECKPOINT_INTERVAL_MIN: Duration = Duration::from_millis(1);

/// A running node.
pub struct Node {
    broker: Option<Arc<Broker>>,
    mirrors: Option<Arc<Mirrors>>,
    metalog: MetaLog,
    /// The listeners for clients and brokers; empty if the node is not a broker.
    servers: Vec<Server>,
    /// The listeners for controllers, and for brokers that look for one.
    controllers: Vec<Server>,
    /// The advertised addresses of `servers`.
    advertised: Vec<Listener>,
    descriptors: Descriptors,
    properties: MetaProperties,
    pub(crate) security: NodeSecurity,
    /// Applies the dynamic settings of listeners.
    pub(crate) listening: Arc<Listening>,
    monitor: Monitor,
}

impl Node {
    /// Starts a node whose log levels cannot be changed. Returns when it accepts connections.
    pub async fn start(runtime: &Runtime, config: ServerConfig) -> Result<Node, StartError> {
        let monitor = Monitor::start(runtime, &config, Arc::new(|_| {})).await?;
        Node::start_monitored(runtime, config, monitor, Arc::new(NoLoggers)).await
    }

    /// Like [`Node::start`], with a monitor that was started with the same `config`. Clients can
    /// change the levels of `loggers`.
    pub async fn start_monitored(
        runtime: &Runtime,
        config: ServerConfig,
        monitor: Monitor,
        loggers: Arc<dyn Loggers>,
    ) -> Result<Node, StartError> {
        milena_probe::survive_violations(|violation| tracing::error!("{violation}"));

        let descriptors = Descriptors::new(runtime, &config);
        let runtime = &descriptors.files.runtime();
        monitor.update(|parts| parts.descriptors = Some(descriptors.clone()));

        let listeners = Listeners::bind(runtime, &config).await?;
        security::check_open_listeners(&config, &listeners)?;
        let advertised = listeners.advertised(runtime, &config).await?;
        let quotas = shared_limits(runtime, &config).await?;

        let own_endpoints = advertised
            .controllers
            .iter()
            .map(listeners::endpoint)
            .collect::<Vec<_>>();

        // no node connects to a single controller, but voters must have an endpoint (KIP-853)
        let voter_endpoint = own_endpoints
            .first()
            .cloned()
            .or_else(|| advertised.brokers.first().map(listeners::endpoint));

        let checked = data_directory::check_all(runtime, &config).await?;
        let cluster_id = checked
            .properties()
            .map(|properties| properties.cluster_id.as_str());
        let security = NodeSecurity::load(runtime, &config, cluster_id).await?;

        if let Some(properties) = checked.properties()
            && quorum::has_other_controllers(&config)
        {
            cluster_check::check(
                runtime,
                &config,
                properties,
                &own_endpoints,
                &security.controller,
            )
            .await
            .map_err(StartError::WrongCluster)?;
        }

        let mut directories = checked.prepare(runtime, &config, voter_endpoint).await?;
        let properties = directories.metadata().properties.clone();
        let disk = directories.metadata().disk.clone();
        let points = RecoveryPoints::load(runtime, &disk).await?;

        let bootstrap = if config.roles.controller {
            controllers::bootstrap(&disk, &config).await?
        } else {
            controllers::Bootstrap::default()
        };
        let checked_member = quorum::check(
            runtime,
            &config,
            &disk,
            &points,
            &properties,
            own_endpoints,
            security.controller.clone(),
        )
        .await?;

        let loaded = load(runtime, &config, &mut directories, &points).await?;
        let member = quorum::start(runtime, &config, &disk, checked_member).await?;

        let controller = config.roles.controller.then(|| {
            let loggers = loggers.clone();
            controllers::start(runtime, &member, &config, &properties, bootstrap, loggers)
        });

        let port = controller_port(
            runtime,
            &config,
            &member,
            controller.as_ref(),
            &advertised.controllers,
            security.controller.clone(),
        );
        let listening = Listening::new(runtime, &config);
        let port = dynamic_settings::guard(port, &listening);

        let controllers = match &controller {
            Some(service) => {
                let bound = listeners.controllers;
                serve_controllers(runtime, &config, bound, service, &security, &monitor)
            }
            None => Vec::new(),
        };

        let login = security.controller.clone();
        let channel = controllers::channel(runtime, &config, &member.metalog, None, login);
        monitor.update(|parts| {
            parts.phase = Phase::StartingBroker;
            parts.cluster_id.clone_from(&properties.cluster_id);
            parts.stores = Some(security.stores.clone());
            parts.member = Some(member.clone());
            parts.channel = Some(channel);
            parts.controller.clone_from(&controller);
        });

        let mut node = Node {
            broker: None,
            mirrors: None,
            metalog: member.metalog.clone(),
            servers: Vec::new(),
            controllers,
            advertised: advertised.brokers,
            descriptors,
            properties,
            security,
            listening,
            monitor,
        };

        if !listeners.brokers.is_empty() {
            let directories = LogDirectories::new(runtime, loaded, directories.offline);
            let broker = node
                .start_broker(runtime, &config, directories, port, loggers)
                .await?;
            broker.offer_node_metrics(node.monitor.node_metrics(runtime, &config));
            let inter_broker = node.security.inter_broker.clone();
            node.mirrors = Some(Mirrors::start(runtime, &config, &broker, inter_broker));
            node.serve_clients(runtime, &config, broker, listeners.brokers, quotas)
                .await?;
        } else if let Some(controller) = &controller {
            let disk = Arc::new(ControllerDisk::new(runtime, &disk, points.reserve()));
            node.monitor
                .update(|parts| parts.controller_disk = Some(disk));
            controller.offer_node_metrics(node.monitor.node_metrics(runtime, &config));
        }

        node.monitor.accept_logins(runtime, &config, &node.security);
        if let Some(logins) = node.monitor.login_server() {
            node.listening
                .share_users(logins.name(), logins.control())
                .await;
        }
        node.monitor.update(|parts| parts.phase = Phase::Serving);
        Ok(node)
    }

    async fn start_broker(
        &self,
        runtime: &Runtime,
        config: &ServerConfig,
        directories: LogDirectories,
        controller: Arc<dyn ControllerPort>,
        loggers: Arc<dyn Loggers>,
    ) -> Result<Arc<Broker>, StartError> {
        let config = BrokerConfig {
            cluster_id: self.properties.cluster_id.clone(),
            advertised: self.advertised.clone(),
            shutdown_patience: SHUTDOWN_TIMEOUT,
            checkpoint_interval: config.checkpoint_interval.max(CHECKPOINT_INTERVAL_MIN),
            inter_broker: self.security.inter_broker.clone(),
            loggers,
            server: config.clone(),
        };

        select! {
            broker = start_in_task(runtime, config, directories, controller, &self.metalog) => {
                broker.map_err(StartError::Refused)
            }
            error = self.metalog.failed() => Err(error.into()),
        }
    }

    async fn serve_clients(
        &mut self,
        runtime: &Runtime,
        config: &ServerConfig,
        broker: Arc<Broker>,
        bound: Vec<listeners::BoundListener>,
        quotas: ConnectionQuotas,
    ) -> Result<(), StartError> {
        let service = with_service_principals(Arc::new(BrokerService(broker.clone())), config);
        let credentials: Arc<dyn Credentials> = Arc::new(BrokerCredentials(broker.clone()));
        let shared = Limits {
            descriptors: Some(self.descriptors.connections.clone()),
            observer: self.monitor.observer(),
            ..limits(config, Lane::Data, quotas.clone())
        };

        let runtime = runtime.clone();
        let users = credentials.clone();
        let limits = shared.clone();
        let serving = Serving {
            serve: Box::new(move |config, security, bound| {
                serve(
                    &runtime,
                    config,
                    vec![bound],
                    &service,
                    &limits,
                    security,
                    &users,
                )
            }),
            quotas,
            memory: shared.memory.clone(),
            credentials,
            security: self.security.clone(),
        };
        self.servers = Box::pin(self.listening.start(&broker, bound, serving)).await?;

        self.monitor.update(|parts| {
            parts.broker = Some(broker.clone());
            parts.broker_listeners = Some(self.listening.metrics.clone());
            parts.limits.push(("broker", shared));
        });
        self.broker = Some(broker);
        Ok(())
    }

    /// The address for clients, or for controllers if the node is not a broker.
    pub fn address(&self) -> SocketAddr {
        let server = self.servers.first().or(self.controllers.first());
        server
            .expect("a node has at least one listener")
            .local_addr()
    }

    /// The names and addresses of the listeners for clients and brokers, in the order of
    /// `listeners`.
    pub fn broker_listeners(&self) -> impl Iterator<Item = (&str, SocketAddr)> {
        self.servers
            .iter()
            .map(|server| (server.name(), server.local_addr()))
    }

    /// The names and addresses of the listeners for controllers.
    pub fn controller_listeners(&self) -> impl Iterator<Item = (&str, SocketAddr)> {
        self.controllers
            .iter()
            .map(|server| (server.name(), server.local_addr()))
    }

    /// The advertised address of the listener `name`.
    pub fn advertised(&self, name: &str) -> Option<&Endpoint> {
        self.advertised
            .iter()
            .find(|listener| listener.name == name)
            .map(|listener| &listener.endpoint)
    }

    /// The listeners for metrics and health.
    pub fn monitor(&self) -> &Monitor {
        &self.monitor
    }

    /// The cluster's id.
    pub fn cluster_id(&self) -> &str {
        &self.properties.cluster_id
    }

    /// The broker, for tests and the simulator; `None` if the node is not a broker.
    pub fn broker(&self) -> Option<&Arc<Broker>> {
        self.broker.as_ref()
    }

    /// The metadata log, for tests and the simulator.
    pub fn metalog(&self) -> &MetaLog {
        &self.metalog
    }

    /// Waits until the node has failed, and returns the reason. The process must then end.
    /// Acknowledged records are safe, and the next start recovers.
    pub async fn failed(&self) -> String {
        let broker = async {
            match &self.broker {
                Some(broker) => broker.failed().await,
                None => std::future::pending().await,
            }
        };
        select! {
            reason = broker => reason,
            error = self.metalog.failed() => error.to_string(),
        }
    }

    /// Stops the node cleanly: no new requests, all pending replies sent, everything synced. Other
    /// controllers can still connect until this one has resigned.
    pub async fn stop(self) -> Result<(), String> {
        self.monitor.update(|parts| parts.phase = Phase::Stopping);
        if let Some(broker) = &self.broker {
            broker.prepare_to_stop().await;
        }

        let mut servers = self.servers;
        servers.extend(self.mirrors.and_then(|mirrors| mirrors.stop()));
        servers.extend(self.listening.stop().await);

        // Without its metadata log, a node never learns that a broker is gone for which a request waits.
        select! {
            () = Server::stop_all(servers) => {}
            _ = self.metalog.failed() => {}
        }

        // The broker awaits this once it has closed its own logs.
        let close_metalog = async {
            self.metalog
                .shutdown()
                .await
                .map_err(|error| error.to_string())
        };
        let stopped = match self.broker {
            Some(broker) => {
                // Without its metadata log, a node would only keep its vote from the quorum meanwhile.
                select! {
                    () = broker.hand_over() => {}
                    _ = self.metalog.failed() => {}
                }
                broker.stop(close_metalog).await
            }
            None => close_metalog.await,
        };
        Server::stop_all(self.controllers).await;
        self.monitor.stop().await;
        stopped
    }
}

/// The broker's connection to the active controller. If there are other controllers, this also
/// registers the node's own controller.
fn controller_port(
    runtime: &Runtime,
    config: &ServerConfig,
    member: &Member,
    own: Option<&Arc<ControllerService>>,
    advertised: &[Listener],
    security: ClientSecurity,
) -> Arc<dyn ControllerPort> {
    if let Some(own) = own
        && !member.has_peers
    {
        return Arc::new(OwnController::new(runtime, own.clone(), config));
    }

    let channel = controllers::channel(runtime, config, &member.metalog, own.cloned(), security);
    if let Some(own) = own {
        controllers::register(runtime, own, member, &channel, config, advertised);
    }
    Arc::new(AnyController::new(channel, config))
}

/// Accepts connections from controllers, brokers and tools.
fn serve_controllers(
    runtime: &Runtime,
    config: &ServerConfig,
    bound: Vec<listeners::BoundListener>,
    service: &Arc<ControllerService>,
    security: &NodeSecurity,
    monitor: &Monitor,
) -> Vec<Server> {
    // no limit per address, because several nodes may share one
    let shared = ConnectionLimits {
        max: config.connections.max,
        ..ConnectionLimits::default()
    };
    let quotas = ConnectionQuotas::new(runtime, shared);
    let limits = Limits {
        replaces_idle: true,
        observer: monitor.observer(),
        ..limits(config, Lane::Control, quotas)
    };

    let servers = serve(
        runtime,
        config,
        bound,
        &service.served(),
        &limits,
        security,
        &service.credentials(),
    );
    if !servers.is_empty() {
        monitor.update(|parts| {
            parts.controller_listeners = servers.iter().map(Server::metrics).collect();
            parts.limits.push(("controller", limits));
        });
    }
    servers
}

/// Starts a server with `service` on each of the listeners.
fn serve(
    runtime: &Runtime,
    config: &ServerConfig,
    bound: Vec<listeners::BoundListener>,
    service: &Arc<dyn Service>,
    limits: &Limits,
    security: &NodeSecurity,
    credentials: &Arc<dyn Credentials>,
) -> Vec<Server> {
    let is_shared = config.broker_listeners().count() > 1;

    let mut servers = Vec::new();
    for bound in bound {
        let name = bound.config.name.as_str();
        let limits = Limits {
            max_connections: config.connections.max_of(name),
            max_connection_rate: config.connections.rate_of(name),
            is_protected: is_shared && name == config.inter_broker_listener_name,
            is_for_brokers: name == config.inter_broker_listener_name,
            ..limits.clone()
        };

        let security = security.of_listener(config, name, credentials);
        let server = milena_rpc::serve_secured(
            runtime,
            name,
            bound.listener,
            service.clone(),
            limits,
            security,
        );
        servers.push(server);
    }
    servers
}

/// Reads the checkpoints of the directories, and replays their journals. A directory with an error
/// is skipped, unless it has the metadata log, or is a broker's last one for partitions.
async fn load(
    runtime: &Runtime,
    config: &ServerConfig,
    all: &mut NodeDirectories,
    metadata_points: &RecoveryPoints,
) -> Result<Vec<LogDirectory>, StartError> {
    let mut loaded = Vec::new();
    for usable in &all.usable {
        match load_one(runtime, config, usable, &all.usable, metadata_points).await {
            Ok(directory) => loaded.push(directory),
            Err(error) if usable.role.metadata => return Err(error.into()),
            Err(error) => {
                let directory = usable.disk.path();
                tracing::error!(
                    directory,
                    %error,
                    "log directory left out; its partitions are offline"
                );
                milena_probe::audit!(
                    &milena_broker::BadNews::LeftOutDirectory(directory.to_owned()),
                    error.to_string()
                );
                all.offline.push(directory.to_owned());
            }
        }
    }

    if config.roles.broker && !loaded.iter().any(|directory| directory.role().partitions) {
        return Err(DirectoryError::NoneLeft(all.offline.join(", ")).into());
    }

    Ok(loaded)
}

pub(crate) async fn load_one(
    runtime: &Runtime,
    config: &ServerConfig,
    directory: &NodeDirectory,
    all: &[NodeDirectory],
    metadata_points: &RecoveryPoints,
) -> Result<LogDirectory, LogError> {
    let points = if directory.role.metadata {
        metadata_points.clone()
    } else {
        RecoveryPoints::load(runtime, &directory.disk).await?
    };

    if let Err(error) = points.reserve().fill().await {
        // if the disk has a problem, later operations report it
        tracing::warn!(
            directory = directory.disk.path(),
            %error,
            "the reserved disk space could not be created"
        );
    }

    let id = directory.properties.directory_id;
    let others = all
        .iter()
        .filter(|other| other.properties.directory_id != id);
    let other_disks = others.map(|other| other.disk.clone()).collect();

    // The memory for requests follows the limit of a container, so a part of it does too.
    let tail_bytes = (config.queued_max_request_bytes / 4 / config.log_dirs.len().max(1)) as u64;
    LogDirectory::open(
        runtime,
        id,
        directory.role,
        points,
        config.journal,
        tail_bytes,
        other_disks,
    )
    .await
}

/// Starts the broker in a separate task. If the metadata log fails in the meantime, only the wait
/// is dropped, and not the side effects of the start.
async fn start_in_task(
    runtime: &Runtime,
    config: BrokerConfig,
    directories: LogDirectories,
    controller: Arc<dyn ControllerPort>,
    metalog: &MetaLog,
) -> Result<Arc<Broker>, String> {
    let (sender, receiver) = oneshot::channel();
    let task_runtime = runtime.clone();
    let metalog = metalog.clone();
    runtime.spawn(Lane::Data, "broker-start", async move {
        let broker = Broker::start(&task_runtime, config, directories, controller, &metalog).await;
        // the receiver is gone if the metadata log has failed
        let _ = sender.send(broker);
    });

    receiver.await.expect("the task always sends a result")
}

/// The connection limits for all listeners of clients and brokers together.
async fn shared_limits(
    runtime: &Runtime,
    config: &ServerConfig,
) -> Result<ConnectionQuotas, StartError> {
    let (limits, mut unknown_hosts) = listeners::shared_limits(runtime, &config.connections).await;
    match unknown_hosts.pop() {
        Some(problem) => Err(StartError::NotYet(problem)),
        None => Ok(ConnectionQuotas::new(runtime, limits)),
    }
}

fn limits(config: &ServerConfig, lane: Lane, quotas: ConnectionQuotas) -> Limits {
    Limits {
        max_frame_bytes: config.socket_request_max_bytes,
        memory: RequestMemory::for_frames(
            config.queued_max_request_bytes as u64,
            config.socket_request_max_bytes as u64,
        ),
        quotas: Some(quotas),
        idle: config.connections_max_idle.unwrap_or(Duration::MAX),
        lane,
        ..Limits::default()
    }
}
