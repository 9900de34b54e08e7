//! Connections to other brokers for transactions, schema validation, dead letters and the lag of
//! groups.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_metadata::Sickness;
use milena_probe::sometimes;
use milena_rpc::{RpcClient, RpcConfig, RpcError};
use milena_runtime::sync::Mutex;
use milena_runtime::{Runtime, select};
use milena_types::{BrokerEpoch, NodeId};
use milena_wire::Request;

use crate::broker_config::BrokerConfig;
use crate::metadata_view::MetadataView;
use crate::peer_connection::{self, NotConnected};
use crate::snapshot::Snapshot;

/// Why there is no answer.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NoAnswer {
    #[error("{0}")]
    Rpc(#[from] RpcError),
    #[error("{0}")]
    NotConnected(#[from] NotConnected),
    #[error("it is fenced or cut off, or has restarted")]
    Gone,
}

/// A connection, and the registration of the broker process at its other end.
type Slot = Arc<Mutex<Option<(BrokerEpoch, RpcClient)>>>;

/// How the client id of these connections begins.
pub(crate) const CLIENT_ID_PREFIX: &str = "broker-";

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

    /// Sends `request` to `node`. Stops waiting when that broker is fenced or restarts: a machine
    /// that has lost its power never answers, and its partitions have new leaders long before the
    /// request times out. The same holds for a broker that is found to be unreachable.
    pub(crate) async fn call<R: Request>(
        &self,
        node: NodeId,
        request: &R,
    ) -> Result<R::Response, NoAnswer> {
        let active_epoch = |snapshot: &Snapshot| {
            snapshot
                .image
                .broker(node)
                .filter(|broker| !broker.fenced)
                .map(|broker| broker.epoch)
        };

        let epoch = active_epoch(&self.metadata.snapshot_now()).ok_or(NoAnswer::Gone)?;
        let was_cut_off = self.is_cut_off(node);
        let is_gone = |snapshot: &Snapshot| {
            active_epoch(snapshot) != Some(epoch) || (!was_cut_off && self.is_cut_off(node))
        };

        let answer = async { Ok::<_, NoAnswer>(self.to(node).await?.call(request).await?) };
        select! {
            answer = answer => answer,
            () = self.metadata.until(is_gone) => {
                sometimes!("a transaction waited no longer for a broker that was gone");
                Err(NoAnswer::Gone)
            }
        }
    }

    fn is_cut_off(&self, node: NodeId) -> bool {
        self.metadata.sidelined().iter().any(|sidelined| {
            sidelined.broker == node.get()
                && matches!(
                    sidelined.sickness,
                    Sickness::Unreachable | Sickness::Blocked
                )
        })
    }

    /// The connection to the current process of `node`.
    pub(crate) async fn to(&self, node: NodeId) -> Result<RpcClient, NoAnswer> {
        // one slow broker must not delay requests to others
        let slot = self.slots.lock().await.entry(node).or_default().clone();
        let mut slot = slot.lock().await;

        let epoch = self
            .metadata
            .snapshot_now()
            .image
            .broker(node)
            .ok_or(NoAnswer::Gone)?
            .epoch;

        if let Some((connected_epoch, client)) = slot.as_ref()
            && *connected_epoch == epoch
            && client.broken().is_none()
        {
            return Ok(client.clone());
        }

        let server = &self.config.server;
        let rpc = RpcConfig {
            request_timeout: server.request_timeout,
            ..RpcConfig::new(&format!(
                "{CLIENT_ID_PREFIX}{}-{}",
                server.node_id, self.purpose
            ))
        };
        let image = &self.metadata.snapshot().await.image;
        let client =
            peer_connection::connect(&self.runtime, &self.config, image, node, rpc).await?;

        *slot = Some((epoch, client.clone()));
        Ok(client)
    }
}
