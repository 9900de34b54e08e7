//! What the parts of a worker share: its settings, clients and topics.

use std::sync::Arc;
use std::time::Duration;

use milena_access::ClusterLogin;
use milena_client::{Client, ClientConfig, TopicName, state_topic};
use milena_connect_api::{Config, Error, Result};
use milena_runtime::sync::Mutex;
use milena_runtime::{Lane, Runtime, Shared, Signal};

use crate::failure::Failure;
use crate::keys::OFFSETS_TOPIC;
use crate::local::{Local, Membership, Reports};
use crate::plugins::Plugins;
use crate::security::Role;
use crate::settings::{StorageTopic, WorkerConfig};
use crate::store::Store;
use crate::store::configs::Configs;
use crate::store::offsets::SourceOffsets;
use crate::store::statuses::Statuses;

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
    /// Raised instead when only the report of a task has changed.
    pub reported: Signal,
    /// Held while this worker changes `configs`.
    pub changing: Mutex<()>,
}

impl Inner {
    /// A client for the tasks of `connector`, with the login that the worker's keys and its
    /// overrides give `role`.
    pub async fn client_of(
        &self,
        role: Role,
        connector: &Config,
        settings: &ClientConfig,
    ) -> Result<Client> {
        let Some(own) = role.security(&self.config.values, connector) else {
            return Ok(self.login.client(&self.runtime, settings.clone()));
        };

        let token_runtime = self.runtime_for_tokens(role, connector);
        let security = own
            .load_with_tokens_from(&self.runtime, token_runtime)
            .await
            .map_err(|error| Error::Fatal(error.to_string()))?;
        Ok(Client::with_security(
            &self.runtime,
            self.login.bootstrap.clone(),
            settings.clone(),
            security,
        ))
    }

    /// The client that creates the topics of `connector`, and changes the offsets of its group.
    pub async fn admin_of(&self, connector: &Config) -> Result<Client> {
        if Role::Admin
            .security(&self.config.values, connector)
            .is_none()
        {
            return Ok(self.client.clone());
        }

        let settings = client_config(Lane::Data);
        self.client_of(Role::Admin, connector, &settings).await
    }

    /// The id of the Kafka cluster.
    pub async fn cluster_id(&self) -> Result<Option<String>> {
        if let Some(id) = self.client.cluster().await.cluster_id {
            return Ok(Some(id));
        }

        let cluster = self.client.describe_cluster().await;
        Ok(cluster.map_err(Failure::into_error)?.cluster_id)
    }

    /// Changes `local`, and wakes all that wait for a change.
    pub fn update(&self, change: impl FnOnce(&mut Local)) {
        self.local.with_now(change);
        self.changed.raise();
    }

    /// Changes the reports, and wakes the reporter alone. The supervisor would visit all tasks.
    pub fn report(&self, change: impl FnOnce(&mut Reports)) {
        self.local.with_now(|local| change(&mut local.reports));
        self.reported.raise();
    }

    pub fn membership(&self) -> Option<Arc<Membership>> {
        self.local.with_now(|local| local.membership.clone())
    }

    /// The topics with the offsets of a source. The later one takes precedence, and all are
    /// written.
    pub async fn offset_stores(
        &self,
        connector: &Config,
    ) -> Result<Vec<Arc<Store<SourceOffsets>>>> {
        let mut stores = vec![self.offsets.clone()];
        if let Some(name) = connector.get(OFFSETS_TOPIC)
            && name != self.offsets.name().as_str()
        {
            let name = TopicName::new(name).map_err(|error| Error::Fatal(error.to_string()))?;
            let topic = StorageTopic {
                name,
                ..self.config.offsets.clone()
            };
            stores.push(Arc::new(Store::open(&self.client, &topic).await?));
        }

        Ok(stores)
    }
}

/// A client with connections of its own, for requests that wait at the broker.
pub(crate) fn client(runtime: &Runtime, login: &ClusterLogin, lane: Lane) -> Client {
    login.client(runtime, client_config(lane))
}

fn client_config(lane: Lane) -> ClientConfig {
    ClientConfig {
        request_timeout: Duration::from_secs(8),
        api_timeout: Duration::from_secs(15),
        lane,
        ..state_topic::client_config("milena-connect")
    }
}
