//! How the services that `milena serve` starts log in to a secured node, without any setting.
//!
//! The node opens two listeners on the loopback address. At one, each service logs in with a secret
//! that was made at this start. At the other, the services check the passwords and tokens of their
//! HTTP users. To other brokers a service connects as this broker does, and names itself in its
//! client id. Either way it acts as `Service:NAME`.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use milena_broker::BrokerService;
use milena_config::{ClientSecuritySettings, HttpAuthentication, Secret, ServerConfig};
use milena_rpc::{ClientSecurity, Limits, ListenerSecurity, SaslListener, Server, Service};
use milena_runtime::Runtime;
use milena_security::sasl::{Credentials, NoCredentials, SaslServer, ServerParts};
use milena_tls::TlsConnector;

use crate::Node;
use crate::sasl::NodeSasl;
use crate::security::BrokerCredentials;
pub use crate::security::{is_protected, is_secured, user_listener};
use crate::service_principals::{NAMES, for_own_services};

const LOOPBACK: &str = "127.0.0.1";
const LOGIN_BYTES_MAX: usize = 4096;

/// How the node's broker connects to other brokers. The error is one sentence.
pub async fn inter_broker_security(
    runtime: &Runtime,
    config: &ServerConfig,
) -> Result<ClientSecurity, String> {
    let settings = &config.security.inter_broker;

    // the cluster id matters only to servers
    let sasl = NodeSasl::new(runtime, config, "")
        .await
        .map_err(|error| error.to_string())?;
    let login = settings
        .sasl
        .as_ref()
        .map(|login| sasl.client(login, &config.inter_broker_listener_name))
        .transpose()
        .map_err(|error| error.to_string())?;

    let tls = settings.tls.clone().map(TlsConnector::between_nodes);
    Ok(ClientSecurity::new(tls, login))
}

/// A secret of 256 bits.
pub fn new_secret(runtime: &Runtime) -> Secret {
    let words = (0..4).map(|_| format!("{:016x}", runtime.entropy.next_u64()));
    Secret::new(String::from_iter(words))
}

/// The loopback listeners of a node.
pub struct ServiceListeners {
    /// The password of each service, by its name.
    pub secrets: BTreeMap<&'static str, Secret>,
    services: Server,
    users: Option<Server>,
}

impl ServiceListeners {
    /// Opens the listeners of `node`, which was started with `config`. The error is one sentence.
    pub async fn open(
        runtime: &Runtime,
        node: &Node,
        config: &ServerConfig,
    ) -> Result<ServiceListeners, String> {
        let broker = node.broker().ok_or("the node is not a broker")?;
        let service: Arc<dyn Service> = Arc::new(BrokerService(broker.clone()));

        let secrets = BTreeMap::from_iter(NAMES.map(|name| (name, new_secret(runtime))));
        let named = for_own_services(service.clone());

        // under the name of the inter-broker listener, so that metadata has addresses that this
        // machine can reach
        let services = serve(
            runtime,
            config,
            &config.inter_broker_listener_name,
            named,
            logins(&secrets)?,
        )
        .await?;

        let credentials: Arc<dyn Credentials> = Arc::new(BrokerCredentials(broker.clone()));
        let mut users = None;
        if config.http.authentication != HttpAuthentication::None
            && let Some((name, _)) = user_listener(config)
            && let Some(sasl) = node.security.of_listener(config, name, &credentials).sasl
        {
            let server = serve(runtime, config, name, service, sasl).await?;
            node.listening.share_users(name, server.control()).await;
            users = Some(server);
        }

        Ok(ServiceListeners {
            secrets,
            services,
            users,
        })
    }

    /// Where the services log in.
    pub fn address(&self) -> SocketAddr {
        self.services.local_addr()
    }

    /// Where their users log in.
    pub fn users_address(&self) -> Option<SocketAddr> {
        self.users.as_ref().map(Server::local_addr)
    }

    /// Closes the listeners, and waits for their connections to end.
    pub async fn stop(self) {
        let mut servers = vec![self.services];
        servers.extend(self.users);
        Server::stop_all(servers).await;
    }
}

/// Opens a listener on the loopback address.
pub(crate) async fn serve(
    runtime: &Runtime,
    config: &ServerConfig,
    name: &str,
    service: Arc<dyn Service>,
    sasl: SaslListener,
) -> Result<Server, String> {
    let listener = runtime
        .network
        .listen(LOOPBACK, 0)
        .await
        .map_err(|error| error.to_string())?;
    let limits = Limits {
        max_frame_bytes: config.socket_request_max_bytes,
        ..Limits::default()
    };
    let security = ListenerSecurity {
        sasl: Some(sasl),
        failure_delay: config.security.failed_authentication_delay,
        ..ListenerSecurity::default()
    };
    Ok(milena_rpc::serve_secured(
        runtime, name, listener, service, limits, security,
    ))
}

/// PLAIN, with one user for each service.
pub(crate) fn logins(secrets: &BTreeMap<&str, Secret>) -> Result<SaslListener, String> {
    let users = String::from_iter(
        secrets
            .iter()
            .map(|(name, secret)| format!(" user_{name}=\"{}\"", secret.expose())),
    );
    let jaas = format!("org.apache.kafka.common.security.plain.PlainLoginModule required{users};");

    let properties = [
        ("security.protocol", "SASL_PLAINTEXT"),
        ("sasl.mechanism", "PLAIN"),
        ("sasl.jaas.config", &jaas),
    ];
    let properties =
        BTreeMap::from_iter(properties.map(|(key, value)| (key.to_owned(), value.to_owned())));
    let settings =
        ClientSecuritySettings::from_properties(&properties).map_err(|error| error.to_string())?;

    let server = SaslServer::new("SERVICES", settings.sasl.as_slice(), ServerParts::default());
    Ok(SaslListener {
        server: server.map_err(|error| error.to_string())?,
        credentials: Arc::new(NoCredentials),
        max_receive_bytes: LOGIN_BYTES_MAX,
        max_reauth: BTreeMap::new(),
    })
}
