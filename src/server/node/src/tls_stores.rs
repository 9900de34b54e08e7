//! Changes of key stores and trust stores through the dynamic configuration of a broker (KIP-226).
//! The files are on this machine, so this node checks a change before the controller stores it, and
//! applies it when it is committed.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_broker::{Broker, ControllerPort, NoController, Snapshot};
use milena_config::{Dynamic, SecurityProtocol, ServerConfig, Settings, TlsSettings};
use milena_metadata::{CommittedReply, ConfigResource, Reply, Request, Requester};
use milena_runtime::{BoxFuture, Lane, Runtime, Shared, Task};
use milena_tls::{Expiry, TlsAcceptor, TlsConnector};
use milena_types::{ErrorCode, NodeId};
use milena_wire::Str;

/// Kafka's number of the resource type BROKER.
const BROKER: i8 = 4;
/// Kafka's number of the operation DELETE in IncrementalAlterConfigs.
const DELETE: i8 = 1;

/// The dynamic configuration of this broker and of all brokers.
#[derive(Clone, PartialEq, Default)]
struct Overrides {
    own: BTreeMap<String, String>,
    cluster: BTreeMap<String, String>,
}

/// What a request would change in the settings of this broker's listeners.
struct ListenerChange {
    /// The keys that are set or deleted.
    keys: Vec<String>,
    /// The dynamic configuration afterwards.
    after: Overrides,
}

/// The users of stores on a node, each with the name and protocol of its listener.
#[derive(Clone)]
pub(crate) struct TlsStores {
    runtime: Runtime,
    node: NodeId,
    settings: Arc<Settings>,
    acceptors: Vec<(String, SecurityProtocol, TlsAcceptor)>,
    connectors: Vec<(String, SecurityProtocol, TlsConnector)>,
    applied: Shared<Overrides>,
}

impl TlsStores {
    pub(crate) fn new(runtime: &Runtime, config: &ServerConfig) -> TlsStores {
        TlsStores {
            runtime: runtime.clone(),
            node: config.node_id,
            settings: Arc::new(config.settings.clone()),
            acceptors: Vec::new(),
            connectors: Vec::new(),
            applied: runtime.shared(Overrides::default()),
        }
    }

    pub(crate) fn add_acceptor(
        &mut self,
        listener: &str,
        protocol: SecurityProtocol,
        acceptor: TlsAcceptor,
    ) {
        self.acceptors
            .push((listener.to_owned(), protocol, acceptor));
    }

    pub(crate) fn add_connector(
        &mut self,
        listener: &str,
        protocol: SecurityProtocol,
        connector: TlsConnector,
    ) {
        self.connectors
            .push((listener.to_owned(), protocol, connector));
    }

    pub(crate) fn acceptor(&self, listener: &str) -> Option<TlsAcceptor> {
        self.acceptors
            .iter()
            .find(|(name, ..)| name == listener)
            .map(|(.., acceptor)| acceptor.clone())
    }

    /// When the stores of each listener expire. A listener and the node's connections to it have the
    /// same files, but not every side reads both stores.
    pub(crate) async fn expiries(&self) -> BTreeMap<&str, Expiry> {
        let mut all = BTreeMap::new();
        for (listener, _, acceptor) in &self.acceptors {
            all.insert(listener.as_str(), acceptor.expiry().await);
        }

        for (listener, _, connector) in &self.connectors {
            let expiry = connector.expiry(&self.runtime).await;
            let known: &mut Expiry = all.entry(listener.as_str()).or_default();
            known.keystore = known.keystore.or(expiry.keystore);
            known.truststore = known.truststore.or(expiry.truststore);
        }
        all
    }

    fn is_empty(&self) -> bool {
        self.acceptors.is_empty() && self.connectors.is_empty()
    }

