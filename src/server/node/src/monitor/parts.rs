//! What a node has started so far.

use std::sync::Arc;

use milena_broker::Broker;
use milena_controller::{Channel, ControllerService};
use milena_rpc::{Limits, ListenerMetrics, Server};

use crate::quorum::Member;
use crate::tls_stores::TlsStores;

/// The steps in the life of a node.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(crate) enum Phase {
    /// It checks its directories and recovers the metadata log.
    #[default]
    Recovering,
    /// Its broker registers, and opens its partitions.
    StartingBroker,
    /// All listeners accept connections.
    Serving,
    /// It was asked to stop.
    Stopping,
}

/// The running parts of a node. A request works on a clone.
#[derive(Clone, Default)]
pub(crate) struct Parts {
    pub(crate) phase: Phase,
    pub(crate) cluster_id: String,
    pub(crate) stores: Option<TlsStores>,
    pub(crate) member: Option<Member>,
    /// Leads to the active controller if that is another node.
    pub(crate) channel: Option<Channel>,
    pub(crate) controller: Option<Arc<ControllerService>>,
    pub(crate) broker: Option<Arc<Broker>>,
    pub(crate) listeners: Vec<Arc<ListenerMetrics>>,
    /// The limits that the listeners of a role share, with the name of that role.
    pub(crate) limits: Vec<(&'static str, Limits)>,
}

impl Parts {
    /// Adds the listeners of the role `scope`, which share `limits`.
    pub(crate) fn add_listeners(
        &mut self,
        scope: &'static str,
        servers: &[Server],
        limits: Limits,
    ) {
        if !servers.is_empty() {
            self.listeners.extend(servers.iter().map(Server::metrics));
            self.limits.push((scope, limits));
        }
    }
}
