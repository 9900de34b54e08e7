//! What a node has started so far.

use std::sync::Arc;

use milena_broker::{Broker, ControllerDisk};
use milena_controller::{Channel, ControllerService};
use milena_rpc::{Limits, ListenerMetrics};

use crate::descriptors::Descriptors;
use crate::dynamic_settings::MetricsByListener;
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
    pub(crate) descriptors: Option<Descriptors>,
    pub(crate) stores: Option<TlsStores>,
    pub(crate) member: Option<Member>,
    /// Leads to the active controller if that is another node.
    pub(crate) channel: Option<Channel>,
    pub(crate) controller: Option<Arc<ControllerService>>,
    pub(crate) broker: Option<Arc<Broker>>,
    /// Only a node without a broker has one.
    pub(crate) controller_disk: Option<Arc<ControllerDisk>>,
    pub(crate) controller_listeners: Vec<Arc<ListenerMetrics>>,
    /// Dynamic settings open and close these while the node runs.
    pub(crate) broker_listeners: Option<MetricsByListener>,
    /// The limits that the listeners of a role share, with the name of that role.
    pub(crate) limits: Vec<(&'static str, Limits)>,
}

impl Parts {
    /// The metrics of the controller's listeners and of the broker's.
    pub(super) async fn listeners(&self) -> Vec<Arc<ListenerMetrics>> {
        let mut listeners = self.controller_listeners.clone();
        if let Some(of_broker) = &self.broker_listeners {
            listeners.extend(of_broker.with(|all| all.clone()).await.into_values());
        }
        listeners
    }
}
