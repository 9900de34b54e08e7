//! Turns a node's security settings into what its listeners and its own connections use. Everything
//! is read and checked before the node starts, so that a mistake ends the start with one sentence.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use milena_broker::Broker;
use milena_config::{ClientSecuritySettings, ListenerSecuritySettings, SaslSettings, ServerConfig};
use milena_rpc::{ClientSecurity, ListenerSecurity, SaslListener};
use milena_runtime::{BoxFuture, Runtime, SecurityProtocol, Shared};
use milena_security::sasl::{
    Credentials, DelegationToken, SaslClient, SaslServer, ScramCredential, ScramMechanism,
};
use milena_tls::{TlsAcceptor, TlsConnector};

use crate::error::StartError;
use crate::listeners::Listeners;
use crate::quorum::{controller_listener, has_other_controllers};
use crate::sasl::NodeSasl;
use crate::tls_stores::TlsStores;

/// The security of a node. Without security settings it is empty. Clones share the logins.
#[derive(Clone)]
pub(crate) struct NodeSecurity {
    /// For connections to other brokers.
    pub(crate) inter_broker: ClientSecurity,
    /// For connections to controllers.
    pub(crate) controller: ClientSecurity,
    pub(crate) stores: TlsStores,
    /// By the name of the listener.
    sasl: Shared<BTreeMap<String, Logins>>,
    /// The login to other brokers, once dynamic settings have changed it.
    changed_login: Shared<Option<SaslClient>>,
    /// What SCRAM derives the salts of unknown users from.
    seed: String,
}

/// The SASL side of one listener.
#[derive(Clone)]
struct Logins {
    server: SaslServer,
    /// The longest session, by the name of the mechanism.
    max_reauth: BTreeMap<String, Duration>,
}

/// Fails as a first start would if the key stores or the logins of `config` cannot be used.
pub fn check_security<'a>(
    runtime: &'a Runtime,
    config: &'a ServerConfig,
) -> BoxFuture<'a, Result<(), StartError>> {
    Box::pin(async move { NodeSecurity::load(runtime, config, None).await.map(drop) })
}

impl NodeSecurity {
    /// `cluster_id` is `None` before the first start of a single node.
    pub(crate) async fn load(
        runtime: &Runtime,
        config: &ServerConfig,
        cluster_id: Option<&str>,
    ) -> Result<NodeSecurity, StartError> {
        let settings = &config.security;
        let has_sasl = settings
            .listeners
            .values()
            .any(|listener| !listener.sasl.is_empty());

        // SCRAM derives the salts of unknown users from the seed, so it must not be guessable.
        let seed = match cluster_id {
            None if has_sasl => runtime.entropy.uuid().to_string(),
            Some(id) => id.to_owned(),
            None => String::new(),
        };
        let sasl = NodeSasl::new(runtime, config, &seed)
            .await
            .map_err(refused)?;

        let mut security = NodeSecurity {
            inter_broker: ClientSecurity::default(),
            controller: ClientSecurity::default(),
            stores: TlsStores::new(runtime),
            sasl: runtime.shared(BTreeMap::new()),
            changed_login: runtime.shared(None),
            seed,
        };
        let has_peers = has_other_controllers(config);
        let between_brokers = &config.inter_broker_listener_name;

        for (name, listener) in &settings.listeners {
            if let Some(tls) = listener.tls.clone() {
                let is_for_nodes =
                    name == between_brokers || config.controller_listener_names.contains(name);
                let acceptor = if has_peers && name == between_brokers {
                    TlsAcceptor::load_between_nodes(runtime, tls).await
                } else if is_for_nodes || cluster_id.is_none() {
                    TlsAcceptor::load(runtime, tls).await
                } else {
                    TlsAcceptor::load_for_clients(runtime, tls).await
                };
                let acceptor = acceptor.map_err(|error| of_listener(name, error))?;
                security.stores.set_acceptor(name, Some(acceptor));
            }

            if !listener.sasl.is_empty() {
                let server = sasl.server(&listener.sasl, name).await.map_err(refused)?;
                security.set_sasl(name, &listener.sasl, server);
            }
        }

        if has_peers {
            let usable = without_missing_login(config, &sasl);
            security.inter_broker = security
                .client(
                    runtime,
                    &sasl,
                    between_brokers,
                    &usable,
                    TlsConnector::between_nodes,
                )
                .await?;

            let name = controller_listener(config);
            security.controller = security
                .client(
                    runtime,
                    &sasl,
                    &name,
                    &settings.controller,
                    TlsConnector::new,
                )
                .await?;
        } else {
            // A single node connects to itself only to validate schema ids, so an error in the
            // settings for that does not keep it from starting.
            let to_itself = security
                .client(
                    runtime,
                    &sasl,
                    between_brokers,
                    &settings.inter_broker,
                    TlsConnector::pinned,
                )
                .await;
            security.inter_broker = to_itself.unwrap_or_default();
        }

        security.inter_broker = security
            .inter_broker
            .clone()
            .following(security.changed_login.clone());
        Ok(security)
    }

