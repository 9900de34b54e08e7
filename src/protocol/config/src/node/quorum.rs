//! `controller.quorum.*`: the voters, the addresses of the quorum, and its timeouts. The settings
//! are checked against the node's roles; no connection is made here.

use std::collections::BTreeSet;
use std::time::Duration;

use milena_types::NodeId;

use crate::network::Network;
use crate::roles::Roles;
use crate::settings::{flag, int, long, millis, size};
use crate::{ConfigError, Endpoint, Settings, Voter};

const VOTERS: &str = "controller.quorum.voters";
const SERVERS: &str = "controller.quorum.bootstrap.servers";

/// The smallest timeout, whatever is configured.
const TIMEOUT_MIN: Duration = Duration::from_millis(1);

/// The configured facts about the metadata quorum.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QuorumConfig {
    /// `controller.quorum.voters`. Empty if the metadata log holds the voters (KIP-853).
    pub voters: Vec<Voter>,
    /// `controller.quorum.bootstrap.servers`.
    pub bootstrap_servers: Vec<Endpoint>,
    /// `controller.quorum.auto.join.enable`.
    pub auto_join: bool,
    /// `controller.quorum.election.timeout.ms`.
    pub election_timeout: Duration,
    /// `controller.quorum.election.backoff.max.ms`.
    pub election_backoff_max: Duration,
    /// `controller.quorum.fetch.timeout.ms`.
    pub fetch_timeout: Duration,
    /// `controller.quorum.request.timeout.ms`.
    pub request_timeout: Duration,
    /// `controller.quorum.retry.backoff.ms`.
    pub retry_backoff: Duration,
    /// `controller.quorum.fetch.max.bytes`.
    pub fetch_max_bytes: i32,
    /// `metadata.log.segment.bytes`, overridden by `internal.metadata.log.segment.bytes`.
    pub segment_bytes: usize,
    /// `metadata.log.segment.ms`.
    pub segment_ms: i64,
    /// `metadata.log.max.record.bytes.between.snapshots`.
    pub snapshot_bytes: u64,
    /// `metadata.log.max.snapshot.interval.ms`. `None`: snapshots are written only by size.
    pub snapshot_interval: Option<Duration>,
    /// `metadata.max.retention.bytes`. `None`: no limit.
    pub retention_bytes: Option<u64>,
    /// `metadata.max.retention.ms`. `None`: no limit.
    pub retention_ms: Option<i64>,
    /// Whether no other node is configured, so that this node may create a cluster of its own.
    pub is_own: bool,
}

impl QuorumConfig {
    /// The addresses at which the quorum is looked for: the bootstrap servers, or else the voters.
    pub fn servers(&self) -> Vec<Endpoint> {
        if self.bootstrap_servers.is_empty() {
            self.voters
                .iter()
                .map(|voter| voter.endpoint.clone())
                .collect()
        } else {
            self.bootstrap_servers.clone()
        }
    }

    pub(crate) fn new(
        settings: &Settings,
        roles: Roles,
        node_id: NodeId,
        network: &Network,
    ) -> Result<QuorumConfig, ConfigError> {
        let voters = parse_list(settings, VOTERS, Voter::parse)?;
        let bootstrap_servers = parse_list(settings, SERVERS, Endpoint::parse)?;
        check_voters(settings, roles, node_id, &voters)?;

        let names_only_itself = voters.iter().all(|voter| voter.id == node_id)
            && bootstrap_servers
                .iter()
                .all(|server| network.is_own(server));

        let config = QuorumConfig {
            voters,
            bootstrap_servers,
            auto_join: flag(settings, "controller.quorum.auto.join.enable"),
            // with a timeout of 0, a node would start elections and give them up without end
            election_timeout: millis(settings, "controller.quorum.election.timeout.ms")
                .max(TIMEOUT_MIN),
            election_backoff_max: millis(settings, "controller.quorum.election.backoff.max.ms"),
            fetch_timeout: millis(settings, "controller.quorum.fetch.timeout.ms"),
            request_timeout: millis(settings, "controller.quorum.request.timeout.ms")
                .max(TIMEOUT_MIN),
            retry_backoff: millis(settings, "controller.quorum.retry.backoff.ms"),
            fetch_max_bytes: int(settings, "controller.quorum.fetch.max.bytes"),
            segment_bytes: segment_bytes(settings),
            segment_ms: long(settings, "metadata.log.segment.ms"),
            snapshot_bytes: size(settings, "metadata.log.max.record.bytes.between.snapshots")
                as u64,
            snapshot_interval: Some(millis(settings, "metadata.log.max.snapshot.interval.ms"))
                .filter(|interval| !interval.is_zero()),
            retention_bytes: u64::try_from(long(settings, "metadata.max.retention.bytes")).ok(),
            retention_ms: Some(long(settings, "metadata.max.retention.ms")).filter(|ms| *ms >= 0),
            is_own: roles.controller && names_only_itself,
        };
        config.check_cluster(settings, roles, network)?;
        Ok(config)
    }

    /// Checks that a node which is not alone can reach the quorum, and that a controller can be
    /// reached.
    fn check_cluster(
        &self,
        settings: &Settings,
        roles: Roles,
        network: &Network,
    ) -> Result<(), ConfigError> {
        if !roles.controller && self.servers().is_empty() {
            let reason =
                "a node without the controller role needs this key or controller.quorum.voters";
            return Err(settings.refuse(SERVERS, reason));
        }
        if roles.controller && !self.is_own && network.controllers.is_empty() {
            let reason =
                "a controller in a cluster needs a listener that is in controller.listener.names";
            return Err(settings.refuse("listeners", reason));
        }
        Ok(())
    }
}

fn parse_list<T>(
    settings: &Settings,
    key: &str,
    parse: fn(&str) -> Result<T, String>,
) -> Result<Vec<T>, ConfigError> {
    let mut items = Vec::new();
    for text in settings.value(key).list() {
        items.push(parse(text).map_err(|reason| settings.refuse(key, reason))?);
    }
    Ok(items)
}

fn segment_bytes(settings: &Settings) -> usize {
    const INTERNAL: &str = "internal.metadata.log.segment.bytes";

    if settings.get(INTERNAL).is_none() {
        return size(settings, "metadata.log.segment.bytes");
    }
    usize::try_from(int(settings, INTERNAL)).unwrap_or(0).max(1)
}

fn check_voters(
    settings: &Settings,
    roles: Roles,
    node_id: NodeId,
    voters: &[Voter],
) -> Result<(), ConfigError> {
    let distinct: BTreeSet<NodeId> = voters.iter().map(|voter| voter.id).collect();
    if distinct.len() < voters.len() {
        return Err(settings.refuse(VOTERS, "a voter occurs twice"));
    }

    let is_voter = distinct.contains(&node_id);
    if roles.controller && !is_voter && !voters.is_empty() {
        let reason = format!("this controller, node {node_id}, is not among the voters");
        return Err(settings.refuse(VOTERS, reason));
    }
    if !roles.controller && is_voter {
        let reason = format!(
            "this node, {node_id}, is not a controller by its process.roles, so it cannot be a \
             voter"
        );
        return Err(settings.refuse(VOTERS, reason));
    }
    Ok(())
}
