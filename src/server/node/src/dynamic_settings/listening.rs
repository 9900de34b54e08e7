//! Keeps the listeners of a broker in step with its dynamic settings: which are open, their limits,
//! and their TLS and SASL settings. What cannot be used never replaces what works. Open connections
//! stay, unless their listener is removed.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_broker::Broker;
use milena_config::{
    ConnectionsConfig, Dynamic, Listener, ListenerSecuritySettings, RunningConfig, ServerConfig,
};
use milena_metadata::dynamic;
use milena_probe::sometimes;
use milena_rpc::{
    ConnectionQuotas, ListenerLimits, ListenerMetrics, RequestMemory, Server, ServerControl,
};
use milena_runtime::sync::Mutex;
use milena_runtime::{Lane, Runtime, Shared, Task};
use milena_security::sasl::Credentials;

use crate::error::StartError;
use crate::listeners::{self, BoundListener};
use crate::security::{self, NodeSecurity};

/// The counts of the broker's open listeners, by name. A scrape does not wait for a change.
pub(crate) type MetricsByListener = Shared<BTreeMap<String, Arc<ListenerMetrics>>>;

/// The listeners of a node.
pub(crate) struct Listening {
    pub(super) runtime: Runtime,
    /// The configuration that the node was started with.
    pub(super) file: ServerConfig,
    /// `None` until the broker has started.
    broker: Shared<Option<Arc<Broker>>>,
    /// `None` unless clients are served. It is locked during a check and during a change.
    state: Mutex<Option<State>>,
    pub(crate) metrics: MetricsByListener,
}

/// Starts the server of a listener for clients and brokers.
type Serve = dyn Fn(&ServerConfig, &NodeSecurity, BoundListener) -> Vec<Server> + Send + Sync;

/// What is needed to serve a listener.
pub(crate) struct Serving {
    pub(crate) serve: Box<Serve>,
    pub(crate) quotas: ConnectionQuotas,
    pub(crate) memory: RequestMemory,
    pub(crate) credentials: Arc<dyn Credentials>,
    pub(crate) security: NodeSecurity,
}

struct State {
    serving: Serving,
    /// The broker's configuration that was applied last.
    applied: Arc<RunningConfig>,
    /// The configuration in effect.
    config: ServerConfig,
    /// By name, with those of controllers.
    open: BTreeMap<String, Open>,
    following: Option<Task>,
}

/// An open listener.
struct Open {
    listener: Listener,
    /// The settings in effect.
    security: ListenerSecuritySettings,
    /// `None` for a listener of controllers. Its limits are those of the file, so that a limit that
    /// locks everybody out can be taken back there.
    control: Option<ServerControl>,
    /// Other servers that have the users of this listener.
    with_same_users: Vec<ServerControl>,
    /// Its server, if it was opened while the node ran.
    added: Option<Server>,
}

impl Listening {
    pub(crate) fn new(runtime: &Runtime, file: &ServerConfig) -> Arc<Listening> {
        Arc::new(Listening {
            runtime: runtime.clone(),
            file: file.clone(),
            broker: runtime.shared(None),
            state: Mutex::new(None),
            metrics: runtime.shared(BTreeMap::new()),
        })
    }

    pub(super) fn broker(&self) -> Option<Arc<Broker>> {
        self.broker.with_now(|broker| broker.clone())
    }

    /// Serves the listeners of the file that are `bound`, and returns their servers. The stored
    /// settings apply from the first connection on.
    pub(crate) async fn start(
        self: &Arc<Listening>,
        broker: &Arc<Broker>,
        bound: Vec<BoundListener>,
        serving: Serving,
    ) -> Result<Vec<Server>, StartError> {
        let mut locked = self.state.lock().await;
        self.broker.with(|own| *own = Some(broker.clone())).await;
        let snapshot = broker.snapshot_now();
        let stored = dynamic(&snapshot.image, self.file.node_id);

        let mut state = State {
            serving,
            applied: snapshot.config.clone(),
            config: self.file.clone(),
            open: BTreeMap::new(),
            following: None,
        };
        for listener in &self.file.listeners {
            let open = Open::new(listener, &self.file);
            state.open.insert(listener.name.clone(), open);
        }

        if let Err(problem) = self.secure(&mut state, stored).await {
            // With the rules of the file, a listener could let in clients whom an administrator has
            // locked out. With its stores it works as it did before they were changed.
            // The fallback is for a node that is its own controller: it must run to be corrected.
            if stored.has_listener_rules() && !self.file.security.allows_listener_fallback {
                return Err(StartError::Security(format!(
                    "the dynamic settings of this broker cannot be applied: {problem}; to correct \
                     them, start it once with milena.allow.listener.fallback=true"
                )));
            }
            tracing::error!("a listener keeps the settings of the properties: {problem}");
        }
        self.limit(&mut state, &snapshot.config.connections).await;
        self.raise_memory(&state.serving, &snapshot.config);

        let mut servers = Vec::new();
        for bound in bound {
            if let Some(open) = state.open.get_mut(&bound.config.name) {
                let started = (state.serving.serve)(&state.config, &state.serving.security, bound);
                open.control = started.first().map(Server::control);
                self.add_metrics(started.first());
                servers.extend(started);
            }
        }
        self.open_added(&mut state).await;

        state.following = Some(self.follow(broker, &snapshot.config));
        *locked = Some(state);
        Ok(servers)
    }