    /// Applies the configuration in the broker's metadata, now and in a task after each change. No
    /// task is started on a node without TLS.
    pub(crate) async fn follow(&self, broker: &Arc<Broker>) -> Option<Task> {
        if self.is_empty() {
            return None;
        }

        let mut applied = self.apply(&broker.snapshot_now()).await;
        let stores = self.clone();
        let broker = broker.clone();
        Some(self.runtime.spawn(Lane::Data, "tls-stores", async move {
            loop {
                broker
                    .until(|snapshot| stores.overrides(snapshot) != applied)
                    .await;
                applied = stores.apply(&broker.snapshot_now()).await;
            }
        }))
    }

    /// `controller`, with a check of changed stores in front of it.
    pub(crate) fn guard(&self, controller: Arc<dyn ControllerPort>) -> Arc<dyn ControllerPort> {
        if self.is_empty() {
            controller
        } else {
            Arc::new(Guard {
                controller,
                stores: self.clone(),
            })
        }
    }

    fn overrides(&self, snapshot: &Snapshot) -> Overrides {
        let overrides_of = |resource| snapshot.image.overrides(&resource).clone();
        Overrides {
            own: overrides_of(ConfigResource::broker(self.node)),
            cluster: overrides_of(ConfigResource::cluster()),
        }
    }

    fn settings_of(
        &self,
        overrides: &Overrides,
        listener: &str,
        protocol: SecurityProtocol,
    ) -> Result<TlsSettings, String> {
        let all = self.settings.under(Dynamic {
            own: &overrides.own,
            cluster: &overrides.cluster,
        });
        all.tls_of(listener, protocol)
            .map(Option::unwrap_or_default)
            .map_err(|error| error.to_string())
    }

    async fn apply(&self, snapshot: &Snapshot) -> Overrides {
        let overrides = self.overrides(snapshot);
        self.applied
            .with_now(|applied| applied.clone_from(&overrides));

        let settings =
            |listener: &str, protocol| match self.settings_of(&overrides, listener, protocol) {
                Ok(settings) => Some(settings),
                Err(error) => {
                    tracing::error!(listener, "the earlier TLS stores stay in use: {error}");
                    None
                }
            };

        for (listener, protocol, acceptor) in &self.acceptors {
            if let Some(settings) = settings(listener, *protocol) {
                acceptor.reconfigure(settings).await;
            }
        }

        for (listener, protocol, connector) in &self.connectors {
            if let Some(settings) = settings(listener, *protocol) {
                connector.reconfigure(&self.runtime, settings).await;
            }
        }

        overrides
    }

    /// What `request` would change for this broker; `None` if it names no key of a listener.
    fn changed_by(&self, request: &Request) -> Option<ListenerChange> {
        let is_own = |kind: i8, name: &Str| kind == BROKER && name.parse() == Ok(self.node.get());

        // Each key with its new value, or with `None` if it is deleted.
        let mut changes = Vec::new();
        match request {
            Request::AlterConfigs(request) => {
                let own = request
                    .resources
                    .iter()
                    .find(|resource| is_own(resource.resource_type, &resource.resource_name))?;
                for config in &own.configs {
                    let value = match config.config_operation {
                        DELETE => None,
                        _ => config.value.as_ref(),
                    };
                    changes.push((&config.name, value));
                }
            }
            Request::ReplaceConfigs(request) => {
                let own = request
                    .resources
                    .iter()
                    .find(|resource| is_own(resource.resource_type, &resource.resource_name))?;
                for config in &own.configs {
                    changes.push((&config.name, config.value.as_ref()));
                }
            }
            _ => return None,
        }

        let mut after = self.applied.with_now(|applied| applied.clone());
        let mut keys = Vec::new();
        if matches!(request, Request::ReplaceConfigs(_)) {
            // This request also deletes all keys that it does not name.
            let replaced = std::mem::take(&mut after.own);
            keys.extend(replaced.into_keys());
        }

        for (name, value) in changes {
            let name = name.to_string();
            match value {
                Some(value) => after.own.insert(name.clone(), value.to_string()),
                None => after.own.remove(&name),
            };
            keys.push(name);
        }

        keys.retain(|key| key.starts_with("listener.name."));
        (!keys.is_empty()).then_some(ListenerChange { keys, after })
    }

