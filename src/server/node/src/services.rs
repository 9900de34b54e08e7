//! How the services that `milena serve` starts log in to a secured node, without any setting.
//!
//! The node opens two listeners on the loopback address. At one, each service logs in with a secret that was made at this
//! start. At the other, the services check the passwords and tokens of their HTTP users. To other brokers a service
//! connects as this broker does, and names itself in its client id. Either way it acts as `Service:NAME`.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use milena_broker::BrokerService;
use milena_client::SERVICE_CLIENT_ID;
use milena_config::{
    ClientSecuritySettings, HttpAuthentication, ListenerSecuritySettings, Secret, ServerConfig,
};
use milena_rpc::{
    Call, ClientSecurity, ConnectionInfo, Limits, ListenerSecurity, Request, SaslListener, Server, Service,
};
use milena_runtime::{BoxFuture, Runtime, SecurityProtocol};
use milena_security::acl::SERVICE_KIND;
use milena_security::sasl::{Credentials, NoCredentials, SaslServer, ServerParts};
use milena_security::{Identity, Principal};
use milena_tls::TlsConnector;
use milena_wire::{ApiKey, Str};

use crate::Node;
use crate::sasl::NodeSasl;
use crate::security::BrokerCredentials;

/// The names of the services.
const NAMES: [&str; 3] = ["registry", "connect", "sql"];
const LOOPBACK: &str = "127.0.0.1";
const LOGIN_BYTES_MAX: usize = 4096;

/// Whether a client without settings cannot work with this node.
pub fn is_secured(config: &ServerConfig) -> bool {
    config.security.authorizer.is_some()
        || broker_listeners(config).any(|(_, listener)| listener.protocol() != SecurityProtocol::Plaintext)
}

/// Whether this node needs a login or has ACLs.
pub fn is_protected(config: &ServerConfig) -> bool {
    config.security.authorizer.is_some()
        || broker_listeners(config).any(|(_, listener)| listener.authenticates())
}

/// The listener whose users are those of HTTP: the first with SASL, and that between brokers only if no other has it.
pub fn user_listener(config: &ServerConfig) -> Option<(&str, &ListenerSecuritySettings)> {
    let with_sasl = broker_listeners(config).filter(|(_, listener)| !listener.sasl.is_empty());
    with_sasl.min_by_key(|(name, _)| *name == config.inter_broker_listener_name)
}

fn broker_listeners(config: &ServerConfig) -> impl Iterator<Item = (&str, &ListenerSecuritySettings)> {
    let settings = |name: &str| config.security.listeners.get_key_value(name);
    config.broker_listeners().filter_map(move |it| settings(&it.name)).map(|(name, it)| (name.as_str(), it))
}

/// How the node's broker connects to other brokers. The error is one sentence.
pub async fn inter_broker_security(
    runtime: &Runtime,
    config: &ServerConfig,
) -> Result<ClientSecurity, String> {
    let settings = &config.security.inter_broker;
    // the cluster id matters only to servers
    let sasl = NodeSasl::new(runtime, config, "").await.map_err(|error| error.to_string())?;
    let login = settings.sasl.as_ref().map(|login| sasl.client(login, &config.inter_broker_listener_name));
    let login = login.transpose().map_err(|error| error.to_string())?;
    Ok(ClientSecurity::new(settings.tls.clone().map(TlsConnector::between_nodes), login))
}

/// A secret of 256 bits.
pub fn new_secret(runtime: &Runtime) -> Secret {
    Secret::new(String::from_iter((0..4).map(|_| format!("{:016x}", runtime.entropy.next_u64()))))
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
        let serve = async |name: &str, service, sasl| {
            let listener = runtime.network.listen(LOOPBACK, 0).await.map_err(|error| error.to_string())?;
            let limits = Limits { max_frame_bytes: config.socket_request_max_bytes, ..Limits::default() };
            let failure_delay = config.security.failed_authentication_delay;
            let security =
                ListenerSecurity { sasl: Some(sasl), failure_delay, ..ListenerSecurity::default() };
            Ok::<_, String>(milena_rpc::serve_secured(runtime, name, listener, service, limits, security))
        };
        let secrets = BTreeMap::from_iter(NAMES.map(|name| (name, new_secret(runtime))));
        let named = Arc::new(Named { inner: service.clone(), proof: Proof::Login });
        // under the name of the inter-broker listener, so that metadata has addresses that this machine can reach
        let services =
            serve(&config.inter_broker_listener_name, named as Arc<dyn Service>, logins(&secrets)?).await?;
        let of_users =
            user_listener(config).filter(|_| config.http.authentication != HttpAuthentication::None);
        let credentials: Arc<dyn Credentials> = Arc::new(BrokerCredentials(broker.clone()));
        let sasl_of = |name| node.security.of_listener(config, name, &credentials).sasl;
        let users = match of_users.and_then(|(name, _)| Some((name, sasl_of(name)?))) {
            Some((name, sasl)) => Some(serve(name, service, sasl).await?),
            None => None,
        };
        Ok(ServiceListeners { secrets, services, users })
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
        Server::stop_all([self.services].into_iter().chain(self.users).collect()).await;
    }
}

