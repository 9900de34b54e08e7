//! How a service reaches its cluster, and what follows from that for its HTTP listeners.

use std::net::IpAddr;
use std::sync::Arc;

use milena_client::{Client, ClientConfig, HostPort, Security, SecuritySettings};
use milena_config::{ClientAuth, Endpoint, HttpAuthentication, HttpConfig, HttpUser};
use milena_http::{Gate, Protection};
use milena_rpc::ClientSecurity;
use milena_runtime::Runtime;
use milena_security::acl::DenialLimit;
use milena_security::sasl::{Mechanism, ScramMechanism};
use milena_tls::TlsAcceptor;

use crate::caller::Audit;
use crate::gate::Users;
use crate::logins::Logins;

/// How a service reaches its cluster.
#[derive(Clone, Debug)]
pub struct ClusterLogin {
    /// The brokers to connect to first.
    pub bootstrap: Vec<HostPort>,
    /// The service's own login.
    pub security: Security,
    /// Whether the service may do more than an anonymous client. Then its listeners need
    /// authentication.
    pub is_protected: bool,
    /// Where the users of its listeners log in.
    pub users: Option<UserListener>,
    /// The credentials of services that call this one. They check their users themselves.
    pub services: Vec<HttpUser>,
}

/// A SASL listener of the brokers.
#[derive(Clone, Debug)]
pub struct UserListener {
    /// Its addresses.
    pub bootstrap: Vec<HostPort>,
    /// The TLS for it. The login is replaced by that of the user.
    pub security: ClientSecurity,
    /// The mechanisms with which a password is tried, in order.
    pub mechanisms: Vec<Mechanism>,
}

/// A cluster without TLS and logins.
impl From<Vec<HostPort>> for ClusterLogin {
    fn from(bootstrap: Vec<HostPort>) -> ClusterLogin {
        ClusterLogin {
            bootstrap,
            security: Security::default(),
            is_protected: false,
            users: None,
            services: Vec::new(),
        }
    }
}

impl ClusterLogin {
    /// A login with Kafka's client settings. If it uses SASL, the users of HTTP log in at the same
    /// listener. The error is one sentence.
    pub async fn new(
        runtime: &Runtime,
        bootstrap: Vec<HostPort>,
        settings: &SecuritySettings,
    ) -> Result<ClusterLogin, String> {
        let parsed = settings.parse().map_err(|error| error.to_string())?;
        let security = settings
            .load(runtime)
            .await
            .map_err(|error| error.to_string())?;

        let users = parsed.sasl.as_ref().map(|sasl| UserListener {
            bootstrap: bootstrap.clone(),
            security: security.of_brokers().clone(),
            mechanisms: match Mechanism::from_name(&sasl.mechanism) {
                Some(own @ (Mechanism::Plain | Mechanism::Scram(_))) => vec![own],
                _ => [ScramMechanism::Sha512, ScramMechanism::Sha256]
                    .map(Mechanism::Scram)
                    .into(),
            },
        });

        let is_protected = users.is_some() || parsed.tls.is_some_and(|tls| tls.has_key());
        Ok(ClusterLogin {
            bootstrap,
            security,
            is_protected,
            users,
            services: Vec::new(),
        })
    }

    /// A client that logs in as the service.
    pub fn client(&self, runtime: &Runtime, config: ClientConfig) -> Client {
        Client::with_security(
            runtime,
            self.bootstrap.clone(),
            config,
            self.security.clone(),
        )
    }

    /// TLS and authentication for the listeners of `service` at `addresses`, as `http` asks. It
    /// logs a warning for what is unsafe. The error is one sentence.
    pub async fn protection(
        &self,
        runtime: &Runtime,
        service: &'static str,
        http: &HttpConfig,
        addresses: &[Endpoint],
    ) -> Result<Protection, String> {
        let tls = match http.tls.clone() {
            Some(tls) => Some(
                TlsAcceptor::load(runtime, tls)
                    .await
                    .map_err(|error| format!("https: {error}"))?,
            ),
            None => None,
        };

        let uses_brokers = match http.authentication {
            HttpAuthentication::Kafka if self.users.is_none() => {
                return Err(
                    "milena.http.authentication=kafka needs a listener with SASL".to_owned(),
                );
            }
            HttpAuthentication::None => false,
            HttpAuthentication::Kafka | HttpAuthentication::Auto => self.is_protected,
        };

        if !uses_brokers && http.users.is_empty() {
            if let Some(address) = open_address(http, self.is_protected, addresses) {
                tracing::warn!(
                    "{service} at {address} is open to every client that can reach it: set \
                     milena.http.users"
                );
            }
            return Ok(Protection { tls, gate: None });
        }

        let mut logins = None;
        if uses_brokers && let Some(listener) = &self.users {
            let listener = with_mechanisms(listener.clone(), http)?;
            logins = Some(Arc::new(Logins::new(
                runtime,
                service,
                listener,
                http.login_cache,
            )));
        }

        if logins.is_none() && http.users.is_empty() {
            tracing::warn!(
                "{service} refuses every HTTP request, because no SASL listener can check its \
                 users: set milena.http.users, or milena.http.authentication=none"
            );
        } else if logins.is_some()
            && tls.is_none()
            && let Some(address) = first_remote(addresses)
        {
            tracing::warn!(
                "{service} at {address} receives the passwords of Kafka users without TLS: set \
                 milena.http.ssl.keystore.location"
            );
        }

        let audit = Arc::new(Audit {
            runtime: runtime.clone(),
            service,
            limit: DenialLimit::default(),
        });
        let users = Users {
            audit,
            listed: http.users.clone(),
            services: self.services.clone(),
            logins,
        };
        Ok(Protection {
            tls,
            gate: Some(Arc::new(users) as Arc<dyn Gate>),
        })
    }
}

/// The first of `addresses` at which other machines can use a service without authentication.
/// `is_protected` is that of [`ClusterLogin`].
pub fn open_address<'a>(
    http: &HttpConfig,
    is_protected: bool,
    addresses: &'a [Endpoint],
) -> Option<&'a Endpoint> {
    let uses_brokers = is_protected && http.authentication != HttpAuthentication::None;
    let requires_certificate = http
        .tls
        .as_ref()
        .is_some_and(|tls| tls.client_auth == ClientAuth::Required);
    if !http.users.is_empty() || uses_brokers || requires_certificate {
        return None;
    }

    first_remote(addresses)
}

/// Replaces the mechanisms of `users` with `milena.http.sasl.mechanisms`, if that is set.
fn with_mechanisms(mut users: UserListener, http: &HttpConfig) -> Result<UserListener, String> {
    if http.sasl_mechanisms.is_empty() {
        return Ok(users);
    }

    users.mechanisms.clear();
    for name in &http.sasl_mechanisms {
        match Mechanism::from_name(&name.to_ascii_uppercase()) {
            None | Some(Mechanism::OAuthBearer) => {
                return Err(format!(
                    "milena.http.sasl.mechanisms: `{name}` is not PLAIN, SCRAM-SHA-256 or \
                     SCRAM-SHA-512"
                ));
            }
            Some(mechanism) => users.mechanisms.push(mechanism),
        }
    }

    Ok(users)
}

/// The first of `addresses` that other machines can reach.
fn first_remote(addresses: &[Endpoint]) -> Option<&Endpoint> {
    addresses.iter().find(|address| !is_loopback(&address.host))
}

fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}