    /// A copy whose listeners can be changed without an effect on this one.
    pub(crate) fn detached(&self, runtime: &Runtime) -> NodeSecurity {
        NodeSecurity {
            sasl: runtime.shared(BTreeMap::new()),
            ..self.clone()
        }
    }

    /// Loads the settings of the listener `name`, which the running node did not have. The error is
    /// one sentence.
    pub(crate) async fn add_listener(
        &mut self,
        runtime: &Runtime,
        config: &ServerConfig,
        name: &str,
    ) -> Result<(), String> {
        let listener = &config.security.listeners[name];

        let mut acceptor = None;
        if let Some(tls) = listener.tls.clone() {
            let loaded = TlsAcceptor::load(runtime, tls).await;
            acceptor = Some(loaded.map_err(|error| of_listener(name, error).to_string())?);
        }
        self.stores.set_acceptor(name, acceptor);

        if listener.sasl.is_empty() {
            self.sasl.with(|all| all.remove(name)).await;
        } else {
            let server = self.sasl_server(runtime, config, name).await?;
            self.set_sasl(name, &listener.sasl, server);
        }
        Ok(())
    }

    /// The SASL server that `config` gives the listener `name`. The error is one sentence.
    pub(crate) async fn sasl_server(
        &self,
        runtime: &Runtime,
        config: &ServerConfig,
        name: &str,
    ) -> Result<SaslServer, String> {
        // A new node without SASL has no seed yet.
        let seed = match self.seed.as_str() {
            "" => runtime.entropy.uuid().to_string(),
            seed => seed.to_owned(),
        };

        let sasl = NodeSasl::new(runtime, config, &seed).await;
        let sasl = sasl.map_err(|error| error.to_string())?;
        let server = sasl.server(&config.security.listeners[name].sasl, name);
        server.await.map_err(|error| error.to_string())
    }

    /// Replaces the SASL side that [`NodeSecurity::of_listener`] returns for `name`.
    pub(crate) fn set_sasl(&self, name: &str, mechanisms: &[SaslSettings], server: SaslServer) {
        let max_reauth = mechanisms
            .iter()
            .filter_map(|settings| Some((settings.mechanism.clone(), settings.max_reauth?)))
            .collect();
        let logins = Logins { server, max_reauth };
        self.sasl
            .with_now(|all| all.insert(name.to_owned(), logins));
    }

    /// The login to other brokers in `new`, if it differs from that in `old`.
    pub(crate) async fn changed_login(
        &self,
        runtime: &Runtime,
        old: &ServerConfig,
        new: &ServerConfig,
    ) -> Result<Option<SaslClient>, String> {
        let wanted = &new.security.inter_broker.sasl;
        let Some(login) = wanted
            .as_ref()
            .filter(|_| *wanted != old.security.inter_broker.sasl)
        else {
            return Ok(None);
        };

        let sasl = NodeSasl::new(runtime, new, &self.seed).await;
        let sasl = sasl.map_err(|error| error.to_string())?;
        match sasl.client(login, &new.inter_broker_listener_name) {
            Ok(client) => Ok(Some(client)),
            // As at its start, a broker that is its own quorum needs no login.
            Err(_) if new.quorum.is_own && self.inter_broker.sasl().is_none() => Ok(None),
            Err(error) => Err(error.to_string()),
        }
    }

    /// Uses the settings of `new` for new connections to other nodes.
    pub(crate) async fn change_outgoing(
        &self,
        runtime: &Runtime,
        old: &ServerConfig,
        new: &ServerConfig,
    ) -> Result<(), String> {
        let controller = controller_listener(new);
        for (listener, before, settings) in [
            (
                &new.inter_broker_listener_name,
                &old.security.inter_broker,
                &new.security.inter_broker,
            ),
            (
                &controller,
                &old.security.controller,
                &new.security.controller,
            ),
        ] {
            if let Some(tls) = &settings.tls
                && settings.tls != before.tls
            {
                self.stores.change_outgoing(listener, tls).await;
            }
        }

        if let Some(login) = self.changed_login(runtime, old, new).await? {
            self.changed_login
                .with(|current| *current = Some(login))
                .await;
        }
        Ok(())
    }

    /// For connections to the listener `name` of other nodes.
    async fn client(
        &mut self,
        runtime: &Runtime,
        sasl: &NodeSasl,
        name: &str,
        settings: &ClientSecuritySettings,
        connector: fn(milena_config::TlsSettings) -> TlsConnector,
    ) -> Result<ClientSecurity, StartError> {
        let tls = settings.tls.clone().map(connector);
        if let Some(tls) = &tls {
            tls.load(runtime)
                .await
                .map_err(|error| of_listener(name, error))?;
            self.stores.add_connector(name, tls.clone());
        }

        let login = match &settings.sasl {
            Some(login) => Some(sasl.client(login, name).map_err(refused)?),
            None => None,
        };
        Ok(ClientSecurity::new(tls, login))
    }

