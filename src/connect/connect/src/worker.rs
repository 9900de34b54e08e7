//! A worker: starts its parts, and holds what they share.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use milena_access::ClusterLogin;
use milena_client::{Client, ClientConfig, PartitionIndex, TopicName};
use milena_config::Endpoint;
use milena_connect_api::{Config, Error, Plugin, Result, Validator};
use milena_http::Server;
use milena_runtime::sync::Mutex;
use milena_runtime::{Lane, Runtime, Shared, Signal, Task};

use crate::assignment::TaskId;
use crate::failure::Failure;
use crate::group::Membership;
use crate::plugins::Plugins;
use crate::reporter::Reports;
use crate::rest::Api;
use crate::security::Role;
use crate::settings::{DISABLED, StartError, StorageTopic, WorkerConfig};
use crate::store::Store;
use crate::store::configs::Configs;
use crate::store::offsets::SourceOffsets;
use crate::store::statuses::Statuses;
use crate::supervisor::Running;
use crate::validate::OFFSETS_TOPIC;
use crate::{confinement, group, reporter, supervisor};

const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Readers of a compacted topic must see each tombstone before it is removed.
const OFFSETS_INTERVAL: Duration = Duration::from_secs(30);

/// A running worker. Dropping it stops its tasks in the background; [`Worker::stop`] waits for them.
pub struct Worker {
    inner: Arc<Inner>,
    servers: Vec<Server>,
    scheme: &'static str,
    membership: Option<Task>,
    others: Vec<Task>,
}

pub(crate) struct Inner {
    pub runtime: Runtime,
    /// The same runtime, for paths that the configuration of a connector names.
    pub confined: Runtime,
    pub config: WorkerConfig,
    pub plugins: Plugins,
    pub login: ClusterLogin,
    pub client: Client,
    /// The advertised `host:port`.
    pub id: String,
    pub configs: Store<Configs>,
    pub offsets: Arc<Store<SourceOffsets>>,
    pub statuses: Store<Statuses>,
    pub local: Shared<Local>,
    /// Raised when `configs` or `local` may have changed.
    pub changed: Signal,
    /// Held while this worker changes `configs`.
    pub changing: Mutex<()>,
}

/// What only this worker knows.
#[derive(Default)]
pub(crate) struct Local {
    /// `None` while the group may have given its tasks to others.
    pub membership: Option<Arc<Membership>>,
    pub running: BTreeMap<TaskId, Running>,
    pub reports: Reports,
    pub has_joined: bool,
    pub is_stopping: bool,
}

impl Worker {
    /// Binds the listeners, creates and reads the three topics, and starts to join the group. It waits for the
    /// brokers as long as it takes, and answers requests with 503 until then. Fails if an address cannot be bound,
    /// the brokers refuse its login, or a topic is unusable.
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
        let mut plugins = Plugins::without(plugins, &config.values.list(DISABLED)).map_err(StartError)?;
        plugins.validators = validators;
        let login = match config.login.clone() {
            Some(login) => login,
            None => ClusterLogin::new(runtime, config.bootstrap.clone(), &config.security())
                .await
                .map_err(StartError)?,
        };
        let protection = login.protection(runtime, "connect", &config.http, &config.listeners).await;
        let protection = protection.map_err(StartError)?;
        let (api, mut servers) = (Arc::new(Api(runtime.shared(None))), Vec::new());
        for at in &config.listeners {
            let server =
                Server::start_protected(runtime, at, &config.http, api.clone(), protection.clone()).await;
            servers.push(server.map_err(|error| StartError(error.to_string()))?);
        }
        let id = worker_id(&config, servers.first().map(Server::address));
        let mut logged = String::new();
        let inner = loop {
            match Inner::load(runtime, &config, &login, &plugins, &id).await {
                Ok(inner) => break Arc::new(inner),
                Err(Error::Retriable(reason)) if reason == logged => {}
                Err(Error::Retriable(reason)) => {
                    tracing::warn!("Connect waits for its topics: {reason}");
                    logged = reason;
                }
                Err(error) => return Err(StartError(error.to_string())),
            }
            runtime.sleep(RETRY_INTERVAL).await;
        };
        api.0.with_now(|worker| *worker = Some(inner.clone()));
        runtime.spawn(Lane::Data, "connect supervisor", supervisor::run(inner.clone()));
        // heartbeats must not wait for busy tasks
        let membership = Some(runtime.spawn(Lane::Control, "connect membership", group::run(inner.clone())));
        let others = vec![
            runtime.spawn(Lane::Data, "connect configs", follow_configs(inner.clone())),
            runtime.spawn(Lane::Data, "connect offsets", follow_offsets(inner.clone())),
            runtime.spawn(Lane::Data, "connect reporter", reporter::run(inner.clone())),
        ];
        Ok(Worker { inner, servers, scheme: protection.scheme(), membership, others })
    }

    /// The bound addresses of the REST API.
    pub fn addresses(&self) -> Vec<SocketAddr> {
        self.servers.iter().map(Server::address).collect()
    }

    /// `http` or `https`.
    pub fn scheme(&self) -> &'static str {
        self.scheme
    }

    /// Lets the tasks commit, for at most `task.shutdown.graceful.timeout.ms`, and leaves the group, so that other
    /// workers take the tasks at once.
    pub async fn stop(mut self) {
        self.inner.update(|local| local.is_stopping = true);
        if let Some(membership) = self.membership.take() {
            membership.join().await;
        }
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.inner.update(|local| local.is_stopping = true);
        self.others.iter().for_each(Task::abort);
    }
}

