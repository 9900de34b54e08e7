//! Who may read the metrics. They name topics and groups, so on a secured node they need a login
//! and Describe on the cluster. Health needs neither.
//!
//! As for the other HTTP services, `milena_access` checks a user by logging in with its password or
//! token. It does so at a listener on the loopback address that serves nothing else.

use std::net::SocketAddr;
use std::sync::Arc;

use milena_access::{Caller, ClusterLogin, UserListener, open_address};
use milena_broker::BrokerService;
use milena_client::HostPort;
use milena_config::{HttpAuthentication, ListenerSecuritySettings, ServerConfig};
use milena_http::header::AUTHORIZATION;
use milena_http::{Gate, Head, Protection, Refusal, Request};
use milena_rpc::{ClientSecurity, Limits, ListenerSecurity, Server, Service};
use milena_runtime::{BoxFuture, Listener, Runtime};
use milena_security::sasl::{Credentials, Mechanism};

use super::lanes::Jobs;
use super::login_service::OnlyLogins;
use super::parts::Parts;
use crate::error::StartError;
use crate::security::{self, BrokerCredentials, NodeSecurity};

pub(super) const METRICS_PATH: &str = "/metrics";
pub(super) const SAFE_TO_STOP_PATH: &str = "/safe-to-stop";

const LOOPBACK: &str = "127.0.0.1";
/// The most requests whose credentials are being checked.
const CHECKS_MAX: usize = 256;

/// The listener at which Kafka's users are checked.
pub(super) enum UserLogins {
    /// The node has no SASL, or its metrics do not ask for Kafka's users.
    None,
    /// The node cannot check users yet.
    Bound(Box<dyn Listener>),
    Serving(Server),
}

impl UserLogins {
    /// Opens the port, if `config` needs it.
    pub(super) async fn bind(
        runtime: &Runtime,
        config: &ServerConfig,
    ) -> Result<UserLogins, StartError> {
        let http = &config.http;
        let is_off =
            http.allows_anonymous_metrics || http.authentication == HttpAuthentication::None;
        if is_off || sasl_listener(config).is_none() {
            return Ok(UserLogins::None);
        }

        let listener = runtime.network.listen(LOOPBACK, 0).await;
        let listener = listener.map_err(|error| StartError::Listen {
            address: format!("{LOOPBACK}:0"),
            reason: error.to_string(),
        })?;
        Ok(UserLogins::Bound(listener))
    }

    /// Starts to check users, with the broker in `parts` or else with the controller.
    pub(super) fn serve(
        &mut self,
        runtime: &Runtime,
        config: &ServerConfig,
        security: &NodeSecurity,
        parts: &Parts,
    ) {
        let UserLogins::Bound(listener) = std::mem::replace(self, UserLogins::None) else {
            return;
        };
        let (name, _) = sasl_listener(config).expect("the port is bound only with SASL");

        let (service, credentials): (Arc<dyn Service>, Arc<dyn Credentials>) =
            match (&parts.broker, &parts.controller) {
                (Some(broker), _) => (
                    Arc::new(OnlyLogins(BrokerService(broker.clone()))),
                    Arc::new(BrokerCredentials(broker.clone())),
                ),
                (None, Some(controller)) => (controller.for_http_users(), controller.credentials()),
                (None, None) => unreachable!("a running node has a broker or a controller"),
            };

        let security = ListenerSecurity {
            tls: None,
            ..security.of_listener(config, name, &credentials)
        };
        let limits = Limits {
            max_frame_bytes: config.socket_request_max_bytes,
            ..Limits::default()
        };
        let server = milena_rpc::serve_secured(runtime, name, listener, service, limits, security);
        *self = UserLogins::Serving(server);
    }

    /// The server, once it checks users.
    pub(super) fn server(&self) -> Option<&Server> {
        match self {
            UserLogins::Serving(server) => Some(server),
            UserLogins::None | UserLogins::Bound(_) => None,
        }
    }

    pub(super) async fn stop(&mut self) {
        if let UserLogins::Serving(server) = std::mem::replace(self, UserLogins::None) {
            server.stop().await;
        }
    }

