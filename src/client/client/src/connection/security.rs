//! How a client secures its connections.

use std::sync::Arc;

use milena_rpc::{ClientSecurity, RpcClient, RpcConfig, RpcError};
use milena_runtime::Runtime;

use crate::HostPort;

/// The start of the client id with which a service of `milena serve` names itself to other brokers
/// than its own.
pub const SERVICE_CLIENT_ID: &str = "milena-service:";

/// The TLS and the login of a client's connections. The default is plaintext. Clones are cheap.
#[derive(Clone, Default, Debug)]
pub struct Security {
    brokers: ClientSecurity,
    node: Option<Arc<OwnNode>>,
    /// The only addresses that get this login.
    addresses: Option<Arc<[HostPort]>>,
}

/// How a service that `milena serve` has started reaches the broker of that node.
#[derive(Clone, Debug)]
pub struct OwnNode {
    /// The name of the service.
    pub service: String,
    /// The broker's address in the metadata.
    pub advertised: HostPort,
    /// The loopback listener to connect to instead.
    pub address: HostPort,
    /// The login of the service at that listener.
    pub login: ClientSecurity,
}

impl From<ClientSecurity> for Security {
    fn from(brokers: ClientSecurity) -> Security {
        Security {
            brokers,
            node: None,
            addresses: None,
        }
    }
}

impl Security {
    /// Uses `node` for one broker, and these settings for all others.
    pub fn with_own_node(self, node: OwnNode) -> Security {
        Security {
            node: Some(Arc::new(node)),
            ..self
        }
    }

    /// Refuses to connect to any but `addresses`, also if a broker advertises another one. A host that
    /// begins with `*.` stands for all hosts of that domain.
    pub fn only_to(self, addresses: Vec<HostPort>) -> Security {
        Security {
            addresses: Some(addresses.into()),
            ..self
        }
    }

    /// The settings for connections to brokers.
    pub fn of_brokers(&self) -> &ClientSecurity {
        &self.brokers
    }

    pub(crate) async fn connect(
        &self,
        runtime: &Runtime,
        address: &HostPort,
        mut config: RpcConfig,
    ) -> Result<RpcClient, RpcError> {
        if let Some(allowed) = &self.addresses
            && !allowed.iter().any(|allowed| covers(allowed, address))
        {
            let reason = format!("this login is not meant for {address}");
            return Err(RpcError::Authentication { reason });
        }

        config.security = self.brokers.clone();
        match self.node.as_deref() {
            Some(node) if node.advertised == *address => {
                config.security = node.login.clone();
                let HostPort { host, port } = &node.address;
                return RpcClient::connect_with(runtime, host, *port, &config).await;
            }
            Some(node) => {
                config.client_id =
                    format!("{SERVICE_CLIENT_ID}{}:{}", node.service, config.client_id)
            }
            None => {}
        }

        RpcClient::connect_with(runtime, &address.host, address.port, &config).await
    }
}

fn covers(allowed: &HostPort, address: &HostPort) -> bool {
    let has_host = match allowed.host.strip_prefix('*') {
        Some(domain) => domain.starts_with('.') && address.host.ends_with(domain),
        None => allowed.host == address.host,
    };
    has_host && allowed.port == address.port
}