fn worker_id(config: &WorkerConfig, bound: Option<SocketAddr>) -> String {
    let named = config.listeners.first().map(|at| at.host.as_str()).filter(|host| !host.is_empty());
    let host = config.values.get("rest.advertised.host.name").or(named).map(str::to_owned);
    let host = host.or(bound.map(|at| at.ip().to_string())).unwrap_or_default();
    let port = config.values.parse("rest.advertised.port").ok().or(bound.map(|at| at.port()));
    Endpoint { host, port: port.unwrap_or_default() }.to_string()
}

/// A client with connections of its own, for requests that wait at the broker.
pub(crate) fn client(runtime: &Runtime, login: &ClusterLogin, lane: Lane) -> Client {
    login.client(runtime, client_config(lane))
}

fn client_config(lane: Lane) -> ClientConfig {
    ClientConfig {
        client_id: "milena-connect".to_owned(),
        request_timeout: Duration::from_secs(8),
        connect_timeout: Duration::from_secs(5),
        api_timeout: Duration::from_secs(15),
        // a leader that is cut off from the controller does not say that it was replaced
        metadata_max_age: Duration::from_secs(10),
        // a topic that a broker creates would not be compacted
        allow_auto_create_topics: false,
        lane,
        ..ClientConfig::default()
    }
}

impl Inner {
    async fn load(
        runtime: &Runtime,
        config: &WorkerConfig,
        login: &ClusterLogin,
        plugins: &Plugins,
        id: &str,
    ) -> Result<Inner> {
        let client = client(runtime, login, Lane::Data);
        let configs = Store::open(runtime, &client, &config.configs).await?;
        if configs.partitions().len() != 1 {
            return Err(Error::Fatal(format!("topic {} must have one partition", configs.name)));
        }
        let offsets = Arc::new(Store::open(runtime, &client, &config.offsets).await?);
        let statuses = Store::open(runtime, &client, &config.statuses).await?;
        configs.catch_up().await?;

        let rules = confinement::rules(config, login, &client).await?;
        let mut config = config.clone();
        config.providers.confine(rules.clone(), config.own_secrets.clone());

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
            changing: Mutex::new(()),
        })
    }

    /// A client for the tasks of `connector`, with the login that the worker's keys and its overrides give `role`.
    pub async fn client_of(&self, role: Role, connector: &Config, settings: &ClientConfig) -> Result<Client> {
        let Some(own) = role.security(&self.config.values, connector) else {
            return Ok(self.login.client(&self.runtime, settings.clone()));
        };
        let security =
            own.load_with_tokens_from(&self.runtime, self.runtime_for_tokens(role, connector)).await;
        let security = security.map_err(|error| Error::Fatal(error.to_string()))?;
        Ok(Client::with_security(&self.runtime, self.login.bootstrap.clone(), settings.clone(), security))
    }

    /// The client that creates the topics of `connector`, and changes the offsets of its group.
    pub async fn admin_of(&self, connector: &Config) -> Result<Client> {
        match Role::Admin.security(&self.config.values, connector) {
            Some(_) => self.client_of(Role::Admin, connector, &client_config(Lane::Data)).await,
            None => Ok(self.client.clone()),
        }
    }

    /// The id of the Kafka cluster.
    pub async fn cluster_id(&self) -> Result<Option<String>> {
        match self.client.cluster().await.cluster_id {
            Some(id) => Ok(Some(id)),
            None => Ok(self.client.describe_cluster().await.map_err(Failure::into_error)?.cluster_id),
        }
    }

    pub fn update(&self, change: impl FnOnce(&mut Local)) {
        self.local.with_now(change);
        self.changed.raise();
    }

    pub fn membership(&self) -> Option<Arc<Membership>> {
        self.local.with_now(|local| local.membership.clone())
    }

    /// The topics with the offsets of a source. The later one takes precedence, and all are written.
    pub async fn offset_stores(&self, connector: &Config) -> Result<Vec<Arc<Store<SourceOffsets>>>> {
        let mut stores = vec![self.offsets.clone()];
        if let Some(name) = connector.get(OFFSETS_TOPIC).filter(|name| *name != self.offsets.name.as_str()) {
            let name = TopicName::new(name).map_err(|error| Error::Fatal(error.to_string()))?;
            let topic = StorageTopic { name, ..self.config.offsets.clone() };
            stores.push(Arc::new(Store::open(&self.runtime, &self.client, &topic).await?));
        }
        Ok(stores)
    }
}

async fn follow_configs(worker: Arc<Inner>) {
    let client = client(&worker.runtime, &worker.login, Lane::Data);
    loop {
        if let Err(error) = worker.configs.fetch(&client, PartitionIndex(0), Duration::from_secs(2)).await {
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