    /// How the listener `name` authenticates its clients.
    pub(crate) fn of_listener(
        &self,
        config: &ServerConfig,
        name: &str,
        credentials: &Arc<dyn Credentials>,
    ) -> ListenerSecurity {
        let settings = &config.security;
        let logins = self.sasl.with_now(|all| all.get(name).cloned());
        let sasl = |Logins { server, max_reauth }| SaslListener {
            server,
            credentials: credentials.clone(),
            max_receive_bytes: settings.sasl_max_receive_size,
            max_reauth,
        };

        ListenerSecurity {
            tls: self.stores.acceptor(name),
            sasl: logins.map(sasl),
            failure_delay: settings.failed_authentication_delay,
            ..ListenerSecurity::default()
        }
    }
}

/// The settings for connections to other brokers. As in Kafka, a broker that is its own quorum
/// starts without a user name and password for them, since it may never have another broker to
/// connect to.
fn without_missing_login(config: &ServerConfig, sasl: &NodeSasl) -> ClientSecuritySettings {
    let mut settings = config.security.inter_broker.clone();
    if let Some(login) = &settings.sasl
        && login.mechanism != "OAUTHBEARER"
        && let Err(missing) = sasl.client(login, &config.inter_broker_listener_name)
        && config.quorum.is_own
    {
        tracing::warn!(
            "this broker cannot log in to other brokers, so none should join it: {missing}"
        );
        settings.sasl = None;
    }
    settings
}

fn refused(error: impl ToString) -> StartError {
    StartError::Security(error.to_string())
}

fn of_listener(name: &str, error: impl std::fmt::Display) -> StartError {
    StartError::Security(format!("listener {name}: {error}"))
}

/// Whether a client without settings cannot work with this node.
pub fn is_secured(config: &ServerConfig) -> bool {
    config.security.authorizer.is_some()
        || broker_listeners(config)
            .any(|(_, listener)| listener.protocol() != SecurityProtocol::Plaintext)
}

/// Whether this node needs a login or has ACLs.
pub fn is_protected(config: &ServerConfig) -> bool {
    config.security.authorizer.is_some()
        || broker_listeners(config).any(|(_, listener)| listener.authenticates())
}

/// The listener whose users are those of HTTP: the first with SASL, and that between brokers only
/// if no other has it.
pub fn user_listener(config: &ServerConfig) -> Option<(&str, &ListenerSecuritySettings)> {
    let with_sasl = broker_listeners(config).filter(|(_, listener)| !listener.sasl.is_empty());

    // `false` sorts first, so any other listener is preferred.
    with_sasl.min_by_key(|(name, _)| *name == config.inter_broker_listener_name)
}

fn broker_listeners(
    config: &ServerConfig,
) -> impl Iterator<Item = (&str, &ListenerSecuritySettings)> {
    config.broker_listeners().filter_map(|listener| {
        let (name, settings) = config.security.listeners.get_key_value(&listener.name)?;
        Some((name.as_str(), settings))
    })
}

/// Warns of listeners that other machines can reach and use without authentication, or refuses
/// them.
pub(crate) fn check_open_listeners(
    config: &ServerConfig,
    bound: &Listeners,
) -> Result<(), StartError> {
    let all = bound.brokers.iter().chain(&bound.controllers);
    let addresses: Vec<(&String, SocketAddr)> = all
        .map(|listener| (&listener.config.name, listener.address()))
        .collect();
    check_open_addresses(config, &addresses)
}

/// As [`check_open_listeners`], for the listeners with these names and addresses.
pub(crate) fn check_open_addresses(
    config: &ServerConfig,
    addresses: &[(&String, SocketAddr)],
) -> Result<(), StartError> {
    let mut open = Vec::new();
    for &(name, address) in addresses {
        let settings = config.security.listeners.get(name);
        let authenticates = settings.is_some_and(|settings| settings.authenticates());
        if !authenticates && !address.ip().to_canonical().is_loopback() {
            open.push(format!("{name} ({address})"));
        }
    }
    if open.is_empty() {
        return Ok(());
    }

    let fact = format!(
        "other machines can connect to {} without authentication",
        open.join(" and ")
    );
    let advice = "use SASL or ssl.client.auth=required, or listen on 127.0.0.1 (see \
     docs/operate/security.md)";
    if !config.security.allows_open_listeners {
        return Err(StartError::Security(format!(
            "{fact}, and milena.allow.open.listeners is false: {advice}"
        )));
    }

    tracing::warn!("{fact}: {advice}");
    Ok(())
}

/// The SCRAM credentials and tokens in a broker's newest metadata.
pub(crate) struct BrokerCredentials(pub(crate) Arc<Broker>);

impl Credentials for BrokerCredentials {
    fn scram(&self, user: &str, mechanism: ScramMechanism) -> Option<ScramCredential> {
        Credentials::scram(&self.0.snapshot_now().image, user, mechanism)
    }

    fn token(&self, id: &str) -> Option<DelegationToken> {
        Credentials::token(&self.0.snapshot_now().image, id)
    }
}