    fn raise_memory(&self, serving: &Serving, config: &RunningConfig) {
        let bytes = self.file.queued_max_request_bytes as u64 + config.extra_request_bytes;
        serving.memory.raise_to(bytes);
    }

    fn add_metrics(&self, server: Option<&Server>) {
        if let Some(server) = server {
            let name = server.name().to_owned();
            self.metrics
                .with_now(|all| all.insert(name, server.metrics()));
        }
    }

    /// Applies each configuration of `broker` after `first`.
    fn follow(self: &Arc<Listening>, broker: &Arc<Broker>, first: &Arc<RunningConfig>) -> Task {
        let listening = self.clone();
        let broker = broker.clone();
        let mut seen = first.clone();
        self.runtime.spawn(Lane::Data, "listeners", async move {
            loop {
                broker
                    .until(|snapshot| !Arc::ptr_eq(&snapshot.config, &seen))
                    .await;
                seen = broker.snapshot_now().config.clone();
                listening.update().await;
            }
        })
    }

    /// Applies the newest settings, unless that was done.
    pub(super) async fn update(&self) {
        let mut locked = self.state.lock().await;
        let (Some(state), Some(broker)) = (locked.as_mut(), self.broker()) else {
            return;
        };
        let snapshot = broker.snapshot_now();
        if Arc::ptr_eq(&snapshot.config, &state.applied) {
            return;
        }

        state.applied = snapshot.config.clone();
        let stored = dynamic(&snapshot.image, self.file.node_id);
        if let Err(problem) = self.secure(state, stored).await {
            tracing::error!("the earlier settings of a listener stay in use: {problem}");
        }
        self.limit(state, &snapshot.config.connections).await;
        self.raise_memory(&state.serving, &snapshot.config);
        self.open_added(state).await;
    }

    /// Closes the listeners that `stored` removes, and gives the others their security settings.
    /// Returns the first problem; the other listeners are changed all the same.
    async fn secure(&self, state: &mut State, stored: Dynamic<'_>) -> Result<(), String> {
        let mut config = self
            .file
            .with_listeners_of(stored)
            .map_err(|error| error.to_string())?;
        config.connections = state.config.connections.clone();

        let mut outcome = Ok(());
        for (name, mut open) in std::mem::take(&mut state.open) {
            if config.listeners.contains(&open.listener) {
                let changed = self.secure_one(&state.serving, &mut open, &config).await;
                outcome = outcome.and(changed);
                state.open.insert(name, open);
            } else {
                self.metrics.with(|all| all.remove(&name)).await;
                open.close().await;
            }
        }

        let security = &state.serving.security;
        let outgoing = security.change_outgoing(&self.runtime, &state.config, &config);
        outcome = outcome.and(outgoing.await);
        state.config = config;
        outcome
    }

    async fn secure_one(
        &self,
        serving: &Serving,
        open: &mut Open,
        config: &ServerConfig,
    ) -> Result<(), String> {
        let security = &serving.security;
        let name = &open.listener.name;
        let wanted = &config.security.listeners[name];

        if wanted.sasl != open.security.sasl {
            let server = security.sasl_server(&self.runtime, config, name).await?;
            security.set_sasl(name, &wanted.sasl, server);
            if let Some(sasl) = security
                .of_listener(config, name, &serving.credentials)
                .sasl
            {
                for control in open.control.iter().chain(&open.with_same_users) {
                    control.change_sasl(sasl.clone());
                }
            }
            open.security.sasl.clone_from(&wanted.sasl);
            tracing::info!(listener = name, "new logins use the changed SASL settings");
        }

        if wanted.tls != open.security.tls {
            open.security.tls.clone_from(&wanted.tls);
            security.stores.change(name, wanted).await?;
        }
        Ok(())
    }

    async fn limit(&self, state: &mut State, connections: &ConnectionsConfig) {
        if state.config.connections == *connections {
            return;
        }

        sometimes!("the limits of connections were changed");
        let (limits, unknown_hosts) = listeners::shared_limits(&self.runtime, connections).await;
        for problem in unknown_hosts {
            tracing::warn!("{problem}");
        }
        state.serving.quotas.change_limits(limits);

        for (name, open) in &state.open {
            if let Some(control) = &open.control {
                control.change_limits(ListenerLimits {
                    max_connections: connections.max_of(name),
                    max_connection_rate: connections.rate_of(name),
                });
            }
        }
        state.config.connections = connections.clone();
    }

