//! What a secured node tells its children about logging in, and the login that a child makes of it.
//! [`milena_node::services`] has the node's side.

use std::net::SocketAddr;

use milena_access::{ClusterLogin, UserListener};
use milena_client::{HostPort, OwnNode, Security, SecuritySettings};
use milena_config::{HttpUser, Origin, Secret, ServerConfig, Setting};
use milena_node::services::{self, ServiceListeners};
use milena_rpc::ClientSecurity;
use milena_runtime::Runtime;
use milena_security::sasl::{Mechanism, SaslClient};
use milena_terminal::Problem;
use serde_json::{Value, json};

const LOGGER: &str = "milena::services::node_login";

/// The only service that calls others with a login of its own.
const CALLER: &str = "sql";

/// The child's side.
pub struct NodeLogin {
    /// The configuration of the node.
    pub config: ServerConfig,
    service: String,
    secret: String,
    address: HostPort,
    advertised: HostPort,
    users: Option<HostPort>,
    /// With these the SQL server logs in to the registry and to Connect.
    pub caller: HttpUser,
}

/// What the child that is `service` is told. `advertised` is the broker's address on the
/// inter-broker listener.
pub fn to_json(
    config: &ServerConfig,
    listeners: &ServiceListeners,
    advertised: &str,
    service: &str,
    caller: &Secret,
) -> Value {
    let plain = config.settings.iter().map(|(key, value, _)| [key, value]);
    let of_listeners = config
        .settings
        .of_listeners()
        .map(|(key, value, _)| [key, value]);

    json!({
        "settings": Vec::from_iter(plain.chain(of_listeners)),
        "service": service,
        "secret": listeners.secrets.get(service).map(Secret::expose),
        "address": listeners.address().to_string(),
        "advertised": advertised,
        "users": listeners.users_address().as_ref().map(SocketAddr::to_string),
        "caller": caller.expose(),
    })
}

/// The settings in a JSON array of pairs.
pub fn settings(pairs: &Value) -> Option<Vec<Setting>> {
    let mut settings = Vec::new();
    for pair in pairs.as_array()? {
        settings.push(Setting {
            key: pair[0].as_str()?.to_owned(),
            value: pair[1].as_str()?.to_owned(),
            origin: Origin::CommandLine,
        });
    }
    Some(settings)
}

impl NodeLogin {
    /// Reads what [`to_json`] has written.
    pub fn from_json(json: &Value) -> Option<NodeLogin> {
        let text = |key: &str| json[key].as_str().map(str::to_owned);
        let address = |key: &str| json[key].as_str()?.parse().ok();
        let (config, _) = ServerConfig::new(settings(&json["settings"])?).ok()?;

        Some(NodeLogin {
            config,
            service: text("service")?,
            secret: text("secret")?,
            address: address("address")?,
            advertised: address("advertised")?,
            users: address("users"),
            caller: HttpUser {
                name: CALLER.to_owned(),
                password: text("caller")?,
            },
        })
    }

    /// The service's login. If its own file names a `security.protocol`, it logs in with that, at
    /// the file's `bootstrap` servers or else at the inter-broker listener.
    pub async fn login(
        &self,
        runtime: &Runtime,
        own: &SecuritySettings,
        bootstrap: Option<Vec<HostPort>>,
    ) -> Result<ClusterLogin, Problem> {
        let advertised = vec![self.advertised.clone()];
        let (bootstrap, security) = if own.properties().contains_key("security.protocol") {
            let security = own.load(runtime).await.map_err(|error| error.to_string())?;
            (bootstrap.unwrap_or(advertised), security)
        } else {
            (advertised, self.security(runtime).await)
        };

        let mut mechanisms = Vec::new();
        if let Some((_, listener)) = services::user_listener(&self.config) {
            for sasl in &listener.sasl {
                mechanisms.extend(Mechanism::from_name(&sasl.mechanism));
            }
        }
        let users = self.users.clone().map(|address| UserListener {
            bootstrap: vec![address],
            security: ClientSecurity::default(),
            mechanisms,
        });

        let services = match self.service.as_str() {
            "registry" | "connect" => vec![self.caller.clone()],
            _ => Vec::new(),
        };

        Ok(ClusterLogin {
            bootstrap,
            security,
            is_protected: services::is_protected(&self.config),
            users,
            services,
        })
    }

    async fn security(&self, runtime: &Runtime) -> Security {
        // a single node needs no credentials for other brokers
        let brokers = services::inter_broker_security(runtime, &self.config)
            .await
            .unwrap_or_else(|error| {
                tracing::debug!(
                    target: LOGGER,
                    "{} cannot log in to other brokers: {error}",
                    self.service
                );
                ClientSecurity::default()
            });
        let login = SaslClient::with_password(Mechanism::Plain, &self.service, &self.secret);
        Security::from(brokers).with_own_node(OwnNode {
            service: self.service.clone(),
            advertised: self.advertised.clone(),
            address: self.address.clone(),
            login: ClientSecurity::new(None, Some(login)),
        })
    }
}