    /// How `milena_access` reaches the listener.
    fn for_users(&self, config: &ServerConfig) -> Option<UserListener> {
        let UserLogins::Bound(listener) = self else {
            return None;
        };
        let (_, settings) = sasl_listener(config)?;

        let address = HostPort {
            host: LOOPBACK.to_owned(),
            port: listener.local_addr().port(),
        };
        let mechanisms = settings.sasl.iter();
        Some(UserListener {
            bootstrap: vec![address],
            security: ClientSecurity::default(),
            mechanisms: mechanisms
                .filter_map(|sasl| Mechanism::from_name(&sasl.mechanism))
                .collect(),
        })
    }
}

/// TLS and the gate for the `metrics://` listeners of `config`.
pub(super) async fn protection(
    runtime: &Runtime,
    config: &ServerConfig,
    logins: &UserLogins,
) -> Result<Protection, StartError> {
    let is_protected = is_protected(config);
    let mut http = config.http.clone();
    if http.allows_anonymous_metrics {
        // The operator has chosen this, so no address needs a warning.
        http.metrics.clear();
        http.users.clear();
        http.authentication = HttpAuthentication::None;
    }

    if let Some(address) = open_address(&http, is_protected, &http.metrics)
        && !config.security.allows_open_listeners
    {
        return Err(StartError::Security(format!(
            "/metrics at {address} would be open to every client, and milena.allow.open.listeners \
             is false: set milena.http.users, or milena.metrics.allow.anonymous=true"
        )));
    }

    let login = ClusterLogin {
        is_protected,
        users: logins.for_users(config),
        ..ClusterLogin::from(Vec::new())
    };
    let protection = login
        .protection(runtime, "metrics", &http, &http.metrics)
        .await;
    let mut protection = protection.map_err(StartError::Security)?;

    if let Some(users) = protection.gate.take() {
        let checks = Jobs::new(runtime, "logins", CHECKS_MAX);
        protection.gate = Some(Arc::new(MetricsGate { users, checks }));
    }
    Ok(protection)
}

/// Whether the answer to `request` may name topics.
pub(super) fn may_see_topics(request: &Request) -> bool {
    request.extensions().get::<Anonymous>().is_none()
}

/// Marks a request that the gate has let in without a login.
#[derive(Clone)]
struct Anonymous;

/// Asks for a login where the answer names topics.
struct MetricsGate {
    users: Arc<dyn Gate>,
    checks: Jobs,
}

impl Gate for MetricsGate {
    fn admit<'a>(
        &'a self,
        peer: SocketAddr,
        head: &'a mut Head,
    ) -> BoxFuture<'a, Result<(), Refusal>> {
        Box::pin(async move {
            let needs_login = match head.uri.path() {
                METRICS_PATH => true,
                SAFE_TO_STOP_PATH => head.headers.contains_key(AUTHORIZATION),
                _ => false,
            };
            if !needs_login {
                head.extensions.insert(Anonymous);
                return Ok(());
            }

            let check = check_user(self.users.clone(), peer, head.clone());
            self.checks.run(Box::pin(check)).await?
        })
    }
}

/// Fails unless the sender of `head` can log in and may describe the cluster.
async fn check_user(users: Arc<dyn Gate>, peer: SocketAddr, mut head: Head) -> Result<(), Refusal> {
    users.admit(peer, &mut head).await?;

    let caller = Caller::of(&Request::from_parts(head, Default::default()));
    let allowed = caller.require_metrics().await;
    allowed.map_err(|denial| (denial.status(), denial.to_string()))
}

/// Whether the node needs a login or has ACLs.
fn is_protected(config: &ServerConfig) -> bool {
    if config.roles.broker {
        return security::is_protected(config);
    }
    config.security.authorizer.is_some()
        || controller_listeners(config).any(|(_, settings)| settings.authenticates())
}

/// The listener whose users may log in.
fn sasl_listener(config: &ServerConfig) -> Option<(&str, &ListenerSecuritySettings)> {
    if config.roles.broker {
        return security::user_listener(config);
    }
    controller_listeners(config).find(|(_, settings)| !settings.sasl.is_empty())
}

fn controller_listeners(
    config: &ServerConfig,
) -> impl Iterator<Item = (&str, &ListenerSecuritySettings)> {
    config.controller_listeners().filter_map(|listener| {
        let (name, settings) = config.security.listeners.get_key_value(&listener.name)?;
        Some((name.as_str(), settings))
    })
}
