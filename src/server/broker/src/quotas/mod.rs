//! Enforces client quotas on this broker. A client above its quota gets its response at once, with
//! a throttle time, and its connection is muted for that time (KIP-219).

mod account;
mod hosts;
mod throttle_time;
mod throttled;

use std::net::IpAddr;
use std::time::Duration;

use milena_config::ServerConfig;
use milena_metrics::{Counter, Metric, Report};
use milena_probe::sometimes;
use milena_rpc::Request;
use milena_runtime::{Runtime, Shared};
use milena_security::quota::{Client, ConnectionUsage, Usage, Windows};
use milena_wire::ApiKey;

use crate::coordinators::state_requests::STATE_APIS;
use crate::metadata_view::MetadataView;
pub(crate) use account::Account;
use hosts::HostsByAddress;
use throttled::ThrottledClients;

const REJECTED_CONNECTIONS: Metric = Metric::counter(
    "milena_quota_rejected_connections_total",
    "Connections that were closed because their address was above connection_creation_rate.",
);

/// The usage of all clients. Clones share it.
#[derive(Clone)]
pub(crate) struct Quotas {
    runtime: Runtime,
    metadata: MetadataView,
    usage: Shared<Usage>,
    connections: Shared<ConnectionUsage>,
    hosts: HostsByAddress,
    throttled: Shared<ThrottledClients>,
    rejected_connections: Counter,
}

impl Quotas {
    /// No usage yet. The limits are read from `metadata` each time, so a change applies to the next
    /// request.
    pub(crate) fn new(runtime: &Runtime, metadata: &MetadataView, server: &ServerConfig) -> Quotas {
        let windows = Windows::from(server.security.quota_window);
        Quotas {
            runtime: runtime.clone(),
            metadata: metadata.clone(),
            usage: runtime.shared(Usage::new(windows)),
            connections: runtime.shared(ConnectionUsage::new(windows)),
            hosts: hosts::watch(runtime, metadata),
            throttled: runtime.shared(ThrottledClients::default()),
            rejected_connections: Counter::default(),
        }
    }

    /// The account for a request that is to go through [`Account::serve`]; `None` if nothing is
    /// charged.
    #[inline]
    pub(crate) fn account(&self, request: &Request) -> Option<Account> {
        // markers and the state of share partitions come from brokers, and only the handler of a
        // fetch knows whether it comes from a follower
        if !self.metadata.has_quotas()
            || STATE_APIS.contains(&request.key)
            || matches!(request.key, ApiKey::WriteTxnMarkers | ApiKey::Fetch)
        {
            return None;
        }
        self.open(request)
    }

    /// The account for the fetch of a consumer; `None` if nothing is charged.
    #[inline]
    pub(crate) fn consumer_account(&self, request: &Request) -> Option<Account> {
        if !self.metadata.has_quotas() {
            return None;
        }
        self.open(request)
    }

    fn open(&self, request: &Request) -> Option<Account> {
        let connection = &request.connection;
        let client = Client::new(
            connection.identity.principal.name(),
            request.client_id.as_deref().unwrap_or(""),
        );
        let snapshot = self.metadata.snapshot_now();
        let is_limited = snapshot.image.client_quotas().has_limit(&client);
        (is_limited && connection.is_authenticated).then(|| Account::new(self, client, connection))
    }

    /// Counts a new connection from `address`. Fails with the time after which to close it, if the
    /// address is above its `connection_creation_rate`.
    pub(crate) fn admits(&self, address: IpAddr) -> Result<(), Duration> {
        let snapshot = self.metadata.snapshot_now();
        let quotas = snapshot.image.client_quotas();
        let hosts = self
            .hosts
            .with_now(|all| all.get(&address.to_canonical()).cloned());
        let Some(limit) = quotas.connection_rate(address, &hosts.unwrap_or_default()) else {
            return Ok(());
        };

        let now = self.runtime.clock.now();
        let admitted = self
            .connections
            .with_now(|usage| usage.connect(address, limit, now));
        sometimes!(
            "an address exceeded its rate of new connections",
            admitted.is_err()
        );
        self.rejected_connections.inc_by(admitted.is_err().into());
        admitted
    }

    /// Reports who was throttled, and the memory for the usage.
    pub(crate) fn report_metrics(&self, report: &mut Report) {
        let throttled = self.throttled.with_now(|throttled| throttled.clone());
        throttled.report_metrics(report);
        report.add(&REJECTED_CONNECTIONS, &[], self.rejected_connections.get());

        let (used, max) = self.usage.with_now(|usage| usage.bytes_in_use());
        report.add_limit("quota.client.cache.bytes", used, max);
        let (used, max) = self.connections.with_now(|usage| usage.bytes_in_use());
        report.add_limit("quota.address.cache.bytes", used, max);
    }
}
