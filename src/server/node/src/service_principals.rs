//! Recognises the requests of the services that `milena serve` starts, and gives them the principal
//! `Service:NAME`.

use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use milena_client::SERVICE_CLIENT_ID;
use milena_config::ServerConfig;
use milena_rpc::{Call, ConnectionInfo, Request, Service};
use milena_runtime::BoxFuture;
use milena_security::acl::SERVICE_KIND;
use milena_security::{Identity, Principal};
use milena_wire::{ApiKey, Str};

/// The names of the services.
pub(crate) const NAMES: [&str; 7] = [
    "registry", "connect", "sql", "console", "backup", "setup", "rest",
];

/// The service that copies for mirrors, in the process of the node.
pub(crate) const MIRROR: &str = "mirror";

/// Wraps `service`, so that the services of other nodes have their own principals. Without an
/// authorizer it is returned as it is.
pub(crate) fn with_service_principals(
    service: Arc<dyn Service>,
    config: &ServerConfig,
) -> Arc<dyn Service> {
    let Some(authorizer) = &config.security.authorizer else {
        return service;
    };

    Arc::new(WithServicePrincipals {
        inner: service,
        proof: Proof::Broker {
            listener: config.inter_broker_listener_name.clone(),
            super_users: authorizer.super_users.clone(),
        },
    })
}

/// `service` for the listener at which only the services of this node can log in.
pub(crate) fn for_own_services(service: Arc<dyn Service>) -> Arc<dyn Service> {
    Arc::new(WithServicePrincipals {
        inner: service,
        proof: Proof::Login,
    })
}

/// What shows that a request comes from a service.
enum Proof {
    /// Only services can log in, each under its name.
    Login,
    /// A super user on the inter-broker listener names the service in its client id. It gains no
    /// permission by that.
    Broker {
        listener: String,
        super_users: Vec<String>,
    },
}

impl Proof {
    /// The name of the service, and the client id without it.
    fn service<'r>(
        &self,
        connection: &'r ConnectionInfo,
        client_id: &'r str,
    ) -> Option<(&'r str, &'r str)> {
        let principal = &connection.identity.principal;
        let (name, rest) = match self {
            Proof::Login => (principal.name(), client_id),
            Proof::Broker {
                listener,
                super_users,
            } => {
                let named = client_id.strip_prefix(SERVICE_CLIENT_ID)?.split_once(':')?;
                let is_super_user = super_users.iter().any(|user| user == principal.as_str());
                let is_broker = is_super_user
                    && connection.listener == *listener
                    && !connection.identity.is_token;
                if !is_broker {
                    return None;
                }
                named
            }
        };

        let is_known = NAMES.contains(&name) || name == MIRROR;
        (connection.is_authenticated && is_known).then_some((name, rest))
    }
}

struct WithServicePrincipals {
    inner: Arc<dyn Service>,
    proof: Proof,
}

impl Service for WithServicePrincipals {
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

    fn has_broker_rights(&self, connection: &ConnectionInfo) -> bool {
        self.inner.has_broker_rights(connection)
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
    use std::net::SocketAddr;

    use milena_runtime::ConnectionSecurity;

    use super::*;

    #[test]
    fn only_a_super_user_on_the_inter_broker_listener_can_name_a_service() {
        let proof = Proof::Broker {
            listener: "INTERNAL".to_owned(),
            super_users: vec!["User:broker".to_owned()],
        };

        let service = |user: &str, listener: &str, client_id: &str| {
            let address = SocketAddr::from(([127, 0, 0, 1], 1));
            let connection = ConnectionInfo {
                id: 1,
                peer: address,
                local: address,
                opened_at: Default::default(),
                security: ConnectionSecurity::PLAINTEXT,
                listener: listener.to_owned(),
                identity: Identity::of(Principal::user(user)),
                is_authenticated: true,
                mute: Default::default(),
                software: Default::default(),
            };
            proof
                .service(&connection, client_id)
                .map(|(name, rest)| format!("{name} {rest}"))
        };

        assert_eq!(
            service("broker", "INTERNAL", "milena-service:sql:a:b").as_deref(),
            Some("sql a:b")
        );
        assert_eq!(service("ann", "INTERNAL", "milena-service:sql:a"), None);
        assert_eq!(service("broker", "EXTERNAL", "milena-service:sql:a"), None);
        assert_eq!(
            service("broker", "INTERNAL", "milena-service:other:a"),
            None
        );
    }
}