/// PLAIN, with one user for each service.
fn logins(secrets: &BTreeMap<&str, Secret>) -> Result<SaslListener, String> {
    let users = String::from_iter(
        secrets.iter().map(|(name, secret)| format!(" user_{name}=\"{}\"", secret.expose())),
    );
    let jaas = format!("org.apache.kafka.common.security.plain.PlainLoginModule required{users};");
    let properties =
        [("security.protocol", "SASL_PLAINTEXT"), ("sasl.mechanism", "PLAIN"), ("sasl.jaas.config", &jaas)];
    let properties = BTreeMap::from_iter(properties.map(|(key, value)| (key.to_owned(), value.to_owned())));
    let settings = ClientSecuritySettings::from_properties(&properties).map_err(|error| error.to_string())?;
    let server = SaslServer::new("SERVICES", settings.sasl.as_slice(), ServerParts::default());
    Ok(SaslListener {
        server: server.map_err(|error| error.to_string())?,
        credentials: Arc::new(NoCredentials),
        max_receive_bytes: LOGIN_BYTES_MAX,
        max_reauth: BTreeMap::new(),
    })
}

/// `service`, at which the services of other nodes have their own principals. Without an authorizer that is `service`.
pub(crate) fn with_service_principals(service: Arc<dyn Service>, config: &ServerConfig) -> Arc<dyn Service> {
    let Some(authorizer) = &config.security.authorizer else { return service };
    let (listener, super_users) = (config.inter_broker_listener_name.clone(), authorizer.super_users.clone());
    Arc::new(Named { inner: service, proof: Proof::Broker { listener, super_users } })
}

/// What shows that a request comes from a service.
enum Proof {
    /// Only services can log in, each under its name.
    Login,
    /// A super user on the inter-broker listener names the service in its client id. It gains no permission by that.
    Broker { listener: String, super_users: Vec<String> },
}

impl Proof {
    /// The name of the service, and the client id without it.
    fn service<'r>(&self, connection: &'r ConnectionInfo, client_id: &'r str) -> Option<(&'r str, &'r str)> {
        let principal = &connection.identity.principal;
        let (name, rest) = match self {
            Proof::Login => (principal.name(), client_id),
            Proof::Broker { listener, super_users } => {
                let named = client_id.strip_prefix(SERVICE_CLIENT_ID)?.split_once(':')?;
                let is_super_user = super_users.iter().any(|user| user == principal.as_str());
                (is_super_user && connection.listener == *listener && !connection.identity.is_token)
                    .then_some(named)?
            }
        };
        (connection.is_authenticated && NAMES.contains(&name)).then_some((name, rest))
    }
}

struct Named {
    inner: Arc<dyn Service>,
    proof: Proof,
}

impl Service for Named {
    fn supports(&self, key: ApiKey) -> Option<RangeInclusive<i16>> {
        self.inner.supports(key)
    }

    fn call<'a>(&'a self, mut request: Request) -> BoxFuture<'a, Call> {
        let client_id = request.client_id.as_deref().unwrap_or_default();
        if let Some((name, client_id)) = self.proof.service(&request.connection, client_id) {
            let identity = Identity::of(Principal::new(SERVICE_KIND, name));
            request.client_id = Some(Str::copy_from(client_id));
            request.connection = Arc::new(request.connection.with_identity(identity));
        }
        self.inner.call(request)
    }

    fn admits(&self, peer: IpAddr) -> Result<(), Duration> {
        match self.proof {
            Proof::Login => Ok(()),
            Proof::Broker { .. } => self.inner.admits(peer),
        }
    }

    fn connected(&self, connection: &Arc<ConnectionInfo>) {
        self.inner.connected(connection);
    }

    fn disconnected(&self, connection: &Arc<ConnectionInfo>) {
        self.inner.disconnected(connection);
    }
}

#[cfg(test)]
mod tests {
    use milena_runtime::ConnectionSecurity;

    use super::*;

    #[test]
    fn only_a_super_user_on_the_inter_broker_listener_can_name_a_service() {
        let proof =
            Proof::Broker { listener: "INTERNAL".to_owned(), super_users: vec!["User:broker".to_owned()] };
        let service = |user: &str, listener: &str, client_id: &str| {
            let address = SocketAddr::from(([127, 0, 0, 1], 1));
            let connection = ConnectionInfo {
                id: 1,
                peer: address,
                local: address,
                security: ConnectionSecurity::PLAINTEXT,
                listener: listener.to_owned(),
                identity: Identity::of(Principal::user(user)),
                is_authenticated: true,
                mute: Default::default(),
            };
            proof.service(&connection, client_id).map(|(name, rest)| format!("{name} {rest}"))
        };
        assert_eq!(service("broker", "INTERNAL", "milena-service:sql:a:b").as_deref(), Some("sql a:b"));
        assert_eq!(service("ann", "INTERNAL", "milena-service:sql:a"), None);
        assert_eq!(service("broker", "EXTERNAL", "milena-service:sql:a"), None);
        assert_eq!(service("broker", "INTERNAL", "milena-service:other:a"), None);
    }
}
