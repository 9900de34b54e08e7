//! Connections to other brokers for the requests of transactions and of schema validation.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_rpc::{RpcClient, RpcConfig, RpcError};
use milena_runtime::Runtime;
use milena_runtime::sync::Mutex;
use milena_types::NodeId;

use crate::broker_config::BrokerConfig;
use crate::metadata_view::MetadataView;

/// Why there is no connection.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NoConnection {
    #[error("{0}")]
    Rpc(#[from] RpcError),
    #[error("it has no address for the listener {0}")]
    NoAddress(String),
}

type Slot = Arc<Mutex<Option<RpcClient>>>;

/// One connection to each broker, which is opened when it is needed.
pub(crate) struct BrokerConnections {
    runtime: Runtime,
    metadata: MetadataView,
    config: Arc<BrokerConfig>,
    /// The last part of the client id.
    purpose: &'static str,
    slots: Mutex<BTreeMap<NodeId, Slot>>,
}

impl BrokerConnections {
    /// No connections yet.
    pub(crate) fn new(
        runtime: &Runtime,
        metadata: &MetadataView,
        config: &Arc<BrokerConfig>,
        purpose: &'static str,
    ) -> BrokerConnections {
        BrokerConnections {
            runtime: runtime.clone(),
            metadata: metadata.clone(),
            config: config.clone(),
            purpose,
            slots: Mutex::new(BTreeMap::new()),
        }
    }

    /// The connection to `node`.
    pub(crate) async fn to(&self, node: NodeId) -> Result<RpcClient, NoConnection> {
        // one slow broker must not delay requests to others
        let slot = self.slots.lock().await.entry(node).or_default().clone();
        let mut slot = slot.lock().await;
        if let Some(client) = slot.as_ref().filter(|client| client.broken().is_none()) {
            return Ok(client.clone());
        }
        let server = &self.config.server;
        let listener = server.inter_broker_listener_name.as_str();
        let snapshot = self.metadata.snapshot().await;
        let endpoint = snapshot.image.broker(node).and_then(|broker| broker.endpoint(listener)).cloned();
        let endpoint = endpoint.ok_or_else(|| NoConnection::NoAddress(listener.to_owned()))?;
        let config = RpcConfig {
            connect_timeout: server.replication.socket_timeout,
            request_timeout: server.request_timeout,
            ..RpcConfig::new(&format!("broker-{}-{}", server.node_id, self.purpose))
        };
        let client = RpcClient::connect_with(&self.runtime, &endpoint.host, endpoint.port, &config).await?;
        *slot = Some(client.clone());
        Ok(client)
    }
}
