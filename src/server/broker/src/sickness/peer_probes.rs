//! Finds the brokers that this one cannot reach. A fetch that fails or is late only raises a
//! suspicion. New connections then settle it, and they go on after the broker has lost its
//! leaderships, when nothing fetches from it any more.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use milena_rpc::{RpcClient, RpcConfig};
use milena_runtime::{Lane, Runtime, Shared};
use milena_types::NodeId;

use crate::broker_config::BrokerConfig;
use crate::metadata_view::MetadataView;

/// The pause between two attempts to connect.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// The brokers under suspicion. Clones share them.
#[derive(Clone)]
pub(crate) struct PeerProbes {
    runtime: Runtime,
    config: Arc<BrokerConfig>,
    metadata: MetadataView,
    /// Whether each counts as unreachable by now. Each has a task.
    suspects: Shared<BTreeMap<NodeId, bool>>,
}

impl PeerProbes {
    pub(super) fn new(
        runtime: &Runtime,
        config: &Arc<BrokerConfig>,
        metadata: &MetadataView,
    ) -> PeerProbes {
        PeerProbes {
            runtime: runtime.clone(),
            config: config.clone(),
            metadata: metadata.clone(),
            suspects: runtime.shared(BTreeMap::new()),
        }
    }

    /// Connects to `peer` until that succeeds, or until it is fenced.
    pub(crate) async fn suspect(&self, peer: NodeId) {
        let Some(sick_time) = self.config.server.replication.sick_time else {
            return;
        };

        let add = |suspects: &mut BTreeMap<NodeId, bool>| {
            let is_new = !suspects.contains_key(&peer);
            suspects.entry(peer).or_default();
            is_new
        };
        if self.suspects.with(add).await {
            let probing = self.clone().probe(peer, sick_time);
            self.runtime.spawn(Lane::Data, "peer-probe", probing);
        }
    }

    pub(super) fn unreachable(&self) -> Vec<i32> {
        self.suspects.with_now(|suspects| {
            let confirmed = suspects.iter().filter(|(_, is_confirmed)| **is_confirmed);
            confirmed.map(|(peer, _)| peer.get()).collect()
        })
    }

    async fn probe(self, peer: NodeId, sick_time: Duration) {
        // At least two attempts must fail, so one pause of this process blames nobody.
        let timeout = sick_time / 2;
        let mut failing_for = Duration::ZERO;

        while self.metadata.snapshot().await.image.is_active(peer) {
            let began = self.runtime.clock.now();
            if let Ok(true) = self.runtime.timeout(timeout, self.reaches(peer)).await {
                break;
            }

            failing_for += self.runtime.clock.now().since(began).min(timeout) + RETRY_DELAY;
            if failing_for >= sick_time {
                self.suspects.with(|all| all.insert(peer, true)).await;
            }
            self.runtime.sleep(RETRY_DELAY).await;
        }

        self.suspects.with(|all| all.remove(&peer)).await;
    }

    /// Whether `peer` accepts a connection, lets this broker log in, and answers ApiVersions.
    async fn reaches(&self, peer: NodeId) -> bool {
        let server = &self.config.server;
        let snapshot = self.metadata.snapshot().await;
        let broker = snapshot.image.broker(peer);
        let listener = server.inter_broker_listener_name.as_str();
        let Some(endpoint) = broker.and_then(|broker| broker.endpoint(listener)) else {
            return false;
        };

        let config = RpcConfig {
            lane: Lane::Data,
            security: self.config.inter_broker.clone(),
            ..RpcConfig::new(&format!("broker-{}-fetcher", server.node_id))
        };
        let connecting =
            RpcClient::connect_with(&self.runtime, &endpoint.host, endpoint.port, &config);
        connecting.await.is_ok()
    }
}
