//! Finds the leaders from which no records reach this broker. Only a fetch that fails or is late
//! raises a suspicion, and any answer to its fetcher ends it. A probe can end it too, since the leader
//! may be reading old records, or have lost its leaderships. But a probe needs a new connection,
//! so its failure says nothing against the open ones.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use milena_rpc::{RpcConfig, Traffic};
use milena_runtime::{Lane, Runtime, Shared};
use milena_types::NodeId;
use milena_wire::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};

use crate::broker_config::BrokerConfig;
use crate::metadata_view::MetadataView;
use crate::peer_connection;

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
    suspects: Shared<BTreeSet<NodeId>>,
    /// The suspects whose probes have failed for long enough.
    unreachable: Shared<BTreeSet<i32>>,
    /// What each fetcher has got from its leader.
    traffic: Shared<Vec<(NodeId, Shared<Traffic>)>>,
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
            traffic: runtime.shared(Vec::new()),
            suspects: runtime.shared(BTreeSet::new()),
            unreachable: runtime.shared(BTreeSet::new()),
        }
    }

    /// Where a new fetcher counts what it gets from `peer`.
    pub(crate) fn add_fetcher(&self, peer: NodeId) -> Shared<Traffic> {
        let traffic = self.runtime.shared(Traffic::default());
        self.traffic
            .with_now(|all| all.push((peer, traffic.clone())));
        traffic
    }

    /// Watches `peer` until data arrives from it, or until it is fenced. `fetcher` waits for it.
    pub(crate) async fn suspect(&self, peer: NodeId, fetcher: &Shared<Traffic>) {
        let Some(sick_time) = self.config.server.replication.sick_time else {
            return;
        };

        if self.suspects.with(|all| all.insert(peer)).await {
            let probing = self.clone().probe(peer, fetcher.clone(), sick_time);
            self.runtime.spawn(Lane::Data, "peer-probe", probing);
        }
    }

    pub(super) fn unreachable(&self) -> BTreeSet<i32> {
        self.unreachable.with_now(|all| all.clone())
    }

    async fn probe(self, peer: NodeId, fetcher: Shared<Traffic>, sick_time: Duration) {
        // At least two attempts must fail, so one pause of this process blames nobody.
        let timeout = sick_time / 2;
        let mut failing_for = Duration::ZERO;
        let responses_before = fetcher.with(|traffic| traffic.responses).await;

        while self.metadata.snapshot().await.image.is_active(peer) {
            let began = self.runtime.clock.now();
            let bytes_before = self.bytes_from(peer);
            if self.runtime.timeout(timeout, self.reaches(peer)).await == Ok(true) {
                break;
            }

            // The empty answers to another fetcher prove nothing, since small packets may still pass.
            let is_answered = fetcher.with(|traffic| traffic.responses).await > responses_before;
            if is_answered || self.bytes_from(peer) >= bytes_before + PROOF_BYTES {
                break;
            }

            failing_for += self.runtime.clock.now().since(began).min(timeout) + RETRY_DELAY;
            if failing_for >= sick_time {
                self.unreachable.with(|all| all.insert(peer.get())).await;
            }
            self.runtime.sleep(RETRY_DELAY).await;
        }

        self.unreachable.with(|all| all.remove(&peer.get())).await;
        self.suspects.with(|all| all.remove(&peer)).await;
    }

    fn bytes_from(&self, peer: NodeId) -> u64 {
        self.traffic.with_now(|all| {
            let fetchers = all.iter().filter(|(leader, _)| *leader == peer);
            fetchers
                .map(|(_, traffic)| traffic.with_now(|traffic| traffic.response_bytes))
                .sum()
        })
    }

    /// Whether `peer` accepts a connection, lets this broker log in, and answers a large request.
    async fn reaches(&self, peer: NodeId) -> bool {
        let rpc = RpcConfig {
            lane: Lane::Data,
            ..RpcConfig::new(&format!("broker-{}-fetcher", self.config.server.node_id))
        };
        let image = &self.metadata.snapshot().await.image;
        let connecting = peer_connection::connect(&self.runtime, &self.config, image, peer, rpc);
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