    /// Opens the listeners of the configuration that are not open. One that fails stays closed
    /// until the next change or start.
    async fn open_added(&self, state: &mut State) {
        for listener in &state.config.listeners {
            if state.open.contains_key(&listener.name) {
                continue;
            }

            let security = &mut state.serving.security;
            let bound = match self.prepare(security, &state.config, listener).await {
                Ok(bound) => bound,
                Err(problem) => {
                    tracing::error!(listener = listener.name, "not opened: {problem}");
                    continue;
                }
            };

            let address = bound.address();
            tracing::info!(listener = listener.name, %address, "listener opened, not advertised");
            let mut open = Open::new(listener, &state.config);
            open.added = (state.serving.serve)(&state.config, &state.serving.security, bound).pop();
            open.control = open.added.as_ref().map(Server::control);
            self.add_metrics(open.added.as_ref());
            state.open.insert(listener.name.clone(), open);
        }
    }

    /// Loads the security settings of a new listener into `security`, and binds its port.
    async fn prepare(
        &self,
        security: &mut NodeSecurity,
        config: &ServerConfig,
        listener: &Listener,
    ) -> Result<BoundListener, String> {
        security
            .add_listener(&self.runtime, config, &listener.name)
            .await?;

        let bound = listeners::listen(&self.runtime, listener.clone()).await;
        let bound = bound.map_err(|error| error.to_string())?;
        security::check_open_addresses(config, &[(&listener.name, bound.address())])
            .map_err(|error| error.to_string())?;
        Ok(bound)
    }

    /// Whether the listeners could follow `after`. Nothing changes. The stores of the listener that
    /// the setting `named` belongs to are read even if their names stay, as in Kafka.
    pub(super) async fn check(
        &self,
        after: Dynamic<'_>,
        named: Option<&str>,
    ) -> Result<(), String> {
        let locked = self.state.lock().await;
        let state = locked.as_ref().ok_or("The broker is stopping.")?;
        let config = self
            .file
            .with_listeners_of(after)
            .map_err(|error| error.to_string())?;
        let security = &state.serving.security;

        for listener in &config.listeners {
            let name = &listener.name;
            let wanted = &config.security.listeners[name];
            let Some(open) = state
                .open
                .get(name)
                .filter(|open| open.listener == *listener)
            else {
                // The port is free again when the result is dropped.
                self.prepare(&mut security.detached(&self.runtime), &config, listener)
                    .await?;
                continue;
            };

            let prefix = format!("listener.name.{}.", name.to_ascii_lowercase());
            let is_named = named.is_some_and(|named| named.starts_with(&prefix));
            if is_named || wanted.tls != open.security.tls {
                security.stores.check(name, wanted).await?;
            }
            if wanted.sasl != open.security.sasl {
                security.sasl_server(&self.runtime, &config, name).await?;
            }
            if let Some(control) = &open.control
                && open.security.authenticates()
            {
                security::check_open_addresses(&config, &[(name, control.local_addr())])
                    .map_err(|error| error.to_string())?;
            }
        }

        security
            .changed_login(&self.runtime, &state.config, &config)
            .await
            .map(drop)
    }

    /// Gives `server` the users of the listener `name` from now on, whenever they change.
    pub(crate) async fn share_users(&self, name: &str, server: ServerControl) {
        let mut locked = self.state.lock().await;
        let Some(state) = locked.as_mut() else {
            return;
        };
        let Some(open) = state.open.get_mut(name) else {
            return server.close();
        };

        let serving = &state.serving;
        let current = serving
            .security
            .of_listener(&state.config, name, &serving.credentials);
        if let Some(sasl) = current.sasl {
            server.change_sasl(sasl);
        }
        open.with_same_users.push(server);
    }

    /// Ends all changes. Returns the servers that were started while the node ran.
    pub(crate) async fn stop(&self) -> Vec<Server> {
        let Some(state) = self.state.lock().await.take() else {
            return Vec::new();
        };

        if let Some(following) = &state.following {
            following.abort();
        }
        let open = state.open.into_values();
        open.filter_map(|open| open.added).collect()
    }
}

impl Open {
    fn new(listener: &Listener, config: &ServerConfig) -> Open {
        Open {
            listener: listener.clone(),
            security: config.security.listeners[&listener.name].clone(),
            control: None,
            with_same_users: Vec::new(),
            added: None,
        }
    }

    /// Closes the port and its connections.
    async fn close(self) {
        tracing::info!(listener = self.listener.name, "listener closed");
        for control in self.control.iter().chain(&self.with_same_users) {
            control.close();
        }

        // The connections are not waited for: one of them may have asked for this change.
        if let Some(control) = &self.control {
            control.until_port_is_free().await;
        }
    }
}