    /// Checks that the listeners that `change` concerns could use their stores after it.
    async fn check(&self, change: &ListenerChange) -> Result<(), String> {
        for (listener, protocol, acceptor) in &self.acceptors {
            let prefix = format!("listener.name.{}.", listener.to_ascii_lowercase());
            if change.keys.iter().any(|key| key.starts_with(&prefix)) {
                let refuse = |reason: String| format!("listener {listener}: {reason}");
                let settings = self
                    .settings_of(&change.after, listener, *protocol)
                    .map_err(refuse)?;
                acceptor
                    .check(settings)
                    .await
                    .map_err(|error| refuse(error.to_string()))?;
            }
        }

        Ok(())
    }
}

/// Checks changes of this node's stores before they reach the controller.
struct Guard {
    controller: Arc<dyn ControllerPort>,
    stores: TlsStores,
}

impl ControllerPort for Guard {
    fn send(&self, request: Request) -> BoxFuture<'static, Result<CommittedReply, NoController>> {
        self.controller.send(request)
    }

    fn send_for(
        &self,
        request: Request,
        requester: Requester,
    ) -> BoxFuture<'static, Result<CommittedReply, NoController>> {
        let Some(change) = self.stores.changed_by(&request) else {
            return self.controller.send_for(request, requester);
        };

        let controller = self.controller.clone();
        let stores = self.stores.clone();
        Box::pin(async move {
            // the controller authorizes first, so that only an administrator can make this node
            // open a file
            let mut trial = controller
                .send_for(validate_only(request.clone()), requester.clone())
                .await?;

            let mut results = results(&mut trial.reply);
            let is_allowed = results
                .iter()
                .any(|result| result.is_ok() && result.is_of(stores.node));
            if is_allowed && let Err(reason) = stores.check(&change).await {
                // Nothing is stored, so the resources that would have succeeded get the error.
                for result in results.iter_mut().filter(|result| result.is_ok()) {
                    *result.code = ErrorCode::InvalidRequest.code();
                    *result.message = Some(Str::copy_from(&reason));
                }
                return Ok(trial);
            }

            controller.send_for(request, requester).await
        })
    }

    fn pass_on(
        &self,
        request: milena_rpc::Request,
    ) -> BoxFuture<'static, Result<milena_rpc::Reply, NoController>> {
        self.controller.pass_on(request)
    }

    fn until_lost(&self) -> BoxFuture<'static, ()> {
        self.controller.until_lost()
    }
}

fn validate_only(mut request: Request) -> Request {
    match &mut request {
        Request::AlterConfigs(request) => request.validate_only = true,
        Request::ReplaceConfigs(request) => request.validate_only = true,
        _ => {}
    }
    request
}

/// The result for one resource in the reply of either API.
struct ResourceResult<'a> {
    kind: i8,
    name: &'a Str,
    code: &'a mut i16,
    message: &'a mut Option<Str>,
}

impl ResourceResult<'_> {
    fn is_ok(&self) -> bool {
        *self.code == ErrorCode::None.code()
    }

    fn is_of(&self, node: NodeId) -> bool {
        self.kind == BROKER && self.name.parse() == Ok(node.get())
    }
}

fn results(reply: &mut Reply) -> Vec<ResourceResult<'_>> {
    macro_rules! results_of {
        ($response:expr) => {
            $response.responses.iter_mut().map(|result| ResourceResult {
                kind: result.resource_type,
                name: &result.resource_name,
                code: &mut result.error_code,
                message: &mut result.error_message,
            })
        };
    }

    match reply {
        Reply::AlterConfigs(response) => results_of!(response).collect(),
        Reply::ReplaceConfigs(response) => results_of!(response).collect(),
        _ => Vec::new(),
    }
}
