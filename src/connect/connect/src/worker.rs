//! A worker: starts and stops its parts.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use milena_access::ClusterLogin;
use milena_client::PartitionIndex;
use milena_client::state_topic::{CopyWatch, LoadRetry};
use milena_config::Endpoint;
use milena_connect_api::{Error, Plugin, Result, Validator};
use milena_http::Server;
use milena_runtime::sync::{Mutex, oneshot};
use milena_runtime::{BoxFuture, Lane, Runtime, Signal, Task, select};

use crate::failure::Failure;
use crate::inner::{Inner, client};
use crate::local::Local;
use crate::plugins::Plugins;
use crate::rest::Api;
use crate::settings::{DISABLED, StartError, WorkerConfig};
use crate::store::Store;
use crate::{confinement, group, reporter, supervisor};

const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Readers of a compacted topic must see each tombstone before it is removed.
const OFFSETS_INTERVAL: Duration = Duration::from_secs(30);

/// A running worker. Dropping it stops its tasks in the background; [`Worker::stop`] waits for
/// them.
pub struct Worker {
    servers: Vec<Server>,
    scheme: &'static str,
    /// Dropping it tells the keeper to stop.
    running: oneshot::Sender<()>,
    keeper: Task,
}

impl Worker {
    /// Binds the listeners, creates and reads the three topics, and starts to join the group. It
    /// waits for the brokers as long as it takes, and while a topic is the read-only copy of a
    /// mirror, and answers requests with 503 until then. Fails
    /// if an address cannot be bound, the brokers refuse its login, or a topic is unusable.
    pub async fn start(
        runtime: &Runtime,
        config: WorkerConfig,
        plugins: Vec<Plugin>,
    ) -> std::result::Result<Worker, StartError> {
        Worker::start_with_validators(runtime, config, plugins, Vec::new()).await
    }

    /// Like [`Worker::start`], with further checks for the configurations of some of the plugins.
    pub async fn start_with_validators(
        runtime: &Runtime,
        config: WorkerConfig,
        plugins: Vec<Plugin>,
        validators: Vec<Arc<dyn Validator>>,
    ) -> std::result::Result<Worker, StartError> {
        Worker::start_boxed(runtime, config, plugins, validators).await
    }

    /// The body of an `async fn` is compiled again in each crate that awaits it. Behind a box it is
    /// compiled only here.
    fn start_boxed(
        runtime: &Runtime,
        config: WorkerConfig,
        plugins: Vec<Plugin>,
        validators: Vec<Arc<dyn Validator>>,
    ) -> BoxFuture<'_, std::result::Result<Worker, StartError>> {
        Box::pin(Worker::start_parts(runtime, config, plugins, validators))
    }

    async fn start_parts(
        runtime: &Runtime,
        config: WorkerConfig,
        plugins: Vec<Plugin>,
        validators: Vec<Arc<dyn Validator>>,
    ) -> std::result::Result<Worker, StartError> {
        let mut plugins =
            Plugins::without(plugins, &config.values.list(DISABLED)).map_err(StartError)?;
        plugins.validators = validators;
        let login = match config.login.clone() {
            Some(login) => login,
            None => ClusterLogin::new(runtime, config.bootstrap.clone(), &config.security())
                .await
                .map_err(StartError)?,
        };

        let protection = login
            .protection(runtime, "connect", &config.http, &config.listeners)
            .await
            .map_err(StartError)?;

        let api = Arc::new(Api(runtime.shared(None)));
        let mut servers = Vec::new();
        for listener in &config.listeners {
            let server = Server::start_protected(
                runtime,
                listener,
                &config.http,
                api.clone(),
                protection.clone(),
            )
            .await;
            servers.push(server.map_err(|error| StartError(error.to_string()))?);
        }

        let id = worker_id(runtime, &config, servers.first().map(Server::address)).await;
        let topics =
            [&config.configs, &config.offsets, &config.statuses].map(|topic| topic.name.clone());
        let watch = CopyWatch::new(&client(runtime, &login, Lane::Data), topics.into());
        let mut keeper = Keeper {
            runtime: runtime.clone(),
            config,
            login,
            plugins,
            id,
            api,
            watch,
        };
        let inner = keeper.until_loaded().await?;

        let (running, stopped) = oneshot::channel();
        Ok(Worker {
            servers,
            scheme: protection.scheme(),
            running,
            keeper: runtime.spawn(Lane::Data, "connect keeper", keeper.run(inner, stopped)),
        })
    }

    /// The bound addresses of the REST API.
    pub fn addresses(&self) -> Vec<SocketAddr> {
        self.servers.iter().map(Server::address).collect()
    }

    /// `http` or `https`.
    pub fn scheme(&self) -> &'static str {
        self.scheme
    }

    /// Lets the tasks commit, for at most `task.shutdown.graceful.timeout.ms`, and leaves the
    /// group, so that other workers take the tasks at once.
    pub async fn stop(self) {
        drop(self.running);
        self.keeper.join().await;
    }
}

/// Runs the parts of a worker, except while its topics are copies. The connectors in them then run
/// on another cluster, and a sink would deliver each record twice.
struct Keeper {
    runtime: Runtime,
    config: WorkerConfig,
    login: ClusterLogin,
    plugins: Plugins,
    id: String,
    api: Arc<Api>,
    watch: CopyWatch,
}

