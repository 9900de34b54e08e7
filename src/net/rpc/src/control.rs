//! Changes a server while it runs: its limits, its logins, and whether it runs at all.

use std::net::SocketAddr;
use std::sync::Arc;

use milena_runtime::Shared;

use crate::SaslListener;
use crate::authentication::Authenticator;
use crate::latch::Latch;
use crate::metrics::ListenerMetrics;

/// The limits of one listener that can change. They apply to new connections.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ListenerLimits {
    /// As [`crate::Limits::max_connections`].
    pub max_connections: usize,
    /// As [`crate::Limits::max_connection_rate`].
    pub max_connection_rate: Option<u32>,
}

/// The control of one server. Clones share it.
#[derive(Clone)]
pub struct ServerControl {
    pub(crate) local: SocketAddr,
    pub(crate) limits: Shared<ListenerLimits>,
    /// `None` on a plaintext listener.
    pub(crate) authenticator: Option<Arc<Authenticator>>,
    pub(crate) stop: Latch,
    /// Set when the server has closed its port.
    pub(crate) is_unbound: Latch,
    pub(crate) metrics: Arc<ListenerMetrics>,
}

impl ServerControl {
    /// The address of the listener.
    pub fn local_addr(&self) -> SocketAddr {
        self.local
    }

    /// Replaces the limits. Connections above a lower limit stay open.
    pub fn change_limits(&self, new: ListenerLimits) {
        self.limits.with_now(|limits| *limits = new);
        self.show_limit();
    }

    /// Puts the limit of connections into the metrics.
    pub(crate) fn show_limit(&self) {
        let max = self.limits.with_now(|limits| limits.max_connections);
        let max = u32::try_from(max).unwrap_or(u32::MAX);
        self.metrics.max_connections.set(i64::from(max));
    }

    /// Uses `sasl` for all further logins, also for those that renew a session. A listener without
    /// SASL stays as it is.
    pub fn change_sasl(&self, sasl: SaslListener) {
        if let Some(authenticator) = &self.authenticator {
            authenticator.change_sasl(sasl);
        }
    }

    /// Closes the port and ends the connections, without waiting for that.
    pub fn close(&self) {
        self.stop.set();
    }

    /// Waits until the server has closed its port.
    pub async fn until_port_is_free(&self) {
        self.is_unbound.wait().await;
    }
}
