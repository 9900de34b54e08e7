//! A node's part in the metadata quorum: alone, or with other nodes, as voter or observer. This
//! module converts the configuration; the voters are stored in the metadata log.

use std::sync::Arc;

use milena_config::ServerConfig;
use milena_log::meta_properties::MetaProperties;
use milena_log::{Committer, LogConfig, RecoveryPoints};
use milena_metalog::wire::fetch::FetchLimits;
use milena_metalog::{
    CheckedLog, Endpoint, MetaLog, MetaLogConfig, MetaLogError, Peers, ReplicaKey, RpcPort,
    RpcPortConfig, SnapshotConfig, Timeouts, Voter,
};
use milena_rpc::ClientSecurity;
use milena_runtime::{Disk, Lane, Runtime};
use milena_types::{Offset, Uuid};

use crate::KRAFT_VERSIONS;

/// How long a fetch waits at the leader, as in Kafka, where it is not configurable either.
const FETCH_WAIT_MS: i32 = 500;

/// This node as a member of the quorum.
#[derive(Clone)]
pub(crate) struct Member {
    pub(crate) metalog: MetaLog,
    /// The connection to other replicas, unused by a single node.
    pub(crate) port: RpcPort,
    /// Whether the node communicates with other nodes.
    pub(crate) has_peers: bool,
    /// Syncs the metadata log, and knows how long that takes.
    pub(crate) committer: Committer,
}

/// Whether the node communicates with other nodes: it is not a controller, or has a listener for
/// controllers.
pub(crate) fn has_other_controllers(config: &ServerConfig) -> bool {
    !config.roles.controller || config.controller_listeners().next().is_some()
}

/// The name of the controllers' listener.
pub(crate) fn controller_listener(config: &ServerConfig) -> String {
    config
        .controller_listener_names
        .first()
        .cloned()
        .unwrap_or_default()
}

/// A member whose metadata log has passed its checks, and does not run yet.
pub(crate) struct CheckedMember {
    log: CheckedLog,
    port: RpcPort,
}

/// Checks the metadata log on `disk`, and changes nothing. `own` has the addresses of this node's
/// controller.
pub(crate) async fn check(
    runtime: &Runtime,
    config: &ServerConfig,
    disk: &Arc<dyn Disk>,
    points: &RecoveryPoints,
    properties: &MetaProperties,
    own: Vec<Endpoint>,
    security: ClientSecurity,
) -> Result<CheckedMember, MetaLogError> {
    let port = RpcPort::new(
        runtime,
        port_config(config, &properties.cluster_id, security),
    );
    let peers = has_other_controllers(config).then(|| peers(config, port.clone(), own));
    let log = MetaLog::check(runtime, disk, points, log_config(config, properties), peers).await?;
    Ok(CheckedMember { log, port })
}

/// Starts the metadata log on `disk`.
pub(crate) async fn start(
    runtime: &Runtime,
    config: &ServerConfig,
    disk: &Arc<dyn Disk>,
    checked: CheckedMember,
) -> Result<Member, MetaLogError> {
    let committer = Committer::start(runtime, Lane::Control, disk.clone());
    let metalog = Box::pin(checked.log.start(runtime, committer.clone())).await?;

    if config.roles.controller && config.quorum.auto_join {
        runtime.spawn(
            Lane::Control,
            "auto-join-check",
            warn_of_fixed_voters(metalog.clone()),
        );
    }

    Ok(Member {
        metalog,
        port: checked.port,
        has_peers: has_other_controllers(config),
        committer,
    })
}

/// Warns if no controller can join the quorum. That is known once the log has been caught up with.
async fn warn_of_fixed_voters(metalog: MetaLog) {
    let mut subscription = metalog.subscribe(Offset::ZERO);
    while metalog.kraft_version() == 0 && subscription.next().await.is_some() {
        let is_caught_up = metalog
            .known_high_watermark()
            .is_some_and(|end| subscription.position() >= end.offset());
        if is_caught_up && metalog.kraft_version() == 0 {
            tracing::warn!(
                "controller.quorum.auto.join.enable has no effect: it needs kraft.version=1, but \
                 the cluster has level 0"
            );
            return;
        }
    }
}

fn log_config(config: &ServerConfig, properties: &MetaProperties) -> MetaLogConfig {
    let quorum = &config.quorum;
    let defaults = MetaLogConfig::new(properties.node_id, properties.directory_id);
    MetaLogConfig {
        log: LogConfig {
            segment_bytes: u32::try_from(quorum.segment_bytes).unwrap_or(u32::MAX),
            segment_ms: quorum.segment_ms,
            ..defaults.log
        },
        // a batch must fit into a segment; only tests use such small segments
        batch_bytes_max: defaults.batch_bytes_max.min(quorum.segment_bytes),
        snapshots: SnapshotConfig {
            bytes_between: quorum.snapshot_bytes,
            interval: quorum.snapshot_interval,
            retention_bytes: quorum.retention_bytes,
            retention_ms: quorum.retention_ms,
        },
        ..defaults
    }
}

pub(crate) fn port_config(
    config: &ServerConfig,
    cluster_id: &str,
    security: ClientSecurity,
) -> RpcPortConfig {
    RpcPortConfig {
        security,
        cluster_id: cluster_id.to_owned(),
        listener: controller_listener(config),
        client_id: format!("raft-client-{}", config.node_id),
        request_timeout: config.quorum.request_timeout,
        fetch_limits: FetchLimits {
            max_wait_ms: FETCH_WAIT_MS,
            max_bytes: config.quorum.fetch_max_bytes,
        },
    }
}

fn peers(config: &ServerConfig, port: RpcPort, own: Vec<Endpoint>) -> Peers {
    let quorum = &config.quorum;
    let listener = controller_listener(config);
    let named = |endpoint: &milena_config::Endpoint| Endpoint {
        name: listener.clone(),
        host: endpoint.host.clone(),
        port: endpoint.port,
    };

    let voter = |voter: &milena_config::Voter| Voter {
        key: ReplicaKey {
            id: voter.id,
            directory: Uuid::ZERO,
        },
        endpoints: vec![named(&voter.endpoint)],
        kraft_versions: KRAFT_VERSIONS,
    };

    Peers {
        port: Arc::new(port),
        endpoints: own,
        configured: quorum.voters.iter().map(voter).collect(),
        bootstrap: quorum.servers().iter().map(named).collect(),
        names_only_itself: quorum.is_own,
        timeouts: Timeouts {
            election: quorum.election_timeout,
            election_backoff_max: quorum.election_backoff_max,
            fetch: quorum.fetch_timeout,
            request: quorum.request_timeout,
            retry_backoff: quorum.retry_backoff,
            ..Timeouts::default()
        }
        .with_fitting_wait(),
        auto_join: config.roles.controller && quorum.auto_join,
    }
}
