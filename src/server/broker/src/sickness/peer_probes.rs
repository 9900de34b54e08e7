//! Finds the brokers from which no records reach this one. A fetch that fails or is late only raises
//! a suspicion, which ends as soon as records arrive. The leader may have none to send, above all
//! after it has lost its leaderships, so a probe asks it for as many bytes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;
use milena_rpc::{RpcClient, RpcConfig, Traffic};
use milena_runtime::{Lane, Runtime, Shared};
use milena_types::NodeId;
use milena_wire::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};

use crate::broker_config::BrokerConfig;
use crate::metadata_view::MetadataView;

/// The pause between two attempts to connect.
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// More than the largest packet, and than the empty answers of some seconds.
const PROOF_BYTES: u64 = 10_000;
/// A probe and its answer each have more than [`PROOF_BYTES`] with so many partitions.
const PROBE_PARTITIONS: i32 = 1_000;

/// The brokers under suspicion. Clones share them.
#[derive(Clone)]
pub(crate) struct PeerProbes {
    runtime: Runtime,
    config: Arc<BrokerConfig>,
    metadata: MetadataView,
    /// For each suspect, the brokers that its task has found to be unreachable by now.
    suspects: Shared<BTreeMap<NodeId, Vec<NodeId>>>,
    traffic: Shared<BTreeMap<NodeId, Shared<Traffic>>>,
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
            traffic: runtime.shared(BTreeMap::new()),
            suspects: runtime.shared(BTreeMap::new()),
        }
    }

    /// Where the fetchers count what they get from `peer`.
    pub(crate) fn traffic(&self, peer: NodeId) -> Shared<Traffic> {
        let new = || self.runtime.shared(Traffic::default());
        self.traffic
            .with_now(|all| all.entry(peer).or_insert_with(new).clone())
    }

    /// Watches `peer` until data arrives from it, or until it is fenced.
    pub(crate) async fn suspect(&self, peer: NodeId) {
        let Some(sick_time) = self.config.server.replication.sick_time else {
            return;
        };

        let add = |suspects: &mut BTreeMap<NodeId, Vec<NodeId>>| {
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
        let mut unreachable = BTreeSet::new();
        self.suspects.with_now(|suspects| {
            unreachable.extend(suspects.values().flatten().map(|peer| peer.get()));
        });
        Vec::from_iter(unreachable)
    }

    async fn probe(self, peer: NodeId, sick_time: Duration) {
        // At least two attempts must fail, so one pause of this process blames nobody.
        let timeout = sick_time / 2;
        let mut failing_for = Duration::ZERO;
        let mut third = self.third_broker(peer);

        while self.metadata.snapshot().await.image.is_active(peer) {
            let began = self.runtime.clock.now();
            let ask_third = async {
                match third {
                    Some(third) if !failing_for.is_zero() => self.answers(third, timeout).await,
                    _ => false,
                }
            };
            let (peer_answers, third_answers) = join(self.answers(peer, timeout), ask_third).await;
            if peer_answers {
                break;
            }
            if third_answers {
                third = None;
            }

            failing_for += self.runtime.clock.now().since(began).min(timeout) + RETRY_DELAY;
            if failing_for >= sick_time {
                let unreachable = Vec::from_iter(third.into_iter().chain([peer]));
                self.suspects
                    .with(|all| all.insert(peer, unreachable))
                    .await;
            }
            self.runtime.sleep(RETRY_DELAY).await;
        }

        self.suspects.with(|all| all.remove(&peer)).await;
    }

    /// Another broker to try if `peer` does not answer. If this broker is cut off but follows only
    /// one leader, a single broken link would make the controller blame that healthy leader.
    fn third_broker(&self, peer: NodeId) -> Option<NodeId> {
        let snapshot = self.metadata.snapshot_now();
        let own = self.config.server.node_id;
        let mut brokers = snapshot.image.brokers().map(|broker| broker.id);
        brokers.find(|id| *id != own && *id != peer && snapshot.image.is_active(*id))
    }

    /// Whether `peer` answers a probe within `timeout`, or sends as many bytes of records meanwhile.
    async fn answers(&self, peer: NodeId, timeout: Duration) -> bool {
        let traffic = self.traffic(peer);
        let before = traffic.with(|traffic| traffic.response_bytes).await;
        let answer = self.runtime.timeout(timeout, self.reaches(peer)).await;

        // On a link that is full of records, the probe may wait behind them.
        let fetched = traffic.with(|traffic| traffic.response_bytes).await - before;
        answer == Ok(true) || fetched >= PROOF_BYTES
    }

    /// Whether `peer` accepts a connection, lets this broker log in, and answers a large request.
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
        let Ok(client) = connecting.await else {
            return false;
        };
        client.call(&large_request()).await.is_ok()
    }
}

/// A request that any Kafka answers at length, and from memory: no topic has an empty name.
fn large_request() -> OffsetForLeaderEpochRequest {
    let partitions = (0..PROBE_PARTITIONS).map(|partition| OffsetForLeaderPartition {
        partition,
        ..Default::default()
    });
    let topic = OffsetForLeaderTopic {
        partitions: partitions.collect(),
        ..Default::default()
    };
    OffsetForLeaderEpochRequest {
        topics: vec![topic],
        ..Default::default()
    }
}