impl Keeper {
    async fn run(mut self, mut inner: Arc<Inner>, mut stopped: oneshot::Receiver<()>) {
        let runtime = self.runtime.clone();
        loop {
            runtime.spawn(
                Lane::Data,
                "connect supervisor",
                supervisor::run(inner.clone()),
            );
            // Heartbeats must not wait for busy tasks.
            let membership = runtime.spawn(
                Lane::Control,
                "connect membership",
                group::run(inner.clone()),
            );
            let others = [
                runtime.spawn(Lane::Data, "connect configs", follow_configs(inner.clone())),
                runtime.spawn(Lane::Data, "connect offsets", follow_offsets(inner.clone())),
                runtime.spawn(Lane::Data, "connect reporter", reporter::run(inner.clone())),
            ];

            let is_stopped = select! {
                _ = &mut stopped => true,
                () = self.watch.until_taken_over() => false,
            };
            inner.update(|local| local.is_stopping = true);
            membership.join().await;
            others.iter().for_each(Task::abort);
            if is_stopped {
                return;
            }

            tracing::warn!(
                "a mirror has taken the topics of Connect over, so its tasks have stopped"
            );
            self.api.0.with(|worker| *worker = None).await;
            inner = select! {
                _ = &mut stopped => return,
                loaded = self.until_loaded_again() => loaded,
            };
        }
    }

    /// An error would end a first start. A worker that runs waits until the operator has mended it.
    async fn until_loaded_again(&mut self) -> Arc<Inner> {
        let mut retry = LoadRetry::new(
            &self.runtime,
            "Connect cannot load its topics again",
            RETRY_INTERVAL,
        );
        loop {
            match self.until_loaded().await {
                Ok(inner) => return inner,
                Err(error) => retry.after(error.to_string()).await,
            }
        }
    }

    /// Loads the state, and gives it to the REST API.
    async fn until_loaded(&mut self) -> std::result::Result<Arc<Inner>, StartError> {
        let mut retry = LoadRetry::new(
            &self.runtime,
            "Connect waits for its topics",
            RETRY_INTERVAL,
        );
        let inner = loop {
            let loaded = match self.watch.obstacle().await {
                Ok(None) => {
                    load(
                        &self.runtime,
                        &self.config,
                        &self.login,
                        &self.plugins,
                        &self.id,
                    )
                    .await
                }
                Ok(Some(reason)) => Err(Error::Retriable(reason)),
                Err(error) => Err(error.into_error()),
            };
            match loaded {
                Ok(inner) => break Arc::new(inner),
                Err(Error::Retriable(reason)) => retry.after(reason).await,
                Err(error) => return Err(StartError(error.to_string())),
            }
        };
        self.api
            .0
            .with(|worker| *worker = Some(inner.clone()))
            .await;
        Ok(inner)
    }
}

/// The advertised `host:port`. Each part is the configured one, or else that of the first listener.
async fn worker_id(runtime: &Runtime, config: &WorkerConfig, bound: Option<SocketAddr>) -> String {
    let host = if let Some(advertised) = config.values.get("rest.advertised.host.name") {
        advertised.to_owned()
    } else if bound.is_some_and(|address| address.ip().is_unspecified())
        && let Ok(own_name) = runtime.network.host_name().await
    {
        // Otherwise the workers of all machines would be 0.0.0.0.
        own_name
    } else if let Some(listener) = config.listeners.first()
        && !listener.host.is_empty()
    {
        listener.host.clone()
    } else {
        bound.map_or_else(String::new, |address| address.ip().to_string())
    };

    let bound_port = bound.map_or(0, |address| address.port());
    let port = config
        .values
        .parse("rest.advertised.port")
        .unwrap_or(bound_port);
    Endpoint { host, port }.to_string()
}

/// Opens the three topics, and reads the configurations.
async fn load(
    runtime: &Runtime,
    config: &WorkerConfig,
    login: &ClusterLogin,
    plugins: &Plugins,
    id: &str,
) -> Result<Inner> {
    let client = client(runtime, login, Lane::Data);
    let configs = Store::open(&client, &config.configs).await?;
    if configs.partitions().len() != 1 {
        return Err(Error::Fatal(format!(
            "topic {} must have one partition",
            configs.name()
        )));
    }
    let offsets = Arc::new(Store::open(&client, &config.offsets).await?);
    let statuses = Store::open(&client, &config.statuses).await?;
    configs.catch_up().await?;

    let rules = confinement::rules(config, login, &client).await?;
    let mut config = config.clone();
    config
        .providers
        .confine(rules.clone(), config.own_secrets.clone());

    Ok(Inner {
        runtime: runtime.clone(),
        confined: confinement::confine(runtime, rules)?,
        config,
        plugins: plugins.clone(),
        login: login.clone(),
        client,
        id: id.to_owned(),
        configs,
        offsets,
        statuses,
        local: runtime.shared(Local::default()),
        changed: Signal::new(),
        reported: Signal::new(),
        changing: Mutex::new(()),
    })
}

async fn follow_configs(worker: Arc<Inner>) {
    let client = client(&worker.runtime, &worker.login, Lane::Data);
    loop {
        let max_wait = Duration::from_secs(2);
        let polled = worker
            .configs
            .poll(&client, PartitionIndex(0), max_wait)
            .await;
        if let Err(error) = polled {
            tracing::warn!("Connect cannot read its configurations: {error}");
            worker.runtime.sleep(RETRY_INTERVAL).await;
        }

        worker.changed.raise();
    }
}

async fn follow_offsets(worker: Arc<Inner>) {
    loop {
        if let Err(error) = worker.offsets.catch_up().await {
            tracing::debug!("Connect cannot read its offsets: {error}");
        }
        worker.runtime.sleep(OFFSETS_INTERVAL).await;
    }
}
